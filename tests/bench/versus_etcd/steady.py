#!/usr/bin/env python3
"""Flotilla beside etcd in the state that a cluster lives in: after the warm-up, with many regions and many keys.

usage: tests/bench/versus_etcd/run steady [--build-dir DIR] [--cases NAME ...] [--minutes N] [--write-docs] ...

The clusters and clients are those of versus_etcd.py, with default options and values of 128 B. Each case has a new
cluster, which is filled with all keys. etcd has neither regions nor streams, so cases that differ only in those share
one measurement of it. With --minutes it instead writes for so long, and reports the throughput of every ten seconds.
"""
from __future__ import annotations

import argparse
import contextlib
import dataclasses
import pathlib
import shutil
import subprocess
import sys
import tempfile
from typing import Iterator, Union

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
import breakdown  # noqa: E402
from bench_docs import DOCS, machine, write_docs  # noqa: E402
from processes import Etcd, Flotilla, pids_of, run_client, split_evenly, usage_of, wait_until_quiet  # noqa: E402

System = Union[Etcd, Flotilla]
# One line of a plot for each name: its points.
Curves = dict[str, list[tuple[float, float]]]

SAMPLE_SECONDS = 10


@dataclasses.dataclass(frozen=True)
class Case:
    workload: str = "write"
    keys: int = 200_000
    clients: int = 256
    warm_up: int = 15
    seconds: int = 10
    # Made by splits before the keys are written. Flotilla may split them further.
    regions: int = 1
    transport: str = "batch"
    value_size: int = 128

    def for_etcd(self) -> Case:
        return dataclasses.replace(self, regions=1, transport="batch")


# By name: the row's title, and the case.
CASES = {
    "burst": ("writes, 20,000 keys, the first seconds", Case(keys=20_000, warm_up=1, seconds=5)),
    "writes": ("writes", Case()),
    "regions-64": ("writes, 64 regions", Case(regions=64)),
    "regions-1000": ("writes, 1,000 regions", Case(regions=1000)),
    "regions-10000": ("writes, 10,000 regions", Case(regions=10_000)),
    "large": ("writes, 5,000,000 keys", Case(keys=5_000_000)),
    "transfers": ("transfers, 100,000 accounts, 64 in flight", Case("bank", keys=100_000, clients=64)),
    "transfers-4": ("transfers, 4 regions", Case("bank", keys=100_000, clients=64, regions=4)),
    "transfers-1000": ("transfers, 1,000 regions", Case("bank", keys=100_000, clients=64, regions=1000)),
    "reads": ("reads", Case("read")),
    "unary-writes": ("unary writes", Case(transport="unary")),
    "unary-reads": ("unary reads", Case("read", transport="unary")),
    "one-writer": ("one writer", Case(clients=1, warm_up=1, seconds=5)),
    "one-reader": ("one reader", Case("read", clients=1, warm_up=1, seconds=5)),
}


@dataclasses.dataclass(frozen=True)
class Figures:
    rate: float
    p99_ms: float
    cpu_us: float
    disk_bytes: float
    resident_mib: float
    operations: int
    # What the stores did for each operation.
    parts: breakdown.Totals = dataclasses.field(default_factory=dict)

    def __str__(self) -> str:
        return (f"{self.rate:8.0f}/s  p99 {self.p99_ms:6.1f} ms  cpu {self.cpu_us:6.1f} us  disk {self.disk_bytes:6.0f} B"
                f"  rss {self.resident_mib:5.0f} MiB")


@contextlib.contextmanager
def filled_cluster(system: System, case: Case) -> Iterator[None]:
    system.start()
    try:
        if isinstance(system, Flotilla) and case.regions > 1:
            split_evenly(system, case.keys, case.regions, case.workload == "bank")
        fill = "fill-bank" if case.workload == "bank" else "fill"
        if run_client(system.load_command(fill, dataclasses.replace(case, clients=256), 0, case.keys, "batch"))["errors"]:
            sys.exit(f"steady: {system.name} could not be filled")
        # After a burst of writes, etcd's linearizable reads fall to a third.
        if case.workload == "read":
            system.restart()
        wait_until_quiet(system.pids())
        yield
    finally:
        system.stop()
        shutil.rmtree(system.data, ignore_errors=True)


def load(system: System, case: Case, seconds: int) -> Figures:
    before = usage_of(system.pids())
    answer = run_client(system.load_command(case.workload, case, seconds, case.keys, case.transport))
    used = usage_of(system.pids()).since(before)
    if failed := answer["errors"] + answer.get("undetermined", 0):
        sys.exit(f"steady: {system.name} {case}: {failed} operations failed")
    count = answer["operations"]
    return Figures(count / answer["seconds"], answer["p99_us"] / 1000, 1e6 * used.cpu_seconds / count,
                   used.disk_bytes / count, used.resident_bytes / 2**20, count)


def measure(system: System, name: str, case: Case) -> Figures:
    with filled_cluster(system, case):
        load(system, case, case.warm_up)
        stores = pids_of("flotilla-store", system.data)
        before = breakdown.totals_of(stores)
        figures = load(system, case, case.seconds)
        parts = breakdown.per_operation(before, breakdown.totals_of(stores), figures.operations)
    print(f"{system.name:9} {name:14} {figures}", flush=True)
    return dataclasses.replace(figures, parts=parts)


