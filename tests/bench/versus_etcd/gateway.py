#!/usr/bin/env python3
"""`flotilla web` beside etcd's JSON gateway on one machine, in turns, and a table of ratios.

usage: tests/bench/versus_etcd/run gateway [--build-dir DIR] [--rounds N] [--write-docs] ...

Three members of etcd against one PD member, three stores and one web server of Flotilla; both sync every write and
read linearizably. One thread of wrk (gateway.lua) sends puts or gets of random keys over keep-alive connections: to
/raw/KEY, and to /v3/kv/put or /v3/kv/range of etcd's leader, which saves etcd a hop. A wrong response ends the run.
Every measurement has a new cluster that was filled with all keys; gets follow a restart, as in versus_etcd.py.
"""
from __future__ import annotations

import argparse
import base64
import dataclasses
import http.client
import json
import pathlib
import random
import shutil
import string
import subprocess
import sys
import tempfile
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
from bench_docs import machine, write_docs  # noqa: E402
from processes import Etcd, Flotilla, usage_of, wait_until_quiet  # noqa: E402

TARGET_RATIO = 3
WORKLOADS = ("put", "get")
# etcd's limit of operations in a transaction.
FILL_BATCH = 128


def post(address: str, path: str, body: object) -> Any:
    connection = http.client.HTTPConnection(address, timeout=30)
    try:
        connection.request("POST", path, json.dumps(body))
        response = connection.getresponse()
        text = response.read()
    finally:
        connection.close()
    if response.status != 200:
        sys.exit(f"gateway: POST {address}{path}: {response.status} {text!r}")
    return json.loads(text)


class EtcdGateway(Etcd):
    def address(self) -> str:
        for endpoint in self.endpoints.split(","):
            status = post(endpoint, "/v3/maintenance/status", {})
            if status["leader"] == status["header"]["member_id"]:
                return endpoint
        sys.exit("gateway: etcd has no leader")

    def write(self, pairs: list[tuple[str, str]]) -> None:
        encoded = [[base64.b64encode(text.encode()).decode() for text in pair] for pair in pairs]
        post(self.address(), "/v3/kv/txn", {"success": [{"request_put": {"key": key, "value": value}} for key, value in encoded]})


class FlotillaGateway(Flotilla):
    def web(self) -> Any:
        return json.loads((self.data / "web.json").read_text())

    def address(self) -> str:
        return str(self.web()["url"]).split("/")[2]

    def write(self, pairs: list[tuple[str, str]]) -> None:
        post(self.address(), "/raw", {"operations": [{"op": "put", "key": key, "value": value} for key, value in pairs]})

    def pids(self) -> list[int]:
        return [*super().pids(), self.web()["pid"]]


@dataclasses.dataclass(order=True)
class Measured:
    rate: float
    p50_us: float
    p99_us: float
    cpu_us: float
    disk_bytes: float
    response_bytes: float


def run_wrk(system: EtcdGateway | FlotillaGateway, workload: str, seconds: int, options: argparse.Namespace) -> Any:
    made = subprocess.run(
        ["wrk", "--threads", "1", "--connections", str(options.connections), "--duration", f"{seconds}s",
         "--script", HERE / "gateway.lua", f"http://{system.address()}", "--",
         system.name, workload, str(options.keys), str(options.value_size)], stdout=subprocess.PIPE, text=True, check=True)
    result = json.loads(made.stdout.splitlines()[-1])
    if result["errors"] or not result["operations"]:
        sys.exit(f"gateway: {system.name} {workload}: {result['errors']} of {result['operations']} requests failed")
    return result


