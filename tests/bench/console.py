#!/usr/bin/env python3
"""Measures the console in headless Chromium, against a real cluster of one PD member and four stores on this machine.

Prints a table, and exits with 1 if a target is missed: every killed store shown within 2 s, every first paint below 300 ms,
and 60 frames a second (rounded) once PD is idle. With --screenshots docs/operating it takes the pictures of console.md instead.
"""
from __future__ import annotations

import argparse
import contextlib
import importlib
import os
import pathlib
import signal
import statistics
import sys
import time
from typing import Any

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests"), str(ROOT / "tests" / "web")]
from bench_docs import machine  # noqa: E402
from console_cluster import ConsoleCluster  # noqa: E402
from harness import stop_on_sigterm  # noqa: E402
from processes import usage_of, wait_until_quiet  # noqa: E402

browser: Any = importlib.import_module("browser")

DETECTION_MS = 2000
FIRST_PAINT_MS = 300
FRAMES_PER_SECOND = 60

# Turns the wheel over the ring in every frame, in to 30 times and out again; returns the times between the frames.
ZOOM = """seconds => new Promise((done) => {
    const canvas = document.querySelector('canvas'), box = canvas.getBoundingClientRect(), times = [];
    requestAnimationFrame(function frame(now) {
        times.push(now);
        canvas.dispatchEvent(new WheelEvent('wheel', {deltaY: times.length % 120 < 60 ? -17 : 17,
            clientX: box.x + box.width * 0.88, clientY: box.y + box.height / 2}));
        if (now - times[0] < 1000 * seconds) requestAnimationFrame(frame);
        else done(times.slice(1).map((time, i) => time - times[i]));
    });
})"""


def spread(values: list[float], unit: str) -> str:
    return f"{statistics.median(values):,.0f} {unit}, at most {max(values):,.0f}"


def frame_rate(frames: list[float]) -> str:
    late = sum(frame > 25 for frame in frames)
    return f"{1000 / statistics.mean(frames):.0f} frames a second; {late} of {len(frames)} late"


def missed_targets(kills: list[float], paints: list[float], frames: list[float]) -> list[str]:
    """All times are in milliseconds."""
    rate = round(1000 / statistics.mean(frames))
    return [text for is_met, text in (
        (max(kills) <= DETECTION_MS, f"a killed store was shown after {max(kills):,.0f} ms, the limit is {DETECTION_MS:,}"),
        (max(paints) < FIRST_PAINT_MS, f"a first paint took {max(paints):,.0f} ms, and must be below {FIRST_PAINT_MS}"),
        (rate >= FRAMES_PER_SECOND, f"{rate} frames a second, the minimum is {FRAMES_PER_SECOND}")) if not is_met]


def loading(url: str, selector: str, text: str) -> tuple[list[float], list[float]]:
    """Milliseconds until the first contentful paint and until the text is there, each time with an empty cache."""
    paints, contents = [], []
    for _ in range(5):
        with contextlib.closing(browser.Page()) as page:
            page.goto(url)
            page.wait_text(selector, text)
            contents.append(page.eval("performance.now()"))
            paints.append(page.wait("performance.getEntriesByName('first-contentful-paint').map((e) => e.startTime)")[0])
    return paints, contents


def detection(cluster: ConsoleCluster, page: Any, failure: signal.Signals) -> list[float]:
    """Milliseconds until the page shows each store's failure."""
    times = []
    for store, server in list(cluster.stores_by_id().items())[:3]:
        page.wait_text("[data-key='Stores up']", "4 of 4")
        start = time.monotonic()
        os.kill(server.pid, failure)
        try:
            page.wait_text(f"[aria-label=Stores] tr[data-key='{store}']", "unreachable")
            times.append(1000 * (time.monotonic() - start))
        finally:
            if failure == signal.SIGSTOP:
                server.thaw()
            else:
                cluster.start()
    return times


def cpu_percent(pid: int, seconds: float) -> float:
    before = usage_of([pid])
    time.sleep(seconds)
    return 100 * usage_of([pid]).since(before).cpu_seconds / seconds


