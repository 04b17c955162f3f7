#!/usr/bin/env python3
"""The command works through a tunnel to one member of PD, with the rights of its user."""
from __future__ import annotations

import pathlib
import subprocess
import unittest

from users_test import BILLING, ORDERS, TXN, Teams, harness


def tunnel_to(cluster: harness.Cluster) -> dict[str, str]:
    library = harness.compile_library(pathlib.Path(__file__).with_name("one_address.c"), cluster.directory)
    return {"LD_PRELOAD": str(library), "FLOTILLA_TUNNEL_PORT": str(cluster.base), "FLOTILLA_PD": "127.0.0.1:1"}


class OneAddressTest(unittest.TestCase):
    cluster: Teams
    tunnel: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Teams(stores=3, tls=True))
        cls.tunnel = tunnel_to(cls.cluster)

    def outside(self, user: str, *words: object, code: int = 0) -> str:
        done = subprocess.run([str(word) for word in (self.cluster.program, *words)], capture_output=True, text=True, check=False,
                              env=self.cluster.environment | self.cluster.files_of(user) | self.tunnel)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_keys_sql_backups_and_status(self) -> None:
        for mode in (), ("--unary",), (TXN,):
            self.outside("admin", *mode, "kv", "put", "k", len(str(mode)))
            self.assertEqual(self.outside("admin", *mode, "kv", "get", "k").strip(), str(len(str(mode))))
        self.outside("admin", "db", "create", "shop")
        self.assertIn("42", self.outside("admin", "sql", "--db", "shop", "CREATE TABLE t AS SELECT 42; SELECT * FROM t"))
        self.outside("admin", "backup", "create", self.cluster.directory / "backups")
        self.assertIn("only through 127.0.0.1:1", self.outside("admin", "status"))
        self.assertIn("RPC server: forwarding", self.cluster.pds[0].log.read_text())
        self.outside("admin", "--no-forwarding", "--timeout", "1s", "kv", "get", "k", code=4)

    def test_a_user_has_only_its_own_rights(self) -> None:
        self.cluster.add_user("shop", "write", *ORDERS)
        self.cluster.add_token("shop")
        for user in "shop", "shop.token":
            self.outside(user, *ORDERS, "kv", "put", "k", "v")
            self.assertIn("user shop", self.outside(user, *BILLING, "kv", "get", "secret", code=1))
            self.assertIn("user shop", self.outside(user, "keyspace", "create", "mine", code=1))

    def test_a_missing_key_is_looked_for_among_the_other_kind(self) -> None:
        self.outside("admin", TXN, "kv", "put", "only-there", "v")
        self.assertIn(TXN, self.outside("admin", "kv", "get", "only-there", code=3))


class NoWayTest(unittest.TestCase):
    def test_the_error_says_that_forwarding_is_off(self) -> None:
        with harness.Cluster(flags=["--pd-flag=--server.forwarding=false"]) as cluster:
            done = subprocess.run([cluster.program, "--timeout", "5s", "kv", "get", "k"], capture_output=True, text=True,
                                  check=False, env=cluster.environment | tunnel_to(cluster))
            self.assertIn("does not forward (server.forwarding)", done.stderr)


if __name__ == "__main__":
    harness.main()
