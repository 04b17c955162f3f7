#!/usr/bin/env python3
"""Credentials are renewed, revoked and taken away while their holders work, and the audit log records what happened."""
from __future__ import annotations

import unittest

from users_test import ORDERS, Issuer, Teams, ask, harness


class CredentialsTest(unittest.TestCase):
    def test_a_deleted_user_stays_out(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        cluster.cli("user", "create", "flotilla-client")
        self.assertEqual(cluster.run("user", "delete", "flotilla-client", "--yes").stderr, "")
        self.assertIn("was deleted", cluster.refusal("client", *ORDERS, "kv", "scan"))
        self.assertEqual(cluster.cli("access", "show")["deleted_users"], ["flotilla-client"])
        self.assertIn("all keys", cluster.run("user", "delete", "flotilla-client", "--forget", "--yes").stderr)
        cluster.as_user("client", *ORDERS, "kv", "scan")

    def test_a_jwt_has_200_groups(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        issuer, groups = Issuer(cluster.directory), [f"/{'department/' * 11}team-{i}" for i in range(200)]
        cluster.cli("issuer", "set", "sso", "--url", "https://cluster.test", "--keys", "-", "--groups-claim",
                    "realm_access.roles", stdin=issuer.keys)
        cluster.cli("group", "create", f"sso:{groups[-1]}")
        cluster.cli("grant", f"sso:{groups[-1]}", "write", *ORDERS)
        token = issuer.sign(600, realm_access={"roles": groups})
        cluster.cli(*ORDERS, "kv", "put", "k", "1", variables={"FLOTILLA_TOKEN": token})
        (tokens := cluster.directory / "tokens.txt").touch()
        web = cluster.serve("--tokens", tokens)
        harness.await_that("it is ready", lambda: ask(web, token, "GET", "/ready")[0] == 200)
        self.assertEqual(ask(web, token, "GET", "/raw/k?keyspace=orders"), (200, "1"))


if __name__ == "__main__":
    harness.main()
