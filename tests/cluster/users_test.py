#!/usr/bin/env python3
"""Teams share a cluster with TLS, each with the certificate and the commands that the manual gives it."""
from __future__ import annotations

import pathlib
import ssl
import subprocess
import sys
import unittest
import urllib.error
import urllib.request
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

ORDERS, BILLING, TXN = ["--keyspace", "orders"], ["--keyspace", "billing"], "--transactional"


class Teams(harness.Cluster):
    def prepare(self) -> None:
        harness.await_that("all stores know the cluster version",
                           lambda: all("cluster version is now" in store.log.read_text() for store in self.stores))
        self.cli("keyspace", "create", "orders")
        self.cli("keyspace", "create", "billing")
        self.cli(*BILLING, "kv", "put", "secret", "1")

    def add_user(self, name: str, *grant: str) -> None:
        self.cli("user", "create", name, "--cert-out", self.directory / name)
        if grant:
            self.cli("grant", name, *grant)

    def files_of(self, name: str) -> dict[str, str]:
        assert self.certs
        stem = self.certs / name if name in ("client", "admin") else self.directory / name / name
        return {"FLOTILLA_CA": str(stem.parent / "ca.pem"), "FLOTILLA_CERT": f"{stem}.pem", "FLOTILLA_KEY": f"{stem}-key.pem"}

    def as_user(self, name: str, *words: object, stdin: str = "") -> Any:
        return self.cli(*words, stdin=stdin, variables=self.files_of(name))

    def refusal(self, name: str, *words: object) -> str:
        """A refusal has the exit code 1. After retries, the command would report an outage with 4."""
        return self.run(*words, code=1, variables=self.files_of(name)).stderr

    def page_status(self, name: str, port: int, path: str) -> int:
        files = self.files_of(name)
        context = ssl.create_default_context(cafile=files["FLOTILLA_CA"])
        context.load_cert_chain(files["FLOTILLA_CERT"], files["FLOTILLA_KEY"])
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        try:
            with opener.open(f"https://127.0.0.1:{port}{path}") as response:
                return int(response.status)
        except urllib.error.HTTPError as error:
            return error.code


