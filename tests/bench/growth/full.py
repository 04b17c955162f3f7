"""How soon a cluster whose disks are full accepts writes again."""
from __future__ import annotations

import random
import subprocess
import sys
import time

from cluster import MB, MIB, Cluster, Row

RESERVE_BYTES = 512 * MIB
VALUE_BYTES = 4 * MB
# Refusals in a row after which a cluster counts as full: PD first moves leaders off full stores.
REFUSALS = 5
# Writes in a row, all over the key space, after which it counts as writable.
WRITES = 10
# Within this time stores report a full disk to PD.
REPORT_S = 20
LONGEST_WAIT_S = 300


def put(cluster: Cluster, size: int) -> bool:
    command = cluster.command("--timeout", "2s", "kv", "put", random.randbytes(8).hex(), "-")
    return subprocess.run(command, input=random.randbytes(size), capture_output=True, check=False).returncode == 0


def fill(cluster: Cluster, room_mb: int) -> Row:
    cluster.limit_disks(RESERVE_BYTES + room_mb * MB)
    values = 0
    while any(put(cluster, VALUE_BYTES) for _ in range(REFUSALS)):
        values += 1
    deadline = time.monotonic() + REPORT_S
    while not any(store["disk_full"] for store in cluster.cli("store", "list")["stores"]):
        if time.monotonic() > deadline:
            sys.exit("growth: writes fail although no disk is full")
        time.sleep(0.5)
    return {"room_mb_a_store": room_mb, "data_mb": values * VALUE_BYTES // MB}


def writable_after(cluster: Cluster, start: float) -> Row:
    while not all(put(cluster, 1000) for _ in range(WRITES)):
        if time.monotonic() - start > LONGEST_WAIT_S:
            sys.exit(f"growth: writes are still refused after {LONGEST_WAIT_S} s")
    return {"writable_after_s": round(time.monotonic() - start, 1)}


def deleted(cluster: Cluster, room_mb: int) -> Row:
    row = fill(cluster, room_mb)
    start = time.monotonic()
    cluster.run("kv", "delete", "--all", "--yes")
    row |= writable_after(cluster, start)
    cluster.settle(quiet=10)
    return row


def grown(cluster: Cluster, room_mb: int) -> Row:
    row = fill(cluster, room_mb)
    start = time.monotonic()
    # It fails as long as the cluster is unhealthy, but leaves the new stores running.
    cluster.start("--stores", 5, patience=1, code=None)
    return row | writable_after(cluster, start)
