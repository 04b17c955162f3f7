#!/usr/bin/env python3
"""Compares two builds in interleaved pairs, which shows differences that the machine's drift would hide.

usage: tests/bench/pairs.py BEFORE AFTER [--cases NAME ...] [--regions N ...] [--max-loss PERCENT]

Each is a build folder with bin/flotilla, or the word `previous` for the newest release. It runs a cluster of one PD member and
three stores with default options. Each has its own client, and the two take turns of an eighth of a second. Ratios are
AFTER over BEFORE: the median of the pairs, and their range. With --max-loss the exit code is 1 if the servers' CPU for an
operation has grown by so much.
"""
import argparse
import contextlib
import itertools
import json
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator, NamedTuple

sys.dont_write_bytecode = True
from processes import Flotilla, run_client, usage_of, wait_until_quiet  # noqa: E402
from harness import await_that  # noqa: E402

UPGRADE = pathlib.Path(__file__).resolve().parents[1] / "upgrade"
# Turns of whole seconds would leave differences of 20 % between two runs of one build.
TURN_SECONDS = 0.125
TXN = "--transactional"
# Reads come first, so that both clusters still hold the same data. The last case overwrites the accounts.
CASES = {
    "gets": ["read", "--concurrency", "256"],
    "txn-gets": ["snapshot", "--concurrency", "256", TXN],
    "scans": ["scan"],
    "txn-scans": ["scan", TXN],
    "unary-gets": ["read", "--concurrency", "256", "--transport", "unary"],
    "one-reader": ["read", "--concurrency", "1"],
    "one-writer": ["write", "--concurrency", "1"],
    "transfers": ["bank", "--concurrency", "64", TXN],
    "puts": ["write", "--concurrency", "256"],
    "unary-puts": ["write", "--concurrency", "256", "--transport", "unary"],
    "txn-puts": ["write", "--concurrency", "256", TXN],
}


class Run(NamedTuple):
    rate: float
    cpu_us: float


Pair = tuple[Run, Run]


def bench(cluster: Flotilla, options: argparse.Namespace, *arguments: str) -> list[str]:
    return cluster.command("--json", "bench", "--keys", options.keys, "--workload", *arguments)


def split_and_spread(cluster: Flotilla, kind: list[str], keys: int, regions: int) -> None:
    """PD may let one store lead all regions of a kind, which is cheaper, so chance would decide the comparison."""
    for scheduler in "balance-leader", "hot-region":
        cluster.cli("scheduler", "pause", scheduler)
    cluster.cli(*kind, "--timeout", "60s", "region", "split", *(f"bench/{keys * i // regions:012}" for i in range(1, regions)))
    for region, store in zip(cluster.cli(*kind, "region", "list")["regions"], itertools.cycle(cluster.stores_by_id())):
        if region["leader_store"] != store:
            cluster.cli("region", "transfer-leader", region["id"], store, "--no-wait")
    await_that("the leaders have moved", lambda: not cluster.cli("operator", "list")["operators"])


def prepare(cluster: Flotilla, options: argparse.Namespace, regions: int) -> None:
    for is_transactional in False, True:
        if not any((TXN in CASES[name]) == is_transactional for name in options.cases):
            continue
        if regions > 1:
            split_and_spread(cluster, [TXN] * is_transactional, options.keys, regions)
        fill = ["bank", "--count", "1", "--keep"] if is_transactional else ["load"]
        run_client(bench(cluster, options, *fill, "--concurrency", "256"))


def take_turns(clients: list[subprocess.Popen[str]]) -> None:
    """Lets one client run at a time, until both have ended."""
    for client in clients:
        client.send_signal(signal.SIGSTOP)
    while any(client.poll() is None for client in clients):
        for client in clients:
            client.send_signal(signal.SIGCONT)
            time.sleep(TURN_SECONDS)
            client.send_signal(signal.SIGSTOP)


