#!/usr/bin/env python3
"""Real stores in zones of 3, 4 and 5, under load: one joins, one is drained, and a zone fails and returns."""
from __future__ import annotations

import contextlib
import json
import pathlib
import signal
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

KEYS, REGIONS = 20_000, 60


class UnevenZonesTest(unittest.TestCase):
    def replicas(self):
        """Returns the stores of each region's voters, unless it is in a joint configuration."""
        regions = json.loads(harness.http(self.cluster.base, "/pd/api/v1/regions"))["regions"]
        return [[peer["store_id"] for peer in region["peers"] if peer["role_name"] == "Voter"] for region in regions
                if {peer["role_name"] for peer in region["peers"]} <= {"Voter", "Learner"}]

    def crowded(self):
        return [stores for stores in self.replicas() if sorted(self.zones[store] for store in stores) != list("abc")]

    def held_by(self, *stores):
        return sum(store in one for one in self.replicas() for store in stores)

    def await_isolated(self, what, condition):
        harness.await_that(what, lambda: self.assertEqual(self.crowded(), []) or condition(), 180)

    def label(self, store, zone):
        self.zones[store] = zone
        self.cluster.cli("store", "label", store, f"zone={zone}")

    @contextlib.contextmanager
    def load(self, may_fail=False):
        bench = self.cluster.spawn("--json", "bench", "--workload", "write", "--keys", KEYS, "--no-load", "--keep",
                                   "--concurrency", 4, "--warm-up", "0s", "--duration", "10m", stdout=subprocess.PIPE)
        yield
        bench.send_signal(signal.SIGINT)
        result = json.loads(bench.communicate()[0].splitlines()[-1])
        self.assertGreater(result["operations"], 0)
        self.assertTrue(may_fail or result["errors"] == 0, result)

    def test_planned_changes_cause_no_error(self):
        self.cluster = cluster = self.enterContext(harness.Cluster(stores=12, flags=["--store-flag=--memory.budget=512MiB"]))
        self.zones = {}
        servers = cluster.stores_by_id()
        for store, zone in zip(servers, "aaabbbbccccc"):
            self.label(store, zone)
        cluster.cli("config", "set", "schedule.location-labels=zone", "schedule.max-store-down-time=1m")
        cluster.cli("bench", "--workload", "load", "--keys", KEYS)
        cluster.cli("--timeout", "60s", "region", "split", *(f"bench/{KEYS * i // REGIONS:012}" for i in range(1, REGIONS)))
        harness.await_that("all are filled", lambda: min(map(self.held_by, servers)) >= 10 and not self.crowded()
                           and not cluster.pds[0].metric("flotilla_pd_operators_running"), 180)
        with self.load():
            # Without its label, the new store would be a zone of its own.
            cluster.cli("scheduler", "pause", "balance-region")
            cluster.start("--stores", 13)
            (new,) = cluster.stores_by_id().keys() - servers.keys()
            self.label(new, "c")
            cluster.cli("scheduler", "resume", "balance-region")
            self.await_isolated("the new store has its share", lambda: self.held_by(new) >= 8)
            drained = list(servers)[3]
            cluster.cli("store", "remove", drained, "--yes", "--no-wait")
            self.await_isolated("the store is drained", lambda: self.held_by(drained) == 0)
        lost = list(servers)[:3]
        with self.load(may_fail=True):
            for store in lost:
                servers[store].kill()
            harness.await_that("the zone's replicas are replaced", lambda: self.held_by(*lost) == 0, 180)
        with self.load():
            for store in lost:
                servers[store].launch()
            harness.await_that("each region is in all zones again", lambda: not self.crowded(), 180)
        self.assertEqual(len(cluster.run("kv", "scan", "--keys-only", "--limit", 2 * KEYS).stdout.splitlines()), KEYS)


if __name__ == "__main__":
    harness.main()
