#!/usr/bin/env python3
"""Compares two builds under hardships that hit all stores alike, and that must therefore move no leader.

usage: tests/bench/false_alarms.py BEFORE AFTER [--only NAME ...]

Each build runs one PD member and three stores, with default options and 24 regions. The two take turns with an equal mix of
gets and puts. Pairs are BEFORE / AFTER. The exit code is 1 if AFTER raised an alarm, or kept less than 95 % of the rate.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import pathlib
import statistics
import subprocess
import sys
import tempfile
import threading
from typing import Callable, Iterator

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, DiskModel, stop_on_sigterm  # noqa: E402
from link_delay import check_in_use, delay_links  # noqa: E402
from processes import run_client, split_evenly, usage_of, wait_until_quiet  # noqa: E402

KEYS, REGIONS, STORES = 200_000, 24, 3
LEAST_RATIO = 0.95
Task = Callable[[Cluster], object]


def restore(cluster: Cluster) -> None:
    cluster.run("restore", cluster.directory / "backup", "--keyspace", "DEFAULT", "--as", "copy", "--replace", "--yes")


def compile_something(_: Cluster) -> None:
    subprocess.run(["c++", "-O2", "-c", "-o/dev/null", "-xc++", "-"], input=b'#include <regex>\nstd::regex r("");', check=True)


@dataclasses.dataclass(frozen=True)
class Hardship:
    title: str
    in_flight: int = 256
    sync_us: int = 0
    link_seconds: float = 0
    # Each of these is repeated beside the load.
    tasks: tuple[Task, ...] = ()


HARDSHIPS = {
    "overload": Hardship("40,000 operations in flight", in_flight=40_000),
    "disks": Hardship("all syncs take 30 ms", sync_us=30_000),
    "zones": Hardship("round trips of 100 ms between stores", link_seconds=0.05),
    "restore": Hardship("during restores", tasks=(restore,)),
    "build": Hardship("beside two compilers", tasks=(compile_something,) * 2),
    "both": Hardship("40,000 in flight beside four compilers", in_flight=40_000, tasks=(compile_something,) * 4),
}


@dataclasses.dataclass
class Side:
    cluster: Cluster
    rates: list[float] = dataclasses.field(default_factory=list)
    cpu_us: list[float] = dataclasses.field(default_factory=list)
    moves: int = 0
    alarms: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)


@contextlib.contextmanager
def running(build: pathlib.Path, hardship: Hardship) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="false-alarms.", dir="/var/tmp") as name:
        work = pathlib.Path(name)
        disk = DiskModel(work)
        cluster = Cluster(stores=STORES, directory=work / "cluster", programs=build / "bin", variables=disk.variables)
        with contextlib.closing(cluster):
            relay = delay_links(cluster, STORES, hardship.link_seconds, work) if hardship.link_seconds else None
            cluster.start()
            split_evenly(cluster, KEYS, REGIONS, False)
            cluster.run("bench", "--workload", "load", "--keys", KEYS, "--concurrency", 8192)
            if restore in hardship.tasks:
                cluster.run("backup", "create", cluster.directory / "backup", "--keyspace", "DEFAULT")
                restore(cluster)
            with disk.slow(read_us=0, sync_us=hardship.sync_us):
                yield cluster
            if relay:
                check_in_use(relay, STORES)


@contextlib.contextmanager
def repeating(tasks: tuple[Task, ...], cluster: Cluster) -> Iterator[None]:
    ended = threading.Event()

    def repeat(task: Task) -> None:
        while not ended.is_set():
            task(cluster)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = pool.map(repeat, tasks)
        try:
            yield
        finally:
            ended.set()
        list(results)


def leaders_of(cluster: Cluster) -> dict[int, int]:
    return {region["id"]: region["leader_store"] for region in cluster.cli("region", "list")["regions"]}


def alarms_of(cluster: Cluster, answer: dict[str, int]) -> collections.Counter[str]:
    counts = {
        # An outlier would still be on probation, which is a finding too.
        "findings": cluster.pds[0].metric("flotilla_pd_health_findings"),
        "resignations": sum(store.metric("flotilla_raft_resignations_total") for store in cluster.stores),
        "forwarded bytes": sum(server.metric("flotilla_rpc_forwarded_bytes_total") for server in cluster.servers.values()),
        "undetermined": answer["undetermined"], "errors": answer["errors"]}
    return collections.Counter({kind: int(count) for kind, count in counts.items() if count})


def describe(alarms: collections.Counter[str]) -> str:
    return ", ".join(f"{kind}: {count}" for kind, count in alarms.items()) or "0"


def measure(side: Side, hardship: Hardship, seconds: int) -> None:
    cluster = side.cluster
    pids = [server.pid for server in cluster.servers.values()]
    leaders, used = leaders_of(cluster), usage_of(pids)
    with repeating(hardship.tasks, cluster):
        answer = run_client(cluster.command("--json", "bench", "--keys", KEYS, "--no-load", "--keep", "--workload", "mixed",
                                            "--concurrency", hardship.in_flight, "--duration", f"{seconds}s"))
    side.alarms |= alarms_of(cluster, answer)
    wait_until_quiet(pids, 0.2)
    side.rates.append(answer["per_second"])
    side.cpu_us.append(1e6 * usage_of(pids).since(used).cpu_seconds / answer["operations"])
    side.moves += sum(leaders.get(region, store) != store for region, store in leaders_of(cluster).items())


def compare(hardship: Hardship, options: argparse.Namespace) -> bool:
    with running(options.builds[0], hardship) as first, running(options.builds[1], hardship) as second:
        before, after = Side(first), Side(second)
        for pair in range(options.pairs):
            for side in (before, after) if pair % 2 == 0 else (after, before):
                measure(side, hardship, options.seconds)
    ratios = [new / old for old, new in zip(before.rates, after.rates)]
    median = statistics.median
    print(f"| {hardship.title} | {median(before.rates):,.0f} / {median(after.rates):,.0f} | **{median(ratios):.2f}**"
          f" | {min(ratios):.2f} to {max(ratios):.2f} | {median(before.cpu_us):.1f} / {median(after.cpu_us):.1f}"
          f" | {before.moves} / {after.moves} | {describe(before.alarms)} / {describe(after.alarms)} |", flush=True)
    return median(ratios) >= LEAST_RATIO and not after.alarms


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("builds", type=pathlib.Path, nargs=2, metavar="BUILD", help="a folder with bin/flotilla")
    parser.add_argument("--only", nargs="+", choices=HARDSHIPS, default=list(HARDSHIPS), metavar="NAME", help="%(choices)s")
    parser.add_argument("--pairs", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--seconds", type=int, default=10, help="of each turn; default: %(default)s")
    options = parser.parse_args()
    if min(options.pairs, options.seconds) < 1:
        parser.error("--pairs and --seconds must be at least 1")
    stop_on_sigterm()
    print("| hardship | ops/s | ratio | range | CPU us/op | leaders moved | alarms |\n|---|" + "--:|" * 6)
    return int(not all([compare(HARDSHIPS[name], options) for name in options.only]))


if __name__ == "__main__":
    sys.exit(main())
