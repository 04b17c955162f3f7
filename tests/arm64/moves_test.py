#!/usr/bin/env python3
"""A cluster's directories and backups move between the archives of both architectures. tests/arm64/run prepares them."""
import pathlib
import secrets
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

BUILD = harness.ROOT / "build"
STORES = 3


class Visit:
    """One PD member and three stores of an architecture, in `folder`."""

    def __init__(self, test, architecture, folder):
        emulator = ["qemu-aarch64-static"] if architecture == "arm64" else []
        top = next(test.folder.glob(f"flotilla-*-{architecture}"))
        base = test.ports.base
        self.command = [*emulator, top / "bin/flotilla", "--pd", f"127.0.0.1:{base}", "--timeout", "60s"]
        self.servers = []
        for number in range(1 + STORES):
            port = base + 2 * number
            program, options = ("store", ["--pd", f"127.0.0.1:{base}"]) if number else ("pd", [])
            command = [*emulator, top / f"bin/flotilla-{program}", *options, "--listen", f"127.0.0.1:{port}", "--status-address",
                       f"127.0.0.1:{port + 1}", "--data-dir", folder / str(number), "--encryption.key-file", test.folder / "key",
                       "--raft.tick", "300ms"]
            self.servers.append(harness.Server(program, command, test.folder / f"{number}.log", port, port + 1))
            self.servers[-1].launch()
            test.addCleanup(self.servers[-1].kill)
        harness.await_that("the cluster is healthy", self.is_healthy, 300)

    def is_healthy(self):
        for server in self.servers:
            server.check_alive()
        return subprocess.run([*self.command, "status"], capture_output=True, check=False).returncode == 0

    def run(self, *words, stdin=""):
        done = subprocess.run([*self.command, *words], input=stdin, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout

    def add(self, name):
        rows = "".join(f"{name}/{i}/é\\xff\tvalue {i}\n" for i in range(500)) + f"{name}/large\t{secrets.token_hex(50_000)}\n"
        for kind in [], ["--transactional"], ["--keyspace", "hashed"]:
            self.run(*kind, "kv", "load", "-", "--format", "tsv", "--verify", stdin=rows)
        self.run("sql", f"CREATE TABLE {name}(x); INSERT INTO {name} VALUES (0.1), (-1), ('é')")

    def content(self):
        sums = [self.run(*kind, "kv", "checksum") for kind in ([], ["--transactional"], ["--keyspace", "hashed"])]
        # A get finds its key only if the hash is the same.
        return sums, self.run("--keyspace", "hashed", "kv", "get", "first/large"), self.run("sql", "SELECT * FROM first")

    def stop(self):
        for server in reversed(self.servers):
            server.stop()


class MovesTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for archive in BUILD / "native.tar.gz", next(BUILD.glob("flotilla-*-arm64.tar.gz")):
            shutil.unpack_archive(archive, self.folder)
        (self.folder / "key").write_text(secrets.token_hex(32))
        self.ports = harness.Ports()
        self.addCleanup(self.ports.close)

    def move(self, first, second):
        backup = self.folder / "backup", "--key-file", self.folder / "key"
        cluster = Visit(self, first, self.folder / "data")
        cluster.run("keyspace", "create", "hashed", "--partitioning", "hash", "--arcs", "4")
        cluster.add("first")
        content = cluster.content()
        cluster.run("backup", "create", *backup)
        # Some of the data are then only in the Raft log.
        cluster.servers[-1].kill()
        cluster.stop()

        cluster = Visit(self, second, self.folder / "data")
        self.assertEqual(cluster.content(), content)
        cluster.add("second")
        cluster.run("region", "check", "--all")
        cluster.stop()

        cluster = Visit(self, second, self.folder / "restored")
        cluster.run("restore", *backup)
        self.assertEqual(cluster.content(), content)

    def test_from_amd64_to_arm64(self):
        self.move("amd64", "arm64")

    def test_from_arm64_to_amd64(self):
        self.move("arm64", "amd64")


if __name__ == "__main__":
    unittest.main()
