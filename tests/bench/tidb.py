#!/usr/bin/python3
"""Measures TiDB on Flotilla beside TiDB on its embedded store, which has no replicas and no network.

    tpch   queries 1 and 6 of TPC-H
    oltp   sysbench's oltp_read_only and oltp_read_write
    scan   a scan of a table and of one ten times as large, and point reads meanwhile; on Flotilla only

One PD member and three stores run with default options. The two systems take turns, and the tables have the median round.
With --data, later runs skip the loading of tpch and scan. It needs Go, and deploy/install-packages tidb.
"""
from __future__ import annotations

import argparse
import pathlib
import random
import statistics
import sys
import threading
import time
from typing import Callable, Sequence

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "interop/tidb"))
import tidb_server  # noqa: E402
import loads  # noqa: E402
from disturbances import beside  # noqa: E402
from tidb_server import TiDB  # noqa: E402
from processes import usage_of, wait_until_quiet  # noqa: E402

MIB = 1 << 20


def store_pids(tidb: TiDB) -> list[int]:
    """The embedded store is a part of TiDB's process."""
    return [store.pid for store in tidb.cluster.stores] if tidb.cluster else [tidb.pid]


def timed(tidb: TiDB, work: Callable[[], object]) -> tuple[float, float]:
    """Seconds, and the stores' CPU seconds."""
    before, began = usage_of(store_pids(tidb)), time.monotonic()
    work()
    return time.monotonic() - began, usage_of(store_pids(tidb)).since(before).cpu_seconds


def medians(rounds: Sequence[Sequence[float]]) -> list[float]:
    return [statistics.median(column) for column in zip(*rounds)]


def settle(*servers: TiDB) -> None:
    wait_until_quiet([pid for tidb in servers for pid in {tidb.pid, *store_pids(tidb)}], 1)


def split(tidb: TiDB, database: str, table: str, column: str, regions: int) -> None:
    """Into regions with equal shares of the first column of the primary key."""
    if regions > 1:
        with tidb.connect(database) as sql:
            last = int(sql.value(f"select max({column}) from {table}"))
            rest = ", 0" if table == "lineitem" else ""
            sql.run(f"split table {table} by " + ", ".join(f"({last * i // regions}{rest})" for i in range(1, regions)))


def tpch(ours: TiDB, theirs: TiDB, options: argparse.Namespace) -> None:
    database = loads.load_tpch([ours, theirs], options.scale)
    with ours.connect(database) as sql, theirs.connect(database) as other:
        rows = int(sql.value("select count(*) from lineitem"))
        for tidb in ours, theirs:
            split(tidb, database, "lineitem", "l_orderkey", options.regions)
        settle(ours, theirs)
        print(f"| TPC-H, {rows:,} rows | Flotilla, ms | embedded, ms | times as fast | stores' CPU, ms/query | ns/row |\n"
              "|---|--:|--:|--:|--:|--:|")
        for number in 1, 6:
            query = loads.tpch_queries()[number]
            assert loads.answer(sql, query) == loads.answer(other, query), f"the results of query {number} differ"
            rounds = [(*timed(ours, lambda: loads.answer(sql, query)), timed(theirs, lambda: loads.answer(other, query))[0])
                      for _ in range(2 * options.rounds + 1)]
            seconds, _, reference = medians(rounds)
            # The mean, because the kernel counts CPU time in steps of 10 ms.
            cpu = statistics.mean(one[1] for one in rounds)
            print(f"| query {number} | {1e3 * seconds:,.0f} | {1e3 * reference:,.0f} | {reference / seconds:.1f} "
                  f"| {1e3 * cpu:,.0f} | {1e9 * cpu / rows:,.0f} |")


def oltp(ours: TiDB, theirs: TiDB, options: argparse.Namespace) -> None:
    def measure(bench: loads.Sysbench, workload: str) -> tuple[float, ...]:
        """The rate, and the CPU seconds for each query of TiDB and of the stores."""
        groups = [[bench.tidb.pid], store_pids(bench.tidb)]
        before = [usage_of(pids) for pids in groups]
        transactions, queries = bench.run(workload, options.seconds)
        cpu = (usage_of(pids).since(usage).cpu_seconds / queries for pids, usage in zip(groups, before))
        return transactions / options.seconds, *cpu

    benches = [loads.Sysbench(tidb, options.rows, options.threads) for tidb in (ours, theirs)]
    for bench in benches:
        bench.prepare()
        for table in "sbtest1", "sbtest2":
            split(bench.tidb, "sbtest", table, "id", options.regions)
    print(f"| sysbench, {options.threads} threads | Flotilla, transactions/s | embedded | ratio "
          "| stores' CPU, µs/query | TiDB's | TiDB's with the embedded store |\n|---|--:|--:|--:|--:|--:|--:|")
    for workload in "oltp_read_only", "oltp_read_write":
        for bench in benches:
            bench.run(workload, 2)
        settle(ours, theirs)
        rounds = [(*measure(benches[0], workload), *measure(benches[1], workload)) for _ in range(options.rounds)]
        rate, tidb_cpu, cpu, reference, embedded_cpu, _ = medians(rounds)
        print(f"| {workload} | {rate:,.0f} | {reference:,.0f} | {rate / reference:.2f} | {1e6 * cpu:,.0f} "
              f"| {1e6 * tidb_cpu:,.0f} | {1e6 * embedded_cpu:,.0f} |")


