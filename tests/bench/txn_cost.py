#!/usr/bin/env python3
"""What transactions cost: reads and puts beside raw ones, and reads of keys with many versions.

One PD member and three stores on this machine, a new cluster for each group of cases. The cases of a group
run in turns, and each figure is the median of the rounds. CPU is that of all servers, PD included. A ratio
is the cost relative to the group's first case: its throughput over the case's, the case's CPU over its.
"""
import argparse
import pathlib
import shutil
import statistics
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "versus_etcd"))
from bench_docs import machine, write_docs  # noqa: E402
from processes import Flotilla, usage_of, wait_until_quiet  # noqa: E402
from versus_etcd import ROOT, run_client  # noqa: E402

TXN = ["--transactional"]


def groups(options):
    """{name: (arguments of each load, {case: arguments})}"""
    keys = ["--keys", options.keys]
    read, write = ["--workload", "read", *keys], ["--workload", "write", *keys]
    insert = ["--workload", "write", "--keys", 10**12, "--keep"]
    one, many = (["--keys", 100, "--key-prefix", prefix, *TXN] for prefix in ("one/", "many/"))
    return {
        "read": ([keys, keys + TXN], {
            "raw get": read,
            "get in a transaction of its own": read + TXN,
            "get from an open snapshot": ["--workload", "snapshot", *keys],
            "get of the newest version": read + TXN + ["--latest"]}),
        "insert": ([], {
            "raw put of a new key": insert,
            "1PC put of a new key": insert + TXN}),
        "overwrite": ([keys, keys + TXN], {
            "raw overwrite": write,
            "1PC overwrite": write + TXN,
            "1PC overwrite, causal consistency": write + TXN + ["--causal"]}),
        "versions": ([one, many + ["--versions", options.versions]], {
            "snapshot get, 1 version": ["--workload", "snapshot", *one],
            f"snapshot get, {options.versions:,} versions": ["--workload", "snapshot", *many]}),
    }


def measure_group(loads, cases, options):
    """{case: (operations a second, p50 in us, CPU in us an operation)}"""
    rounds = {case: [] for case in cases}
    # Only some cases would be split, after ten busy seconds, and be compared with others in one region.
    with Flotilla(options, "--store-flag=--split.hot-requests=0", "--store-flag=--split.hot-bytes=0") as cluster:
        bench = cluster.command("--json", "bench", "--concurrency", options.clients, "--value-size", options.value_size)
        for load in loads:
            run_client([*bench, "--workload", "load", *load])
        wait_until_quiet(cluster.pids())
        # The first round is the warm-up.
        for seconds in [1] + [options.seconds] * options.rounds:
            for case, arguments in cases.items():
                before = usage_of(cluster.pids())
                answer = run_client([*bench, *arguments, "--no-load", "--duration", f"{seconds}s"])
                # Compactions count for the case that caused them, not for the next.
                wait_until_quiet(cluster.pids(), 0.25)
                cpu = usage_of(cluster.pids()).since(before).cpu_seconds
                if answer["not_found"]:
                    sys.exit(f"txn_cost: {case}: {answer['not_found']} reads found no key")
                modes = answer.get("commit_modes", {})
                if modes.get("1pc", 0) < answer.get("commits", 0):
                    print(f"txn_cost: {case}: not all commits were 1PC: {modes}", file=sys.stderr)
                rounds[case].append((answer["per_second"], answer["p50_us"], 1e6 * cpu / answer["operations"]))
    shutil.rmtree(cluster.data)
    return {case: [statistics.median(column) for column in zip(*figures[1:])] for case, figures in rounds.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=ROOT / "build", help="where bin/flotilla is")
    names = ("read", "insert", "overwrite", "versions")
    parser.add_argument("--groups", nargs="+", choices=names, default=names)
    parser.add_argument("--write-docs", action="store_true", help="puts the table into docs/operating/benchmarks.md")
    parser.add_argument("--keys", type=int, default=20000)
    parser.add_argument("--versions", type=int, default=1000)
    parser.add_argument("--value-size", type=int, default=128)
    parser.add_argument("--clients", type=int, default=64, help="operations in flight")
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    lines = [f"Machine: {machine()}.", "",
             f"Command: `tests/bench/txn_cost.py{''.join(f' {word}' for word in sys.argv[1:])}`; {options.clients} in"
             f" flight, one region, {options.value_size} B values, median of {options.rounds} runs of"
             f" {options.seconds} s.", "",
             "| operation | ops/s | cost by throughput | server CPU us/op | cost by CPU | p50 us |",
             "|---|---|---|---|---|---|"]
    print("\n".join(lines), flush=True)
    with tempfile.TemporaryDirectory(prefix="txn-cost.", dir="/var/tmp") as work:
        options.work = pathlib.Path(work)
        for name in options.groups:
            figures = measure_group(*groups(options)[name], options)
            base_rate, _, base_cpu = next(iter(figures.values()))
            for case, (rate, p50, cpu) in figures.items():
                lines.append(f"| {case} | {rate:.0f} | {base_rate / rate:.2f} | {cpu:.1f} | {cpu / base_cpu:.2f}"
                             f" | {p50:.0f} |")
                print(lines[-1], flush=True)
    if options.write_docs:
        write_docs("txn_cost", "\n".join(lines))


if __name__ == "__main__":
    main()
