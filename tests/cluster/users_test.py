#!/usr/bin/env python3
"""Teams share a cluster with TLS, each with the certificate and the commands that the manual gives it."""
from __future__ import annotations

import base64
import json
import pathlib
import re
import ssl
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

ORDERS, BILLING, TXN = ["--keyspace", "orders"], ["--keyspace", "billing"], "--transactional"


class Teams(harness.Cluster):
    def prepare(self) -> None:
        self.cli("keyspace", "create", "orders")
        self.cli("keyspace", "create", "billing", "--history")
        self.cli(*BILLING, "kv", "put", "secret", "1")

    def add_user(self, name: str, *grant: str) -> None:
        self.cli("user", "create", name, "--cert-out", self.directory / name)
        if grant:
            self.cli("grant", name, *grant)

    def add_token(self, user: str, *options: str) -> str:
        """The name USER.token then stands for it."""
        token = self.run("token", "create", user, *options).stdout
        (self.directory / f"{user}.token").write_text(token)
        return token.strip()

    def audited(self, pattern: str) -> None:
        harness.await_that(f"the audit log has {pattern}",
                           lambda: re.search(pattern, self.run("audit", "--writes", "--limit", 0).stdout))

    def files_of(self, name: str) -> dict[str, str]:
        assert self.certs
        if name.endswith(".token"):
            return {"FLOTILLA_TOKEN_FILE": str(self.directory / name)}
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


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Issuer:
    """Signs with the openssl program, as Kubernetes does: RS256, and a key id."""

    def __init__(self, directory: pathlib.Path, kid: str = "1") -> None:
        self.key, self.kid = directory / f"issuer-{kid}.pem", kid
        self.openssl("genrsa", "-out", self.key, "2048")
        modulus = bytes.fromhex(self.openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1])
        self.keys = json.dumps({"keys": [{"use": "sig", "kty": "RSA", "kid": kid, "alg": "RS256", "n": base64url(modulus),
                                          "e": "AQAB"}]})

    @staticmethod
    def openssl(*words: object, stdin: bytes = b"") -> bytes:
        return subprocess.run(["openssl", *map(str, words)], input=stdin, capture_output=True, check=True).stdout

    def sign(self, seconds: int, **more: object) -> str:
        claims = {"iss": "https://cluster.test", "aud": ["flotilla"], "sub": "system:serviceaccount:shop:api",
                  "exp": int(time.time()) + seconds} | more
        text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": self.kid}, claims))
        return f"{text}.{base64url(self.openssl('dgst', '-sha256', '-sign', self.key, stdin=text.encode()))}"


