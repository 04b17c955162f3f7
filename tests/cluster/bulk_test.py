#!/usr/bin/env python3
"""Large loads and restores arrive as tables where they can, and with the same data where they cannot."""
from __future__ import annotations

import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

TXN = "--transactional"
# About 13 MiB: more than `kv load` checks before it writes. Some values are too long for a commit record.
LINES = [f"key/{number:06}\t{str(number) * (100 if number % 7 == 0 else 60)}\n" for number in range(40_000)]
SORTED = "".join(LINES)


def table_bytes(cluster: harness.Cluster) -> float:
    return sum(harness.metrics(store.status_port)['flotilla_store_bulk_bytes_total{form="tables"}'] for store in cluster.stores)


def load(cluster: harness.Cluster, keyspace: str, text: str, *flags: str) -> float:
    """Returns the share of the text that became tables."""
    before = table_bytes(cluster)
    cluster.cli("--timeout", "600s", "--keyspace", keyspace, *flags, "kv", "load", "--format", "tsv", "--verify", "-", stdin=text)
    return (table_bytes(cluster) - before) / len(text)


def checksum(cluster: harness.Cluster, keyspace: str, *flags: str) -> tuple[int, str]:
    sums = cluster.cli("--keyspace", keyspace, *flags, "kv", "checksum")
    return sums["keys"], sums["checksum"]


class BulkTest(unittest.TestCase):
    def test_loads_and_restores_become_tables_that_survive_a_crash(self) -> None:
        with harness.Cluster(stores=3) as cluster:
            cluster.cli("keyspace", "create", "loaded")
            cluster.cli("--keyspace", "loaded", TXN, "region", "split", "key/020000")
            for kind in [], [TXN]:
                self.assertGreater(load(cluster, "loaded", SORTED, *kind), 0.5)
            sums = checksum(cluster, "loaded")
            cluster.cli("backup", "create", cluster.directory / "backup", "--keyspace", "loaded")
            before = table_bytes(cluster)
            cluster.cli("restore", cluster.directory / "backup", "--keyspace", "loaded", "--as", "restored")
            self.assertGreater(table_bytes(cluster) - before, 1.8 * len(SORTED))
            for store in cluster.stores:
                store.kill()
            cluster.start()
            for keyspace in "loaded", "restored":
                for kind in [], [TXN]:
                    self.assertEqual(checksum(cluster, keyspace, *kind), sums)
            self.assertEqual(sums[0], len(LINES))

    def test_other_loads_and_restores_are_ordinary_writes(self) -> None:
        with harness.Cluster(stores=1) as cluster:
            for name, *flags in ["late"], ["unsorted"], ["history", "--history"]:
                cluster.cli("keyspace", "create", name, *flags)
            # The last record of a key wins, before and after a table.
            self.assertGreater(load(cluster, "late", "key/030000\tfirst\n" + SORTED + "key/000001\tlast\n"), 0.25)
            self.assertEqual(cluster.cli("--keyspace", "late", "kv", "get", "key/000001")["value"], "last")
            self.assertEqual(load(cluster, "late", SORTED), 0)
            self.assertEqual(load(cluster, "unsorted", "".join(reversed(LINES))), 0)
            self.assertEqual(load(cluster, "history", SORTED), 0)
            cluster.cli("backup", "create", cluster.directory / "backup", "--keyspace", "history")
            cluster.cli("restore", cluster.directory / "backup", "--keyspace", "history", "--as", "restored")
            self.assertEqual(checksum(cluster, "restored"), checksum(cluster, "late"))

    def test_stores_with_small_entries_and_little_memory_take_them_too(self) -> None:
        for option in "raft.max-entry=512KiB", "memory.budget=128MiB":
            with self.subTest(option), harness.Cluster(stores=1, flags=[f"--store-flag=--{option}"]) as cluster:
                for kind in [], [TXN]:
                    load(cluster, "DEFAULT", SORTED, *kind)
                cluster.cli("backup", "create", cluster.directory / "backup", "--keyspace", "DEFAULT")
                cluster.cli("restore", cluster.directory / "backup", "--keyspace", "DEFAULT", "--as", "restored")
                for kind in [], [TXN]:
                    self.assertEqual(checksum(cluster, "restored", *kind), checksum(cluster, "DEFAULT"))


if __name__ == "__main__":
    harness.main()
