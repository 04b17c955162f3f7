#!/usr/bin/env python3
"""Measures a real PD against fake stores, and the cost of writes with many real ones.

usage: tests/bench/large_cluster.py [--only NAME ...]

It builds fake_stores.cc. The fake stores are in three zones, and send and receive snapshots at 200 MiB/s.
"""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any, Iterator

sys.dont_write_bytecode = True
from processes import run_client, usage_of, wait_until_quiet  # noqa: E402
from harness import Cluster, Ports, Server, await_that, stop_on_sigterm  # noqa: E402
from harness.server import http, metrics, start_child  # noqa: E402

BALANCERS = "balance-region", "balance-leader", "balance-ring"
# schedule.store-add-limit allows so many regions of 96 MiB a second.
ADDS_A_SECOND = 120 / 60 * 64 / 96


class Fleet:
    def __init__(self, stack: contextlib.ExitStack, programs: pathlib.Path, members: int = 1) -> None:
        base = stack.enter_context(Ports()).base
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        addresses = [f"127.0.0.1:{base + i}" for i in range(members)]
        self.command = [str(programs / "flotilla"), "--pd", ",".join(addresses)]
        self.pds = []
        for i, address in enumerate(addresses):
            command = [programs / "flotilla-pd", f"--name=pd-{i}", f"--listen={address}", f"--data-dir={work}/pd-{i}",
                       f"--status-address=127.0.0.1:{base + 10 + i}", "--schedule.location-labels=zone,host",
                       "--initial-cluster=" + ",".join(f"pd-{n}={one}" for n, one in enumerate(addresses))]
            self.pds.append(Server(f"pd-{i}", command, work / f"pd-{i}.log", base + i, base + 10 + i))
            self.pds[-1].launch()
            stack.callback(self.pds[-1].kill)
        # The client is a process of its own, or it would wait for the stores' connections.
        fake = [programs / "fake_stores", ",".join(addresses), base + 20]
        self.stores, self.client = (
            stack.enter_context(start_child(fake, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)) for _ in range(2))

    def do(self, command: str, a: int = 0, b: int = 0, c: int = 0) -> Any:
        process = self.client if command in ("timestamps", "waits") else self.stores
        assert process.stdout
        print(command, a, b, c, file=process.stdin, flush=True)
        return json.loads(process.stdout.readline())

    def cli(self, *words: str) -> None:
        subprocess.run([*self.command, *words], check=True, stdout=subprocess.DEVNULL)

    def metric(self, prefix: str) -> float:
        return sum(value for pd in self.pds for name, value in metrics(pd.status_port).items() if name.startswith(prefix))

    def await_leaders(self, regions: int) -> None:
        def are_known() -> bool:
            time.sleep(1 + regions / 250_000)
            return self.metric("flotilla_pd_store_leaders{") >= regions
        await_that("PD knows all leaders", are_known, 600)

    def lay_out(self, regions: int, mib: int = 96, sets: int = 0) -> None:
        for name in BALANCERS:
            self.cli("scheduler", "pause", name)
        self.do("regions", regions, mib, sets)
        self.await_leaders(regions)
        for name in BALANCERS:
            self.cli("scheduler", "resume", name)

    def copies_a_second(self, seconds: int) -> float:
        before = self.do("copies")["copies"]
        time.sleep(seconds)
        return float(self.do("copies")["copies"] - before) / seconds


