#!/usr/bin/env python3
"""How the cost of what grows in a cluster grows with it.

Each measurement runs at several sizes, in a fresh cluster of one PD member and three stores for each, and
prints a table. Seconds depend on what else the machine does; CPU, memory and bytes hardly do.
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
from bench_docs import machine, write_docs

ROOT = pathlib.Path(__file__).resolve().parents[3]


@dataclasses.dataclass
class Measurement:
    """`run` returns a row of the table; `flags` are for `flotilla up`."""
    title: str
    run: Callable[[Cluster, int], Row]
    sizes: tuple[int, ...]
    flags: tuple[str, ...] = ()


MEASUREMENTS = {
    "deleted": Measurement("All keys of 1 KiB are deleted", space.deleted, (10_000, 100_000, 1_000_000)),
    "full-deleted": Measurement("All data of a full cluster are deleted", full.deleted, (200, 2_000)),
    "full-grown": Measurement("A full cluster gets two more stores", full.grown, (200, 2_000)),
    "values": Measurement("Values of 1 MiB are written and replaced", space.values, (50, 500)),
    "ranges": Measurement("A scan after so many range deletions", space.ranges, (300, 3_000, 30_000)),
    "expired": Measurement("Keys of 200 B expire", space.expired, (100_000, 1_000_000)),
    "clients": Measurement("Clients connect at once; a store fails 15 s later", clients.clients, (10, 100, 1_000)),
    "early-failure": Measurement("Clients connect at once; a store fails 1 s later", clients.early_failure,
                                 (100, 1_000)),
    "oversized": Measurement("One value over the limit among 256 writes", clients.oversized, (65, 650)),
    "connections": Measurement("Connections without requests", clients.connections, (100, 1_000, 10_000),
                               ("--store-flag=--server.max-connections=10100",
                                "--store-flag=--server.max-connections-per-address=10100")),
    "hot": Measurement("One region is read", regions.hot, (1_200, 12_000)),
    "catch-up": Measurement("A store missed keys of 205 B", catch_up.catch_up, (100_000, 1_000_000, 5_000_000)),
    "rings": Measurement("Hashed keyspaces are created", regions.rings, (1, 10, 100)),
    "split": Measurement("`region split` at so many keys", regions.split, (90, 900, 9_000)),
    "scan": Measurement("`kv scan --json`", regions.scan, (5_000, 50_000, 500_000)),
}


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
    parser.add_argument("--port-base", type=int, default=26_100)
    parser.add_argument("--write-docs", action="store_true", help="puts the tables into docs/operating/benchmarks.md")
    options = parser.parse_args()
    if unknown := sorted(set(options.names) - set(MEASUREMENTS)):
        parser.error(f"no measurement {', '.join(unknown)}: use {', '.join(MEASUREMENTS)}")
    options.build_dir = options.build_dir.resolve()
    return options


def main() -> None:
    options = parse_options()
    if not (options.build_dir / "bin" / "client_crowd").exists():
        subprocess.run(["cmake", "--build", options.build_dir, "--target", "client_crowd"], check=True)
    for name in options.names:
        measurement = MEASUREMENTS[name]
        rows = []
        for size in options.sizes or measurement.sizes:
            with fresh_cluster(options.build_dir, options.port_base, *measurement.flags) as cluster:
                rows.append(measurement.run(cluster, size) | cluster.totals())
            print(f"{name}: {rows[-1]}", file=sys.stderr, flush=True)
        text = f"**{measurement.title}** (`{name}`)\n\n{table(rows)}"
        print(text, end="\n\n", flush=True)
        if options.write_docs:
            write_docs(f"growth {name}", text)
    if options.write_docs:
        write_docs("growth", f"Machine: {machine()}.")


if __name__ == "__main__":
    main()