def measure(system: EtcdGateway | FlotillaGateway, workload: str, options: argparse.Namespace) -> Measured:
    shutil.rmtree(system.data, ignore_errors=True)
    try:
        system.start()
        pairs = [(f"key{i + 1:013}", "".join(random.choices(string.ascii_lowercase, k=options.value_size)))
                 for i in range(options.keys)]
        for start in range(0, len(pairs), FILL_BATCH):
            system.write(pairs[start:start + FILL_BATCH])
        if workload == "get":
            system.restart()
        wait_until_quiet(system.pids(), seconds=1)
        run_wrk(system, workload, options.warm_up, options)
        before = usage_of(system.pids())
        result = run_wrk(system, workload, options.seconds, options)
        used = usage_of(system.pids()).since(before)
    finally:
        system.stop()
    count = result["operations"]
    return Measured(count / result["seconds"], result["p50_us"], result["p99_us"], 1e6 * used.cpu_seconds / count,
                    used.disk_bytes / count, result["response_bytes"] / count)


def median(rounds: list[Measured]) -> Measured:
    return sorted(rounds)[len(rounds) // 2]


def table_row(workload: str, etcd: list[Measured], flotilla: list[Measured]) -> str:
    theirs, ours = median(etcd), median(flotilla)
    ratios = [our.rate / their.rate for their, our in zip(etcd, flotilla)]
    pairs = [f"{their:.0f} / {our:.0f}" for their, our in zip(dataclasses.astuple(theirs)[1:], dataclasses.astuple(ours)[1:])]
    cells = [workload, f"{theirs.rate:.0f}", f"{ours.rate:.0f}", f"**{ours.rate / theirs.rate:.2f}**",
             f"{min(ratios):.2f} to {max(ratios):.2f}", *pairs]
    return f"| {' | '.join(cells)} |"


def report(results: dict[tuple[str, str], list[Measured]], options: argparse.Namespace) -> str:
    return "\n".join([
        f"Machine: {machine()}; {Etcd(options).version()}.", "",
        f"{options.connections} connections, {options.keys} keys, values of {options.value_size} B; the median of"
        f" {options.rounds} rounds of {options.seconds} s, each after {options.warm_up} s of warm-up. Pairs are etcd /"
        " Flotilla; CPU and disk are the sums of all server processes, the web server included.", "",
        "| request | etcd ops/s | Flotilla ops/s | ratio | ratio by round | p50 us | p99 us | CPU us/op | disk B/op"
        " | response B/op |",
        "|---|---|---|---|---|---|---|---|---|---|",
        *(table_row(workload, results["etcd", workload], results["flotilla", workload]) for workload in WORKLOADS)])


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[2] / "build", help="where bin/flotilla is")
    parser.add_argument("--write-docs", action="store_true", help="puts the table into docs/operating/benchmarks.md")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--warm-up", type=int, default=1)
    parser.add_argument("--connections", type=int, default=64)
    parser.add_argument("--keys", type=int, default=20000)
    parser.add_argument("--value-size", type=int, default=128)
    parser.add_argument("--work", type=pathlib.Path, help="for data: on a disk, not in memory; else a new folder in /var/tmp")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    results: dict[tuple[str, str], list[Measured]] = {}
    with tempfile.TemporaryDirectory(prefix="versus-etcd.", dir="/var/tmp") as scratch:
        options.work = options.work or pathlib.Path(scratch)
        Etcd(options).build()
        systems: list[EtcdGateway | FlotillaGateway] = [EtcdGateway(options), FlotillaGateway(options)]
        for workload in WORKLOADS * options.rounds:
            for system in systems:
                measured = measure(system, workload, options)
                results.setdefault((system.name, workload), []).append(measured)
                print(f"{system.name:9} {workload}: {measured.rate:7.0f}/s  cpu {measured.cpu_us:6.1f} us", flush=True)
        text = report(results, options)
    print("\n" + text)
    if options.write_docs:
        write_docs("gateway", text)
    missed = [workload for workload in WORKLOADS
              if median(results["flotilla", workload]).rate < TARGET_RATIO * median(results["etcd", workload]).rate]
    if missed:
        sys.exit(f"below {TARGET_RATIO} times etcd's rate: {', '.join(missed)}")


if __name__ == "__main__":
    main()