def measure(cluster: ConsoleCluster, regions: int) -> tuple[dict[str, str], list[str]]:
    """The rows of the table, and the missed targets."""
    url = cluster.web.url
    with contextlib.closing(browser.Page()) as page:
        page.goto(url)
        kills = detection(cluster, page, signal.SIGKILL)
        rows = {"a killed store is shown after": spread(kills, "ms"),
                "a store that hangs is shown after": spread(detection(cluster, page, signal.SIGSTOP), "ms")}
    paints, contents = loading(url, "[data-key='Stores up']", "4 of 4")
    rows["first contentful paint"] = spread(paints, "ms")
    rows["Overview is filled after"] = spread(contents, "ms")
    cluster.split(regions - 1)
    ring = url + "#/ring?space=0&size=equal"
    with contextlib.closing(browser.Page()) as page:
        page.goto(ring)
        page.wait_text(".count", f"{regions:,} regions")
        page.wait_text(".changes", "store")
        rows[f"{regions:,} regions: zooming while PD balances them"] = frame_rate(page.eval(ZOOM, 6))
    for scheduler in ("balance-leader", "balance-region"):
        cluster.cli("scheduler", "pause", scheduler)
    wait_until_quiet([server.pid for server in cluster.servers.values()], 1)
    ring_paints, contents = loading(ring, ".count", f"{regions:,} regions")
    rows[f"{regions:,} regions: first contentful paint"] = spread(ring_paints, "ms")
    rows[f"{regions:,} regions: Ring is filled after"] = spread(contents, "ms")
    with contextlib.closing(browser.Page()) as page:
        page.goto(ring)
        page.wait_text(".count", f"{regions:,} regions")
        page.screenshot("many-regions")
        frames = page.eval(ZOOM, 6)
        rows[f"{regions:,} regions: zooming after that"] = frame_rate(frames)
        pd = cluster.pds[0].pid
        before = usage_of([pd])
        web = cpu_percent(cluster.web.process.pid, 5)
        rows[f"{regions:,} regions: CPU with a page open"] = (
            f"web server {web:.0f}%, PD {20 * usage_of([pd]).since(before).cpu_seconds:.0f}% of a core")
    assets = [file for file in (ROOT / "client" / "web" / "assets").rglob("*") if file.is_file()]
    rows["all assets but the WebAssembly core"] = f"{sum(file.stat().st_size for file in assets) / 1000:.0f} KB"
    return rows, missed_targets(kills, paints + ring_paints, frames)


def take_screenshots(cluster: ConsoleCluster, seconds: float) -> None:
    cluster.cli("keyspace", "create", "events", "--partitioning", "hash", "--arcs", 16)
    cluster.cli("--keyspace", "events", "bench", "--workload", "load", "--keys", 8000, "--value-size", "1KiB")
    tables = {"carts": 900, "invoices": 2600, "orders": 3400, "products": 1500, "sessions": 700, "users": 2200}
    for name, keys in tables.items():
        cluster.cli("bench", "--workload", "load", "--keys", keys, "--value-size", "1KiB", "--key-prefix", f"{name}/")
    cluster.cli("region", "split", *(f"{name}/" for name in list(tables)[1:]))
    for store, zone in zip(cluster.stores_by_id(), "abcd"):
        cluster.cli("store", "label", store, f"zone={zone}")
    region = cluster.cli("region", "key", "orders/")
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.load("--keys", "3400", "--key-prefix", "orders/", "--rate", "900", "--no-load"))
        stack.callback(cluster.load("--keyspace", "events", "--keys", "8000", "--rate", "900", "--no-load"))
        page = stack.enter_context(contextlib.closing(browser.Page(height=860)))
        page.goto(f"{cluster.web.url}#/ring?region={region['id']}")
        time.sleep(seconds)
        page.screenshot("console-ring")
        page.goto(f"{cluster.web.url}#/region/{region['id']}")
        page.wait_text("[data-key=append] strong", "/s")
        page.screenshot("console-region")
        page.prefer(dark=True)
        page.goto(f"{cluster.web.url}#/overview")
        cluster.stores_by_id()[cluster.cli("region", "key", "orders/")["leader_store"]].kill()
        page.wait_text(".problem", "down or catching up")
        page.screenshot("console-failed-store")
        page.prefer(dark=False)
        page.goto(f"{cluster.web.url}#/ring?size=equal")
        cluster.stores_by_id()[cluster.cli("region", "key", "orders/")["leader_store"]].kill()
        page.wait_text("#outage", "without a quorum")
        page.screenshot("console-outage")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--regions", type=int, default=10_000)
    parser.add_argument("--screenshots", metavar="DIRECTORY")
    parser.add_argument("--seconds", type=float, default=60, help="of load before the screenshots")
    options = parser.parse_args()
    stop_on_sigterm()
    with ConsoleCluster(stores=4) as cluster:
        if options.screenshots:
            os.environ["FLOTILLA_SCREENSHOTS"] = options.screenshots
            take_screenshots(cluster, options.seconds)
            return
        rows, missed = measure(cluster, options.regions)
    print(f"{machine()}\n\n| | |\n|---|---|")
    for name, value in rows.items():
        print(f"| {name} | {value} |")
    if missed:
        sys.exit("\n".join(f"missed target: {text}" for text in missed))


if __name__ == "__main__":
    main()
