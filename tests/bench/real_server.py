#!/usr/bin/env python3
"""Measures what a real server meets: a slow disk, distant stores, more data than memory, and many cores.

usage: tests/bench/real_server.py BEFORE [AFTER] [--only ROW ...] [--seconds N] [--scale X] [--keep DIR] [--json] ...

Each folder has the three programs, directly or in bin/. The two take turns, each time in a new cluster, and one client
program drives both. Pairs are BEFORE / AFTER, from the round with the median rate. docs/operating/benchmarks.md describes the
method. The exit code is 1 if an operation failed or a key was missing.
"""
from __future__ import annotations

import argparse
import contextlib
import dataclasses
import fnmatch
import json
import pathlib
import sys
import tempfile
import time
from typing import ContextManager

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from bench_docs import machine  # noqa: E402
from data_sets import HOT_KEYS, START_SECONDS, Data, Filled, Setting, running  # noqa: E402
from harness import DiskModel, await_that, http, stop_on_sigterm  # noqa: E402
from load_figures import Clients, Figures, measure  # noqa: E402
from processes import run_client, wait_until_quiet  # noqa: E402

MODEL, UNCACHED, CACHED = "the disk model", "the machine's disk without page cache", "the machine's disk"
HOUR = "hour"


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    data: Data
    clients: list[Clients]
    disk: str = CACHED
    flags: list[str] = dataclasses.field(default_factory=list)
    has_link_delay: bool = False
    # Compactions need this long to reach their steady state, and as long again to show it. Such a row has one round.
    least_seconds: float = 0


def rows_of(options: argparse.Namespace) -> dict[str, Row]:
    def scaled(keys: float, least: int = 1000) -> int:
        return max(least, round(keys * float(options.scale)))

    def large(size: float) -> Data:
        # The values are random, so the tables are as large.
        return Data(scaled(size / 1024), 1024)

    reads, writes, transfers = Clients("read", 128), Clients("write", 256), Clients("bank", 256)
    keys, accounts = Data(scaled(1e6)), Data(scaled(1e6), is_bank=True)
    small_cache = [f"--storage.block-cache={scaled(8 << 10, 1024)}KiB"]
    tenfold, budget = large(10 * 512 * 2**20), ["--memory.budget=512MiB"]
    near = Data(scaled(200_000), stores=3)
    near_bank = Data(scaled(100_000, 10_000), is_bank=True, stores=3)
    rows = {
        "disk-reads": Row("1 ms disk: reads, 128 in flight", keys, [reads], MODEL, small_cache),
        "disk-hot-key": Row("1 ms disk: a key in memory meanwhile", keys, [Clients("read", 1, keys=tuple(HOT_KEYS)), reads],
                            MODEL, small_cache),
        "disk-transfers": Row("1 ms disk: transfers, 256 in flight", accounts, [transfers], MODEL, small_cache),
        "disk-writes": Row("1 ms disk: writes, 256 in flight", keys, [writes], MODEL, small_cache),
        "link-writes": Row(f"{options.link_ms:g} ms between stores: writes", near, [writes], has_link_delay=True),
        "link-transfers": Row(f"{options.link_ms:g} ms between stores: transfers, 4 regions",
                              dataclasses.replace(near_bank, regions=4), [transfers], has_link_delay=True),
        "tenfold-reads": Row("ten times the memory budget: reads", tenfold, [reads], UNCACHED, budget),
        "tenfold-writes": Row("ten times the memory budget: writes", tenfold, [writes], UNCACHED, budget),
        "large-writes": Row(f"writes of 1 KiB in {20 * options.scale:g} GB", large(20e9), [writes],
                            least_seconds=300 * options.scale),
        "many-writes": Row(f"writes in {scaled(5e6):,} keys, three stores", Data(scaled(5e6), stores=3), [writes],
                           least_seconds=90 * options.scale),
        "cold-reads": Row(f"page cache emptied: reads of {12 * options.scale:g} GB", large(12e9), [reads], UNCACHED),
        "cold-transfers": Row("page cache emptied: transfers", accounts, [transfers], UNCACHED, small_cache),
    }
    for name, workload, data in ("reads", "read", near), ("writes", "write", near), ("transfers", "bank", near_bank):
        rows[f"cores-{name}"] = Row(f"32 clients, 256 regions: {name}", dataclasses.replace(data, regions=256),
                                    [Clients(workload, 256, processes=32)], flags=["--cpu.budget=16"])
    rows[HOUR] = Row(f"mixed load for {options.hour_seconds:g} s on {options.hour_gb * options.scale:g} GB",
                     large(options.hour_gb * 1e9), [Clients("mixed", 128)], UNCACHED, [f"--memory.budget={options.hour_budget}"])
    return rows