class UsersTest(unittest.TestCase):
    cluster: Teams

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Teams(stores=3, tls=True))

    def test_a_team_uses_its_keyspace_and_no_other(self) -> None:
        cluster = self.cluster
        cluster.add_user("shop", "write", *ORDERS)
        for kind in [], [TXN]:
            cluster.as_user("shop", *ORDERS, *kind, "kv", "load", "--format", "tsv", "--verify", "-", stdin="k/1\t{}\nk/2\t{}\n")
            for words in (["kv", "put", "k/3", "{}"], ["kv", "get", "k/3"], ["kv", "scan"], ["kv", "scan", "--reverse"],
                          ["kv", "checksum"], ["query", "--count"], ["kv", "delete", "--prefix", "k/1", "--yes"]):
                cluster.as_user("shop", *ORDERS, *kind, *words)
                self.assertRegex(cluster.refusal("shop", *BILLING, *kind, *words),
                                 "user shop lacks the right (read|write) on .* of keyspace billing")
        cluster.as_user("shop", *ORDERS, "db", "create", "notes")
        cluster.as_user("shop", *ORDERS, "sql", "--db", "notes", "CREATE TABLE t(x); INSERT INTO t VALUES (1)")
        cluster.as_user("shop", *ORDERS, "db", "drop", "notes", "--yes")
        cluster.as_user("shop", *ORDERS, "backup", "create", cluster.directory / "own")
        cluster.as_user("shop", "feed", "create", "indexer")
        cluster.as_user("shop", *ORDERS, TXN, "watch", "--feed", "indexer", "--until", "now")
        cluster.as_user("shop", *ORDERS, "lock", "list")
        self.assertIn("lacks the right read", cluster.refusal("shop", "backup", "create", cluster.directory / "all"))
        self.assertIn("lacks the right read", cluster.refusal("shop", *BILLING, TXN, "watch", "--until", "now"))
        self.assertIn("lacks the right owner", cluster.refusal("shop", *ORDERS, "region", "split", "m"))
        self.assertIn("may not call", cluster.refusal("shop", "keyspace", "create", "more"))
        self.assertIn("--barrier-life", cluster.refusal("shop", "gc", "barrier", "set", "long", "--ttl", "3650d"))
        self.assertEqual(cluster.page_status("shop", cluster.pds[0].status_port, "/pd/api/v1/regions"), 403)

    def test_an_analyst_reads_one_database(self) -> None:
        cluster = self.cluster
        for name in "reports", "payroll":
            cluster.cli(*ORDERS, "db", "create", name)
            cluster.cli(*ORDERS, "sql", "--db", name, "CREATE TABLE t(x); INSERT INTO t VALUES (7)")
        cluster.cli("group", "create", "analysts")
        cluster.cli("grant", "analysts", "read", *ORDERS, "--db", "reports")
        cluster.add_user("ada")
        cluster.cli("group", "add", "analysts", "ada")
        self.assertIn("7", str(cluster.as_user("ada", *ORDERS, "sql", "--db", "reports", "SELECT x FROM t")))
        self.assertIn("lacks the right write", cluster.refusal("ada", *ORDERS, "sql", "--db", "reports", "DELETE FROM t"))
        self.assertIn("lacks the right read", cluster.refusal("ada", *ORDERS, "sql", "--db", "payroll", "SELECT x FROM t"))
        self.assertEqual(cluster.as_user("ada", "user", "show", "ada")["grants"],
                         [{"keyspace": "orders", "database": "reports", "right": "read", "group": "analysts"}])
        cluster.cli("group", "remove", "analysts", "ada")
        self.assertIn("lacks the right read", cluster.refusal("ada", *ORDERS, "sql", "--db", "reports", "SELECT x FROM t"))

    def test_revoking_a_certificate_ends_its_streams_and_no_other(self) -> None:
        cluster = self.cluster
        cluster.add_user("bot", "owner", *ORDERS, "--prefix", "bot/")
        cluster.as_user("bot", *ORDERS, "region", "split", "bot/m")
        load = cluster.spawn(*ORDERS, "bench", "--workload", "write", "--key-prefix", "bot/", "--concurrency", 1, "--duration",
                             600, env=cluster.environment | cluster.files_of("bot"), stdout=subprocess.DEVNULL,
                             stderr=subprocess.DEVNULL)
        watch = cluster.spawn(*ORDERS, TXN, "watch", "--prefix", "bot/", env=cluster.environment | cluster.files_of("bot"),
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        harness.await_that("the load writes", lambda: cluster.cli(*ORDERS, "kv", "checksum", "--prefix", "bot/")["keys"])
        cluster.cli("revoke", "--cert", cluster.files_of("bot")["FLOTILLA_CERT"])
        self.assertIn("was revoked", watch.communicate(timeout=harness.PATIENCE)[1])
        cluster.cli(*ORDERS, "kv", "delete", "--prefix", "bot/", "--yes")
        self.assertIn("was revoked", cluster.refusal("bot", *ORDERS, "kv", "get", "bot/1"))
        cluster.cli("cert", "--dir", cluster.certs, "--user", "bot", "--out", cluster.directory / "bot")
        self.assertEqual(cluster.as_user("bot", *ORDERS, "kv", "checksum", "--prefix", "bot/")["keys"], 0)
        load.kill()
        own = cluster.files_of("admin")["FLOTILLA_CERT"]
        self.assertIn("that you are using", cluster.refusal("admin", "revoke", "--cert", own))
        self.assertIn("revoke certificate", cluster.run("audit").stdout.replace("  ", " "))

    def test_the_role_client_keeps_its_rights_until_it_is_restricted(self) -> None:
        cluster, read = self.cluster, [*BILLING, "kv", "get", "secret"]
        self.addCleanup(cluster.cli, "access", "set", "--mode", "open")
        cluster.as_user("client", *read)
        cluster.cli("access", "set", "--mode", "log")
        cluster.as_user("client", *read)
        harness.await_that("a store logs it", lambda: any(
            "would refuse a request: PermissionDenied: user flotilla-client" in store.log.read_text()
            for store in cluster.stores))
        cluster.cli("access", "set", "--mode", "enforce")
        self.assertIn("lacks the right read", cluster.refusal("client", *read))
        self.assertEqual(cluster.page_status("client", cluster.stores[0].status_port, "/status"), 403)


class WithoutTlsTest(unittest.TestCase):
    def test_there_are_no_users(self) -> None:
        with harness.Cluster() as cluster:
            self.assertIn("no TLS", cluster.run("user", "create", "shop", code=1).stderr)


if __name__ == "__main__":
    harness.main()
