#!/usr/bin/env python3
"""A disk read that hangs on the leader's store delays no read from memory, and another store then serves the key."""
from __future__ import annotations

import itertools
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

OPTIONS = "--json", "--timeout", harness.PATIENCE
KINDS = [], ["--transactional"]
# A block holds a few of these values, so keys that are far apart share none.
COLD_KEYS, VALUE_BYTES = 200, 2000
# A command for each, and the number of its key.
COLD_READS = [(["kv", "get"], 50), (["--transactional", "kv", "get"], 100)]
COLD_TRANSACTION = 150


def cold_key(number: int) -> str:
    return f"cold/{number:03}"


def cold_value(number: int) -> str:
    return f"{number}.".ljust(VALUE_BYTES, "v")


class Scene(harness.Cluster):
    """Three stores with one region. Its cold keys are only in tables, and its hot keys in memory."""

    def __init__(self, disk: harness.DiskModel, election_ticks: int) -> None:
        super().__init__(stores=3, variables=disk.variables, flags=[f"--store-flag=--raft.election-ticks={election_ticks}"])
        self.disk = disk
        self.numbers = itertools.count()

    def prepare(self) -> None:
        rows = "".join(f"{cold_key(number)}\t{cold_value(number)}\n" for number in range(COLD_KEYS))
        for kind in KINDS:
            self.cli(*kind, "kv", "load", "--format", "tsv", "-", stdin=rows)
        # A follower that applied the rows only after its restart would have them in memory.
        harness.await_that("all stores have applied the rows", self.has_applied_all)
        # A graceful stop flushes the memtables, and the block cache is empty after the start.
        self.stop()
        self.start()
        for scheduler in "balance-leader", "hot-region":
            self.cli("scheduler", "pause", scheduler)

    def has_applied_all(self) -> bool:
        states = [json.loads(harness.http(store.status_port, f"/debug/region/{self.region_on(store)['id']}"))["raft"]
                  for store in self.stores]
        return len({state[index] for state in states for index in ("applied_index", "last_index")}) == 1

    def is_warm(self) -> bool:
        before = self.disk.reads
        self.use_hot_keys(harness.PATIENCE)
        return self.disk.reads == before

    def use_hot_keys(self, seconds: float) -> None:
        """Writes and reads them in each way. No command may take longer than `seconds`."""
        def answer(*words: object, stdin: str = "") -> Any:
            try:
                return json.loads(self.run(*OPTIONS, *words, stdin=stdin, timeout=seconds).stdout)
            except subprocess.TimeoutExpired:
                raise AssertionError(f"no answer from memory within {seconds} s: {' '.join(map(str, words))}") from None

        for mode in [], ["--pessimistic", "--commit-mode", "2pc"]:
            value = str(next(self.numbers))
            answer("txn", *mode, stdin=f"get hot --for-update\nput hot {value}\n")
            answer("kv", "put", "hot", value)
            for kind in KINDS:
                assert answer(*kind, "kv", "get", "hot")["value"] == value

    @staticmethod
    def region_on(store: harness.Server) -> Any:
        region, = json.loads(harness.http(store.status_port, "/debug/regions"))
        return region

    def leader(self) -> harness.Server | None:
        regions = {store: self.region_on(store) for store in self.stores}
        return next((store for store, region in regions.items() if region["peer_id"] == region["leader_peer_id"]), None)


class Case(unittest.TestCase):
    def check(self, *, election_ticks: int, answer_seconds: float) -> None:
        disk = harness.DiskModel(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="flotilla-disk-model."))))
        cluster = self.enterContext(Scene(disk, election_ticks))
        leader = harness.await_that("the region has a leader", cluster.leader)

        # A compaction would leave the hot keys' blocks uncached again, so nothing comes between this and the hang.
        harness.await_that("the hot keys need no disk read", cluster.is_warm)
        with disk.hanging(leader):
            script = cluster.directory / "cold.txn"
            script.write_text(f"get {cold_key(COLD_TRANSACTION)} --for-update\nput {cold_key(COLD_TRANSACTION)} new\n")
            commands = [[*words, cold_key(number)] for words, number in COLD_READS] + [["txn", "--pessimistic", str(script)]]
            clients = [cluster.spawn(*OPTIONS, *words, stdout=subprocess.PIPE) for words in commands]
            harness.await_that("a read hangs", lambda: disk.hung_reads > 0)

            def has_served_throughout() -> bool:
                cluster.use_hot_keys(answer_seconds)
                return all(client.poll() is not None for client in clients)

            harness.await_that("the cold keys are served while the disk still hangs", has_served_throughout)
            self.assertNotIn(cluster.leader(), [leader, None])

        outputs = [client.communicate(timeout=harness.PATIENCE)[0] for client in clients]
        self.assertEqual([client.returncode for client in clients], [0] * len(clients))
        *gets, transaction = map(json.loads, outputs)
        self.assertEqual([get["value"] for get in gets], [cold_value(number) for _, number in COLD_READS])
        self.assertEqual(transaction["results"][0]["value"], cold_value(COLD_TRANSACTION))
        self.assertEqual(cluster.cli("--transactional", "kv", "get", cold_key(COLD_TRANSACTION))["value"], "new")


class HungReadTest(Case):
    def test_the_leader_answers_from_memory_and_then_hands_over(self) -> None:
        # An election timeout of 3 s leaves room for a busy machine.
        self.check(election_ticks=30, answer_seconds=harness.PATIENCE)


class HungReadTimeTest(Case):
    def test_with_the_default_timeouts(self) -> None:
        self.check(election_ticks=10, answer_seconds=1)


if __name__ == "__main__":
    harness.main()
