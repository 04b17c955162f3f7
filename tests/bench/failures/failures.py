#!/usr/bin/env python3
"""Measures the gaps in service while one failure lasts, for the SDK, client-go and etcd. It needs root, Go, ip and strace.

Each row has a new cluster and takes about a minute. The exit code is 1 if the SDK misses a target, or `status` misjudges.
"""
from __future__ import annotations

import argparse
import concurrent.futures
import dataclasses
import functools
import math
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from typing import Callable

from site_model import FOURTH, MEMBERS, PROGRAMS, STORES, Site, address, await_that

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
import bench_docs  # noqa: E402

CLIENTS = ["sdk", "client-go", "etcd"]
SYNCS, FOR_EVER = "fsync,fdatasync", 3600
NAMING_SECONDS = 15
# Latencies are those of the last seconds. Below this p99 they count as normal again.
LAST_SECONDS, NORMAL_P99 = 8, 0.1


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    # The longest gap that is allowed, in seconds.
    target: float
    fail: Callable[[Site], object]
    # Empty: `status` must blame no server.
    culprit: str = "s1"
    seconds: int = 23
    has_etcd: bool = True
    prepare: Callable[[Site], object] = lambda site: None
    value_bytes: int = 100
    store_flags: tuple[str, ...] = ()
    is_large: bool = False
    is_uneven: bool = False
    kinds: str = "get,put,txn"
    # The failure takes so long to have an effect.
    onset: int = 0


def hang_log(site: Site) -> None:
    site.hold("s1", "log-writer", SYNCS, FOR_EVER)


def hang_log_without_pd(site: Site) -> None:
    site.link(["s1"], ["p1"], loss=1)
    hang_log(site)


def hang_log_after_another(site: Site) -> None:
    threading.Timer(6, site.hold("s2", "log-writer", SYNCS, FOR_EVER).kill).start()
    threading.Timer(9, hang_log, [site]).start()


def restart_beside_hung_log(site: Site) -> None:
    def stop_if_allowed() -> None:
        if site.run("store", "can-stop", address("s2")).returncode == 0:
            site.signal("s2", signal.SIGTERM)
    hang_log(site)
    threading.Timer(6, stop_if_allowed).start()


def swap_addresses(site: Site) -> None:
    for name in "s1", FOURTH:
        site.signal(name, signal.SIGKILL)
        site.servers[name].wait()
    site.start_server("s1", FOURTH)
    site.start_server(FOURTH, "s1")


def pin_leaders(site: Site) -> None:
    site.do("placement", "rule", "set", "home", "--role", "leader", "--count", 1, "--on", "zone=z1")
    site.do("placement", "rule", "set", "default", "--group", "pd", "--count", 2)
    await_that(site.status, lambda: sum(store["leaders"] > 0 for store in site.status()["stores"]) == 1)


def block_logs(site: Site) -> None:
    for name, collector in site.collectors.items():
        if name[-2:] in STORES:
            collector.send_signal(signal.SIGSTOP)
            site.spawn("filler", "yes", stdout=collector.stdin)
    site.do("region", "split", "z")


def flap(site: Site) -> None:
    for start in 0, 15, 30, 45:
        threading.Timer(start, site.link, [["s1"]], {"loss": 1}).start()
        threading.Timer(start + 5, site.link, [["s1"]]).start()


def slow_all_disks(site: Site) -> None:
    for host in MEMBERS + STORES:
        site.hold(host, "log-writer", SYNCS, 0.03)


def spread_zones(site: Site, round_trip: float = 0.1) -> None:
    for zone in "23":
        site.link([f"p{zone}", f"s{zone}"], delay=round_trip / 2)


