"""What happens beside the queries of expressions.py: locks and changes of leaders. Neither changes an answer."""
from __future__ import annotations

import concurrent.futures
import contextlib
import random
import threading
import urllib.error
from typing import Callable, Iterator

from tidb_server import Cluster, SqlError, TiDB

# A write conflict, or a transaction that a reader has rolled back.
LOST_RACES = (9007, 8022, 1105)


@contextlib.contextmanager
def beside(*tasks: Callable[[threading.Event], None]) -> Iterator[None]:
    """Runs each task in a thread until its event is set, and raises what they have raised."""
    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(tasks)) as pool:
        futures = [pool.submit(task, done) for task in tasks]
        try:
            yield
        finally:
            done.set()
        for future in futures:
            future.result()


@contextlib.contextmanager
def locks(reader: TiDB, database: str, tables: list[str], seed: int) -> Iterator[None]:
    """A second TiDB rewrites the column `spare`, and is frozen in the middle of its commits.

    After a short freeze its transactions go on. A long one outlasts the locks' 3 seconds, so readers find them abandoned.
    """
    assert reader.cluster, "locks need a cluster"

    def write(table: str, is_async: bool) -> Callable[[threading.Event], None]:
        def task(done: threading.Event) -> None:
            with writer.connect(database) as sql:
                sql.run("set tidb_enable_1pc = 0", f"set tidb_enable_async_commit = {int(is_async)}")
                while not done.is_set():
                    try:
                        sql.run("begin optimistic", f"update {table} set spare = spare + 1 where n % 3 = 1", "commit")
                    except SqlError as error:
                        if error.code not in LOST_RACES:
                            raise
        return task

    def freeze(done: threading.Event) -> None:
        rng = random.Random(seed)
        while not done.wait(rng.uniform(0.2, 1)):
            writer.freeze()
            done.wait(rng.choice([0.3, 0.3, 5]))
            writer.thaw()

    with reader.cluster.tidb(1) as writer, writer.connect(database) as holder:
        holder.run("begin pessimistic", *(f"select n from {table} where n % 3 = 0 for update" for table in tables))
        with beside(freeze, *(write(table, number % 2 == 1) for number, table in enumerate(tables))):
            yield
    met = reader.metric('tidb_tikvclient_lock_resolver_actions_total{type="query_txn_status"}')
    expired = reader.metric('tidb_tikvclient_lock_resolver_actions_total{type="expired"}')
    print(f"locks: readers asked for the state of {met:.0f} transactions, and resolved {expired:.0f} locks")
    assert met, "the queries met no lock: raise --count"


@contextlib.contextmanager
def leader_changes(cluster: Cluster, seed: int) -> Iterator[None]:
    changes = 0

    def transfer(done: threading.Event) -> None:
        nonlocal changes
        rng = random.Random(seed)
        leaders: dict[int, int] = {}
        while not done.wait(0.3):
            regions = [region for region in cluster.ask_pd("regions")["regions"] if region.get("leader", {}).get("store_id")]
            for region in regions:
                changes += leaders.get(region["id"], region["leader"]["store_id"]) != region["leader"]["store_id"]
                leaders[region["id"]] = region["leader"]["store_id"]
            # The last regions are those of the newest tables.
            for region in rng.choices(regions[len(regions) // 3:], k=5):
                target = rng.choice([peer["store_id"] for peer in region["peers"] if peer["store_id"] != leaders[region["id"]]])
                # PD refuses while the region has another operator.
                with contextlib.suppress(urllib.error.HTTPError):
                    cluster.ask_pd("operators", {"name": "transfer-leader", "region_id": region["id"], "to_store_id": target})

    with beside(transfer):
        yield
    print(f"leaders: {changes} changes")
    assert changes, "no leader changed: raise --count"
