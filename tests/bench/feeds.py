#!/usr/bin/env python3
"""Measures change feeds: their rate beside etcd's watch, their latency, and what they cost writers and stores.

usage: tests/bench/feeds.py [--build-dir DIR] [--events N] [--regions N] [--rounds N]

The cluster has one PD member and three stores with default options, and its transactional keys are in --regions regions.
Needs Go to build etcd.
"""
import argparse
import contextlib
import json
import pathlib
import resource
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from typing import Any, Iterator

sys.dont_write_bytecode = True
from processes import Etcd, Flotilla, run_client, usage_of, wait_until_quiet  # noqa: E402
from queries import HERE, loopback_bytes  # noqa: E402


@contextlib.contextmanager
def running(*command: object, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([str(word) for word in command], **{"stdout": subprocess.DEVNULL, **options}) as process:
        try:
            yield process
        finally:
            process.kill()


def report_rate(name: str, pids: list[int], command: list[Any], events: int, rounds: int) -> None:
    def once() -> tuple[float, float, float]:
        before, sent, start = usage_of(pids), loopback_bytes(), time.monotonic()
        own = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run([str(word) for word in command], check=True, stdout=subprocess.DEVNULL)
        cpu = usage_of(pids).since(before).cpu_seconds + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - own
        return events / (time.monotonic() - start), 1e6 * cpu / events, (loopback_bytes() - sent) / events
    rate, cpu, sent = sorted(once() for _ in range(rounds))[rounds // 2]
    print(f"| {name} | {events:,} | {rate:,.0f} | {cpu:.1f} | {sent:.0f} |", flush=True)


def report_etcd(options: argparse.Namespace) -> None:
    print("| reader | events | events/s | CPU, µs/event | network, bytes/event |\n|---|--:|--:|--:|--:|")
    etcd = Etcd(options)
    etcd.build()
    try:
        etcd.start()
        load = [etcd.load, "--endpoints", etcd.endpoints, "--keys", options.events]
        run_client([*load, "--workload", "fill", "--clients", 8])
        wait_until_quiet(etcd.pids())
        report_rate(etcd.version(), etcd.pids(), [*load, "--workload", "watch"], options.events, options.rounds)
    finally:
        etcd.stop()


class Bench:
    def __init__(self, cluster: Flotilla, options: argparse.Namespace) -> None:
        self.cluster, self.options = cluster, options
        self.cli = cluster.command("--json", "--transactional")
        self.web_port = cluster.base + cluster.SPARE_PORTS[0]
        self.url = f"http://127.0.0.1:{self.web_port}"

    def writers(self, *more: object) -> list[object]:
        return [*self.cli, "bench", "--workload", "write", "--keys", self.options.events, "--no-load", "--keep", *more]

    def backlog(self) -> None:
        """Like etcd, it reads a backlog of puts with 128 bytes."""
        events, rounds = self.options.events, self.options.rounds
        after = self.cluster.cli("feed", "create", "bench")["revision"]
        run_client([*self.cli, "bench", "--workload", "load", "--keys", events])
        keys = subprocess.run([*self.cli, "kv", "dump"], capture_output=True, check=True).stdout.splitlines()
        cuts = [json.loads(line)["key"] for line in keys[::events // self.options.regions][1:]]
        run_client([*self.cli, "region", "split", *cuts])
        wait_until_quiet(self.cluster.pids())
        for order in "commit", "key":
            watch = [*self.cli, "watch", "--after", after, "--until", "now", "--order", order]
            report_rate(f"`watch --json --order {order}`", self.cluster.pids(), watch, events, rounds)
        self.cluster.cli("feed", "delete", "bench")

    def latency(self, count: int = 300) -> str:
        """From the start of a put over HTTP to its line in the output of `flotilla watch`."""
        seen = []
        with running(*self.cli, "watch", stdout=subprocess.PIPE) as watch, \
                running("grep", "--line-buffered", "probe", stdin=watch.stdout, stdout=subprocess.PIPE) as lines:
            def read() -> None:
                assert lines.stdout
                for _ in range(count):
                    line = lines.stdout.readline()
                    seen.append(1000 * (time.monotonic() - float(json.loads(line)["value"])))
            reader = threading.Thread(target=read)
            reader.start()
            time.sleep(3)
            for _ in range(count):
                put = urllib.request.Request(self.url + "/txn/probe", str(time.monotonic()).encode(), method="PUT")
                urllib.request.urlopen(put).close()
                time.sleep(0.047)
            reader.join()
        return f"p50 {statistics.median(seen):.0f} ms, p99 {statistics.quantiles(seen, n=100)[-1]:.0f} ms"

    def under_load(self) -> None:
        print(f"\nlatency on an idle cluster: {self.latency()}")
        with running(*self.writers("--rate", 5000, "--duration", "20s"), stdout=subprocess.PIPE) as writers:
            latency = self.latency()
            rate = json.loads(writers.communicate()[0].splitlines()[-1])["per_second"]
        print(f"latency at {rate:,.0f} commits a second: {latency}", flush=True)
        alone: list[float] = []
        beside: list[float] = []
        for _ in range(self.options.rounds):
            alone += [run_client(self.writers("--duration", "3s"))["per_second"] for _ in range(3)]
            with running(*self.cli, "watch"):
                # Its first round scans the keys.
                time.sleep(1)
                beside += [run_client(self.writers("--duration", "3s"))["per_second"] for _ in range(3)]
        print(f"commits a second: {statistics.median(alone):,.0f} alone, {statistics.median(beside):,.0f} beside a feed")

    def idle_watchers(self, web_pid: int) -> None:
        pids = [*self.cluster.pids(), web_pid]

        def share_of_a_core() -> float:
            wait_until_quiet(pids)
            time.sleep(10)
            before = usage_of(pids)
            time.sleep(20)
            return 100 * usage_of(pids).since(before).cpu_seconds / 20
        without = share_of_a_core()
        with contextlib.ExitStack() as stack:
            for i in range(1000):
                stream = stack.enter_context(socket.create_connection(("127.0.0.1", self.web_port)))
                stream.sendall(f"GET /watch/txn?prefix=idle/{i}/ HTTP/1.1\r\nHost: {self.url[7:]}\r\n\r\n".encode())
                if b" 200 " not in stream.recv(4096):
                    sys.exit(f"feeds: watcher {i} was refused")
            print(f"idle, % of a core: {without:.1f} without watchers, {share_of_a_core():.1f} with 1,000", flush=True)

    def feed_bytes(self) -> float:
        return max(store.metric("flotilla_store_feed_bytes") for store in self.cluster.stores)

    def stopped_reader_and_log(self) -> None:
        held, lags = [], []
        with running(*self.cli, "watch") as watch, \
                running(*self.cluster.command("--json", "backup", "log", self.options.work / "log")):
            time.sleep(10)
            watch.send_signal(signal.SIGSTOP)
            with running(*self.writers("--rate", 5000, "--duration", "30s")) as writers:
                while writers.poll() is None:
                    held.append(self.feed_bytes())
                    lags += [feed["lag_ms"] for feed in self.cluster.cli("feed", "list")["feeds"]]
                    time.sleep(0.5)
        print(f"at 5,000 commits a second: a store holds {max(held) / 2**20:.1f} MiB for feeds beside a stopped reader; "
              f"a log is at most {max(lags) / 1000:.1f} s behind")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=HERE.parents[1] / "build")
    parser.add_argument("--events", type=int, default=500_000)
    parser.add_argument("--regions", type=int, default=50)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with tempfile.TemporaryDirectory(prefix="flotilla-feeds-bench.") as work:
        options.work = pathlib.Path(work)
        report_etcd(options)
        with Flotilla(options, web=False) as cluster:
            # Otherwise the regions of so few keys would merge again.
            cluster.cli("config", "set", "schedule.merge-regions=false")
            bench = Bench(cluster, options)
            bench.backlog()
            web = cluster.serve(port=bench.web_port)
            bench.under_load()
            bench.idle_watchers(web.process.pid)
            web.stop()
            bench.stopped_reader_and_log()


if __name__ == "__main__":
    main()
