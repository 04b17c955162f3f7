#!/usr/bin/env python3
"""Measures SQL over HTTP beside raw keys of the same web server, and one writer beside single transfers.

usage: tests/bench/sql.py [--build-dir DIR] [--rows N] [--seconds S] [--rounds N]

One PD member, three stores and the web server run with default options. The cases take turns, each after a warm-up, and
the table has the round with the median rate. Values have 128 bytes. It needs wrk (deploy/install-packages bench).
If dqlite-benchmark is installed, three nodes of dqlite run its inserts in the same rounds; those that fail do not count.
"""
import argparse
import pathlib
import resource
import shutil
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
from processes import Flotilla, pids_of, run_client, usage_of, wait_until_quiet  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
# The name, the load, its connections, its database, and the case that it is compared with.
CASES = [
    ("raw gets", "gets", 64, "small", "raw gets"),
    ("selects", "selects", 64, "small", "raw gets"),
    ("selects, ten times the rows", "selects", 64, "large", "selects"),
    ("raw puts", "puts", 64, "small", "raw puts"),
    ("inserts", "inserts", 64, "small", "raw puts"),
    ("inserts, ten times the rows", "inserts", 64, "large", "inserts"),
    ("transfers, one client", "bank", 1, "small", "transfers, one client"),
    ("inserts, one client", "inserts", 1, "small", "transfers, one client"),
]
if shutil.which("dqlite-benchmark"):
    CASES += [("dqlite's inserts", "dqlite", 64, "", "inserts"), ("dqlite, one client", "dqlite", 1, "", "inserts, one client")]


def prepare(cluster: Flotilla, rows: int) -> None:
    cluster.cli("bench", "--workload", "load", "--keys", rows, "--concurrency", 256)
    cluster.cli("bench", "--workload", "bank", "--key-prefix", "bank/", "--count", 1, "--keep")
    fill = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows}) " \
           "INSERT INTO t(v) SELECT hex(randomblob(64)) FROM n;"
    for name, times in ("small", 1), ("large", 10):
        cluster.cli("db", "create", name)
        cluster.cli("sql", "--db", name, "CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT);" + fill * times)


def command(cluster: Flotilla, load: str, connections: int, database: str, rows: int, seconds: int) -> list[object]:
    if load == "bank":
        return [*cluster.command("--json"), "bench", "--workload", "bank", "--key-prefix", "bank/", "--no-load",
                "--concurrency", connections, "--duration", f"{seconds}s"]
    return ["wrk", "--threads", 1, "--connections", connections, "--duration", f"{seconds}s", "--script", HERE / "sql.lua",
            f"http://127.0.0.1:{cluster.base + 100}", "--", load, database, rows * (10 if database == "large" else 1)]


def measure_dqlite(cluster: Flotilla, workers: int, options: argparse.Namespace) -> tuple[float, ...]:
    """Its CPU time includes that of its start, and of its clients, which run in the first node."""
    nodes = [f"127.0.0.1:{cluster.base + offset}" for offset in cluster.SPARE_PORTS[:3]]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with tempfile.TemporaryDirectory(dir=options.work) as directory:
        def start(*words: object) -> "subprocess.Popen[bytes]":
            return cluster.spawn_program("dqlite-benchmark", "--dir", directory, *words, stdout=subprocess.DEVNULL)

        driver = start("--db", nodes[0], "--driver", "--cluster", ",".join(nodes), "--duration", options.seconds,
                       "--workers", workers, "--value-size", 128)
        others = [start("--db", node, "--join", nodes[0]) for node in nodes[1:]]
        driver.wait()
        for node in others:
            node.kill()
            node.wait()
        count = sum(int(path.read_text().split()[1]) for path in pathlib.Path(directory).glob("*/results/*-exec-*"))
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return count / options.seconds, 1e6 * cpu / count, 512 * (after.ru_oublock - before.ru_oublock) / count


def measure(cluster: Flotilla, load: str, connections: int, database: str, options: argparse.Namespace) -> tuple[float, ...]:
    """Operations a second, and the servers' CPU in microseconds and written bytes for each."""
    pids = cluster.pids() + pids_of("flotilla", cluster.data)
    wait_until_quiet(pids)
    if load == "dqlite":
        return measure_dqlite(cluster, connections, options)
    run_client(command(cluster, load, connections, database, options.rows, options.warm_up))
    before = usage_of(pids)
    result = run_client(command(cluster, load, connections, database, options.rows, options.seconds))
    if result.get("errors"):
        sys.exit(f"sql: {result['errors']} of {result['operations']} {load} failed")
    used = usage_of(pids).since(before)
    return result["per_second"], 1e6 * used.cpu_seconds / result["operations"], used.disk_bytes / result["operations"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[1] / "build")
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--warm-up", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    subprocess.run([HERE.parents[1] / "deploy/install-packages", "bench"], check=True, stdout=sys.stderr)
    with tempfile.TemporaryDirectory(prefix="flotilla-sql-bench.") as work:
        options.work = pathlib.Path(work)
        with Flotilla(options) as cluster:
            prepare(cluster, options.rows)
            rounds = [{name: measure(cluster, load, connections, database, options)
                       for name, load, connections, database, _ in CASES} for _ in range(options.rounds)]
    medians = {name: sorted(one[name] for one in rounds)[len(rounds) // 2] for name, *_ in CASES}
    print("| case | ops/s | ratio | servers' CPU, µs/op | dirtied file pages, bytes/op |\n|---|--:|---|--:|--:|")
    for name, *_, beside in CASES:
        rate, cpu, written = medians[name]
        ratio = "" if beside == name else f"{rate / medians[beside][0]:.2f} of {beside}"
        print(f"| {name} | {rate:,.0f} | {ratio} | {cpu:,.0f} | {written:,.0f} |")


if __name__ == "__main__":
    main()