def capacity(stack: contextlib.ExitStack, options: argparse.Namespace) -> Iterator[str]:
    fleet = Fleet(stack, options.programs, members=3)
    fleet.do("stores", 501)
    fleet.do("keyspaces", 1000, options.regions // 10 // 4000)
    fleet.lay_out(options.regions)
    leader = next(pd for pd in fleet.pds if pd.metric("flotilla_pd_is_leader"))
    # A region that PD was too busy to store is stored later.
    time.sleep(45 if leader.metric("flotilla_pd_region_saves_postponed_total") else 10)
    before = usage_of([leader.pid])
    fleet.do("timestamps")
    time.sleep(20)
    used = usage_of([leader.pid]).since(before)
    idle = used.cpu_seconds / 20
    yield f"at rest: {idle:.2f} cores, {used.resident_bytes >> 20} MiB; timestamps in ms: {fleet.do('waits')}"
    for words in ["status"], ["store", "can-stop", "1"]:
        before, began = usage_of([leader.pid]), time.monotonic()
        _, status, own = os.wait4(subprocess.Popen([*fleet.command, *words], stdout=subprocess.DEVNULL).pid, 0)
        seconds = time.monotonic() - began
        yield (f"{' '.join(words)}: {seconds:.1f} s, {usage_of([leader.pid]).since(before).cpu_seconds - idle * seconds:.1f} s of"
               f" PD's CPU, {own.ru_maxrss >> 10} MiB, exit code {os.waitstatus_to_exitcode(status)}")
    fleet.do("waits")
    fleet.do("kill", 100)
    time.sleep(10)
    fleet.do("revive", 100, 20)
    time.sleep(20)
    yield f"while 100 stores restart, timestamps in ms: {fleet.do('waits')}"
    successor, began = next(pd for pd in fleet.pds if pd is not leader), time.monotonic()
    http(leader.port, f"/pd/api/v1/leader/transfer/{successor.name}", {})
    fleet.await_leaders(options.regions)
    yield f"a new leader knows all after {time.monotonic() - began:.0f} s; timestamps in ms: {fleet.do('waits')}"


def growth(stack: contextlib.ExitStack, options: argparse.Namespace) -> Iterator[str]:
    fleet = Fleet(stack, options.programs)
    fleet.do("stores", 300)
    fleet.lay_out(100_000)
    fleet.do("stores", 30)
    # By then the stores have spent what they had saved of their limits.
    time.sleep(40)
    rate = fleet.copies_a_second(20)
    yield f"30 stores join 300: {rate:.1f} copies a second, {rate / 30 / ADDS_A_SECOND:.0%} of their limits"


def repair(stack: contextlib.ExitStack, options: argparse.Namespace) -> Iterator[str]:
    fleets = {sets: Fleet(stack, options.programs) for sets in (0, 4, 2, 1)}
    for sets, fleet in fleets.items():
        fleet.do("stores", 99)
        fleet.lay_out(100_000, sets=sets)
        fleet.do("kill", 1)
    time.sleep(21)
    for fleet in fleets.values():
        fleet.cli("store", "declare-lost", "1", "--yes")
    time.sleep(30)
    for sets, fleet in fleets.items():
        rate = fleet.copies_a_second(10)
        yield (f"one of 99 stores is lost, with {2 * sets or 66} partners: {rate:.1f} copies a second,"
               f" {rate / 32 / ADDS_A_SECOND:.0%} of the limits of its zone")


def pairs(stack: contextlib.ExitStack, options: argparse.Namespace) -> Iterator[str]:
    for steps in [96], [9, 12, 24, 51]:
        fleet = Fleet(stack, options.programs)
        fleet.do("stores", 3)
        fleet.lay_out(3300, mib=0)
        for count in steps:
            fleet.do("stores", count)
            await_rest(fleet.pds[0])
        share = fleet.metric("flotilla_pd_store_partners") / 99 / 98
        yield f"3 stores grow by {steps}: {share:.1%} of the pairs share a region"


def await_rest(pd: Server) -> None:
    def rests() -> bool:
        before = pd.metric("flotilla_pd_operators_ended_total")
        time.sleep(5)
        return pd.metric("flotilla_pd_operators_ended_total") == before and not pd.metric("flotilla_pd_operators_running")
    await_that("PD rests", rests, 600)


def write_cost(programs: pathlib.Path, stores: int, partners: int) -> tuple[float, float]:
    """Returns the microseconds of the stores' CPU for a write, and their mean number of partners."""
    keys, regions = 1_000_000, 32 * stores
    with Cluster(stores=stores, programs=programs) as cluster:
        cluster.cli("config", "set", f"schedule.store-partners={partners}")
        cluster.cli("--timeout", "60s", "region", "split", *(f"bench/{keys * i // regions:012}" for i in range(1, regions)))
        await_rest(cluster.pds[0])
        pids, costs = [store.pid for store in cluster.stores], []
        for _ in range(3):
            before = usage_of(pids)
            answer = run_client(cluster.command("--json", "bench", "--workload", "write", "--no-load", "--keys", keys,
                                                "--concurrency", 85 * stores, "--duration", "4s"))
            costs.append(1e6 * usage_of(pids).since(before).cpu_seconds / answer["operations"])
            wait_until_quiet(pids, 0.5)
        return statistics.median(costs), cluster.pds[0].metric("flotilla_pd_store_partners") / stores


def writes(_: contextlib.ExitStack, options: argparse.Namespace) -> Iterator[str]:
    base = write_cost(options.programs, 3, 0)[0]
    for option in 0, 6, 4, 2:
        cost, partners = write_cost(options.programs, 12, option)
        yield (f"12 real stores, option {option}: {partners:.1f} partners, {cost:.0f} us for a write,"
               f" {cost / base:.2f} times the {base:.0f} of 3 stores")


def main() -> None:
    cases = {case.__name__: case for case in (capacity, growth, repair, pairs, writes)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=pathlib.Path("build"))
    parser.add_argument("--only", nargs="+", choices=cases, default=list(cases))
    parser.add_argument("--regions", type=int, default=1_000_000, help="of the case capacity")
    options = parser.parse_args()
    options.programs = options.build_dir.resolve() / "bin"
    stop_on_sigterm()
    subprocess.run(["cmake", "--build", options.build_dir, "--target", "fake_stores"], check=True, stdout=sys.stderr)
    for name in options.only:
        with contextlib.ExitStack() as stack:
            for line in cases[name](stack, options):
                print(line, flush=True)


if __name__ == "__main__":
    main()