def table(rows: dict[str, tuple[Figures, Figures]]) -> str:
    lines = ["| case | etcd ops/s | Flotilla ops/s | ratio | p99 ms | CPU us/op | disk B/op | RSS MiB |",
             "|---|--:|--:|--:|--:|--:|--:|--:|"]
    for name, (etcd, ours) in rows.items():
        lines.append(f"| {CASES[name][0]} | {etcd.rate:,.0f} | {ours.rate:,.0f} | **{ours.rate / etcd.rate:.1f}**"
                     f" | {etcd.p99_ms:.1f} / {ours.p99_ms:.1f} | {etcd.cpu_us:.0f} / {ours.cpu_us:.1f}"
                     f" | {etcd.disk_bytes:,.0f} / {ours.disk_bytes:,.0f}"
                     f" | {etcd.resident_mib:,.0f} / {ours.resident_mib:,.0f} |")
    return "\n".join(lines)


def plot(name: str, axis: str, curves: Curves, setting: str = "") -> str:
    """Draws docs/operating/NAME.svg, and returns the Markdown that shows it."""
    title = f"Writes per second by {axis}"
    script = ["set terminal svg size 640,300 font 'sans-serif,12' background 'white'",
              f"set output '{DOCS.parent / name}.svg'", f"set xlabel '{axis}'", "set ylabel 'writes per second'",
              "set yrange [0:*]", "set grid", "set key outside top center horizontal", setting,
              "plot " + ", ".join(f"'-' with lines linewidth 2 title '{system}'" for system in curves)]
    for points in curves.values():
        script += [f"{x} {y:.0f}" for x, y in points] + ["e"]
    subprocess.run(["gnuplot"], input="\n".join(script) + "\n", text=True, check=True)
    return f"![{title}]({name}.svg)"


def compare(etcd: Etcd, flotilla: Flotilla, options: argparse.Namespace) -> None:
    of_etcd: dict[Case, Figures] = {}
    rows = {}
    for name in options.cases:
        case = CASES[name][1]
        if case.for_etcd() not in of_etcd:
            of_etcd[case.for_etcd()] = measure(etcd, name, case.for_etcd())
        rows[name] = (of_etcd[case.for_etcd()], measure(flotilla, name, case))
    profile = breakdown.tables({CASES[name][0]: ours.parts for name, (_, ours) in rows.items()})
    print(f"\n{table(rows)}\n\n{profile}")
    if not options.write_docs:
        return
    by_regions = [(CASES[name][1].regions, pair) for name, pair in rows.items() if CASES[name][1].for_etcd() == Case()
                  and CASES[name][1].transport == "batch"]
    curves = {system: [(float(regions), pair[side].rate) for regions, pair in by_regions]
              for side, system in enumerate(("etcd", "Flotilla"))}
    picture = plot("writes-by-regions", "regions", curves, "set logscale x")
    write_docs("steady", f"Machine: {machine()}; {etcd.version()}.\n\n{table(rows)}\n\n{picture}")
    write_docs("profile", profile)


def endure(etcd: Etcd, flotilla: Flotilla, options: argparse.Namespace) -> None:
    curves: Curves = {}
    runs: list[tuple[str, System, Case]] = [("etcd", etcd, Case()), ("Flotilla", flotilla, Case())]
    for name, system, case in runs:
        curves[name] = []
        with filled_cluster(system, case):
            for end in range(SAMPLE_SECONDS, 60 * options.minutes + 1, SAMPLE_SECONDS):
                figures = load(system, case, SAMPLE_SECONDS)
                curves[name].append((end / 60, figures.rate))
                print(f"{name:9} {end:5} s {figures}", flush=True)
    if options.write_docs:
        write_docs("endurance", plot("writes-by-time", "minutes", curves))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[2] / "build", help="where bin/flotilla is")
    what = parser.add_mutually_exclusive_group()
    what.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="NAME", help=", ".join(CASES))
    what.add_argument("--minutes", type=int, help="writes for so long instead")
    parser.add_argument("--only", choices=("etcd", "flotilla"), help="measures one side, makes no table")
    parser.add_argument("--write-docs", action="store_true", help="puts the table or the plot into docs/operating/benchmarks.md")
    options = parser.parse_args()
    if options.only and (options.write_docs or options.minutes):
        parser.error("--only excludes --write-docs and --minutes")
    if options.write_docs and options.cases != list(CASES):
        parser.error("--write-docs needs all cases")
    if options.minutes is not None and options.minutes < 1:
        parser.error("--minutes is at least 1")
    return options


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory(prefix="versus-etcd.", dir="/var/tmp") as work:
        options.work = pathlib.Path(work)
        etcd, flotilla = Etcd(options), Flotilla(options)
        if options.only != flotilla.name:
            etcd.build()
        if options.only == etcd.name:
            for name in options.cases:
                measure(etcd, name, CASES[name][1])
        elif options.only:
            print(breakdown.tables({name: measure(flotilla, name, CASES[name][1]).parts for name in options.cases}))
        elif options.minutes:
            endure(etcd, flotilla, options)
        else:
            compare(etcd, flotilla, options)


if __name__ == "__main__":
    main()
