#!/usr/bin/python3
"""With default settings, TiDB bootstraps, restarts, and runs DDL with two servers while stores and PD's leader are killed."""
from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import itertools
import random
import re
import sys
import threading
import time

sys.dont_write_bytecode = True
from disturbances import beside  # noqa: E402
from tidb_server import Cluster, Connection, SqlError, TiDB, await_that, parser_for, under_test, workspace  # noqa: E402

ROWS = 5000
STORE_OUTAGE_SECONDS = 10


class Writer:
    """Inserts rows through both servers. An insert that fails may or may not have happened."""

    def __init__(self, servers: list[TiDB]) -> None:
        self.servers = servers
        self.acknowledged = set(range(ROWS))
        self.doubtful: set[int] = set()

    def run(self, done: threading.Event) -> None:
        for n in itertools.count(ROWS):
            if done.wait(0.02):
                return
            try:
                with self.servers[n % 2].connect("life") as sql:
                    sql.run(f"insert into t (n, v) values ({n}, {n})")
                self.acknowledged.add(n)
            except SqlError:
                self.doubtful.add(n)

    def await_progress(self) -> None:
        before = len(self.acknowledged)
        await_that("inserts succeed", lambda: len(self.acknowledged) > before + 10)

    def check(self, tidb: TiDB) -> None:
        with tidb.connect("life") as sql:
            sql.run("admin check table t")
            found = {int(n) for n, in sql.texts("select n from t where v = n")}
        assert not self.acknowledged - found, f"lost rows: {sorted(self.acknowledged - found)[:10]}"
        assert not found - self.acknowledged - self.doubtful, "there are rows that nobody has inserted"


def kill_store_and_pd_leader(cluster: Cluster, rng: random.Random) -> None:
    """The store is likelier the more regions it leads."""
    addresses = {store["store"]["id"]: store["store"]["address"] for store in cluster.ask_pd("stores")["stores"]}
    leaders = [region["leader"]["store_id"] for region in cluster.ask_pd("regions")["regions"] if region.get("leader")]
    address = addresses[rng.choice([leader for leader in leaders if leader in addresses])]
    for victim in cluster.pd_leader(), next(store for store in cluster.stores if address.endswith(f":{store.port}")):
        victim.kill()
        print(f"  killed {victim.name}", flush=True)


def changes(number: int) -> list[str]:
    return [f"alter table t add unique index u{number} (v, n)", f"alter table t add c{number} int default {number}",
            f"alter table t add index k{number} (c{number})", f"alter table t modify c{number} varchar(9) default '{number}'",
            f"create table side{number} (n int primary key) partition by hash (n) partitions 3", f"truncate table side{number}",
            f"alter table t drop index u{number}"]


def could_not_connect_to_pd(logged: bytes, error: SqlError) -> bool:
    """The error's text depends on the moment at which PD's leader died, so only the log names its cause."""
    return any(re.search("build ingest backend failed.*(ErrCreate(KV|PD)Client|pd address)", line) and error.text[:20] in line
               for line in logged.decode(errors="replace").splitlines())


def succeeds(servers: list[TiDB], sql: Connection, statement: str) -> bool:
    """ADD INDEX makes a new connection to the member of PD that TiDB last knew as the leader, and is rolled back if that dies."""
    logged_before = {server.log: server.log.stat().st_size for server in servers}
    try:
        sql.run(statement)
        return True
    except SqlError as error:
        logged = b"".join(log.read_bytes()[size:] for log, size in logged_before.items())
        if "index" not in statement or not could_not_connect_to_pd(logged, error):
            raise AssertionError(f"{statement}: {error}") from error
        print(f"  repeating {statement}: TiDB has asked PD's dead leader", flush=True)
        return False


def change_schema(servers: list[TiDB], number: int) -> None:
    """The servers take turns. When a statement returns, the other one must know the new schema."""
    for turn, statement in enumerate(changes(number)):
        with servers[turn % len(servers)].connect("life") as sql:
            await_that(statement, functools.partial(succeeds, servers, sql, statement), 300)
        schemas = set()
        for server in servers:
            with server.connect("life") as sql:
                schemas.add((*sql.rows("show create table t"), *sql.rows("show tables")))
        assert len(schemas) == 1, f"after {statement} the servers disagree: {schemas}"
    with servers[0].connect("life") as sql:
        assert sql.texts(f"select distinct c{number} from t use index (k{number})") == [(str(number),)]


def owner_of(servers: list[TiDB]) -> TiDB:
    """The one server that runs DDL jobs, once all name the same."""
    def agreed() -> list[TiDB]:
        named = set()
        for server in servers:
            with server.connect() as sql:
                named.add(sql.texts("admin show ddl")[0][2])
        return [server for server in servers if named == {f"127.0.0.1:{server.port}"}]
    return await_that("the servers agree on the owner of DDL", agreed)[0]


def await_job(tidb: TiDB, changing: concurrent.futures.Future[None]) -> None:
    with tidb.connect() as sql:
        await_that("a DDL job runs", lambda: changing.done() or bool(sql.rows("select 1 from mysql.tidb_ddl_job")))
    if changing.done():
        changing.result()
        raise AssertionError("the changes have ended before the kill")


def main() -> None:
    parser = parser_for(__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="of DDL with kills")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if options.store != "flotilla":
        parser.error("the embedded store has nothing to kill")
    rng, began = random.Random(options.seed), time.monotonic()

    def announce(step: str) -> None:
        print(f"{time.monotonic() - began:4.0f} s  {step}", flush=True)

    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        folder = stack.enter_context(workspace(options))
        announce(f"bootstrap (seed {options.seed})")
        first = stack.enter_context(under_test(options, folder, pds=3, stores=3))
        cluster = first.cluster
        assert cluster
        with first.connect() as sql:
            sql.run("drop database if exists life", "create database life", "create table life.t (n int primary key, v int)",
                    "insert into life.t values " + ", ".join(f"({n}, {n})" for n in range(ROWS)))

        announce("restart without a store and PD's leader")
        first.stop()
        kill_store_and_pd_leader(cluster, rng)
        cluster.pd_leader()
        first.start()
        servers = [first, stack.enter_context(cluster.tidb(1))]
        writer = Writer(servers)
        writer.check(first)
        cluster.heal()

        with beside(writer.run):
            for number in range(options.rounds):
                announce(f"DDL on two servers, round {number + 1}")
                changing = pool.submit(change_schema, servers, number)
                await_job(first, changing)
                kill_store_and_pd_leader(cluster, rng)
                writer.await_progress()
                # ADD INDEX sends its keys to every replica, so it may wait for the store. PD's member stays away.
                concurrent.futures.wait([changing], STORE_OUTAGE_SECONDS)
                next(store for store in cluster.stores if not store.is_launched).launch()
                changing.result(600)
                writer.await_progress()
                cluster.heal()

            announce("DDL after its owner is killed, which waits for the owner's leases to expire")
            owner = owner_of(servers)
            owner.kill()
            change_schema([server for server in servers if server is not owner], options.rounds)
            owner.start()
            assert owner_of(servers) is not owner
            writer.await_progress()

        announce("restart of everything")
        for server in servers:
            writer.check(server)
            server.stop()
        for process in cluster.stores + cluster.pds:
            process.kill()
        cluster.heal()
        first.start()
        writer.check(first)
        announce(f"passed: {len(writer.acknowledged) - ROWS} inserts succeeded meanwhile, and {len(writer.doubtful)} failed")


if __name__ == "__main__":
    main()
