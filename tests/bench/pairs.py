#!/usr/bin/env python3
"""Compares two builds in interleaved pairs, which shows differences that the machine's drift would hide.

usage: tests/bench/pairs.py BEFORE AFTER [--cases NAME ...]

Each build folder has bin/flotilla, and runs a cluster of one PD member and three stores with default options. The two
take turns, each with its own client. Ratios are AFTER over BEFORE: the median of the pairs, and their range.
"""
import argparse
import contextlib
import pathlib
import statistics
import sys
import tempfile

sys.dont_write_bytecode = True
from processes import Flotilla, run_client, usage_of, wait_until_quiet  # noqa: E402

TXN = "--transactional"
# Reads come first, so that both clusters still hold the same data.
CASES = {
    "gets": ["read", "--concurrency", "256"],
    "txn-gets": ["snapshot", "--concurrency", "256", TXN],
    "scans": ["scan"],
    "txn-scans": ["scan", TXN],
    "unary-gets": ["read", "--concurrency", "256", "--transport", "unary"],
    "one-reader": ["read", "--concurrency", "1"],
    "one-writer": ["write", "--concurrency", "1"],
    "puts": ["write", "--concurrency", "256"],
    "txn-puts": ["write", "--concurrency", "256", TXN],
}


def bench(cluster: Flotilla, options: argparse.Namespace, *arguments: str) -> list[str]:
    return cluster.command("--json", "bench", "--keys", options.keys, "--workload", *arguments)


def prepare(cluster: Flotilla, options: argparse.Namespace) -> None:
    for kind in [], [TXN]:
        if not any((TXN in CASES[name]) == bool(kind) for name in options.cases):
            continue
        if options.regions > 1:
            keys = [f"bench/{options.keys * i // options.regions:012}" for i in range(1, options.regions)]
            cluster.cli(*kind, "--timeout", "60s", "region", "split", *keys)
        run_client(bench(cluster, options, "load", "--concurrency", "256", *kind))


def measure(cluster: Flotilla, options: argparse.Namespace, name: str) -> tuple[float, float]:
    """Operations a second, and the servers' CPU in microseconds for each."""
    before = usage_of(cluster.pids())
    answer = run_client(bench(cluster, options, *CASES[name], "--no-load", "--duration", f"{options.seconds}s"))
    # Compactions count for the run that caused them, and do not slow down the next one.
    wait_until_quiet(cluster.pids(), 0.1)
    return answer["per_second"], 1e6 * usage_of(cluster.pids()).since(before).cpu_seconds / answer["operations"]


def compare(clusters: list[Flotilla], options: argparse.Namespace, name: str) -> str:
    runs: list[list[tuple[float, float]]] = [[], []]
    for pair in range(options.pairs):
        for side in (0, 1) if pair % 2 == 0 else (1, 0):
            runs[side].append(measure(clusters[side], options, name))
    ratios = [after[0] / before[0] for before, after in zip(*runs)]
    rates, cpu = ([statistics.median(run[column] for run in side) for side in runs] for column in (0, 1))
    return (f"| {name} | {rates[0]:,.0f} / {rates[1]:,.0f} | **{statistics.median(ratios):.2f}**"
            f" | {min(ratios):.2f} to {max(ratios):.2f} | {cpu[0]:.1f} / {cpu[1]:.1f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("builds", type=pathlib.Path, nargs=2, metavar="BUILD")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="NAME", help=", ".join(CASES))
    parser.add_argument("--keys", type=int, default=200_000)
    parser.add_argument("--regions", type=int, default=1)
    parser.add_argument("--pairs", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        clusters = []
        for build in options.builds:
            work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pairs.", dir="/var/tmp")))
            clusters.append(stack.enter_context(Flotilla(argparse.Namespace(build_dir=build, work=work))))
            prepare(clusters[-1], options)
        wait_until_quiet([pid for cluster in clusters for pid in cluster.pids()])
        print("| case | ops/s | ratio | range | CPU us/op |\n|---|--:|--:|--:|--:|")
        for name in options.cases:
            print(compare(clusters, options, name), flush=True)


if __name__ == "__main__":
    main()
