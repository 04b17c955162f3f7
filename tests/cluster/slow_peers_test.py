#!/usr/bin/env python3
"""The client tells a silent server from one behind a narrow link."""
from __future__ import annotations

import contextlib
import pathlib
import socket
import subprocess
import sys
import threading
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

BYTES_A_SECOND = 500_000


def relay_slowly(listener, port):
    def copy(source, target):
        with contextlib.suppress(OSError), source:
            while data := source.recv(16384):
                target.sendall(data)
                time.sleep(len(data) / BYTES_A_SECOND)

    with contextlib.suppress(OSError):
        while client := listener.accept()[0]:
            with contextlib.suppress(ConnectionRefusedError):
                store = socket.create_connection(("127.0.0.1", port))
                for ends in (client, store), (store, client):
                    threading.Thread(target=copy, args=ends, daemon=True).start()


class SlowPeersTest(unittest.TestCase):
    def test_the_timeout_holds_while_connecting_to_a_silent_pd(self):
        silent = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        addresses = ",".join(f"127.0.0.1:{one.getsockname()[1]}" for one in silent)
        began = time.monotonic()
        done = subprocess.run([harness.PROGRAMS / "flotilla", "--pd", addresses, "--timeout", "1s", "kv", "get", "k"],
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, 4, done.stderr)
        self.assertLess(time.monotonic() - began, 2.5)

    def test_a_value_that_takes_seconds_arrives(self):
        link = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        cluster = self.enterContext(harness.Cluster(options=["--no-forwarding", "--timeout", "40s"]))
        value = "v" * (4 * BYTES_A_SECOND)
        cluster.run("kv", "put", "k", "-", stdin=value)
        (store,) = cluster.stores
        threading.Thread(target=relay_slowly, args=(link, store.port), daemon=True).start()
        store.stop()
        store.command += [f"--advertise=127.0.0.1:{link.getsockname()[1]}"]
        store.launch()
        cluster.run("kv", "put", "small", "v")
        began = time.monotonic()
        self.assertEqual(len(cluster.run("kv", "get", "k").stdout.strip()), len(value))
        self.assertAlmostEqual(time.monotonic() - began, 4.5, delta=0.8)


if __name__ == "__main__":
    harness.main()