ROWS = [
    Row("store killed", 2.5, lambda site: site.signal("s1", signal.SIGKILL)),
    Row("PD's leader killed", 2.5, lambda site: site.signal("p1", signal.SIGKILL), "p1"),
    Row("store powered off", 2.5, lambda site: site.link(["s1"], loss=1)),
    Row("store cut one way", 2.5, lambda site: site.link(["s1"], one_way=True, loss=1)),
    Row("store frozen", 2.5, lambda site: site.signal("s1", signal.SIGSTOP)),
    Row("PD's leader powered off", 2.5, lambda site: site.link(["p1"], loss=1), "p1"),
    Row("PD's leader frozen", 2.5, lambda site: site.signal("p1", signal.SIGSTOP), "p1"),
    Row("zone with PD's leader lost", 2.5, lambda site: site.link(["p1", "s1"], loss=1)),
    Row("store cut from both others", 2.5, lambda site: site.link(["s1"], STORES, loss=1)),
    Row("two stores cut apart", 1, lambda site: site.link(["s1"], ["s2"], loss=1)),
    Row("store cut from PD's leader", 2.5, lambda site: site.link(["s1"], ["p1"], loss=1), has_etcd=False),
    Row("disk of PD's leader hangs", 3, lambda site: site.hold("p1", "log-writer", SYNCS, FOR_EVER), "p1"),
    Row("store's log hangs", 3, hang_log),
    Row("log hangs under a leader rule", 3, hang_log, prepare=pin_leaders, has_etcd=False),
    Row("log hangs, cut from PD's leader", 3, hang_log_without_pd, has_etcd=False),
    Row("log hangs, only gets", 3, hang_log, has_etcd=False, kinds="get"),
    Row("log hangs 3 s after another store's", 3, hang_log_after_another, has_etcd=False, seconds=32, onset=9),
    Row("log hangs during a rolling restart", 3, restart_beside_hung_log, has_etcd=False),
    Row("data engine's syncs hang", 5, lambda site: site.hold("s1", "rocksdb", SYNCS, FOR_EVER), has_etcd=False, seconds=45,
        value_bytes=15_000, store_flags=("--storage.memtable=4MiB",), onset=20),
    Row("apply thread frozen", 5, lambda site: site.hold("s1", "apply", "all", FOR_EVER), has_etcd=False),
    Row("large packets lost at one store", 5, lambda site: site.link(["s1"], STORES, mtu=1400), value_bytes=2000),
    Row("large packets lost at a zone of two stores", 5, lambda site: site.link(["s1", FOURTH], STORES, mtu=1400),
        value_bytes=2000, has_etcd=False, is_uneven=True),
    Row("two stores of a zone swap addresses", 2.5, swap_addresses, has_etcd=False, seconds=38, is_uneven=True),
    Row("stores' standard error blocks", 1, block_logs, ""),
    Row("client cut from one store", 3, lambda site: site.link(["client"], ["s1"], loss=1)),
    Row("client cut from PD's leader", 3, lambda site: site.link(["client"], ["p1"], loss=1), "p1"),
    Row("two zones cut apart", 3, lambda site: site.link(["client", "p2", "s2"], ["p1", "s1"], loss=1)),
    Row("store cut 5 s in every 15", 2.5, flap, seconds=53),
    Row("syncs of 30 ms", 2.5, lambda site: site.hold("s1", "log-writer", SYNCS, 0.03)),
    Row("syncs of 200 ms", 2.5, lambda site: site.hold("s1", "log-writer", SYNCS, 0.2)),
    Row("5 % loss at a store", 5, lambda site: site.link(["s1"], loss=0.05), seconds=38),
    Row("20 % loss at a store", 5, lambda site: site.link(["s1"], loss=0.2), seconds=38),
    Row("200 ms to a store", 2.5, lambda site: site.link(["s1"], delay=0.1), seconds=38),
    Row("200 ms to PD's leader", 2.5, lambda site: site.link(["p1"], delay=0.1), "p1", seconds=38),
    Row("all syncs take 30 ms", 1, slow_all_disks, ""),
    Row("100 ms between zones", 1, spread_zones, "", seconds=38),
]
ROWS += [dataclasses.replace(row, name=f"{row.name}; 3,000 regions, TLS", is_large=True, has_etcd=False) for row in ROWS
         if row.name in ("store powered off", "store's log hangs", "two zones cut apart")]