def disk_of(cluster: Filled, row: Row) -> ContextManager[None]:
    if row.disk == MODEL:
        return cluster.setting.disk.slow()
    return cluster.without_page_cache() if row.disk == UNCACHED else contextlib.nullcontext()


def restart_seconds(cluster: Filled) -> float:
    """From the launch of the stopped store until it is ready, and has answered gets and puts all over its keys."""
    store = cluster.stores[0]
    cluster.evict()
    begin = time.monotonic()
    store.launch()

    def is_ready() -> bool:
        store.check_alive()
        return bool(http(store.status_port, "/ready"))

    await_that("the store is ready", is_ready, START_SECONDS, despite=(OSError,))
    run_client(cluster.bench("mixed", *cluster.data_set.arguments(), "--no-load", "--keep", "--count", 1000))
    return time.monotonic() - begin


def endure(cluster: Filled, row: Row, options: argparse.Namespace) -> Figures:
    figures = measure(cluster, row.clients, options.warm_up, options.hour_seconds, disk_of(cluster, row))
    # These tell the engine's own stalls from those of the machine.
    figures["held_back_seconds"] = cluster.stores[0].metric("flotilla_engine_stall_seconds_total")
    figures["slow_lines"] = [line for line in cluster.stores[0].log.read_text().splitlines() if " slow: " in line]
    # The reads of compactions shall not count for the gets.
    await_that("the compactions end", lambda: wait_until_quiet(cluster.pids(), 1), 3600)
    gets = measure(cluster, [Clients("read", 128)], options.warm_up, options.seconds, disk_of(cluster, row))
    # These writes leave a log to replay.
    last = measure(cluster, row.clients, 0, options.seconds, disk_of(cluster, row))
    cluster.stores[0].kill()
    after_kill = restart_seconds(cluster)
    cluster.stores[0].stop()
    return figures | {"failed": figures["failed"] + gets["failed"] + last["failed"],
                      "table_reads_of_get": gets["table_reads"], "device_reads_of_get": gets["device_reads"],
                      "restart_after_kill_seconds": after_kill, "restart_seconds": restart_seconds(cluster)}


def run_row(setting: Setting, name: str, row: Row, options: argparse.Namespace) -> list[list[Figures]]:
    """Returns the rounds of each side."""
    sides = list(enumerate(options.folders))
    runs: list[list[Figures]] = [[] for _ in sides]
    warm_up, seconds = max(options.warm_up, row.least_seconds), max(options.seconds, row.least_seconds)
    for number in range(1 if name == HOUR or row.least_seconds else options.rounds):
        for side, programs in sides if number % 2 == 0 else sides[::-1]:
            loader = programs if options.load_each else options.folders[0]
            with running(setting, programs, loader, row.data, row.flags, row.has_link_delay * options.link_ms / 1000) as cluster:
                figures = (endure(cluster, row, options) if name == HOUR else
                           measure(cluster, row.clients, warm_up, seconds, disk_of(cluster, row)))
                runs[side].append(figures | {"store_command": cluster.stores[0].command,
                                             "regions": len(cluster.cli("region", "list")["regions"])})
            print(f"real_server: {name}, {programs}: {figures['per_second']:,.0f}/s, {figures['failed']} failed",
                  file=sys.stderr, flush=True)
    return runs


# The titles of columns, and the formats of their figures.
COLUMNS = {"ops/s": "{per_second:,.0f}", "mean ms": "{mean_ms:.2f}", "p99 ms": "{p99_ms:.1f}", "CPU us/op": "{cpu_us:.1f}",
           "read B/op": "{read_bytes:,.0f}", "written B/op": "{written_bytes:,.0f}", "table reads/op": "{table_reads:.2f}",
           "device reads/op": "{device_reads:.2f}", "busiest thread": "{thread} {thread_percent:.1f} %", "cores": "{cores:.1f}"}
HOUR_COLUMNS = {"longest stall, ms": "{max_ms:,.0f}", "writes held back by RocksDB, s": "{held_back_seconds:.1f}",
                "table reads/get": "{table_reads_of_get:.2f}", "device reads/get": "{device_reads_of_get:.2f}",
                "restart after a kill, s": "{restart_after_kill_seconds:.1f}",
                "restart, s": "{restart_seconds:.1f}", "peak MiB": "{peak_mib:,.0f}"}


def table(results: list[Figures], columns: dict[str, str]) -> str:
    has_ratio = len(results[0]["sides"]) == 2 and columns is COLUMNS
    titles = [*["ratio"] * has_ratio, *columns]
    lines = [f"| case | {' | '.join(titles)} |", "|---|" + "--:|" * len(titles)]
    for result in results:
        sides = result["sides"]
        cells = [f"**{sides[-1]['per_second'] / sides[0]['per_second']:.2f}**"] * has_ratio
        cells += [" / ".join(form.format_map(side) for side in sides) for form in columns.values()]
        lines.append(f"| {result['title']} | {' | '.join(cells)} |")
    return "\n".join(lines)


