#!/usr/bin/env python3
"""Measures a group-by in the stores beside `kv dump`, with and without jq, and the latency of gets meanwhile.

usage: tests/bench/queries.py [--build-dir DIR] [--values N] [--rounds N] [--transactional]

One PD member and three stores run with default options. Values are JSON of about 150 bytes with 50 countries. The cases take
turns after a warm-up, and the table has the round with the median time. Then the data grow tenfold. Bytes are those that
crossed the loopback interface, so nothing else should use it. It needs jq (deploy/install-packages bench).
"""
import argparse
import concurrent.futures
import json
import os
import pathlib
import random
import shlex
import subprocess
import sys
import tempfile
import time
from typing import Any, NamedTuple

sys.dont_write_bytecode = True
from processes import Flotilla, usage_of, wait_until_quiet  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
GROUP_BY = """query --prefix order/ --group-by "value->>'country'" --count --sum "value->>'total'" """
DUMP = "kv dump --no-hints --prefix order/"
JQ = " | cut -f2 | jq -n 'reduce inputs as $o ({}; .[$o.country] |= [.[0] + 1, .[1] + $o.total])'"
GENTLE = GROUP_BY + "--concurrency 1"
CASES = {"query": GROUP_BY, "query, one piece at a time": GENTLE, "kv dump": DUMP, "kv dump \\| jq": DUMP + JQ}
COUNTRIES = [chr(65 + i % 26) + chr(65 + i // 2) for i in range(50)]
GETS = ["bench", "--workload", "read", "--no-load", "--rate", 2000, "--concurrency", 4, "--duration", "5s"]


class Cost(NamedTuple):
    seconds: float
    cpu_seconds: float
    network_bytes: int
    client_bytes: int
    server_bytes: int


def wait_for_merges(cluster: Flotilla) -> float:
    """Stores begin to merge the tables of a load within 10 s of its end. Returns the servers' CPU seconds until they are done."""
    before = usage_of(cluster.pids())
    time.sleep(10)
    wait_until_quiet(cluster.pids())
    return usage_of(cluster.pids()).since(before).cpu_seconds


def load(cluster: Flotilla, cli: list[str], first: int, end: int) -> None:
    draw = random.Random(first)
    with subprocess.Popen([*cli, "kv", "load", "--format", "tsv", "-"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          text=True) as loader:
        assert loader.stdin is not None
        for i in range(first, end):
            order = {"id": i, "customer": f"customer-{draw.randrange(10**6):06}", "country": draw.choice(COUNTRIES),
                     "total": draw.randrange(100_000) / 100, "state": "shipped", "items": [draw.randrange(10**5), i % 977],
                     "created": f"2026-{1 + i % 12:02}-{1 + i % 28:02}T12:00:00Z"}
            loader.stdin.write(f"order/{i:08}\t{json.dumps(order, separators=(',', ':'))}\n")
    if loader.returncode != 0:
        sys.exit("queries: the load failed")
    wait_for_merges(cluster)


def loopback_bytes() -> int:
    return int(pathlib.Path("/sys/class/net/lo/statistics/rx_bytes").read_text())


def measure(cluster: Flotilla, cli: list[str], case: str) -> Cost:
    pids = cluster.pids()
    before, bytes_before, start = usage_of(pids), loopback_bytes(), time.monotonic()
    with subprocess.Popen(["bash", "-o", "pipefail", "-c", f"{shlex.join(cli)} {case} >/dev/null 2>&1"]) as shell:
        _, status, own = os.wait4(shell.pid, 0)
    if status != 0:
        sys.exit(f"queries: {case} failed")
    used = usage_of(pids).since(before)
    return Cost(time.monotonic() - start, used.cpu_seconds + own.ru_utime + own.ru_stime, loopback_bytes() - bytes_before,
                own.ru_maxrss * 1024, used.resident_bytes)


def p99_of_gets(cluster: Flotilla, beside: str) -> Any:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        gets = pool.submit(cluster.cli, *GETS)
        while beside and not gets.done():
            subprocess.run(beside, shell=True, check=True, stdout=subprocess.DEVNULL)
    return gets.result()["p99_us"] / 1000


def report_latency(cluster: Flotilla, cli: list[str], rounds: int) -> None:
    loop = "nice -n 10 timeout 1 sh -c 'while :; do :; done'"
    loads = {"nothing": "", "a query": f"{shlex.join(cli)} {GROUP_BY}", "one piece at a time": f"{shlex.join(cli)} {GENTLE}",
             "two unrelated busy loops": f"{loop} & {loop}; wait"}
    times = [{name: p99_of_gets(cluster, beside) for name, beside in loads.items()} for _ in range(rounds)]
    print("\n| 2,000 gets a second beside | p99, ms | times |\n|---|--:|--:|")
    medians = {name: sorted(one[name] for one in times)[rounds // 2] for name in loads}
    for name, p99 in medians.items():
        print(f"| {name} | {p99:.2f} | {p99 / medians['nothing']:.1f} |")


def report(cluster: Flotilla, cli: list[str], values: int, cases: dict[str, str], rounds: int) -> None:
    measure(cluster, cli, GROUP_BY)
    costs = [{name: measure(cluster, cli, case) for name, case in cases.items()} for _ in range(rounds)]
    for name in cases:
        cost = sorted(one[name] for one in costs)[rounds // 2]
        print(f"| {name} | {values:,} | {cost.seconds:.2f} | {1e6 * cost.cpu_seconds / values:.2f} | "
              f"{cost.network_bytes / values:.2f} | {cost.client_bytes >> 20} | {cost.server_bytes >> 20} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[1] / "build")
    parser.add_argument("--values", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--transactional", action="store_true")
    options = parser.parse_args()
    subprocess.run([HERE.parents[1] / "deploy/install-packages", "bench"], check=True, stdout=sys.stderr)
    with tempfile.TemporaryDirectory(prefix="flotilla-query-bench.") as work:
        options.work = pathlib.Path(work)
        with Flotilla(options) as cluster:
            cli = cluster.command() + ["--transactional"] * options.transactional
            cluster.cli("bench", "--workload", "load")
            print("| case | values | seconds | CPU, µs/value | network, bytes/value | client, MiB | servers, MiB |\n"
                  "|---|--:|--:|--:|--:|--:|--:|")
            load(cluster, cli, 0, options.values)
            report(cluster, cli, options.values, CASES, options.rounds)
            load(cluster, cli, options.values, 10 * options.values)
            report(cluster, cli, 10 * options.values, {"query": GROUP_BY}, options.rounds)
            report_latency(cluster, cli, options.rounds)
            # It comes last, because it fills the block caches.
            print()
            report(cluster, cli, 10 * options.values, {"kv dump": DUMP}, options.rounds)


if __name__ == "__main__":
    main()
