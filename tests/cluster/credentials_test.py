#!/usr/bin/env python3
"""Credentials are renewed, revoked and taken away while their holders work, and the audit log records what happened."""
from __future__ import annotations

import http.client
import http.server
import json
import pathlib
import secrets
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from users_test import ORDERS, TXN, Issuer, Teams, ask, harness


class Writer:
    """One client that writes all the time, and must see no error."""

    def __init__(self, cluster: Teams, name: str, *options: str) -> None:
        self.shell = cluster.spawn(*ORDERS, *options, "kv", "shell", env=cluster.environment | cluster.files_of(name),
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.name, self.writes, self.stops = name, 0, threading.Event()
        self.outcome = ThreadPoolExecutor(1).submit(self.write)
        self.await_progress()

    def write(self) -> None:
        assert self.shell.stdin and self.shell.stdout
        while not self.stops.is_set():
            print(f"put {self.name} v{self.writes}\nget {self.name}", file=self.shell.stdin, flush=True)
            while (line := self.shell.stdout.readline()).strip() != f"v{self.writes}":
                assert line.startswith("OK"), f"{self.name}: {line}"
            self.writes += 1

    def await_progress(self) -> None:
        goal = self.writes + 3
        harness.await_that(f"{self.name} writes", lambda: self.writes >= goal or self.outcome.done())

    def finish(self) -> None:
        self.await_progress()
        self.stops.set()
        self.outcome.result()
        self.shell.communicate(timeout=harness.PATIENCE)
        assert self.shell.returncode == 0


class Provider(http.server.ThreadingHTTPServer):
    """An OpenID provider on loopback, with a certificate of the cluster's authority."""

    def __init__(self, certs: pathlib.Path) -> None:
        pages: dict[str, str] = {}

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = pages.get(self.path, "").encode()
                self.send_response_only(200 if body else 404)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        super().__init__(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certs / "web.pem", certs / "web-key.pem")
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.pages, self.url = pages, f"https://127.0.0.1:{self.server_port}"
        pages["/.well-known/openid-configuration"] = json.dumps({"issuer": self.url, "jwks_uri": self.url + "/keys"})
        threading.Thread(target=self.serve_forever, daemon=True).start()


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

    def test_every_credential_is_renewed_and_revoked_under_load(self) -> None:
        cluster = self.enterContext(Teams(stores=3, tls=True))
        assert cluster.certs
        cluster.add_user("shop", "write", *ORDERS)
        token, old = cluster.add_token("shop"), cluster.directory / "old"
        shutil.copytree(cluster.certs, old)
        shutil.copy(cluster.files_of("shop")["FLOTILLA_CERT"], old)
        writers = [Writer(cluster, name, *kind) for name in ("shop", "shop.token", "client") for kind in ([], [TXN])]
        cluster.add_token("shop")
        cluster.cli("token", "revoke", "--file", "-", stdin=token)
        cluster.cli("cert", "--dir", cluster.certs, "--user", "shop", "--out", cluster.directory / "shop")
        cluster.cli("revoke", "--cert", old / "shop.pem")
        cluster.cli("cert", "--dir", cluster.certs, "--renew")
        for role in "store", "pd", "client", "admin":
            cluster.cli("revoke", "--cert", old / f"{role}.pem")
        for writer in writers:
            writer.finish()

    def test_an_http_client_with_a_revoked_certificate_has_to_connect_again(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        files = cluster.files_of("client")
        context = ssl.create_default_context(cafile=files["FLOTILLA_CA"])
        context.load_cert_chain(files["FLOTILLA_CERT"], files["FLOTILLA_KEY"])
        scraper = http.client.HTTPSConnection("127.0.0.1", cluster.stores[0].status_port, context=context)
        self.addCleanup(scraper.close)
        scraper.connect()
        cluster.cli("revoke", "--cert", files["FLOTILLA_CERT"])
        scraper.request("GET", "/metrics")
        with scraper.getresponse() as response:
            self.assertEqual((response.status, response.will_close), (403, True))

    def test_the_audit_log_has_the_changes_of_every_servers_keys(self) -> None:
        key = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "master.key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        flags = [f"--{server}-flag=--encryption.key-file={key}" for server in ("pd", "store")]
        cluster = self.enterContext(Teams(pds=3, tls=True, flags=flags))
        servers = [r"store \d+", *(f"PD member {member.name}" for member in cluster.pds)]
        harness.await_that("all servers encrypt", lambda: cluster.run("encryption", "rotate", code=None).returncode == 0)
        key.write_text(secrets.token_hex(32))
        for server in servers:
            cluster.audited(rf"flotilla-admin +127\S+ +rotate encryption keys of {server} .*data key: \w+ instead of")
            cluster.audited(rf"change encryption keys of {server} +master key: [^;]+ instead of")
        self.assertNotIn(key.read_text(), cluster.run("audit", "--limit", 0).stdout)

    def test_the_audit_log_has_recoveries(self) -> None:
        cluster = self.enterContext(Teams(stores=3, pds=3, tls=True))
        lost = dict(list(cluster.stores_by_id().items())[1:])
        for member in cluster.pds[1:]:
            member.kill()
        harness.await_that("PD is recovered", lambda: cluster.run("pd", "recover", "--apply", "--yes"),
                           despite=(harness.CommandError,))
        cluster.audited(r"flotilla-admin +127\S+ +recover PD on member pd-1")
        for store in lost.values():
            store.kill()
        harness.await_that("the regions are recovered", lambda: cluster.run(
            "recover", "--lost-stores", ",".join(map(str, lost)), "--apply", "--yes"), despite=(harness.CommandError,))
        cluster.audited(r"flotilla-admin +127\S+ +begin to recover regions")

    def test_a_provider_changes_its_keys_without_notice(self) -> None:
        cluster = self.enterContext(Teams(pds=3, tls=True))
        assert cluster.certs
        provider = self.enterContext(Provider(cluster.certs))
        self.addCleanup(provider.shutdown)

        def rotate(kid: str) -> None:
            issuer = Issuer(cluster.directory, kid)
            token = issuer.sign(600, iss=provider.url, sub="ada")
            provider.pages["/keys"] = issuer.keys
            (cluster.directory / "ada.token").write_text(token)

        self.assertIn("see --jwks-ca", cluster.refusal("admin", "issuer", "set", "sso", "--url", provider.url))
        self.assertIn("status 404", cluster.refusal("admin", "issuer", "set", "sso", "--jwks-ca", cluster.certs / "ca.pem"))
        self.assertIn("cannot fetch the keys of the issuer sso", cluster.run("status", code=None).stdout)
        rotate("first")
        self.assertEqual(cluster.cli("issuer", "set", "sso")["jwks_uri"], "auto")
        cluster.cli("user", "create", "sso:ada")
        cluster.cli("grant", "sso:ada", "write", *ORDERS)
        shutil.copy(cluster.directory / "ada.token", cluster.directory / "first.token")
        writer, members = Writer(cluster, "ada.token", TXN), cluster.pd
        for member in cluster.pds:
            rotate(member.name)
            cluster.pd = member.address
            cluster.as_user("ada.token", *ORDERS, "kv", "put", "k", "1")
            writer.await_progress()
        cluster.pd = members
        writer.finish()
        self.assertIn("not signed with a known key", cluster.refusal("first.token", *ORDERS, "kv", "get", "k"))
        self.assertIsNone(cluster.cli("issuer", "set", "sso", "--keys", "-", stdin=provider.pages["/keys"])["jwks_uri"])

    def test_status_warns_until_a_certificate_is_renewed(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        cluster.cli("user", "create", "shop", "--cert-out", cluster.directory / "shop", "--days", 3)
        self.assertIn("of user shop expires", cluster.run("status", code=None).stdout)
        cluster.cli("cert", "--dir", cluster.certs, "--user", "shop", "--out", cluster.directory / "shop")
        self.assertNotIn("user shop", cluster.run("status", code=None).stdout)

    def test_allowed_work_leaves_no_refusal(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        cluster.add_user("shop", "write", *ORDERS)
        cluster.add_user("stranger")
        for words in ["kv", "put", "k", "1"], ["region", "list"], ["backup", "create", cluster.directory / "own"]:
            cluster.as_user("shop", *ORDERS, *words)
        cluster.as_user("client", "backup", "create", cluster.directory / "all")
        (tokens := cluster.directory / "tokens.txt").touch()
        files = cluster.files_of("client")
        web = cluster.serve("--tokens", tokens, "--tls-cert", files["FLOTILLA_CERT"], "--tls-key", files["FLOTILLA_KEY"])
        harness.await_that("it is ready", lambda: ask(web, "", "GET", "/ready")[0] == 200)
        # Earlier refusals would arrive no later than these.
        cluster.refusal("stranger", *ORDERS, "kv", "get", "k")
        cluster.refusal("stranger", "audit")
        cluster.audited("stranger +refuse .* at store")
        cluster.audited("stranger +refuse .*may not call")
        self.assertNotRegex(cluster.run("audit", "--limit", 0).stdout, "(shop|client) +refuse")

    def test_a_token_has_the_role_of_its_user(self) -> None:
        cluster = self.enterContext(Teams(tls=True))
        cluster.add_user("ada")
        cluster.add_token("ada")
        cluster.cli("access", "role", "ada", "read")
        self.assertIn("pd-1", cluster.run("status", code=None, variables=cluster.files_of("ada.token")).stdout)
        cluster.as_user("ada.token", *ORDERS, "kv", "scan")
        self.assertIn("lacks the right write", cluster.refusal("ada.token", *ORDERS, "kv", "put", "k", "1"))
        self.assertIn("may not call", cluster.refusal("ada.token", "keyspace", "create", "more"))
        cluster.cli("access", "role", "ada", "admin")
        cluster.as_user("ada.token", "keyspace", "create", "more")
        cluster.audited("ada .*create keyspace")
        self.assertEqual(cluster.cli("access", "show")["roles"], [{"name": "ada", "role": "admin"}])

    def test_a_token_of_the_web_servers_file_expires(self) -> None:
        cluster = self.enterContext(harness.Cluster())
        file = ["--tokens", cluster.directory / "tokens.txt"]
        short, long = (cluster.cli("web", "token", "create", life, "--role", "read", "--expires", life, *file)["token"]
                       for life in ("1s", "1d"))
        web = cluster.serve(*file)
        harness.await_that("it expires", lambda: "has expired" in ask(web, short, "GET", "/api/session")[1])
        self.assertEqual(ask(web, long, "GET", "/api/session")[0], 200)

    def test_the_audit_log_has_rules_in_words(self) -> None:
        cluster = self.enterContext(Teams())
        cluster.cli("placement", "rule", "set", "shop", "--for", "orders", "--count", 1, "--spread-over", "zone")
        cluster.audited("1 voter, spread over zone, from the key 72")


if __name__ == "__main__":
    harness.main()
