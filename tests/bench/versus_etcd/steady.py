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
import peers  # noqa: E402
from bench_docs import DOCS, build_kind, machine, write_docs  # noqa: E402
from processes import (  # noqa: E402
    Etcd, Flotilla, SecureFlotilla, pids_of, run_client, split_evenly, usage_of, wait_until_quiet)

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
    # Flotilla has TLS, a user and encryption at rest, and etcd has TLS.
    is_secure: bool = False

    @property
    def is_ycsb(self) -> bool:
        return self.workload.startswith("ycsb-")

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
    "transfers-10000": ("transfers, 10,000 regions", Case("bank", keys=100_000, clients=64, regions=10_000)),
    "reads": ("reads", Case("read")),
    "reads-1000": ("reads, 1,000 regions", Case("read", regions=1000)),
    "reads-10000": ("reads, 10,000 regions", Case("read", regions=10_000)),
    "unary-writes": ("unary writes", Case(transport="unary")),
    "unary-reads": ("unary reads", Case("read", transport="unary")),
    "one-writer": ("one writer", Case(clients=1, warm_up=1, seconds=5)),
    "one-reader": ("one reader", Case("read", clients=1, warm_up=1, seconds=5)),
    "secure-writes": ("secure: writes, 64 regions", Case(regions=64, is_secure=True)),
    "secure-reads": ("secure: reads, 64 regions", Case("read", regions=64, is_secure=True)),
    "secure-transfers": ("secure: transfers, 4 regions", Case("bank", keys=100_000, clients=64, regions=4, is_secure=True)),
    "ycsb-a": ("go-ycsb A: half are updates", Case("ycsb-a", keys=100_000, clients=64)),
    "ycsb-b": ("go-ycsb B: 5 % are updates", Case("ycsb-b", keys=100_000, clients=64)),
    "ycsb-e": ("go-ycsb E: short scans", Case("ycsb-e", keys=100_000, clients=64)),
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


def new_system(name: str, case: Case, options: argparse.Namespace) -> System:
    if name == Flotilla.name:
        return SecureFlotilla(options) if case.is_secure else Flotilla(options)
    certs = options.work / "etcd-certs"
    if case.is_secure and not certs.exists():
        subprocess.run([options.build_dir / "bin/flotilla", "cert", "--dir", certs], stdout=subprocess.DEVNULL, check=True)
    return Etcd(options, certs if case.is_secure else None)


def client_command(system: System, case: Case, seconds: int) -> list[str]:
    """Without seconds it writes all keys."""
    if case.is_ycsb:
        target = ["--etcd", system.endpoints] if isinstance(system, Etcd) else ["--pd", system.pd, "--api-version", "2"]
        return [str(system.work / "ycsb"), *target, "--workload", case.workload[-1], "--records", str(case.keys),
                "--threads", str(case.clients), "--bench", f"{seconds}s"]
    if seconds:
        return system.load_command(case.workload, case, seconds, case.keys, case.transport)
    fill = "fill-bank" if case.workload == "bank" else "fill"
    return system.load_command(fill, dataclasses.replace(case, clients=256), 0, case.keys, "batch")


@contextlib.contextmanager
def filled_cluster(name: str, case: Case, options: argparse.Namespace) -> Iterator[System]:
    system = new_system(name, case, options)
    system.start()
    try:
        if isinstance(system, SecureFlotilla):
            system.create_user()
        if isinstance(system, Flotilla) and case.regions > 1:
            split_evenly(system, case.keys, case.regions, case.workload == "bank")
        if run_client(client_command(system, case, 0))["errors"]:
            sys.exit(f"steady: {system.name} could not be filled")
        # After a burst of writes, etcd's linearizable reads fall to a third.
        if case.workload == "read":
            system.restart()
        wait_until_quiet(system.pids())
        yield system
    finally:
        system.close()
        shutil.rmtree(system.directory if isinstance(system, Flotilla) else system.data, ignore_errors=True)


