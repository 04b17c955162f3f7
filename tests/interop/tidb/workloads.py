#!/usr/bin/python3
"""Standard workloads through TiDB, with checks of their results.

    tpcc       with a kill every 30 s. A backup is taken meanwhile, and restored into a new cluster under a new TiDB.
               Both clusters must pass go-tpc's consistency check and ADMIN CHECK TABLE
    tpch       the 22 queries give the embedded store's results
    sysbench   oltp_read_write, with its preparation
    keys       `flotilla` shows TiDB's keys by name, and a feed delivers TiDB's changes
"""
from __future__ import annotations

import argparse
import concurrent.futures
import json
import pathlib
import random
import re
import shutil
import subprocess
import sys
import time

sys.dont_write_bytecode = True
import tidb_server  # noqa: E402
import loads  # noqa: E402
from tidb_server import Cluster, TiDB, await_that  # noqa: E402

CONDITIONS = 11


def go_tpc(tidb: TiDB, options: argparse.Namespace, *words: object) -> list[str]:
    return [str(word) for word in (tidb_server.built("go-tpc"), "tpcc", "--host", "127.0.0.1", "--port", tidb.port,
                                   "--db", "tpcc", "--warehouses", options.warehouses, *words)]


def orders_of(tidb: TiDB) -> int:
    with tidb.connect("tpcc") as sql:
        return int(sql.value("select sum(d_next_o_id) from district"))


def check_tpcc(tidb: TiDB, options: argparse.Namespace) -> None:
    # go-tpc ends with 0 also if a condition does not hold.
    output = loads.output_of(*go_tpc(tidb, options, "check"))
    assert "fail" not in output and output.count("begin to check") == CONDITIONS * options.warehouses, output
    loads.check_tables(tidb, "tpcc")


def back_up(tidb: TiDB, cluster: Cluster, location: pathlib.Path) -> range:
    """Returns the numbers of orders that the backup may have."""
    least = await_that("TiDB answers", lambda: orders_of(tidb))
    print(" ", cluster.run("backup", "create", location).stdout.strip(), flush=True)
    return range(least, await_that("TiDB answers", lambda: orders_of(tidb)) + 1)


