#!/usr/bin/env python3
"""How long short scans take behind many deleted keys, and beside long scans.

usage: tests/bench/range_reads.py [--build-dir DIR] [--parts queue turns]

One PD member and three stores on this machine. `queue` asks the HTTP API for the first job of a queue. `turns` sends
unary gRPC scans with curl, because the client library never asks for a whole region at once.
"""
import argparse
import concurrent.futures
import http.client
import json
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

sys.dont_write_bytecode = True
from processes import Flotilla, wait_until_quiet  # noqa: E402

LONG_SCAN_BYTES = 200 << 20
VALUE_BYTES = 1024
FLAGS_OF_UP = {"turns": ["--store-flag=--region-split-size=1GiB", "--store-flag=--split.busy-cpu=100"]}


def summary(seconds: list[float]) -> str:
    return f"median {1000 * statistics.median(seconds):.2f} ms, slowest of {len(seconds)} {1000 * max(seconds):.1f} ms"


def queue(cluster: Flotilla) -> None:
    server = http.client.HTTPConnection("127.0.0.1", cluster.base + 100, timeout=60)

    def call(method: str, path: str, body: str = "") -> float:
        start = time.monotonic()
        server.request(method, path, body)
        response = server.getresponse()
        text = response.read()
        if response.status >= 300:
            sys.exit(f"range_reads: {method} {path}: {response.status} {text!r}")
        return time.monotonic() - start

    call("PUT", "/txn/job/99999999", "waiting")
    done = 0
    for deleted in 0, 100_000, 1_000_000:
        for low in range(done, deleted, 1000):
            for operation in {"op": "put", "value": "x"}, {"op": "delete"}:
                operations = [{**operation, "key": f"job/{i:08}"} for i in range(low, low + 1000)]
                call("POST", "/txn", json.dumps({"operations": operations}))
        done = deleted
        wait_until_quiet(cluster.pids(), 0.5)
        first, *later = (call("GET", "/txn?prefix=job/&limit=1") for _ in range(201))
        print(f"head of a queue, {deleted:,} jobs deleted: first {1000 * first:.1f} ms, then {summary(later)}", flush=True)


def field(number: int, value: int | bytes) -> bytes:
    """One field of a Protobuf message."""
    def varint(rest: int) -> bytes:
        return bytes([rest]) if rest < 128 else bytes([rest & 127 | 128]) + varint(rest >> 7)
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def raw_scan(address: str, region: dict[str, Any], limit: int) -> float:
    """Returns the seconds that the store took."""
    leader = next(peer for peer in region["peers"] if peer["is_leader"])
    context = (field(1, region["id"]) + field(2, field(1, region["conf_ver"]) + field(2, region["version"]))
               + field(3, field(1, leader["id"]) + field(2, leader["store"])) + field(21, 2))
    request = field(1, context) + field(2, b"r\0\0\0bench/") + field(3, limit) + field(7, b"r\0\0\0bench0")
    made = subprocess.run(["curl", "--silent", "--http2-prior-knowledge", "--noproxy", "*", "--header", "te: trailers",
                           "--header", "content-type: application/grpc", "--data-binary", "@-", "--output", "/dev/null",
                           "--write-out", "%{size_download} %{time_total}", f"http://{address}/tikvpb.Tikv/RawScan"],
                          input=b"\0" + len(request).to_bytes(4, "big") + request, capture_output=True, check=True)
    size, seconds = made.stdout.split()
    if int(size) < limit * VALUE_BYTES:
        sys.exit(f"range_reads: a scan of {limit} pairs was answered with {int(size)} bytes")
    return float(seconds)


def turns(cluster: Flotilla) -> None:
    keys = LONG_SCAN_BYTES // VALUE_BYTES
    cluster.cli("bench", "--workload", "load", "--keys", keys, "--value-size", VALUE_BYTES)
    wait_until_quiet(cluster.pids())
    region = max(cluster.cli("region", "list")["regions"], key=lambda one: one.get("approximate_bytes", 0))
    stores = cluster.cli("store", "list")["stores"]
    address = next(store["address"] for store in stores if store["id"] == region["leader_store"])
    print(f"100 rows, alone: {summary([raw_scan(address, region, 100) for _ in range(100)])}", flush=True)
    is_over = threading.Event()

    def scan_all() -> list[float]:
        seconds = []
        while not is_over.is_set():
            seconds.append(raw_scan(address, region, keys))
        return seconds

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        scanners = [pool.submit(scan_all) for _ in range(4)]
        short = []
        try:
            end = time.monotonic() + 8
            while time.monotonic() < end:
                short.append(raw_scan(address, region, 100))
        finally:
            is_over.set()
    slow = sum(seconds >= 0.05 for seconds in short)
    print(f"100 rows, beside four scans of 200 MiB: {summary(short)}; {slow} took 50 ms or more")
    print(f"those four: {summary([seconds for scanner in scanners for seconds in scanner.result()])}")


def main() -> None:
    parts = {"queue": queue, "turns": turns}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=pathlib.Path(__file__).resolve().parents[2] / "build")
    parser.add_argument("--parts", nargs="+", choices=parts, default=list(parts))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="range-reads.", dir="/var/tmp") as work:
        options.work = pathlib.Path(work)
        for name in options.parts:
            with Flotilla(options, *FLAGS_OF_UP.get(name, [])) as cluster:
                parts[name](cluster)
            shutil.rmtree(cluster.data)


if __name__ == "__main__":
    main()
