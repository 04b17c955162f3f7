#!/usr/bin/env python3
"""Runs watchers, a mirror and a continuous log against the cluster of flotilla-chaos, and kills them too.

usage: tests/cluster/chaos/feeds.py [--seconds N] [--seed N]

In the end the watchers must have every acknowledged write, each old value must be the previous event's value, and the
mirror and a restore of the log must equal the cluster. Needs what flotilla-chaos needs.
"""
import argparse
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import threading
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import PROGRAMS, Cluster, await_that, stop_on_sigterm  # noqa: E402

SOURCE = [PROGRAMS / "flotilla", "--json", "--pd", ",".join(f"10.77.0.{11 + i}:2379" for i in range(3))]
SPACES = {"raw": ["--keyspace", "soak"], "txn": ["--keyspace", "soak", "--transactional"]}
# For the last comparisons, during which the faults go on.
LAST_SECONDS = 150


def insist(*words):
    """Repeats a command through outages, and returns its lines."""
    deadline = time.monotonic() + LAST_SECONDS
    while True:
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
        if done.returncode == 0 or "exists already" in done.stdout + done.stderr:
            return [json.loads(line) for line in done.stdout.splitlines()]
        assert time.monotonic() < deadline, f"{words}: {done.stdout}{done.stderr}"


class Job:
    """A command that is started again whenever it ends."""

    def __init__(self, *words):
        self.words, self.lines, self.ends, self.is_over = list(map(str, words)), [], [], False
        self.process = subprocess.Popen(self.words, stdout=subprocess.PIPE)
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        while True:
            with self.process:
                self.lines += (json.loads(line) for line in self.process.stdout if line.endswith(b"\n"))
            self.ends.append(self.process.returncode)
            if self.is_over:
                return
            self.process = subprocess.Popen(self.words, stdout=subprocess.PIPE)

    def stop(self):
        self.is_over = True
        while self.thread.is_alive():
            self.process.kill()
            self.thread.join(0.1)

    def reach(self, timestamp):
        await_that(lambda: f"{self.words} gets past {self.lines[-1:]}",
                   lambda: any("key" not in line and int(line.get("timestamp", line.get("revision", 0))) >= timestamp
                               for line in self.lines[-100:]), LAST_SECONDS)


def write(port, space, name, end, acknowledged):
    draw = random.Random(name)
    for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
        keys = [f"k{key:03}" for key in draw.sample(range(300), 3)]
        puts = [{"op": "put", "key": key, "value": f"{name}.{number}.{key}"} for key in keys[1:]]
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as web, contextlib.suppress(OSError):
            web.request("POST", f"/{space}?keyspace=soak", json.dumps({"operations": [{"op": "delete", "key": keys[0]}, *puts]}))
            if web.getresponse().status == 200:
                acknowledged.update(put["value"] for put in puts)
        time.sleep(0.02)


def replay(lines):
    """Returns the keys and all values that they had. After a kill, events come again."""
    state, revisions, values = {}, {}, set()
    for event in lines:
        if event.get("type") in ("put", "delete") and int(event["revision"]) > revisions.get(event["key"], 0):
            assert event.get("old_value") == state.pop(event["key"], None), f"a change is missing before {event}"
            revisions[event["key"]] = int(event["revision"])
            if event["type"] == "put":
                state[event["key"]] = event["value"]
                values.add(event["value"])
    return state, values


def contents(cluster, *options):
    return {row["key"]: row["value"] for row in insist(*cluster, *options, "kv", "dump") if "key" in row}


def soak(options, work, stack):
    insist(*SOURCE, "keyspace", "create", "soak", "--history")
    target = stack.enter_context(Cluster())
    copy, port = target.command("--json"), target.base + target.SPARE_PORTS[0]
    jobs = {"web": Job(*SOURCE, "web", "--listen", f"127.0.0.1:{port}", "--log-level", "error"),
            "mirror": Job(*SOURCE, *SPACES["raw"], "mirror", "--to", target.pd),
            "log": Job(*SOURCE, *SPACES["raw"], "backup", "log", work / "log")}
    stack.callback(lambda: [job.stop() for job in jobs.values()])
    for space, keys in SPACES.items():
        insist(*SOURCE, *keys, "region", "split", "k075", "k150", "k225")
        insist(*SOURCE, "feed", "create", space)
        jobs[space] = Job(*SOURCE, *keys, "watch", "--feed", space, "--old-values")
    end, acknowledged, draw = time.monotonic() + options.seconds, {space: set() for space in SPACES}, random.Random(options.seed)
    writers = [threading.Thread(target=write, args=(port, space, i, end, acknowledged[space]))
               for space in SPACES for i in range(2)]
    for writer in writers:
        writer.start()
    while time.monotonic() < end:
        time.sleep(draw.uniform(0, 20))
        draw.choice([job for name, job in jobs.items() if name != "web"]).process.kill()
    for writer in writers:
        writer.join()
    # Reading first settles the writes whose outcome is unknown.
    truth = {space: contents(SOURCE, *keys) for space, keys in SPACES.items()}
    now = int(insist(*SOURCE, "feed", "create", "end")[0]["revision"])
    for name in "raw", "txn", "mirror", "log":
        jobs[name].reach(now)
        print(f"{name}: ended {len(jobs[name].ends)} times, {sum(code >= 0 for code in jobs[name].ends)} of them by itself")
    insist(*copy, "restore", work / "log", "--at", now, "--keyspace", "soak", "--as", "restored")
    for space, keys in SPACES.items():
        state, values = replay(jobs[space].lines)
        assert acknowledged[space] and acknowledged[space] <= values, f"{space}: acknowledged writes are missing"
        assert state == truth[space], f"{space}: the events do not lead to the keys"
        assert contents(copy, *keys) == truth[space], f"{space}: the mirror differs"
        assert contents(copy, "--keyspace", "restored", *keys[2:]) == truth[space], f"{space}: the restored log differs"
        print(f"{space}: all {len(acknowledged[space]):,} acknowledged puts were seen; the mirror and the log are equal")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=1800)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        stop_on_sigterm()
        with tempfile.TemporaryDirectory(prefix="flotilla-feeds.") as work, contextlib.ExitStack() as stack:
            return soak(options, pathlib.Path(work), stack)
    # A year later, named feeds have expired.
    with subprocess.Popen([PROGRAMS / "flotilla-chaos", "--transactions", "--without", "clock-year,clock-year-all", "--seed",
                           str(options.seed), "--seconds", str(options.seconds + LAST_SECONDS)]) as chaos:
        while chaos.poll() is None and os.readlink(f"/proc/{chaos.pid}/ns/net") == os.readlink("/proc/self/ns/net"):
            time.sleep(0.1)
        inside = subprocess.run(["nsenter", "--net", "--target", str(chaos.pid), sys.executable, *sys.argv, "--inside"],
                                check=False)
    return inside.returncode or chaos.returncode


if __name__ == "__main__":
    sys.exit(main())
