#!/usr/bin/env python3
"""Runs the work for which deploy/make-release optimizes the programs: what clusters mostly do, in about that proportion.

usage: tests/bench/training.py BUILD_DIR

Each step has a fixed number of operations, so that the profile does not depend on the machine's speed. The numbers of keys and
regions and the sizes of values differ from those of the benchmarks.
"""
import argparse
import pathlib
import sys
import tempfile

sys.dont_write_bytecode = True
from processes import Flotilla  # noqa: E402

TXN = "--transactional"
SMALL = ["--key-prefix", "small/", "--keys", 150_000, "--value-size", 100]
LARGE = ["--key-prefix", "large/", "--keys", 60_000, "--value-size", 900]
ACCOUNTS = ["--key-prefix", "account/", "--keys", 30_000, "--value-size", 100, TXN]
ROWS = ["--key-prefix", "row/", "--keys", 30_000, "--value-size", 400, TXN]
# The workload, its data, the number of operations, how many are in flight, and further options.
STEPS: list[tuple[str, list[object], int, int, list[str]]] = [
    ("write", SMALL, 200_000, 200, []),
    ("read", SMALL, 300_000, 200, []),
    ("mixed", SMALL, 30_000, 100, ["--transport", "unary"]),
    ("mixed", SMALL, 3000, 1, []),
    ("ycsb-a", LARGE, 100_000, 100, []),
    ("read", LARGE, 50_000, 100, []),
    ("ycsb-e", SMALL, 10_000, 20, []),
    ("bank", ACCOUNTS, 20_000, 50, []),
    ("bank", ACCOUNTS, 4000, 50, ["--pessimistic", "--commit-mode", "2pc"]),
    ("ycsb-a", ROWS, 20_000, 50, []),
    ("snapshot", ROWS, 50_000, 100, []),
    ("ycsb-e", ROWS, 4000, 20, []),
]


def run_steps(cluster: Flotilla) -> None:
    for workload, data, count, in_flight, more in STEPS:
        done = cluster.cli("bench", "--workload", workload, *data, "--count", count, "--concurrency", in_flight, *more,
                           "--no-load", "--keep")
        print(f"training: {' '.join([workload, *more])} on {data[1]}: {done['operations']:,} operations", flush=True)


def train(cluster: Flotilla) -> None:
    for data in SMALL, LARGE, ROWS:
        cluster.cli("bench", "--workload", "load", *data)
    cluster.cli("bench", "--workload", "bank", *ACCOUNTS, "--count", 1, "--keep")
    run_steps(cluster)
    for data, regions in (SMALL, 300), (LARGE, 8), (ACCOUNTS, 30):
        prefix, keys = data[1], int(str(data[3]))
        cluster.cli(*[TXN] * (TXN in data), "--timeout", "60s", "region", "split",
                    *(f"{prefix}{keys * i // regions:012}" for i in range(1, regions)))
    run_steps(cluster)
    cluster.cli("query", "--prefix", "small/", "--group-by", "substr(key, 1, 15)", "--count")
    cluster.cli("backup", "create", cluster.directory / "backup")
    cluster.cli("restore", cluster.directory / "backup", "--keyspace", "DEFAULT", "--as", "restored")
    # A server writes its counts only if it stops in order.
    cluster.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build_dir", type=pathlib.Path, metavar="BUILD_DIR")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="training.", dir="/var/tmp") as work:
        options.work = pathlib.Path(work)
        # The large values exceed this cache, so that reads of tables are trained too.
        with Flotilla(options, "--store-flag=--storage.block-cache=48MiB", web=False) as cluster:
            train(cluster)


if __name__ == "__main__":
    main()