def ask(web: harness.Web, token: str, method: str, path: str, body: bytes | None = None,
        headers: dict[str, str] | None = None) -> tuple[int, str]:
    headers = {"Authorization": f"Bearer {token}"} | (headers or {})
    request = urllib.request.Request(web.url + path.lstrip("/"), body, headers, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=harness.PATIENCE) as response:
            return response.status, response.read().decode(errors="replace")
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class TokensTest(unittest.TestCase):
    cluster: Teams

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Teams(stores=1, tls=True))

    def test_a_token_has_its_users_rights_until_it_is_revoked(self) -> None:
        cluster = self.cluster
        cluster.add_user("job", "write", *ORDERS)
        cluster.add_token("job")
        # The environment still has the administrator's certificate.
        cluster.as_user("job.token", *ORDERS, "kv", "put", "k", "1")
        self.assertIn("user job lacks the right read", cluster.refusal("job.token", *BILLING, "kv", "get", "secret"))
        self.assertIn("may not call", cluster.refusal("job.token", "quota", "set", "orders", "--size", "none"))
        watch = cluster.spawn(*ORDERS, TXN, "watch", env=cluster.environment | cluster.files_of("job.token"),
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        token, = (one for one in cluster.cli("token", "list")["tokens"] if one["user"] == "job")
        cluster.cli("token", "revoke", token["id"].lower())
        self.assertIn("was revoked", watch.communicate(timeout=harness.PATIENCE)[1])
        cluster.as_user("job", *ORDERS, "kv", "get", "k")
        cluster.audited(r"job +refuse \d+ request.*was revoked")
        cluster.add_token("job", "--expires", "1s")
        harness.await_that("it expires", lambda: "TokenExpired" in cluster.run(
            *ORDERS, "kv", "get", "k", code=None, variables=cluster.files_of("job.token")).stderr)

    def test_expired_tokens_make_room(self) -> None:
        cluster = self.cluster
        cluster.add_user("hourly")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda _: cluster.run("token", "create", "hourly", "--expires", "1s"), range(32)))
        harness.await_that("it gets another", lambda: cluster.run("token", "create", "hourly", code=None).returncode == 0)

    def test_one_user_leaves_clients_of_the_web_server_to_others(self) -> None:
        cluster, tokens = self.cluster, self.cluster.directory / "none.txt"
        for name in "greedy", "modest":
            cluster.add_user(name, "read", *ORDERS)
        with ThreadPoolExecutor(8) as pool:
            modest, last, *first = pool.map(cluster.add_token, ["modest"] + ["greedy"] * 9)
        tokens.touch()
        web = cluster.serve("--tokens", tokens)
        harness.await_that("it is ready", lambda: ask(web, modest, "GET", "/ready")[0] == 200)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        watches = [self.enterContext(opener.open(urllib.request.Request(
            web.url + "watch/txn?keyspace=orders", headers={"Authorization": f"Bearer {token}"}))) for token in first]
        self.assertIn("user greedy has requests running with 8 other", ask(web, last, "GET", "/raw/none?keyspace=orders")[1])
        self.assertEqual(ask(web, modest, "GET", "/raw/none?keyspace=orders")[0], 404)
        self.assertEqual(json.loads(ask(web, modest, "GET", "/api/session")[1])["role"], "user")
        cluster.cli("user", "delete", "greedy", "--yes")
        for watch in watches:
            self.assertRegex(watch.read().decode(), "event: error\ndata: .*was revoked")
        admin = cluster.cli("web", "token", "create", "root", "--role", "admin", "--tokens", tokens)["token"]
        harness.await_that("it closes the clients of dead tokens",
                           lambda: re.search(r"keyspace_clients [12]\b", ask(web, admin, "GET", "/metrics")[1]))

    def test_a_client_outlives_its_jwts(self) -> None:
        cluster, issuer, user = self.cluster, Issuer(self.cluster.directory), "k8s:system:serviceaccount:shop:api"
        cluster.cli("issuer", "set", "k8s", "--url", "https://cluster.test", "--keys", "-", stdin=issuer.keys)
        self.assertEqual(cluster.cli("issuer", "set", "k8s", "--groups-claim", "groups")["url"], "https://cluster.test")
        file = cluster.directory / "pod.token"
        file.write_text(issuer.sign(600))
        self.assertIn(f"neither the user {user}", cluster.refusal("pod.token", *ORDERS, "kv", "scan"))
        cluster.cli("user", "create", user)
        cluster.cli("grant", user, "write", *ORDERS)
        shell = cluster.spawn(*ORDERS, "kv", "shell", env=cluster.environment | cluster.files_of("pod.token"),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert shell.stdin and shell.stdout
        file.write_text(first := issuer.sign(8))
        print("put pod first\nget pod", file=shell.stdin, flush=True)
        harness.await_that("it has written", lambda: "first" in shell.stdout.readline())
        file.write_text(issuer.sign(600))
        harness.await_that("the first one expires", lambda: "TokenExpired" in cluster.run(
            *ORDERS, "kv", "get", "pod", code=None, variables={"FLOTILLA_TOKEN": first}).stderr)
        output = shell.communicate("put pod second\nget pod\n", timeout=harness.PATIENCE)[0]
        self.assertEqual((shell.returncode, output.split()[-1]), (0, "second"), output)
        cluster.cli("token", "revoke", "--file", file)
        self.assertIn("was revoked", cluster.refusal("pod.token", *ORDERS, "kv", "get", "pod"))
        cluster.cli("group", "create", "k8s:Data Analysts")
        cluster.cli("grant", "k8s:Data Analysts", "read", *ORDERS)
        file.write_text(issuer.sign(600, sub="ada", groups=["Data Analysts"]))
        cluster.as_user("pod.token", *ORDERS, "kv", "get", "pod")
        file.write_text(issuer.sign(600, aud="other"))
        self.assertIn("not for the audience flotilla", cluster.refusal("pod.token", *ORDERS, "kv", "get", "pod"))

    def test_every_http_route_acts_with_the_rights_of_its_caller(self) -> None:
        cluster, tokens = self.cluster, self.cluster.directory / "tokens.txt"
        cluster.cli(*BILLING, TXN, "kv", "put", "secret", "1")
        cluster.cli(*BILLING, "sql", "CREATE TABLE secret(x)")
        cluster.add_user("site", "write", *ORDERS)
        token = cluster.add_token("site")
        admin = cluster.cli("web", "token", "create", "root", "--role", "admin", "--tokens", tokens)["token"]
        web = cluster.serve("--tokens", tokens)
        harness.await_that("it is ready", lambda: ask(web, token, "GET", "/ready")[0] == 200)
        # The server has the keyspace open, and the database in its cache.
        self.assertIn("secret", ask(web, admin, "GET", "/db/query?keyspace=billing&level=none&q=SELECT+*+FROM+sqlite_schema")[1])

        def sums() -> list[dict[str, Any]]:
            found = [cluster.cli(*BILLING, *kind, "kv", "checksum") for kind in ([], [TXN])]
            return [{name: value for name, value in one.items() if "timestamp" not in name} for one in found]

        before = sums()

        routes = set(re.findall(r'method="(\w+)".*route="([^"]+)"', ask(web, admin, "GET", "/metrics")[1]))
        self.assertGreater(len(routes), 50)
        without_keys = {"/health", "/ready", "/readyz", "/status", "/nodes", "/api/session", "/api/usage", "/api/users"}
        for route in "/api/usage", "/api/users":
            self.assertIn("orders", text := ask(web, token, "GET", route)[1])
            self.assertNotIn("billing", text)
        batch = b'{"operations":[{"op":"put","key":"secret","value":"2"}]}'
        bodies = {"/raw": batch, "/txn": batch, "/query": b'{"count":true}', "/db/load": b"CREATE TABLE loaded(x);",
                  "/boot": b"CREATE TABLE booted(x);", "/db/query": b'["SELECT 1"]',
                  "/import/raw": b'{"key":"secret","value":"2"}\n', "/import/txn": b'{"key":"secret","value":"2"}\n'}
        for method, route in sorted(routes):
            if route in without_keys:
                continue
            path = re.sub(r"{key\.\.\.}", "secret", route)
            path = re.sub(r"{\w+}", "1", path) + "?keyspace=billing" + "&q=SELECT+1" * ((method, route) == ("GET", "/db/query"))
            body = bodies.get(route, b'["CREATE TABLE IF NOT EXISTS t(x)"]') if method in ("POST", "PUT") else None
            with self.subTest(method=method, route=route):
                status, text = ask(web, token, method, path, body)
                self.assertEqual(status, 403, text)
                self.assertRegex(text, "user site (lacks the right|may not call)")
        self.assertEqual(sums(), before)

        self.assertLess(ask(web, token, "PUT", "/raw/own?keyspace=orders", b"1")[0], 300)
        self.assertEqual(ask(web, token, "POST", "/db/execute?keyspace=orders", b'["CREATE TABLE own(x)"]')[0], 200)
        cluster.cli("user", "delete", "site", "--yes")
        self.assertIn(ask(web, token, "GET", "/raw/own?keyspace=orders")[0], (401, 403))
        harness.await_that("the server forgets it", lambda: ask(web, token, "GET", "/api/session")[0] == 401)


class QuotasTest(unittest.TestCase):
    def test_usage_quotas_audit_and_their_backup(self) -> None:
        cluster = self.enterContext(Teams(stores=1, tls=True))
        cluster.add_user("shop", "write", *ORDERS)
        token = cluster.add_token("shop")
        (tokens := cluster.directory / "tokens.txt").touch()
        web = cluster.serve("--tokens", tokens)
        cluster.cli("quota", "set", "orders", "--size", "100.0 KiB", "--requests", "20,000/s")
        for option in "--size", "--requests":
            self.assertIn("or none", cluster.run("quota", "set", "orders", option, 0, code=2).stderr)
        self.assertEqual(len(cluster.as_user("shop", *ORDERS, "region", "list")["regions"]), 1)
        cluster.as_user("shop", *ORDERS, "kv", "put", "lease", "1")
        cluster.cli("keyspace", "audit", "orders", "on")
        cluster.as_user("shop", *ORDERS, "db", "create", "notes")
        cluster.as_user("shop", *ORDERS, "kv", "put", "large", "-", stdin="x" * 200_000)

        def put() -> subprocess.CompletedProcess[str]:
            return cluster.run(*ORDERS, "kv", "put", "more", "1", code=None, variables=cluster.files_of("shop"))

        harness.await_that("the size is spent", lambda: put().returncode)
        self.assertIn("QuotaExceeded: keyspace orders has reached its size of 100KiB", put().stderr)
        self.assertIn("QuotaExceeded", cluster.refusal("shop", *ORDERS, TXN, "kv", "put", "more", "1"))
        self.assertRegex(cluster.run("status", code=None).stdout, "keyspace orders has .* and takes no new data")
        status, text = ask(web, token, "DELETE", "/raw/lease?keyspace=orders", headers={"If-Match": "*"})
        self.assertEqual(status, 204, text)
        orders, = cluster.as_user("shop", "keyspace", "usage")["keyspaces"]
        self.assertGreater(orders["bytes"], 200_000)
        self.assertEqual([user["name"] for user in orders["users"]], ["shop"])
        cluster.as_user("shop", *ORDERS, "db", "drop", "notes", "--yes")
        cluster.as_user("shop", *ORDERS, "kv", "delete", "--prefix", "la", "--yes")
        harness.await_that("it recovers", lambda: put().returncode == 0)
        cluster.as_user("shop", *ORDERS, TXN, "kv", "put", "gone/1", "v")
        cluster.as_user("shop", *ORDERS, TXN, "kv", "delete", "--prefix", "gone/")
        cluster.audited(r"shop .*delete from keyspace orders +transactional keys: .?1 of a range")
        for pattern in "drop from keyspace orders +database: notes", 'delete from keyspace orders +raw keys: "la"', 'put: "more"':
            cluster.audited(r"shop +127\.0\.0\.1:\d+ .*" + pattern)

        self.assertIn("users and groups: 1", cluster.run("backup", "create", cluster.directory / "all").stdout)
        other = self.enterContext(harness.Cluster(tls=True))
        harness.await_that("it has users", lambda: other.run("user", "create", "first", code=None).returncode == 0)
        self.assertIn("whole cluster", other.run(*ORDERS, "restore", cluster.directory / "all", "--settings", code=2).stderr)
        other.cli("restore", cluster.directory / "all", "--settings")
        self.assertEqual(other.cli("quota", "list"), cluster.cli("quota", "list"))
        self.assertEqual(other.cli("access", "show"), cluster.cli("access", "show"))
        harness.await_that("the token works", lambda: other.run(
            *ORDERS, "kv", "get", "more", code=None, variables={"FLOTILLA_TOKEN": token}).returncode == 0)
        self.assertEqual(other.cli("restore", cluster.directory / "all", "--only-settings")["settings"], [])
        harness.await_that("the restore is audited", lambda: "restore into keyspace orders" in other.run("audit").stdout)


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
        self.assertEqual(cluster.cli("backup", "list", cluster.directory / "all")["backups"], [])
        self.assertNotIn("backup-", cluster.run("gc", "barrier", "list").stdout)
        self.assertNotIn("older", cluster.refusal("shop", *ORDERS, "restore", cluster.directory / "own", "--replace", "--yes"))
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
        self.assertIn("of an authority", cluster.refusal("admin", "revoke", "--cert", cluster.files_of("admin")["FLOTILLA_CA"]))
        for _ in range(2):
            cluster.cli("revoke", "--serial", "ABC")
        self.assertEqual(cluster.run("audit").stdout.count("certificate ABC"), 1)
        self.assertEqual(cluster.run("user", "create", "", "--cert-out", cluster.directory / "none", code=None).returncode, 2)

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
