#!/usr/bin/env python3
"""How the cost of what grows in a cluster grows with it.

Each measurement runs at several sizes, in a fresh cluster of one PD member and three stores for each, and
prints a table; a summary follows. Seconds depend on what else the machine does; CPU, memory and bytes hardly do.

The last three columns are sums over the servers that run at the end, loading the data included. The disk is measured at
once, while compactions may still be freeing space. The measurements `full-*` need root and 8 GiB of memory for their disks.
"""
from __future__ import annotations

import argparse
import dataclasses
import pathlib
import subprocess
import sys
from typing import Callable

from cluster import Cluster, Row, fresh_cluster

import catch_up
import clients
import full
import regions
import space
from bench_docs import machine

ROOT = pathlib.Path(__file__).resolve().parents[3]


@dataclasses.dataclass
class Measurement:
    """`run` returns a row of the table. The summary has its column `figure`, which `title` describes for a size of N."""
    title: str
    figure: str
    run: Callable[[Cluster, int], Row]
    sizes: tuple[int, ...]
    flags_of_up: tuple[str, ...] = ()


MEASUREMENTS = {
    "deleted": Measurement("CPU seconds to free N deleted keys of 1 KiB", "cpu_s", space.deleted,
                           (10_000, 100_000, 1_000_000)),
    "full-deleted": Measurement("seconds until full disks of N MB are writable after a deletion", "writable_after_s",
                                full.deleted, (200, 2_000)),
    "full-grown": Measurement("seconds until full disks of N MB are writable with two more stores", "writable_after_s",
                              full.grown, (200, 2_000)),
    "values": Measurement("write amplification of N values of 1 MiB", "written_per_byte", space.values, (50, 500)),
    "ranges": Measurement("CPU milliseconds of a scan after N range deletions", "server_cpu_ms_a_scan", space.ranges,
                          (300, 3_000, 30_000)),
    "expired": Measurement("seconds until N expired keys are removed", "removed_after_s", space.expired,
                           (100_000, 1_000_000)),
    "clients": Measurement("seconds of the slowest write of N clients when a store fails", "slowest_write_after_failure_s",
                           clients.clients, (10, 100, 1_000)),
    "early-failure": Measurement("seconds of that write before the clients have standby connections",
                                 "slowest_write_after_failure_s", clients.early_failure, (100, 1_000)),
    "oversized": Measurement("seconds to refuse a value of N MiB among 256 writes", "seconds", clients.oversized, (65, 650)),
    "connections": Measurement("percent of a core for N idle connections", "store_percent_of_a_core_when_idle",
                               clients.connections, (100, 1_000, 10_000),
                               ("--store-flag=--server.max-connections=10100",
                                "--store-flag=--server.max-connections-per-address=10100")),
    "hot": Measurement("stores that serve N reads a second of one region", "leading_stores", regions.hot, (1_200, 12_000)),
    "catch-up": Measurement("seconds until a store catches up with N keys of 205 B", "seconds", catch_up.catch_up,
                            (100_000, 1_000_000, 5_000_000)),
    "rings": Measurement("seconds until the leaders of N hashed keyspaces are balanced", "even_after_s", regions.rings,
                         (1, 10, 100)),
    "split": Measurement("seconds to split at N keys", "seconds", regions.split, (90, 900, 9_000)),
    "scan": Measurement("MiB of memory for `kv scan` of N rows", "client_peak_mib", regions.scan, (5_000, 50_000, 500_000)),
}


def summary(results: dict[str, list[Row]]) -> str:
    """One line for each measurement. The first column of its rows is the size."""
    lines = ["| measurement | N | result |", "|---|--:|--:|"]
    for name, rows in results.items():
        measurement = MEASUREMENTS[name]
        sizes = "; ".join(f"{next(iter(row.values())):,}" for row in rows)
        figures = "; ".join(f"{row[measurement.figure]:,}" for row in rows)
        lines.append(f"| {measurement.title} | {sizes} | {figures} |")
    return "\n".join(lines)


def table(rows: list[Row]) -> str:
    cells = [[f"{value:,}" if isinstance(value, (int, float)) else str(value) for value in row.values()]
             for row in rows]
    lines = [[name.replace("_", " ") for name in rows[0]], ["---"] * len(rows[0]), *cells]
    return "\n".join(f"|{'|'.join(line)}|" for line in lines)


def numbers(text: str) -> tuple[int, ...]:
    return tuple(int(word) for word in text.split(","))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", default=list(MEASUREMENTS),
                        help="only these of: " + ", ".join(MEASUREMENTS))
    parser.add_argument("--sizes", type=numbers, help="instead of the usual ones, such as 1000,10000")
    parser.add_argument("--build-dir", type=pathlib.Path, default=ROOT / "build", help="where bin/flotilla is")
    options = parser.parse_args()
    if unknown := sorted(set(options.names) - set(MEASUREMENTS)):
        parser.error(f"no measurement {', '.join(unknown)}: use {', '.join(MEASUREMENTS)}")
    options.build_dir = options.build_dir.resolve()
    return options


def main() -> None:
    options = parse_options()
    if not (options.build_dir / "bin" / "client_crowd").exists():
        subprocess.run(["cmake", "--build", options.build_dir, "--target", "client_crowd"], check=True)
    results: dict[str, list[Row]] = {}
    for name in options.names:
        measurement = MEASUREMENTS[name]
        rows = results[name] = []
        for size in options.sizes or measurement.sizes:
            with fresh_cluster(options.build_dir, *measurement.flags_of_up) as cluster:
                rows.append(measurement.run(cluster, size) | cluster.totals())
            print(f"{name}: {rows[-1]}", file=sys.stderr, flush=True)
        print(f"{name}\n\n{table(rows)}", end="\n\n", flush=True)
    print(f"Machine: {machine()}.\n\n{summary(results)}")


if __name__ == "__main__":
    main()
