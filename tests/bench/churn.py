#!/usr/bin/env python3
"""Shows that memory and metadata reach a plateau while keyspaces, regions, leases and connections come and go.

One PD member and three stores run under churn_load (`ninja -C build churn_load`). Options have their defaults, except that
regions merge after a minute instead of an hour. The audit log is filled first, because the load would take 100 minutes for that.
Each row has the lowest figures of its period, and of the stores the mean.
The heap is the resident memory without memtables, the block cache and the cache of entries, which fill up to their own limits.

The exit code is 1 if a figure has grown by more than a tenth from the middle third of the run to the last.
"""
from __future__ import annotations

import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import time

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Server, metrics, stop_on_sigterm  # noqa: E402

MIB = 1 << 20
PERIODS = 6
AUDITED_CHANGES = 5000
MOST_GROWTH = 1.1
CACHES = ("flotilla_engine_memtable_bytes", "flotilla_engine_block_cache_bytes", "flotilla_raft_entry_cache_bytes")
# These include the caches, so they are shown and not judged.
UNJUDGED = ("PD's memory, MiB", "store's memory, MiB")

Figures = dict[str, float]


def read_metrics(server: Server, *names: str) -> list[float]:
    """Sums each metric over its labels."""
    series = metrics(server.status_port)
    return [sum(value for key, value in series.items() if key.split("{")[0] == name) for name in names]


def memory_of(name: str, server: Server) -> Figures:
    resident, *caches = read_metrics(server, "process_resident_memory_bytes", *CACHES)
    return {f"{name}'s memory, MiB": resident / MIB, f"{name}'s heap, MiB": (resident - sum(caches)) / MIB}


def sample(cluster: Cluster) -> Figures:
    stores = []
    for store in cluster.stores:
        replicas, tombstones = read_metrics(store, "flotilla_store_regions", "flotilla_store_tombstones")
        copy = cluster.data / store.name / "PD_COPY"
        stores.append(memory_of("store", store) | {"replicas": replicas, "tombstones": tombstones,
                                                   "copy of PD's metadata, KiB": copy.stat().st_size / 1024})
    return memory_of("PD", cluster.pds[0]) | {name: statistics.mean(one[name] for one in stores) for name in stores[0]}


def lowest(samples: list[Figures]) -> Figures:
    return {name: min(one[name] for one in samples) for name in samples[0]}


def fill_audit_log(cluster: Cluster) -> None:
    """The last change leaves the interval that the load needs."""
    for change in range(AUDITED_CHANGES):
        cluster.cli("config", "set", f"schedule.merge-interval={1 if change % 2 else 2}m")


def run(cluster: Cluster, seconds: int) -> list[Figures]:
    """Prints a row for each period, and returns their figures."""
    load = cluster.spawn_program(cluster.program.with_name("churn_load"), "--pd", cluster.pd, "--seconds", seconds,
                                 stdout=subprocess.PIPE, text=True)
    assert load.stdout
    began = time.monotonic()
    periods: list[Figures] = []
    for period in range(1, PERIODS + 1):
        samples, totals = [], {}
        for line in load.stdout:
            samples.append(sample(cluster))
            totals = json.loads(line)
            if period < PERIODS and time.monotonic() - began >= seconds * period / PERIODS:
                break
        if not samples or (period == PERIODS and load.wait() != 0):
            sys.exit("churn: the load has failed")
        periods.append(lowest(samples))
        row = {"minutes": (time.monotonic() - began) / 60} | totals | periods[-1]
        if period == 1:
            print(f"| {' | '.join(row)} |\n|" + "--:|" * len(row))
        print(f"| {' | '.join(f'{figure:,.0f}' for figure in row.values())} |", flush=True)
    return periods


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=int, default=60, help="default: %(default)s")
    options = parser.parse_args()
    if options.minutes < 2:
        parser.error("--minutes must be at least 2")
    stop_on_sigterm()
    with Cluster(stores=3) as cluster:
        fill_audit_log(cluster)
        periods = run(cluster, 60 * options.minutes)
    third = PERIODS // 3
    middle, last = ({name: statistics.mean(one[name] for one in part) for name in part[0]}
                    for part in (periods[third:-third], periods[-third:]))
    grown = [name for name in last if name not in UNJUDGED and last[name] > MOST_GROWTH * middle[name]]
    for name in grown:
        print(f"churn: {name} has grown from {middle[name]:,.0f} to {last[name]:,.0f}", file=sys.stderr)
    return int(bool(grown))


if __name__ == "__main__":
    sys.exit(main())
