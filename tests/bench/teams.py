#!/usr/bin/env python3
"""Measures what teams do to each other, how exactly quotas hold, and what checks of grants cost.

usage: tests/bench/teams.py [FOLDER] [--beside FOLDER] [--only ROW ...] [--seconds N] [--store-flag FLAG ...]

FOLDER has the programs. docs/operating/benchmarks.md describes the method.
"""
from __future__ import annotations

import argparse
import contextlib
import itertools
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
from typing import Any, Iterator

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import PROGRAMS, Cluster, stop_on_sigterm  # noqa: E402
from harness.grpc import Connection  # noqa: E402
from processes import threads_of, usage_of  # noqa: E402

USERS, GRANTS_EACH = 1000, 10
# The store's syncs take 2 to 30 ms, as on a busy network disk.
SLOW_SYNCS = "#include <stdlib.h>\n#include <unistd.h>\nint fdatasync(int file) { return usleep(2000 + random() % 28000); }\n"


class Scene(Cluster):
    """It begins with the keyspace a. Each has so many regions. The leaders of the first ones are spread evenly."""

    def __init__(self, options: argparse.Namespace, regions: int = 3, **more: Any) -> None:
        super().__init__(flags=[f"--store-flag={flag}" for flag in options.store_flag],
                         **{"stores": 3, "programs": options.folder} | more)
        self.regions = regions
        self.seconds, self.warm_up = options.seconds, options.warm_up
        self.cores = sorted(os.sched_getaffinity(0))

    def prepare(self) -> None:
        for scheduler in "balance-leader", "hot-region":
            self.cli("scheduler", "pause", scheduler)
        self.add_keyspace("a")

    def add_keyspace(self, keyspace: str) -> None:
        self.cli("keyspace", "create", keyspace)
        self.cli("--keyspace", keyspace, "bench", "--workload", "load")
        if self.regions > 1:
            self.cli("--keyspace", keyspace, "region", "split",
                     *(f"bench/{10_000 * i // self.regions:012}" for i in range(1, self.regions)))
        regions = self.cli("--keyspace", keyspace, "region", "list")["regions"]
        for region, store in zip(regions, self.stores_by_id()):
            self.cli("region", "transfer-leader", region["id"], store)

    def __enter__(self) -> Scene:
        super().__enter__()
        if len(self.stores) == 1:
            self.keep_apart()
        return self

    def keep_apart(self) -> None:
        """Gives the stores the first core, and the clients the others."""
        first, *others = sorted(os.sched_getaffinity(0))
        for store in self.stores:
            for thread in threads_of(store.pid):
                os.sched_setaffinity(thread, [first])
        self.cores = others

    def begin(self, keyspace: str, workload: str, in_flight: int, *more: object, **options: Any) -> subprocess.Popen[bytes]:
        def place() -> None:
            os.sched_setaffinity(0, self.cores)
            # Otherwise a light client would measure how long it waits for the core that it shares with a flood's.
            if in_flight >= 1024 and len(self.stores) == 1:
                os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))

        return self.spawn("--json", "--keyspace", keyspace, "bench", "--workload", workload, "--concurrency", in_flight, "--keep",
                          "--warm-up", self.warm_up, *more, *["--no-load"] * (workload != "write"),
                          *["--duration", self.seconds] * ("--duration" not in more), stdout=subprocess.PIPE,
                          preexec_fn=place, **options)


def results(*clients: subprocess.Popen[bytes]) -> list[dict[str, float]]:
    found = [json.loads(client.communicate()[0].splitlines()[-1]) for client in clients]
    return [one | {"rate": one["operations"] / one["seconds"]} for one in found]


def compete(scene: Scene) -> Iterator[tuple[str, str]]:
    """A store stays shared for minutes, so all that needs one keyspace comes first."""
    def steady(*others: subprocess.Popen[bytes]) -> float:
        reads = scene.begin("a", "read", 512, "--rate", 1000)
        return results(reads, scene.begin("a", "write", 512, "--rate", 1000), *others)[0]["p99_us"] / 1000

    alone = {}
    for workload in "read", "write":
        stores = [store.pid for store in scene.stores]
        before = usage_of(stores)
        alone[workload] = rate = results(scene.begin("a", workload, 4096))[0]["rate"]
        cost = usage_of(stores).since(before).cpu_seconds / (scene.seconds + scene.warm_up) / rate
        yield f"{workload}s of one keyspace", f"{rate:,.0f}/s, {cost * 1e6:.2f} us of CPU"
    quiet = steady()
    scene.add_keyspace("b")
    disturbed = steady(scene.begin("b", "write", 1, "--rate", 5))
    yield "p99 of reads: alone, beside a quiet neighbour", f"{quiet:.2f}, {disturbed:.2f} ms"
    for workload in "read", "write":
        light, flood = results(scene.begin("b", workload, 64, "--rate", 400), scene.begin("a", workload, 4096))
        yield (f"{workload}s: a flood's rate, the light user's p99",
               f"{flood['rate'] / alone[workload]:.2f}, {light['p99_us'] / 1000:.1f} ms")
        small, large = results(scene.begin("a", workload, 1024), scene.begin("b", workload, 8192))
        both = small["rate"] + large["rate"]
        yield f"{workload}s: 1,024 in flight beside 8,192", f"{small['rate'] / both:.0%} of {both:,.0f}/s"


