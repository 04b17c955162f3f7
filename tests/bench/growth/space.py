"""What data that is deleted, replaced or expired costs."""
from __future__ import annotations

import random
import sys
import time
from typing import Iterator

from cluster import MB, MIB, Cluster, Row, cost_of
from processes import wait_until_quiet

# Around the keys that expire, half on each side.
KEPT = 1000
SCANS = 300
SHORT_SCANS = 2000
REMOVAL_SECONDS = 600


def deleted(cluster: Cluster, keys: int) -> Row:
    cluster.fill(keys, 1024)
    cluster.settle()
    before = cluster.disk_mb()
    with cost_of(cluster) as cost:
        cluster.run("kv", "delete", "--all", "--yes")
        after = cluster.settle()
    return {"keys": keys, "disk_mb_before": before, "settled_after_s": after, "cpu_s": cost.cpu_s}


def ranges(cluster: Cluster, count: int) -> Row:
    cluster.run("kv", "put", "zz", "lives")
    cluster.run("kv", "shell", stdin="".join(f"delete --no-hints --prefix key{i:09}\n" for i in range(count)))
    with cost_of(cluster) as cost:
        cluster.run("kv", "shell", stdin=SHORT_SCANS * "scan --no-hints --limit 1\n")
    return {"ranges": count, "server_cpu_ms_a_scan": round(1000 * cost.cpu_s / SHORT_SCANS, 2)}


def values(cluster: Cluster, count: int) -> Row:
    with cost_of(cluster) as cost:
        for _ in range(2):
            cluster.fill(count, MIB, in_flight=8)
        cluster.settle()
    stored = 2 * count * MIB * 3 / MB
    return {"values": count, "written_mb": cost.written_mb,
            "written_per_byte": round(cost.written_mb / stored, 2)}


def scan_ms(cluster: Cluster) -> float:
    """CPU time of all servers for a scan from the first key that stays to the last."""
    wait_until_quiet(cluster.pids())
    with cost_of(cluster) as cost:
        found = cluster.run("kv", "shell", stdin=SCANS * f"scan --no-hints --start a --end d --limit {2 * KEPT}\n").stdout
    if found.count("\n") < SCANS * KEPT:
        sys.exit(f"growth: {SCANS} scans found {found.count(chr(10))} keys")
    return round(1000 * cost.cpu_s / SCANS, 2)


def rows_with_values(keys: Iterator[str], **fields: int) -> Iterator[Row]:
    """200 bytes that hardly compress."""
    return ({"key": key, "value": random.randbytes(100).hex(), **fields} for key in keys)


def expired(cluster: Cluster, keys: int) -> Row:
    cluster.load(rows_with_values(f"{side}{i:07}" for side in "ac" for i in range(KEPT // 2)))
    row = {"keys": keys, "scan_ms_without": scan_ms(cluster)}
    began = time.monotonic()
    ttl = 60 + keys // 10_000
    cluster.load(rows_with_values((f"b{i:09}" for i in range(keys)), ttl_seconds=ttl))
    time.sleep(max(0.0, began + ttl - time.monotonic()))
    row["disk_mb_expired"] = cluster.disk_mb()
    while (removed := sum(store.metric("flotilla_expired_keys_removed_total") for store in cluster.stores)) < keys:
        if time.monotonic() > began + 2 * ttl + REMOVAL_SECONDS:
            sys.exit(f"growth: {removed:.0f} of {keys} keys were removed")
        time.sleep(2)
    row["removed_after_s"] = round(time.monotonic() - began - ttl)
    # Removed keys are flushed once a minute; until then scans pass them one by one.
    time.sleep(60)
    row["scan_ms_removed"] = scan_ms(cluster)
    return row
