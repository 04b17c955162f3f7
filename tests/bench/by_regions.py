#!/usr/bin/env python3
"""Measures what the number of regions costs three stores: when they are idle, under writes, and after one is killed.

Each size has a new cluster with default options and 200,000 keys. Idle time is measured after the regions' first reports to PD.
After the kill, a new process writes one key of each region; its whole time counts.
"""
from __future__ import annotations

import argparse
import pathlib
import sys
import tempfile
import time

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE))
from bench_docs import write_docs  # noqa: E402
from processes import Flotilla, pids_of, run_client, split_evenly, usage_of  # noqa: E402

KEYS = 200_000
SETTLING_SECONDS, IDLE_SECONDS = 130, 60
WARM_UP_SECONDS, WRITE_SECONDS = 15, 10
HEAD = ("| regions | idle stores, cores | writes a second | largest store, MiB | all regions written after a kill, s |\n"
        "|--:|--:|--:|--:|--:|")


def write(cluster: Flotilla, *words: object) -> float:
    answer = run_client(cluster.command("--json", "bench", "--keys", KEYS, "--concurrency", 256, *words))
    if failed := answer["errors"] + answer["undetermined"]:
        sys.exit(f"by_regions: {failed} writes failed")
    return float(answer["operations"] / answer["seconds"])


def idle_cores(stores: list[int]) -> float:
    time.sleep(SETTLING_SECONDS)
    before = usage_of(stores)
    time.sleep(IDLE_SECONDS)
    return usage_of(stores).since(before).cpu_seconds / IDLE_SECONDS


def seconds_after_kill(cluster: Flotilla, regions: int) -> float:
    rows = "".join(f"bench/{KEYS * i // regions:012}\tv\n" for i in range(regions))
    killed = time.monotonic()
    cluster.stores[0].kill()
    cluster.cli("--timeout", "120s", "kv", "load", "-", stdin=rows)
    return time.monotonic() - killed


def measure(options: argparse.Namespace, regions: int) -> str:
    with tempfile.TemporaryDirectory(prefix="by-regions.", dir="/var/tmp") as work:
        options.work = pathlib.Path(work)
        # An open console would ask the stores about their regions.
        with Flotilla(options, web=False) as cluster:
            split_evenly(cluster, KEYS, regions, is_transactional=False)
            write(cluster, "--workload", "load")
            stores = pids_of("flotilla-store", cluster.data)
            idle = idle_cores(stores)
            write(cluster, "--workload", "write", "--no-load", "--duration", f"{WARM_UP_SECONDS}s")
            rate = write(cluster, "--workload", "write", "--no-load", "--duration", f"{WRITE_SECONDS}s")
            peak = max(usage_of([store]).peak_bytes for store in stores) / 2**20
            return f"| {regions:,} | {idle:.3f} | {rate:,.0f} | {peak:,.0f} | {seconds_after_kill(cluster, regions):.1f} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[1] / "build", help="where bin/flotilla is")
    parser.add_argument("--regions", type=int, nargs="+", default=[10, 10_000, 100_000], metavar="N")
    parser.add_argument("--write-docs", action="store_true", help="puts the table into docs/operating/benchmarks.md")
    options = parser.parse_args()
    if not all(2 <= regions <= KEYS for regions in options.regions):
        parser.error(f"--regions takes numbers from 2 to {KEYS:,}")
    lines = [HEAD]
    print(HEAD, flush=True)
    for regions in options.regions:
        lines.append(measure(options, regions))
        print(lines[-1], flush=True)
    if options.write_docs:
        write_docs("regions", "\n".join(lines))


if __name__ == "__main__":
    main()