def load(system: System, case: Case, seconds: int) -> Figures:
    before = usage_of(system.pids())
    answer = run_client(client_command(system, case, seconds))
    used = usage_of(system.pids()).since(before)
    if failed := answer["errors"] + answer.get("undetermined", 0):
        sys.exit(f"steady: {system.name} {case}: {failed} operations failed")
    count = answer["operations"]
    return Figures(count / answer["seconds"], answer["p99_us"] / 1000, 1e6 * used.cpu_seconds / count,
                   used.disk_bytes / count, used.resident_bytes / 2**20, count)


def measure(system_name: str, name: str, case: Case, options: argparse.Namespace) -> Figures:
    with filled_cluster(system_name, case, options) as system:
        load(system, case, case.warm_up)
        stores = pids_of("flotilla-store", system.data)
        before = breakdown.totals_of(stores, system.certs)
        figures = load(system, case, case.seconds)
        parts = breakdown.per_operation(before, breakdown.totals_of(stores, system.certs), figures.operations)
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


def compare(options: argparse.Namespace) -> None:
    of_etcd: dict[Case, Figures] = {}
    rows = {}
    for name in options.cases:
        case = CASES[name][1]
        if case.for_etcd() not in of_etcd:
            of_etcd[case.for_etcd()] = measure(Etcd.name, name, case.for_etcd(), options)
        rows[name] = (of_etcd[case.for_etcd()], measure(Flotilla.name, name, case, options))
    profile = breakdown.tables({CASES[name][0]: ours.parts for name, (_, ours) in rows.items()})
    print(f"\n{table(rows)}\n\n{profile}")
    by_regions = [(CASES[name][1].regions, pair) for name, pair in rows.items() if CASES[name][1].for_etcd() == Case()
                  and CASES[name][1].transport == "batch"]
    if options.peers:
        writes = {regions: peers.Writes(ours.rate, ours.cpu_us) for regions, (_, ours) in by_regions}
        print(f"\nWrites a second / CPU us of the servers for each:\n\n{peers.compare(options.peers, writes, Case().seconds)}")
    if not options.write_docs:
        return
    curves = {system: [(float(regions), pair[side].rate) for regions, pair in by_regions]
              for side, system in enumerate(("etcd", "Flotilla"))}
    picture = plot("writes-by-regions", "regions", curves, "set logscale x")
    setting = f"Machine: {machine()}; {Etcd(options).version()}; {build_kind(options.build_dir)}."
    write_docs("steady", f"{setting}\n\n{table(rows)}\n\n{picture}")
    write_docs("profile", profile)


def endure(options: argparse.Namespace) -> None:
    curves: Curves = {}
    case = Case()
    for name in "etcd", "Flotilla":
        curves[name] = []
        with filled_cluster(name.lower(), case, options) as system:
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
    parser.add_argument("--peers", type=lambda text: pathlib.Path(text).resolve(), metavar="DIR",
                        help="also runs DIR/dragonboat/run and DIR/floor/run for the cases of writes by regions")
    parser.add_argument("--write-docs", action="store_true", help="puts the table or the plot into docs/operating/benchmarks.md")
    options = parser.parse_args()
    if options.only and (options.write_docs or options.minutes or options.peers):
        parser.error("--only excludes --write-docs, --minutes and --peers")
    lacks_peers = options.peers and not all((options.peers / name / "run").exists() for name in ("dragonboat", "floor"))
    if lacks_peers or (options.peers and options.minutes):
        parser.error("--peers needs DIR/dragonboat/run and DIR/floor/run, and excludes --minutes")
    if options.write_docs and options.cases != list(CASES):
        parser.error("--write-docs needs all cases")
    if options.minutes is not None and options.minutes < 1:
        parser.error("--minutes is at least 1")
    return options


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory(prefix="versus-etcd.", dir="/var/tmp") as work:
        options.work = pathlib.Path(work)
        if options.only != Flotilla.name:
            Etcd(options).build()
        if not options.minutes and any(CASES[name][1].is_ycsb for name in options.cases):
            subprocess.run(["go", "build", "-o", options.work / "ycsb", "."], cwd=HERE.parents[1] / "interop/ycsb", check=True)
        if options.only:
            parts = {name: measure(options.only, name, CASES[name][1], options).parts for name in options.cases}
            if options.only == Flotilla.name:
                print(breakdown.tables(parts))
        elif options.minutes:
            endure(options)
        else:
            compare(options)


if __name__ == "__main__":
    main()
