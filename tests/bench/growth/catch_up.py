"""How long a store takes to catch up, by the number of keys that it missed.

The third store is killed, the keys are written, and it starts again. It has caught up when it has applied
what the leaders' logs held at that time, in all regions. A light load of reads and writes runs before and
meanwhile. CPU seconds are those of all stores.
"""
from __future__ import annotations

import json
import signal
import sys
import time

from cluster import MB, Cluster, Row, page
from processes import usage_of, wait_until_quiet

VALUE_BYTES = 185
KEY_BYTES = 20  # About: bench/ and the digits.
LONGEST_WAIT_S = 600
SECONDS_BEFORE = 10


class LightLoad:
    """200 reads and writes a second, by a process of its own."""

    def __init__(self, cluster: Cluster) -> None:
        self.process = cluster.start_bench("mixed", "--rate", 200, "--concurrency", 256, "--keys", 1000,
                                           "--key-prefix", "light/", "--duration", "3600s", "--keep")

    def __enter__(self) -> LightLoad:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def p99_ms(self) -> float:
        """Ends it."""
        self.process.send_signal(signal.SIGINT)
        result: Row = json.loads(self.process.communicate()[0].splitlines()[-1])
        return round(float(result["p99_us"]) / 1000, 1)


def regions(cluster: Cluster, name: str) -> dict[int, Row]:
    """The Raft state of each replica on a store, by region."""
    server = cluster.servers[name]
    ids = [region["id"] for region in json.loads(page(server, "/debug/regions") or "[]")]
    pages = [(one, page(server, f"/debug/region/{one}")) for one in ids]
    states = {one: json.loads(text) for one, text in pages if text is not None}
    return {one: state["raft"] for one, state in states.items() if "raft" in state}


def wait_for(cluster: Cluster, targets: dict[int, int]) -> None:
    """Until store-3 has applied the targets."""
    deadline = time.monotonic() + LONGEST_WAIT_S
    while targets:
        if time.monotonic() > deadline:
            sys.exit(f"growth: regions {list(targets)} have not caught up after {LONGEST_WAIT_S} s")
        time.sleep(0.1)
        applied = {one: raft["applied_index"] for one, raft in regions(cluster, "store-3").items()}
        targets = {one: index for one, index in targets.items() if applied.get(one, 0) < index}


def catch_up(cluster: Cluster, keys: int) -> Row:
    cluster.servers["store-3"].kill()
    cluster.fill(keys, VALUE_BYTES, in_flight=256)
    wait_until_quiet(cluster.store_pids())
    with LightLoad(cluster) as light:
        time.sleep(SECONDS_BEFORE)
        before = light.p99_ms()
    targets = {one: raft["last_index"] for name in ("store-1", "store-2")
               for one, raft in regions(cluster, name).items() if raft["role"] == "leader"}
    with LightLoad(cluster) as light:
        time.sleep(2)
        used = usage_of(cluster.store_pids()).cpu_seconds
        start = time.monotonic()
        cluster.servers["store-3"].launch()
        wait_for(cluster, targets)
        seconds = time.monotonic() - start
        cpu = usage_of(cluster.store_pids()).cpu_seconds - used
        meanwhile = light.p99_ms()
    received = cluster.servers["store-3"].metric
    size = keys * (VALUE_BYTES + KEY_BYTES) / MB
    return {"keys": keys, "mb": round(size, 1), "seconds": round(seconds, 1), "mb_a_second": round(size / seconds, 1),
            "cpu_s": round(cpu, 1), "regions": len(targets),
            "snapshots": round(received('flotilla_snapshot_receives_total{outcome="ok"}')),
            "snapshot_mb": round(received("flotilla_snapshot_received_bytes_total") / MB, 1),
            "p99_before_ms": before, "p99_meanwhile_ms": meanwhile}
