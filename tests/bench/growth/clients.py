"""What many clients cost: connecting, doing nothing, and the failure of a store.

Clients are whole clients of one process, which connect at the same moment and write a key a second;
later the store that leads their region is killed. Connections are bare ones to a store,
each with its stream.
"""
from __future__ import annotations

import datetime
import json
import subprocess
import time

from cluster import Cluster, Row
from processes import usage_of

SECONDS = 25
# Clients have their standby connections after 10 s.
SECONDS_BEFORE_FAILURE = 15
SECONDS_BEFORE_EARLY_FAILURE = 1


class Crowd:
    """client_crowd, which prints a line when all are connected, and then one a second."""

    def __init__(self, cluster: Cluster, *arguments: str) -> None:
        self.process = cluster.spawn_program(cluster.program.with_name("client_crowd"), "--seconds", SECONDS, *arguments,
                                             stdout=subprocess.PIPE, text=True)

    def lines(self, count: int) -> list[Row]:
        assert self.process.stdout is not None
        return [json.loads(self.process.stdout.readline()) for _ in range(count)]


def leader_of(cluster: Cluster, key: str) -> int:
    """The id of the store that leads the region of `key`."""
    return int(cluster.cli("region", "key", key)["leader_store"])


def first_election(cluster: Cluster, region: int, after: float) -> float:
    """From the stores' logs. Election timeouts are random, and no write can succeed earlier."""
    lines = [line for path in cluster.data.glob("logs/store-*.log") for line in path.read_text().splitlines()]
    times = [datetime.datetime.fromisoformat(line.split()[0]).timestamp() for line in lines
             if f"region {region} peer" in line and " leads term " in line]
    return min(one for one in times if one > after)


def clients(cluster: Cluster, count: int, failure_after: int = SECONDS_BEFORE_FAILURE) -> Row:
    leader = cluster.stores_by_id()[leader_of(cluster, "crowd/0")]
    region = cluster.cli("region", "key", "crowd/0")["id"]
    before = usage_of(cluster.pids())
    crowd = Crowd(cluster, "--pd", cluster.pd, "--clients", str(count))
    start = crowd.lines(1)[0]
    used = usage_of(cluster.pids()).since(before)
    before_failure = crowd.lines(failure_after)
    killed = time.time()
    leader.kill()
    after = crowd.lines(SECONDS - failure_after)
    crowd.process.wait()
    return {"clients": count, "all_wrote_after_s": round(start["max_ms"] / 1000, 1),
            "client_cpu_ms_each": round(start["client_cpu_seconds"] / count * 1000, 1),
            "servers_cpu_ms_each": round(used.cpu_seconds / count * 1000, 1),
            "client_kib_each": round(start["client_bytes"] / count / 1024),
            "elected_after_s": round(first_election(cluster, region, killed) - killed, 1),
            "slowest_write_after_failure_s": round(max(line["max_ms"] for line in after) / 1000, 1),
            "failed": sum(line["failed"] for line in [start, *before_failure, *after]),
            "undetermined": sum(line["undetermined"] for line in after)}


def early_failure(cluster: Cluster, count: int) -> Row:
    return clients(cluster, count, SECONDS_BEFORE_EARLY_FAILURE)


def oversized(cluster: Cluster, mib: int) -> Row:
    crowd = Crowd(cluster, "--pd", cluster.pd, "--oversized-mib", str(mib))
    result = crowd.lines(1)[0]
    crowd.process.wait()
    return {"value_mib": mib, "refused": "yes" if result["refused"] else "no",
            "seconds": round(result["seconds"], 1), "others_written": result["others_written"]}


def connections(cluster: Cluster, count: int) -> Row:
    store = cluster.stores_by_id()[leader_of(cluster, "crowd/0")]
    before = usage_of([store.pid])
    crowd = Crowd(cluster, "--store", store.address, "--connections", str(count))
    start = crowd.lines(1)[0]
    open_now = usage_of([store.pid])
    used = open_now.since(before)
    begin = time.monotonic()
    crowd.lines(SECONDS)
    idle = usage_of([store.pid]).since(open_now).cpu_seconds / (time.monotonic() - begin)
    crowd.process.wait()
    return {"connections": start["connected"], "all_open_after_s": round(start["seconds"], 1),
            "store_cpu_us_each": round(used.cpu_seconds / count * 1e6),
            "store_kib_each": round((open_now.resident_bytes - before.resident_bytes) / count / 1024),
            "store_percent_of_a_core_when_idle": round(idle * 100, 1)}