def neighbours(options: argparse.Namespace) -> Iterator[str]:
    for stores, regions, disk in itertools.product(options.stores, options.regions, options.disks):
        with contextlib.ExitStack() as stack:
            variables = {}
            if disk == "slow":
                variables["LD_PRELOAD"] = library = stack.enter_context(tempfile.TemporaryDirectory()) + "/disk.so"
                subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=SLOW_SYNCS, text=True, check=True)
            scenes = [stack.enter_context(Scene(options, regions, stores=stores, variables=variables, programs=programs))
                      for programs in (options.folder, *options.beside)]
            yield f"{stores} stores, {regions} regions, {disk} disk"
            for pair in zip(*map(compete, scenes)):
                yield f"  {pair[0][0]:50}" + "".join(f"{figure:>30}" for _, figure in pair)


def quotas(options: argparse.Namespace) -> Iterator[str]:
    with Scene(options) as scene:
        scene.add_keyspace("b")
        scene.cli("quota", "set", "a", "--requests", "5000/s")
        for distribution in "uniform", "zipfian":
            limited, = results(scene.begin("a", "mixed", 256, "--distribution", distribution))
            yield f"a rate of 5,000/s, {distribution} keys: {limited['rate']:,.0f}/s, {limited['errors']} errors"
        rate, value, size = 2000, 4096, 32 << 20
        scene.cli("quota", "set", "b", "--size", size)
        results(scene.begin("b", "write", 16, "--rate", rate, "--value-size", value, "--keys", 10**9, "--duration", 15))
        stored = scene.cli("--keyspace", "b", "kv", "checksum")["bytes"]
        yield f"a size of 32 MiB is exceeded by {(stored - size) / rate / value:.1f} s of writes"


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: bytes | int) -> bytes:
    """One field of a Protobuf message."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def add_users(scene: Scene) -> None:
    """Not with the command, because `flotilla grant` waits for the stores each time."""
    changes = []
    for name in (field(1, b"user%d" % number) for number in range(USERS)):
        changes.append(name + field(2, b""))
        changes += [name + field(6, field(1, field(1, b"a") + field(3, b"%d/" % part)) + field(2, 2))
                    for part in range(GRANTS_EACH)]
    header = field(1, field(1, scene.cli("status", code=None)["cluster_id"]))
    with Connection(scene.pds[0].port, scene.environment) as pd:
        for change in changes:
            pd.call("flotilla.auth.v1.Auth/Change", header + field(2, change))
    assert len(scene.cli("access", "show")["grants"]) == USERS * GRANTS_EACH


def checks(options: argparse.Namespace) -> Iterator[str]:
    with Scene(options, tls=True) as scene:
        scene.cli("user", "create", "first")
        add_users(scene)
        scene.cli("grant", "user0", "write", "--keyspace", "a", "--prefix", "bench/")
        scene.cli("cert", "--dir", scene.certs, "--user", "user0", "--out", scene.directory)
        user = {"FLOTILLA_CERT": str(scene.directory / "user0.pem"), "FLOTILLA_KEY": str(scene.directory / "user0-key.pem")}

        def run(workload: str, variables: dict[str, str]) -> tuple[float, float]:
            stores = [store.pid for store in scene.stores]
            before = usage_of(stores)
            rate = results(scene.begin("a", workload, 256, env=scene.environment | variables))[0]["rate"]
            return rate, usage_of(stores).since(before).cpu_seconds / (scene.seconds + scene.warm_up) / rate

        for workload in "read", "write":
            pairs = [(run(workload, {}), run(workload, user)) for _ in range(options.pairs)]
            rates, costs = ([mine[i] / theirs[i] for theirs, mine in pairs] for i in (0, 1))
            yield (f"{workload}s of a user, against an administrator's: {statistics.median(rates):.3f} of the rate "
                   f"({min(rates):.2f} to {max(rates):.2f}), {statistics.median(costs):.3f} of the stores' CPU for each")


ROWS = {row.__name__: row for row in (neighbours, quotas, checks)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=pathlib.Path, nargs="?", default=PROGRAMS)
    parser.add_argument("--only", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement; default: %(default)s")
    parser.add_argument("--warm-up", type=float, default=3, help="seconds before each measurement; default: %(default)s")
    parser.add_argument("--beside", type=pathlib.Path, nargs=1, default=[], help="other programs for the row neighbours")
    parser.add_argument("--stores", type=int, nargs="+", default=[1, 3])
    parser.add_argument("--regions", type=int, nargs="+", default=[1, 256])
    parser.add_argument("--disks", nargs="+", choices=["own", "slow"], default=["own", "slow"])
    parser.add_argument("--pairs", type=int, default=5, help="of the row checks; default: %(default)s")
    parser.add_argument("--store-flag", action="append", default=[])
    options = parser.parse_args()
    stop_on_sigterm()
    print(f"{os.cpu_count()} cores")
    for name in options.only:
        for line in ROWS[name](options):
            print(line, flush=True)


if __name__ == "__main__":
    main()