def report(results: dict[str, Figures], options: argparse.Namespace) -> None:
    if options.json:
        print(json.dumps({"machine": machine(), "options": vars(options), "rows": results}, default=str))
    elif results:
        print(f"Machine: {machine()}.\n\n{table(list(results.values()), COLUMNS)}")
        if HOUR in results:
            print(f"\n{table([results[HOUR]], HOUR_COLUMNS)}")


def programs_in(text: str) -> pathlib.Path:
    for folder in pathlib.Path(text), pathlib.Path(text, "bin"):
        if all((folder / name).is_file() for name in ("flotilla", "flotilla-pd", "flotilla-store")):
            return folder.resolve()
    raise argparse.ArgumentTypeError(f"neither {text} nor its bin/ has flotilla, flotilla-pd and flotilla-store")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("folders", type=programs_in, nargs="+", metavar="FOLDER")
    only = add("--only", nargs="+", metavar="ROW")
    add("--client", type=programs_in, metavar="FOLDER", help="the folder of the client; default: BEFORE")
    add("--seconds", type=float, default=10, help="of each measurement; default: %(default)s")
    add("--warm-up", type=float, default=5, help="seconds before each measurement; default: %(default)s")
    add("--rounds", type=int, default=3, help="default: %(default)s")
    add("--scale", type=float, default=1, help="multiplies the numbers of keys and the small block cache")
    add("--keep", type=pathlib.Path, metavar="DIR", help="keeps the loaded data there for later runs, and measures on its disk")
    add("--load-each", action="store_true", help="AFTER loads its own data, instead of reading the tables of BEFORE")
    add("--disk-depth", type=int, default=128, help="reads in flight on the modelled disk; default: %(default)s")
    add("--disk-covers-log", action="store_true", help="the model also covers reads of the Raft log")
    add("--link-ms", type=float, default=1, help="the delay in each direction between stores; default: %(default)s")
    add("--hour-seconds", type=float, default=3600, help="default: %(default)s")
    add("--hour-gb", type=float, default=20, help="default: %(default)s")
    add("--hour-budget", default="2GiB", help="default: %(default)s")
    add("--json", action="store_true", help="prints all figures of all rounds instead of the tables")
    defaults = {name: parser.get_default(name) for name in ("scale", "link_ms", "hour_seconds", "hour_gb", "hour_budget")}
    names = list(rows_of(argparse.Namespace(**defaults)))
    only.help = f"names or patterns such as 'disk-*'; default: all but {HOUR}. The rows are {', '.join(names)}"
    options = parser.parse_args()
    if len(options.folders) > 2:
        parser.error("it compares at most two folders")
    for name in "seconds", "rounds", "scale", "disk_depth", "link_ms", "hour_seconds", "hour_gb":
        if getattr(options, name) <= 0:
            parser.error(f"--{name.replace('_', '-')} must be above 0")
    patterns = options.only or [name for name in names if name != HOUR]
    if unknown := [pattern for pattern in patterns if not fnmatch.filter(names, pattern)]:
        parser.error(f"there is no row {unknown[0]}; the rows are {', '.join(names)}")
    options.only = [name for name in names if any(fnmatch.fnmatch(name, pattern) for pattern in patterns)]
    return options


def main() -> None:
    options = parse_options()
    stop_on_sigterm()
    if options.keep:
        options.keep.mkdir(parents=True, exist_ok=True)
    rows, failed = rows_of(options), 0
    results: dict[str, Figures] = {}
    with tempfile.TemporaryDirectory(prefix="real-server.", dir=options.keep or "/var/tmp") as directory:
        work = pathlib.Path(directory).resolve()
        setting = Setting(work, (options.keep or work).resolve(), (options.client or options.folders[0]) / "flotilla",
                          DiskModel(work, depth=options.disk_depth, covers_log=options.disk_covers_log))
        try:
            for name in options.only:
                runs = run_row(setting, name, rows[name], options)
                medians = [sorted(side, key=lambda run: float(run["per_second"]))[len(side) // 2] for side in runs]
                results[name] = {"title": rows[name].title, "sides": medians, "rounds": runs}
                failed += sum(run["failed"] for side in runs for run in side)
        finally:
            # The rows that are complete may have taken an hour.
            report(results, options)
    if failed:
        sys.exit(f"real_server: {failed} operations failed or found no key")


if __name__ == "__main__":
    main()
