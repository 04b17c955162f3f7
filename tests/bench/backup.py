#!/usr/bin/env python3
"""Measures backup and restore beside `kv dump` and `kv load`, an increment, and the latency of gets during backups.

usage: tests/bench/backup.py [--build-dir DIR] [--before DIR] [--values N] [--rounds N] [--transactional]

The cluster and the values are those of queries.py. The cases take turns after a warm-up, each load and restore into a new
keyspace, and the table has the round with the median time. Then the data grow tenfold, for one round. With --before, a
cluster of that build also loads the dump in each round, and restores are compared with that load.
"""
import argparse
import itertools
import pathlib
import shlex
import statistics
import sys
import tempfile

sys.dont_write_bytecode = True
from processes import Flotilla, run_client, wait_until_quiet  # noqa: E402
from queries import HERE, Cost, load, measure, p99_of_gets, wait_for_merges  # noqa: E402

CASES = {"backup create": "backup create {work}/{name} --keyspace DEFAULT",
         "restore": "restore {work}/{name} --keyspace DEFAULT --as restored_{name}",
         "kv dump": "kv dump {kind} --no-hints --output {work}/dump.tsv",
         "kv load": "kv load {kind} --keyspace loaded_{name} {work}/dump.tsv"}
LOAD_BEFORE = "kv load, before"


def run_round(cluster: Flotilla, options: argparse.Namespace, name: str, cases: list[str]) -> dict[str, Cost]:
    cluster.cli("keyspace", "create", f"loaded_{name}")
    costs = {}
    for case in cases:
        line = CASES[case].format(work=options.work, name=name, kind="--transactional" * options.transactional)
        costs[case] = measure(cluster, cluster.command(), line)
        if case in ("restore", "kv load"):
            options.merge_seconds = wait_for_merges(cluster)
        else:
            wait_until_quiet(cluster.pids())
    return costs


def load_before(options: argparse.Namespace, name: str) -> Cost:
    """`kv load` of the latest dump by the older programs, in a new cluster."""
    with Flotilla(argparse.Namespace(build_dir=options.before, work=options.work / f"before_{name}")) as cluster:
        return run_round(cluster, options, name, ["kv load"])["kv load"]


def run_rounds(cluster: Flotilla, options: argparse.Namespace) -> list[dict[str, Cost]]:
    rounds = []
    for name in map(str, range(options.rounds)):
        rounds.append(run_round(cluster, options, name, list(CASES)))
        if options.before:
            rounds[-1][LOAD_BEFORE] = load_before(options, name)
    return rounds


def report(rounds: list[dict[str, Cost]], values: int) -> None:
    for case in rounds[0]:
        cost = sorted(one[case] for one in rounds)[len(rounds) // 2]
        print(f"| {case} | {values:,} | {cost.seconds:.2f} | {1e6 * cost.cpu_seconds / values:.2f} | "
              f"{cost.network_bytes / values:.0f} | {cost.client_bytes >> 20} | {cost.server_bytes >> 20} |", flush=True)


def measure_increment(cluster: Flotilla, cli: list[str], options: argparse.Namespace) -> float:
    create = ["backup", "create", options.work / "increments", "--keyspace", "DEFAULT", "--incremental"]
    full = cluster.cli(*create)
    changes = options.work / "changes.tsv"
    with (options.work / "dump.tsv").open() as dump:
        changes.write_text("".join(itertools.islice(dump, 0, None, 100)).replace("shipped", "returned"))
    run_client([*cli, "--json", "kv", "load", changes])
    return float(cluster.cli(*create)["stored_bytes"] / full["stored_bytes"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[1] / "build")
    parser.add_argument("--before", type=pathlib.Path, metavar="DIR", help="an older build, with bin/flotilla")
    parser.add_argument("--values", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--transactional", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-bench.") as work:
        options.work = pathlib.Path(work)
        with Flotilla(options) as cluster:
            plain = cluster.command()
            cli = plain + ["--transactional"] * options.transactional
            load(cluster, cli, 0, options.values)
            run_round(cluster, options, "warm", ["backup create"])
            print("| case | values | seconds | CPU, µs/value | network, bytes/value | client, MiB | servers, MiB |\n"
                  "|---|--:|--:|--:|--:|--:|--:|")
            rounds = run_rounds(cluster, options)
            report(rounds, options.values)
            increment = measure_increment(cluster, cli, options)
            load(cluster, cli, options.values, 10 * options.values)
            report([run_round(cluster, options, "large", ["backup create", "restore"])], 10 * options.values)
            print(f"\nThe merges after that restore: {1e5 * options.merge_seconds / options.values:.2f} µs of CPU for a value")
            print(f"An increment after 1 % of the values changed: {100 * increment:.1f} % of the full backup")
            if options.before:
                ratio = statistics.median(one["restore"].seconds / one[LOAD_BEFORE].seconds for one in rounds)
                print(f"A restore takes {ratio:.2f} of the time of the older `kv load`")
            cluster.cli("bench", "--workload", "load")
            backup = f"{shlex.join(plain)} backup create {work}/more --keyspace DEFAULT"
            loads = {"nothing": "", "a backup": backup, "--concurrency 1": backup + " --concurrency 1"}
            times = {name: p99_of_gets(cluster, beside) for name, beside in loads.items()}
            for name, p99 in times.items():
                print(f"p99 of 2,000 gets a second beside {name}: {p99:.2f} ms, {p99 / times['nothing']:.1f} times")


if __name__ == "__main__":
    main()