def fill(sql: tidb_server.Connection, rows: int) -> str:
    """A table of rows with about 120 bytes, unless an earlier run has made it."""
    table, step = f"scan_{rows}", 10_000
    sql.run(f"create table if not exists {table} (n int primary key, k int, c varchar(120))",
            f"set cte_max_recursion_depth = {step}")
    first = int(sql.value(f"select count(*) from {table}"))
    if first == 0:
        sql.run(f"insert into {table} with recursive r (n) as (select 0 union all select n + 1 from r "
                f"where n + 1 < {min(step, rows)}) select n, n % 1000, repeat(md5(n), 3) from r")
    for start in range(max(first, step), rows, step):
        sql.run(f"insert into {table} select n + {start}, k, repeat(md5(n + {start}), 3) from {table} "
                f"where n < {min(step, rows - start)}")
    sql.run(f"analyze table {table}")
    return table


def point_read_p99(tidb: TiDB, table: str, rows: int, seconds: float) -> float:
    rng, times, end = random.Random(1), [], time.monotonic() + seconds
    with tidb.connect() as sql:
        while (began := time.monotonic()) < end:
            assert sql.rows(f"select c from {table} where n = {rng.randrange(rows)}")
            times.append(time.monotonic() - began)
    return statistics.quantiles(times, n=100)[-1]


def scan(tidb: TiDB, _: TiDB, options: argparse.Namespace) -> None:
    print("| scan | ms | stores' CPU, ns/row | stores' memory before, MiB | most added, MiB | point reads' p99 alone, ms "
          "| meanwhile | factor |\n|---|--:|--:|--:|--:|--:|--:|--:|")
    with tidb.connect() as sql:
        tables = {rows: fill(sql, rows) for rows in (options.scan_rows, 10 * options.scan_rows)}
        for rows, table in tables.items():
            def once() -> None:
                assert sql.texts(f"select count(*), max(k) from {table} where c not like '%z%'")[0][0] == str(rows)

            def repeat(done: threading.Event) -> None:
                while not done.is_set():
                    once()

            def watch(done: threading.Event) -> None:
                while not done.wait(0.02):
                    memory.append(usage_of(store_pids(tidb)).resident_bytes)

            # The first scan fills the block cache, which has a limit of its own.
            once()
            settle(tidb)
            memory = [usage_of(store_pids(tidb)).resident_bytes]
            with beside(watch):
                rounds = [timed(tidb, once) for _ in range(2 * options.rounds + 1)]
            seconds, cpu = statistics.median(one[0] for one in rounds), statistics.mean(one[1] for one in rounds)
            alone = point_read_p99(tidb, table, rows, options.seconds)
            with beside(repeat):
                meanwhile = point_read_p99(tidb, table, rows, options.seconds)
            print(f"| {rows:,} rows | {1e3 * seconds:,.0f} | {1e9 * cpu / rows:,.0f} | {memory[0] / MIB:,.0f} "
                  f"| {(max(memory) - memory[0]) / MIB:,.1f} | {1e3 * alone:.2f} | {1e3 * meanwhile:.2f} "
                  f"| {meanwhile / alone:.1f} |")


def main() -> None:
    parts = {"tpch": tpch, "oltp": oltp, "scan": scan}
    parser = tidb_server.parser_for(__doc__)
    parser.add_argument("parts", nargs="*", default=list(parts), help="all, if none is named")
    parser.add_argument("--scale", type=float, default=0.05, help="of TPC-H, from 0.001 to 1")
    parser.add_argument("--rows", type=int, default=20_000, help="of each of sysbench's two tables")
    parser.add_argument("--scan-rows", type=int, default=100_000, help="of the smaller table")
    parser.add_argument("--regions", type=int, default=1, help="of each table of tpch and oltp, on both systems")
    parser.add_argument("--threads", type=int, default=16)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if not set(options.parts) <= set(parts):
        parser.error(f"the parts are {', '.join(parts)}")
    with tidb_server.workspace(options) as folder, tidb_server.under_test(options, folder, stores=3) as ours, \
            tidb_server.embedded(folder) as theirs:
        for name in options.parts:
            parts[name](ours, theirs, options)
            print(flush=True)


if __name__ == "__main__":
    main()
