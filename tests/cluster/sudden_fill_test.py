#!/usr/bin/env python3
"""Another process fills the disk of a store whose level 0 is several times as large as `storage.reserve`."""
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, await_that, main  # noqa: E402

MIB = 2**20
VALUES_OF_A_MIB = 256


class SuddenFillTest(unittest.TestCase):
    def setUp(self):
        self.disk = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sudden-fill.")))
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3g", "tmpfs", self.disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.disk], check=True)
        flags = ["--store-flag=--storage.reserve=128MiB", "--store-flag=--storage.memtable=32MiB"]
        self.cluster = self.enterContext(Cluster(stores=1, flags=flags, directory=self.disk))

    def bench(self, workload, prefix, mib, *more):
        self.cluster.run("bench", "--workload", workload, "--key-prefix", prefix, "--keys", mib * VALUES_OF_A_MIB,
                         "--value-size", "4KiB", "--concurrency", 64, *more)

    def table_bytes(self):
        return self.cluster.stores[0].metric('flotilla_engine_table_bytes{engine="data"')

    def test_a_deletion_frees_its_space(self):
        self.bench("load", "kept/", 400)
        self.bench("load", "doomed/", 200)

        def overwrite():
            self.bench("write", "kept/", 400, "--no-load", "--keep", "--count", 16 * VALUES_OF_A_MIB)
            return self.table_bytes() >= 800 * MIB

        await_that("200 MiB of new values wait for a compaction", overwrite, 300)
        reserve = self.cluster.data / "store-1/RESERVE.compactions"
        await_that("its room is held", lambda: reserve.stat().st_size >= 200 * MIB, despite=(FileNotFoundError,))
        before = self.table_bytes()
        # The store must not take or give up space between the measurement and the change.
        self.cluster.stores[0].freeze()
        size = shutil.disk_usage(self.disk).used + 24 * MIB
        subprocess.run(["mount", "-o", f"remount,size={size}", self.disk], check=True)
        self.cluster.stores[0].thaw()

        self.cluster.run("kv", "delete", "--prefix", "doomed/", "--yes")
        await_that("the space is free", lambda: self.table_bytes() <= before - 180 * MIB)
        await_that("writes work", lambda: self.cluster.run("kv", "put", "late", "1", code=None).returncode == 0)
        self.cluster.check_alive()


if __name__ == "__main__":
    main()
