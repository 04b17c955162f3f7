"""What hot regions, new hashed keyspaces, large splits and large scans cost."""
from __future__ import annotations

import collections
import json
import subprocess
import sys
import time

from cluster import Cluster, Row, cost_of
from processes import usage_of

HOT_SECONDS = 60
LAST_SECONDS = 10
LONGEST_WAIT_S = 600


def hot(cluster: Cluster, rate: int) -> Row:
    """One region serves so many reads a second: whether and when its parts are led by two stores."""
    # The stores share their cores, so by default they would find that a split gains nothing.
    cluster.run("config", "set", "store.split.busy-cpu=0")
    keys = ("--keys", 10_000)
    cluster.start_bench("load", *keys).communicate()
    load = cluster.start_bench("read", *keys, "--no-load", "--keep", "--rate", rate, "--concurrency", 256,
                               "--duration", f"{HOT_SECONDS}s")
    start = time.monotonic()
    spread_after = None
    while time.monotonic() - start < HOT_SECONDS - LAST_SECONDS:
        time.sleep(0.5)
        if spread_after is None and len(set(cluster.leaders())) > 1:
            spread_after = round(time.monotonic() - start, 1)
    stores = cluster.store_pids()
    before = [usage_of([pid]).cpu_seconds for pid in stores]
    last = time.monotonic()
    served = json.loads(load.communicate()[0])["per_second"]
    seconds = time.monotonic() - last
    shares = [(usage_of([pid]).cpu_seconds - used) / seconds for pid, used in zip(stores, before)]
    leaders = cluster.leaders()
    return {"reads_a_second": rate, "served": round(served), "spread_after_s": spread_after or "not",
            "regions": len(leaders), "leading_stores": len(set(leaders)),
            "busiest_store_cores": round(max(shares), 2), "idlest_store_cores": round(min(shares), 2)}


def largest_share(cluster: Cluster) -> float:
    """Of the leaders, that one store has; 1 is an equal share."""
    leaders = cluster.leaders()
    return round(3 * max(collections.Counter(leaders).values()) / len(leaders), 2)


def rings(cluster: Cluster, count: int) -> Row:
    for i in range(count):
        cluster.run("keyspace", "create", f"ring-{i}", "--partitioning", "hash")
    start = time.monotonic()
    share = largest = largest_share(cluster)
    while share > 1.1 and time.monotonic() - start < LONGEST_WAIT_S:
        time.sleep(0.5)
        share = largest_share(cluster)
    return {"keyspaces": count, "largest_share_of_leaders": largest,
            "even_after_s": round(time.monotonic() - start, 1)}


def split(cluster: Cluster, count: int) -> Row:
    with cost_of(cluster) as cost:
        cluster.run("region", "split", *(f"k{i:06}" for i in range(count)))
    return {"keys": count, "seconds": cost.seconds, "servers_cpu_s": cost.cpu_s}


def scan(cluster: Cluster, count: int) -> Row:
    """Of rows of 1 kB, as JSON."""
    cluster.run("kv", "load", "-", stdin="".join(f"k{i:07}\t{'v' * 1000}\n" for i in range(count)))
    # A process of its own, whose only child is the command.
    measure = ("import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True, "
               "stdout=subprocess.DEVNULL); "
               "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)")
    command = [sys.executable, "-c", measure, *cluster.command("--json", "kv", "scan", "--limit", "0")]
    peak_kib = subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout
    return {"rows": count, "data_mib": round(count * 1000 / 2**20, 1),
            "client_peak_mib": round(int(peak_kib) / 1024, 1)}
