#!/usr/bin/env python3
"""Credentials are renewed, revoked and taken away while their holders work, and the audit log records what happened."""
from __future__ import annotations

import unittest

from users_test import ORDERS, Teams, harness


class CredentialsTest(unittest.TestCase):
    def test_a_deleted_user_stays_out(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        cluster.cli("user", "create", "flotilla-client")
        self.assertEqual(cluster.run("user", "delete", "flotilla-client", "--yes").stderr, "")
        self.assertIn("was deleted", cluster.refusal("client", *ORDERS, "kv", "scan"))
        self.assertEqual(cluster.cli("access", "show")["deleted_users"], ["flotilla-client"])
        self.assertIn("all keys", cluster.run("user", "delete", "flotilla-client", "--forget", "--yes").stderr)
        cluster.as_user("client", *ORDERS, "kv", "scan")


if __name__ == "__main__":
    harness.main()
