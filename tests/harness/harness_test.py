#!/usr/bin/env python3
"""The harness keeps its promises: blocks of ports have one owner, waits end, and no server outlives its test."""
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
import harness  # noqa: E402
from harness import Cluster, Ports, await_that, ports  # noqa: E402

# The first case reports its cluster, and fails when its input ends.
VICTIM = """
import json, sys, unittest, harness
class Test(unittest.TestCase):
    def test_1(self):
        cluster = self.enterContext(harness.Cluster())
        pids = [cluster.serve().process.pid, *(server.pid for server in cluster.servers.values())]
        print(json.dumps([str(cluster.directory), pids]), file=sys.stderr, flush=True)
        self.fail(sys.stdin.read())
    def test_2(self):
        pass
harness.main()
"""


def is_running(pid: int) -> bool:
    try:
        return "(zombie)" not in pathlib.Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


class PortsTest(unittest.TestCase):
    def test_a_block_has_one_owner(self) -> None:
        with Ports() as first, Ports() as second:
            self.assertGreaterEqual(abs(first.base - second.base), ports.BLOCK)
            with self.assertRaisesRegex(RuntimeError, f"from {first.base} are in use"):
                Ports(first.base)

    def test_a_block_in_which_a_program_listens_is_not_given_out(self) -> None:
        with Ports() as block, socket.create_server(("127.0.0.1", block.base + ports.BLOCK - 1)):
            block.close()
            with self.assertRaisesRegex(RuntimeError, "in use"):
                Ports(block.base)

    def test_names_and_blocks_are_those_of_process_cluster(self) -> None:
        source = (HERE.parent / "cluster/process_cluster.cc").read_text()
        (size,), (first,), (name,) = (re.findall(pattern, source) for pattern in (
            r"kBlock = (\d+);", r"base = ([\d']+) \+", r'TakeName\("([\w-]+)" \+ std::to_string\(base\)\)'))
        self.assertEqual(int(size), ports.BLOCK)
        self.assertEqual((ports.BASES[0] - int(first.replace("'", ""))) % ports.BLOCK, 0)
        self.assertLessEqual(ports.BASES[-1] + ports.BLOCK, 32_768)
        with Ports() as block:
            self.assertEqual(block.owner.getsockname(), f"\0{name}{block.base}".encode().ljust(108, b"\0"))

    def test_a_shell_script_holds_its_block(self) -> None:
        command = [sys.executable, str(HERE / "with_ports.py"), "sh", "-c", 'echo "$@"; read -r _', "sh"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
            assert script.stdout
            option, base = script.stdout.readline().split()
            self.assertEqual(option, "--port-base")
            self.assertIsNone(ports.take_name(int(base)))


class WaitingTest(unittest.TestCase):
    def test_the_first_true_result_is_returned(self) -> None:
        results = iter(["", "0", "7", "8"])
        self.assertEqual(await_that("a number", lambda: int(next(results)), despite=(ValueError,)), 7)

    def test_the_deadline_and_other_errors_end_the_wait(self) -> None:
        with self.assertRaisesRegex(AssertionError, "not within 0 s: the state"):
            await_that(lambda: "the state", lambda: False, 0)
        with self.assertRaises(ValueError):
            await_that("a number", lambda: int(""))


class ClusterTest(unittest.TestCase):
    def test_commands_and_servers_of_a_cluster_that_is_used_again(self) -> None:
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with Cluster(directory=directory) as cluster:
            cluster.cli("kv", "put", "k", "a\u2028b")
            self.assertIn("nowhere", cluster.cli("--keyspace", "nowhere", "kv", "get", "k", code=3))
            with self.assertRaisesRegex(harness.CommandError, "(?s)ended with 3, not 0.*nowhere"):
                cluster.cli("--keyspace", "nowhere", "kv", "get", "k")
            (store,) = cluster.stores_by_id().values()
            killed = store.pid
            store.kill()
            self.assertFalse(is_running(killed))
            cluster.check_alive()
            store.launch()
            await_that("the store has regions", lambda: store.metric("flotilla_raft_groups"), despite=(OSError,))
            cluster.pds[0].kill()
            cluster.start()
            store.freeze()
            pids = [cluster.spawn_program("sleep", "infinity").pid, store.pid, cluster.pds[0].pid]
        self.assertEqual(list(filter(is_running, pids)), [])
        with Cluster(directory=directory) as again:
            self.assertEqual((again.base, again.cli("kv", "get", "k")["value"]), (cluster.base, "a\u2028b"))

    def test_a_server_that_ends_by_itself_is_reported_with_its_log(self) -> None:
        log = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "log"
        server = harness.Server("brief", ["sh", "-c", "echo last words; exit 3"], log, 0, 0)
        server.launch()
        self.addCleanup(server.kill)
        with self.assertRaisesRegex(AssertionError, "(?s)brief ended with 3.*last words"):
            await_that("it ends", server.check_alive)

    def test_no_server_outlives_a_test_that_fails_or_is_killed(self) -> None:
        environment = {**os.environ, "PYTHONPATH": str(HERE.parent)}
        victims = {number: self.enterContext(subprocess.Popen(
            [sys.executable, "-c", VICTIM], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True)) for number in (None, signal.SIGTERM, signal.SIGKILL)}
        for number, victim in victims.items():
            with self.subTest(number):
                assert victim.stderr
                directory, pids = json.loads(victim.stderr.readline())
                self.assertEqual(list(filter(is_running, pids)), pids)
                if number:
                    victim.send_signal(number)
                    victim.wait(harness.PATIENCE)
                output = victim.communicate()[0]
                self.assertNotEqual(victim.returncode, 0)
                self.assertEqual("test_2" in output, number is None, output)
                # Only after SIGKILL may the servers end later than the test.
                await_that("nothing is left", lambda: not any(map(is_running, pids)) and not pathlib.Path(directory).exists(),
                           harness.PATIENCE if number == signal.SIGKILL else 0)


if __name__ == "__main__":
    harness.main()
