#!/usr/bin/env python3
"""A server that counts as healthy answers on its status port, also if it was held up while it started."""
from __future__ import annotations

import pathlib
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402


class SlowListenTest(unittest.TestCase):
    def test_the_status_ports_answer_when_up_returns(self) -> None:
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        library = harness.compile_library(pathlib.Path(__file__).with_name("slow_listen.c"), directory)
        cluster = self.enterContext(harness.Cluster(pds=3, variables={"LD_PRELOAD": str(library)}))
        self.assertIn("serving", harness.http(cluster.stores[0].status_port, "/health"))
        cluster.pds[0].kill()
        cluster.start()
        self.assertTrue(harness.metrics(cluster.pds[0].status_port))


if __name__ == "__main__":
    harness.main()