def figures_in(file: pathlib.Path, start: float, end: float) -> tuple[float, float]:
    """Returns the gap, which is infinite if it lasted to the end, and the last p99."""
    ends: dict[tuple[float, str], float] = {}
    for series, *times in map(str.split, file.read_text().split("\n")[:-1]):
        if start <= (began := int(times[0]) / 1e6) < end:
            ends[began, series] = int(times[1]) / 1e6 if times[1:] else math.inf
    gap, served = 0.0, dict[str, float]()
    for (began, series), ended in sorted(ends.items(), reverse=True):
        served[series] = min(served.get(series, math.inf), ended)
        gap = max(gap, (served[series] if began < end - LAST_SECONDS else min(served[series], end)) - began)
    last = sorted(ended - began for (began, _), ended in ends.items() if began >= end - LAST_SECONDS)
    return (gap, last[len(last) * 99 // 100]) if last else (math.inf, math.inf)


def start_clients(site: Site, row: Row) -> dict[str, pathlib.Path]:
    site.spawn("web", *site.on("client", PROGRAMS / "flotilla", "web", "--listen", "127.0.0.1:2000"))
    targets = {"sdk": "127.0.0.1:2000", "client-go": site.environment["FLOTILLA_PD"]}
    if row.has_etcd:
        hosts = MEMBERS if row.culprit in MEMBERS else STORES
        site.start_etcd(hosts)
        # Its client would keep sending to a member that has failed, so it gets only one that stays well.
        targets["etcd"] = address(hosts[2], 3000)
    files = {name: site.directory / f"{name}-operations.log" for name in targets}
    for name, target in targets.items():
        with files[name].open("w") as file:
            site.spawn(name, *site.on("client", site.tools / "rig", name, target, row.value_bytes, row.kinds), stdout=file)
    # New regions take a while to settle.
    time.sleep(15 if row.is_large else 6)
    await_that("all clients work",
               lambda: all(figures_in(file, time.time() - 4, time.time() - 1)[1] < 1 for file in files.values()))
    return files


def await_blame(site: Site, culprit: str, start: float, end: float) -> float:
    while time.time() < end:
        status = site.status()
        ids = [store["id"] for store in status.get("stores", []) if culprit and store["address"] == address(culprit)]
        pattern = "|".join([address(culprit) if culprit else ":2000", *(rf"store {one}\b" for one in ids)])
        if re.search(pattern, str([status.get("problems"), status.get("notes")])):
            return time.time() - start
        time.sleep(1)
    return math.inf


def measure(tools: pathlib.Path, logs: pathlib.Path | None, number: int) -> tuple[str, bool]:
    row = ROWS[number]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, Site(pathlib.Path(directory), tools) as site:
        if logs:
            site.callback(shutil.copytree, directory, logs / str(number), dirs_exist_ok=True,
                          ignore=lambda _, names: [name for name in names if not name.endswith(".log")])
        site.start_network()
        site.start_cluster(3000 * row.is_large, row.is_large, row.store_flags, row.is_uneven)
        row.prepare(site)
        files = start_clients(site, row)
        start = time.time()
        end = start + row.seconds
        row.fail(site)
        named = await_blame(site, row.culprit, start, end)
        time.sleep(max(0, end + 2 - time.time()))
        figures = {name: figures_in(file, start, end) for name, file in files.items()}
    gap, p99 = figures["sdk"]
    is_handled = named <= row.onset + NAMING_SECONDS and p99 < NORMAL_P99 if row.culprit else named == math.inf
    cells = [row.name, f"{row.target:g}", *(f"{figures[name][0]:.1f}" if name in figures else "" for name in CLIENTS),
             f"{p99 * 1000:.0f}", "no" if named == math.inf else f"{named:.0f}"]
    return "| " + " | ".join("endless" if cell == "inf" else cell for cell in cells) + " |", is_handled and gap <= row.target


def build_tools() -> pathlib.Path:
    tools = PROGRAMS.parent / "failures"
    for name, folder in ("rig", HERE), ("etcd", HERE.parent / "versus_etcd" / "etcd_server"):
        subprocess.run(["go", "-C", str(folder), "build", "-buildvcs=false", "-o", str(tools / name)], check=True)
    return tools


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", default="", metavar="REGEX", help="only the rows whose names match")
    choice.add_argument("--write-docs", action="store_true", help="put the table into the manual")
    parser.add_argument("--jobs", type=int, default=max((os.cpu_count() or 1) // 2, 1),
                        help="rows at a time; default: one for two cores. Those with 3,000 regions run alone")
    parser.add_argument("--logs", type=pathlib.Path, help="keep the logs of each row in this folder")
    options = parser.parse_args()
    chosen = [number for number, row in enumerate(ROWS) if re.search(options.only, row.name)]
    if not chosen or not all(map(shutil.which, ["go", "ip", "strace"])):
        parser.error("install go, ip and strace" if chosen else "no row matches --only")
    tools = build_tools()
    lines = ["| failure | target, s | SDK | client-go | etcd | SDK's last p99, ms | named after, s |", "|---|" + "--:|" * 6]
    print(*lines, sep="\n", flush=True)
    misses = 0
    for is_large in False, True:
        with concurrent.futures.ProcessPoolExecutor(1 if is_large else options.jobs) as pool:
            numbers = [number for number in chosen if ROWS[number].is_large == is_large]
            for line, is_met in pool.map(functools.partial(measure, tools, options.logs), numbers):
                print(line, "" if is_met else "MISSED", flush=True)
                lines.append(line)
                misses += not is_met
    if options.write_docs:
        rows = "one row" if options.jobs == 1 else f"{options.jobs} rows"
        head = f"Machine: {bench_docs.machine()}. One run, {rows} at a time.\n"
        bench_docs.write_docs("failures", "\n".join([head, *lines]))
    return int(misses > 0)


if __name__ == "__main__":
    sys.exit(main())