def run_with_kills(tidb: TiDB, cluster: Cluster, options: argparse.Namespace, location: pathlib.Path) -> range:
    """Each victim stays away for a third of the interval. Returns what back_up does."""
    rng, seconds = random.Random(options.seed), round(60 * options.minutes)
    kills = max(1, seconds // options.kill_every)
    log = location.with_name("go-tpc.log")
    command = go_tpc(tidb, options, "run", "--threads", options.threads, "--time", f"{seconds}s", "--ignore-error")
    with concurrent.futures.ThreadPoolExecutor(1) as pool, log.open("w") as output, \
            subprocess.Popen(command, stdout=output, stderr=output) as load:
        try:
            began, orders = time.monotonic(), orders_of(tidb)
            for number in range(kills):
                # These waits pace the faults; no check depends on them.
                time.sleep(max(0, began + (number + 1 / 3) * options.kill_every - time.monotonic()))
                if number == kills // 2:
                    backup = pool.submit(back_up, tidb, cluster, location)
                victim = cluster.pd_leader() if number % 3 == 1 else rng.choice(cluster.stores)
                victim.kill()
                time.sleep(options.kill_every / 3)
                cluster.heal()
                tidb.check_alive()
                before, orders = orders, await_that("TiDB answers", lambda: orders_of(tidb))
                print(f"  {time.monotonic() - began:4.0f} s: killed {victim.name}; {orders - before} new orders", flush=True)
                assert orders > before, "TPC-C makes no progress"
            assert load.wait(seconds + 120) == 0, f"go-tpc has failed; see {log}"
        finally:
            load.kill()
        text = log.read_text()
        print(f"  {text.count('execute run failed')} transactions failed;", *re.findall(r"tpmC: [\d.]+", text))
        return backup.result()


def tpcc(options: argparse.Namespace, folder: pathlib.Path) -> None:
    location, restored = folder / "backup", folder / "restored"
    for path in location, restored:
        shutil.rmtree(path, ignore_errors=True)
    with tidb_server.under_test(options, folder, pds=3, stores=3) as tidb:
        assert tidb.cluster
        loads.recreate(tidb, "tpcc")
        loads.output_of(*go_tpc(tidb, options, "prepare", "--no-check", "--threads", options.warehouses))
        orders = run_with_kills(tidb, tidb.cluster, options, location)
        check_tpcc(tidb, options)
    with Cluster(restored, options.build_dir, stores=3) as cluster:
        print(" ", cluster.run("restore", location).stdout.strip(), flush=True)
        with cluster.tidb() as tidb:
            assert orders_of(tidb) in orders, f"the backup has {orders_of(tidb)} orders, which is not in {orders}"
            check_tpcc(tidb, options)
            before = orders_of(tidb)
            loads.output_of(*go_tpc(tidb, options, "run", "--count", 100))
            assert orders_of(tidb) > before, "the restored database takes no orders"
            with tidb.connect("tpcc") as sql:
                sql.run("alter table district add index (d_name)", "admin check table district")


def tpch(options: argparse.Namespace, folder: pathlib.Path) -> None:
    with tidb_server.under_test(options, folder, stores=3) as tidb, tidb_server.embedded(folder) as reference, \
            tidb.connect(database := loads.load_tpch([tidb, reference], options.scale)) as ours, \
            reference.connect(database) as theirs:
        empty = []
        for number, statements in loads.tpch_queries().items():
            found, expected = loads.answer(ours, statements), loads.answer(theirs, statements)
            assert found == expected, f"query {number} gives\n{found[:5]} ({len(found)} rows), and not\n{expected[:5]}"
            empty += [number] * (expected in ([], [(None,)]))
        print(f"  22 queries agree; without rows at this scale: {empty or 'none'}")


def sysbench(options: argparse.Namespace, folder: pathlib.Path) -> None:
    with tidb_server.under_test(options, folder, stores=3) as tidb:
        bench = loads.Sysbench(tidb, options.rows, options.threads)
        bench.prepare()
        print(f"  {bench.run('oltp_read_write', options.seconds)[0]} transactions")
        loads.check_tables(tidb, "sbtest")
        with tidb.connect("sbtest") as sql:
            # Each transaction inserts the row that it has deleted.
            assert [sql.value(f"select count(*) from sbtest{n}") for n in (1, 2)] == [str(options.rows)] * 2


def keys(options: argparse.Namespace, folder: pathlib.Path) -> None:
    with tidb_server.under_test(options, folder, stores=3) as tidb, tidb.connect() as sql:
        assert tidb.cluster
        cluster: Cluster = tidb.cluster
        sql.run("drop table if exists shown", "create table shown (n int primary key, s varchar(9), v int, key (s, v))",
                "split table shown by (17)", "split table shown index s by ('abc', 5)")
        table = int(sql.value("select tidb_table_id from information_schema.tables where table_name = 'shown'"))
        await_that("the regions have names", lambda: all(
            f"table {table} {name}" in cluster.run("region", "list", "--all").stdout
            for name in ("row 17 ", "index 1 ('abc', 5")))
        sql.run("begin pessimistic")
        start = sql.value("select @@tidb_current_ts")
        sql.run("insert into shown values (18, 'x', 1)")
        await_that("the lock has a name",
                   lambda: f"table {table} row 18 " in cluster.run("--api-version", 1, "lock", "list").stdout)
        sql.run("commit")
        prefix = b"t" + (table + 2**63).to_bytes(8, "big")
        output = cluster.run("--api-version", 1, "--transactional", "--json", "--hex", "watch", "--prefix", prefix.hex(),
                             "--after", start, "--until", "now").stdout
        puts = [event["key_hex"] for event in map(json.loads, output.splitlines()) if event["type"] == "put"]
        assert len(puts) == 2 and (prefix + b"_r" + (18 + 2**63).to_bytes(8, "big")).hex() in puts, output


def main() -> None:
    workloads = {workload.__name__: workload for workload in (keys, sysbench, tpch, tpcc)}
    parser = tidb_server.parser_for(__doc__)
    parser.add_argument("workloads", nargs="*", default=list(workloads), help="all, if none is named")
    parser.add_argument("--minutes", type=float, default=20, help="of TPC-C")
    parser.add_argument("--kill-every", type=int, default=30, help="seconds")
    parser.add_argument("--warehouses", type=int, default=1)
    parser.add_argument("--threads", type=int, default=4)
    parser.add_argument("--seed", type=int, default=1, help="of the kills")
    parser.add_argument("--scale", type=float, default=0.05, help="of TPC-H, from 0.001 to 1")
    parser.add_argument("--rows", type=int, default=20_000, help="of each of sysbench's two tables")
    parser.add_argument("--seconds", type=int, default=20, help="of sysbench")
    options = parser.parse_args()
    if not set(options.workloads) <= set(workloads):
        parser.error(f"the workloads are {', '.join(workloads)}")
    if options.store != "flotilla" and {"tpcc", "keys"} & set(options.workloads):
        parser.error("tpcc and keys need --store flotilla")
    with tidb_server.workspace(options) as folder:
        for name in options.workloads:
            print(name, flush=True)
            began = time.monotonic()
            workloads[name](options, folder)
            print(f"  passed ({time.monotonic() - began:.0f} s)", flush=True)


if __name__ == "__main__":
    main()