def measure(clusters: list[Flotilla], options: argparse.Namespace, name: str) -> Pair:
    before = [usage_of(cluster.pids()) for cluster in clusters]
    words = *CASES[name], "--no-load", "--duration", f"{2 * options.seconds}s"
    clients = [cluster.spawn_program(*bench(cluster, options, *words), stdout=subprocess.PIPE, text=True) for cluster in clusters]
    take_turns(clients)
    # Compactions count for the run that caused them, and do not slow down the next one.
    wait_until_quiet([pid for cluster in clusters for pid in cluster.pids()], 0.1)
    runs = []
    for cluster, client, used in zip(clusters, clients, before):
        output = client.communicate()[0]
        if client.returncode or (answer := json.loads(output.splitlines()[-1]))["errors"]:
            sys.exit(f"pairs: {name} failed on {cluster.program}: {output}")
        runs.append(Run(2 * answer["per_second"], 1e6 * usage_of(cluster.pids()).since(used).cpu_seconds / answer["operations"]))
    return runs[0], runs[1]


def cpu_loss(pairs: list[Pair]) -> float:
    """In percent."""
    return 100 * (statistics.median(after.cpu_us / before.cpu_us for before, after in pairs) - 1)


def take_pairs(pair: Callable[[], Pair], count: int, max_loss: float | None) -> list[Pair]:
    """A loss may be chance, so it is checked with three times as many pairs."""
    pairs = [pair() for _ in range(count)]
    if max_loss is not None and cpu_loss(pairs) >= max_loss:
        pairs += [pair() for _ in range(2 * count)]
    return pairs


def row(title: str, pairs: list[Pair]) -> str:
    ratios = [after.rate / before.rate for before, after in pairs]
    rates, cpu = ([statistics.median(pair[side][column] for pair in pairs) for side in (0, 1)] for column in (0, 1))
    return (f"| {title} | {rates[0]:,.0f} / {rates[1]:,.0f} | **{statistics.median(ratios):.2f}**"
            f" | {min(ratios):.2f} to {max(ratios):.2f} | {cpu[0]:.1f} / {cpu[1]:.1f} | {cpu_loss(pairs):+.0f} % |")


def build_folder(given: str, work: pathlib.Path) -> pathlib.Path:
    if given != "previous":
        return pathlib.Path(given)
    release = (UPGRADE / "releases.tsv").read_text().splitlines()[-1].split()[0]
    found = subprocess.run([UPGRADE / "programs", release], stdout=subprocess.PIPE, text=True, check=False)
    if found.returncode:
        sys.exit(found.returncode)
    shutil.unpack_archive(found.stdout.strip(), work / "release")
    return work / "release"


@contextlib.contextmanager
def two_clusters(options: argparse.Namespace, regions: int) -> Iterator[list[Flotilla]]:
    with contextlib.ExitStack() as stack:
        clusters = []
        for build in options.builds:
            work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pairs.", dir="/var/tmp")))
            settings = argparse.Namespace(build_dir=build_folder(build, work), work=work)
            clusters.append(stack.enter_context(Flotilla(settings, web=False)))
            prepare(clusters[-1], options, regions)
        wait_until_quiet([pid for cluster in clusters for pid in cluster.pids()])
        yield clusters


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("builds", nargs=2, metavar="BUILD")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="NAME", help=", ".join(CASES))
    parser.add_argument("--keys", type=int, default=200_000)
    parser.add_argument("--regions", type=int, nargs="+", default=[1])
    parser.add_argument("--pairs", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3, help="of each side in a pair")
    parser.add_argument("--max-loss", type=float, metavar="PERCENT")
    options = parser.parse_args()
    print("| case | regions | ops/s | ratio | range | CPU us/op | change of CPU |\n|---|" + "--:|" * 6)
    losers = []
    for regions in options.regions:
        with two_clusters(options, regions) as clusters:
            for name in filter(options.cases.__contains__, CASES):
                pairs = take_pairs(lambda: measure(clusters, options, name), options.pairs, options.max_loss)
                print(row(f"{name} | {regions:,}", pairs), flush=True)
                if options.max_loss is not None and cpu_loss(pairs) >= options.max_loss:
                    losers.append(f"{name} in {regions:,} regions")
    if losers:
        sys.exit(f"pairs: the CPU for an operation has grown by {options.max_loss:g} % or more: {', '.join(losers)}")


if __name__ == "__main__":
    main()
