#!/usr/bin/env python3
"""Encryption at rest with real servers, as the manual describes it."""
from __future__ import annotations

import base64
import http.server
import json
import os
import pathlib
import random
import secrets
import shutil
import ssl
import string
import subprocess
import sys
import tempfile
import threading
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

TXN = "--transactional"
REFUSED = 78


class Markers:
    """Texts of seven bytes, one for each alignment within the groups of eight bytes in which keys are stored.

    They stand between random bytes, so that no block of a table is compressed.
    """

    def __init__(self) -> None:
        self.texts = ["".join(random.choices(string.ascii_letters, k=7)).encode() for _ in range(8)]

    def key(self, number: int) -> bytes:
        return random.randbytes(2 + number % 8) + self.texts[number // 8 % 8] + random.randbytes(3)

    def value(self, size: int) -> bytes:
        return random.randbytes(size // 2) + random.choice(self.texts) + random.randbytes(size // 2)

    def are_in(self, content: bytes) -> bool:
        return any(form in content for text in self.texts for form in (text, text.hex().encode(), text.hex().upper().encode()))


def kind_of(path: pathlib.Path) -> str:
    server, *folders, name = path.parts if path.parent.name else ("", path.name)
    kind = "MANIFEST" if name.startswith("MANIFEST") else pathlib.Path(name).suffix or name
    return f"{server.split('-')[0]} {''.join(folders[:1])} {kind}"


def field(number: int, value: bytes | int) -> bytes:
    """One short field of a Protobuf message."""
    return bytes([number << 3, value]) if isinstance(value, int) else bytes([number << 3 | 2, len(value)]) + value


def await_ready(server: harness.Server) -> None:
    harness.await_that(f"{server.name} is ready", lambda: harness.http(server.status_port, "/ready"),
                       despite=(OSError,))


class Scene(harness.Cluster):
    def __init__(self, *options: str, **more: Any) -> None:
        super().__init__(flags=[f"--{server}-flag={one}" for server in ("pd", "store") for one in options], **more)

    def relaunch(self, server: harness.Server, *options: str) -> None:
        server.stop()
        server.command = [word for word in server.command if not word.startswith("--encryption.")] + list(options)
        server.launch()
        await_ready(server)

    def refusal(self, server: harness.Server, *options: str) -> subprocess.CompletedProcess[str]:
        command = [word for word in server.command if not word.startswith("--encryption.")]
        return subprocess.run([*command, *options], capture_output=True, text=True, timeout=harness.PATIENCE, check=False)

    def report(self, name: str) -> list[Any]:
        return [server[name] for server in self.cli("encryption", "status")["servers"]]

    def contents(self) -> dict[pathlib.Path, bytes]:
        found = {}
        # Unlike rglob, os.walk passes over a folder that a server has just removed.
        for path in (pathlib.Path(folder, name) for folder, _, names in os.walk(self.data) for name in names):
            try:
                if path.name != "RESERVE":
                    found[path.relative_to(self.data)] = path.read_bytes()
            except FileNotFoundError:
                continue
        return found

    def kinds_with(self, markers: Markers) -> set[str]:
        return {kind_of(path) for path, content in self.contents().items() if markers.are_in(content)}

    def load(self, markers: Markers, *flags: str, count: int = 512) -> None:
        lines = (f"{markers.key(i).hex()}\t{markers.value(40_000 if i % 64 == 0 else 600).hex()}\n" for i in range(count))
        self.cli("--hex", *flags, "kv", "load", "--format", "tsv", "-", stdin="".join(lines))

    def upload(self, markers: Markers, store: harness.Server) -> None:
        """Leaves pairs of an import on the store, as TiDB does before it ingests them."""
        key = b"x\0\0\0" + markers.key(0)
        region = self.cli("--hex", TXN, "region", "key", key[4:].hex())
        identity = b"\x30" + bytes([region["id"] & 127 | 128, region["id"] >> 7])
        epoch = field(1, region["conf_ver"]) + field(2, region["version"])
        messages = [field(1, field(1, b"uuid") + identity + field(7, epoch) + field(11, 2)),
                    field(2, field(1, 1) + field(2, field(1, key) + field(2, markers.value(40))))]
        subprocess.run(["curl", "--noproxy", "*", "--silent", "--http2-prior-knowledge", "--data-binary", "@-", "-H",
                        "content-type: application/grpc", "-H", "te: trailers",
                        f"http://{store.address}/import_sstpb.ImportSST/Write"], capture_output=True, check=True,
                       input=b"".join(len(one).to_bytes(5, "big") + one for one in messages))

    def checksums(self) -> list[str]:
        return [self.cli(*kind, "kv", "checksum")["checksum"] for kind in ([], [TXN])]


class WithKeys(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.key = self.directory / "master.key"
        self.key.write_text(secrets.token_hex(32) + "\n")
        self.option = f"--encryption.key-file={self.key}"


class MarkersTest(WithKeys):
    def kinds_of_files_with_markers(self, *options: str) -> tuple[set[str], set[str]]:
        """Returns those that have markers, and all."""
        markers, found, seen = Markers(), set(), set()
        with Scene("--log.level=trace", *options, stores=4) as cluster:
            def look() -> None:
                for path, content in cluster.contents().items():
                    seen.add(kind_of(path))
                    found.update([kind_of(path)] if markers.are_in(content) else [])
                    if path.parts[0] == "logs":
                        self.assertEqual(list(filter(markers.are_in, content.splitlines())), [], path)

            borders = [markers.key(9 * i).hex() for i in range(8)]
            for kind in [], [TXN]:
                cluster.load(markers, *kind)
                cluster.cli("--hex", *kind, "region", "split", *borders)
            # The marker of this border lies within one group, so the snapshot of its region has one in each file.
            cluster.cli("--hex", "kv", "put", borders[2], markers.value(600).hex())
            cluster.cli("sql", f"CREATE TABLE t(x); INSERT INTO t VALUES ('{markers.texts[0].decode()}')")
            cluster.cli("--hex", "kv", "delete", "--prefix", markers.texts[1].hex(), "--yes")
            for scheduler in "balance-region", "balance-leader", "merge-checker":
                cluster.cli("scheduler", "pause", scheduler)
            harness.await_that("no operator runs", lambda: not cluster.cli("operator", "list")["operators"])
            region = cluster.cli("--hex", "region", "key", borders[2])
            held = {peer["store"] for peer in region["peers"]}
            cluster.cli("region", "move", region["id"], "--from", min(held), "--to", min(set(cluster.stores_by_id()) - held))

            def has_upload() -> bool:
                for store in cluster.stores:
                    cluster.upload(markers, store)
                look()
                return "store import .pairs" in seen

            # A store removes an upload as soon as its region changes, as it does in the restore.
            harness.await_that("an upload is on a disk", has_upload)
            cluster.cli("backup", "create", cluster.directory / "backup", "--keyspace", "DEFAULT", "--unencrypted")
            cluster.cli("restore", cluster.directory / "backup", "--keyspace", "DEFAULT", "--as", "restored")
            cluster.cli("region", "check", region["id"])
            look()
            sums = cluster.checksums()
            if options:
                cluster.cli("encryption", "rotate")
                cluster.run("encryption", "retire", timeout=harness.PATIENCE)
                self.assertTrue(list(cluster.data.glob("store-*/snapshot/*/*.sst")), "an idle snapshot holds no retirement up")
            cluster.stop()
            cluster.start()
            self.assertEqual(cluster.checksums(), sums)
            look()
        return found, seen

    def test_they_are_in_every_kind_of_file_without_encryption_and_in_none_with_it(self) -> None:
        expected = {"store data .sst", "store data .blob", "store data MANIFEST", "store log .log", "store snapshot .sst",
                    "store snapshot MANIFEST", "store import .pairs", "pd meta .sst", "pd log .log", "logs  .log"}
        found, _ = self.kinds_of_files_with_markers()
        self.assertLessEqual(expected - {"logs  .log"}, found)
        found, seen = self.kinds_of_files_with_markers(self.option)
        self.assertLessEqual(expected, seen)
        self.assertEqual(found, set())


class RotationTest(WithKeys):
    def test_a_running_cluster_is_encrypted_changes_its_keys_and_is_decrypted(self) -> None:
        markers = Markers()
        cluster = self.enterContext(Scene(stores=3, pds=3))
        for kind in [], [TXN]:
            cluster.load(markers, *kind)
        sums = cluster.checksums()
        first, *others = cluster.servers.values()
        cluster.relaunch(first, self.option)
        harness.await_that("status warns", lambda: "only some replicas are encrypted" in cluster.run("status", code=None).stdout)
        self.assertIn("the others do not encrypt", cluster.run("encryption", "retire", code=1).stderr)
        for server in others:
            cluster.relaunch(server, self.option)
        self.assertEqual(cluster.report("state"), ["on"] * 6)
        self.assertIn("older files are not encrypted yet", cluster.run("status", code=None).stdout)
        self.assertIn("nothing is left", cluster.run("encryption", "retire", timeout=harness.PATIENCE).stdout)
        self.assertEqual(cluster.kinds_with(markers), set())

        old_master, old_keys = cluster.report("master_key"), cluster.report("data_keys")
        self.key.write_text(secrets.token_hex(32))
        cluster.cli("encryption", "reload")
        cluster.cli("encryption", "rotate")
        self.assertTrue(cluster.cli("encryption", "retire")["is_complete"])
        self.assertFalse(set(cluster.report("master_key")) & set(old_master))
        for (before,), (after,) in zip(old_keys, cluster.report("data_keys")):
            self.assertNotEqual(before["id"], after["id"])
        cluster.cli("backup", "create", cluster.directory / "plain", "--unencrypted")
        self.assertIn("but its last backup", cluster.run("status", code=None).stdout)
        for server in cluster.servers.values():
            server.kill()
        for server in cluster.servers.values():
            server.launch()
        for server in cluster.servers.values():
            await_ready(server)
        self.assertEqual(cluster.checksums(), sums)

        for server in cluster.servers.values():
            cluster.relaunch(server, self.option, "--encryption.use=none")
        self.assertIn("no server needs a master key", cluster.run("encryption", "retire", timeout=harness.PATIENCE).stdout)
        for server in cluster.pds[0], cluster.stores[0]:
            cluster.relaunch(server)
        self.assertEqual(cluster.checksums(), sums)


class Vault(http.server.ThreadingHTTPServer):
    """The calls of the transit engine and those for a token, as Vault's manual describes them."""

    class Handler(http.server.BaseHTTPRequestHandler):
        server: Vault

        def do_POST(self) -> None:
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}")
            status, answer = self.server.answer(self.path, self.headers["X-Vault-Token"], request)
            if not status:
                return
            if status != 200:
                answer = {"errors": [answer]}
            elif not self.path.endswith("/renew-self"):
                answer = {"data": answer}
            body = json.dumps(answer).encode()
            self.send_response(status)
            if status == 307:
                self.send_header("Location", self.server.active + self.path)
            if status == 429:
                self.send_header("Retry-After", str(self.server.retry_after))
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST

        def log_message(self, *_: object) -> None:
            pass

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), self.Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        # A standby redirects to this URL.
        self.active = ""
        # The statuses of the next answers. 0 closes the connection.
        self.troubles: list[int] = []
        self.retry_after = 1
        self.tokens = {"hvs.token": {"ttl": 0, "creation_ttl": 0, "renewable": False}}
        self.calls: list[str] = []
        self.version, self.min_version, self.is_sealed, self.may_decrypt = 1, 1, False, True
        self.plaintexts: dict[str, str] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def answer(self, path: str, token: str, request: dict[str, str]) -> tuple[int, object]:
        self.calls.append(f"{path.removeprefix('/v1/')} {token}")
        if self.is_sealed:
            return 503, "Vault is sealed"
        if self.active or self.troubles:
            return 307 if self.active else self.troubles.pop(0), "not now"
        if not (lease := self.tokens.get(token)):
            return 403, "permission denied"
        if path == "/v1/auth/token/lookup-self":
            return 200, lease
        if path == "/v1/auth/token/renew-self":
            if not lease["renewable"]:
                return 400, "lease is not renewable"
            return 200, {"auth": {"lease_duration": lease["ttl"], "renewable": True},
                         "warnings": ["TTL value is capped"] if lease["ttl"] < lease["creation_ttl"] else None}
        if path == "/v1/transit/encrypt/flotilla":
            ciphertext = f"vault:v{self.version}:{base64.b64encode(secrets.token_bytes(60)).decode()}"
            self.plaintexts[ciphertext] = request["plaintext"]
            return 200, {"ciphertext": ciphertext, "key_version": self.version}
        if path != "/v1/transit/decrypt/flotilla" or not self.may_decrypt:
            return 403, "permission denied"
        if int(request["ciphertext"].split(":")[1][1:]) < self.min_version:
            return 400, "ciphertext or signature version is disallowed by policy (too old)"
        return 200, {"plaintext": self.plaintexts[request["ciphertext"]]}


class VaultTest(WithKeys):
    def new_vault(self, tls: ssl.SSLContext | None = None) -> Vault:
        vault = self.enterContext(Vault(tls))
        self.addCleanup(vault.shutdown)
        return vault

    def options(self, vault: Vault, interval: str = "0s") -> list[str]:
        return [f"--encryption.vault-key={vault.url}/v1/transit/keys/flotilla", f"--encryption.vault-token-file={self.token}",
                f"--encryption.check-interval={interval}"]

    def setUp(self) -> None:
        super().setUp()
        self.vault, self.token = self.new_vault(), self.directory / "token"
        self.token.write_text("hvs.token")

    def test_the_token_is_renewed_and_status_warns_before_a_start_would_fail(self) -> None:
        vault = self.vault
        cluster = self.enterContext(Scene(*self.options(vault, "1s")))

        def use_token(name: str, **lease: int) -> None:
            vault.tokens[name] = lease
            self.token.write_text(name)

        def await_warning(text: str) -> None:
            harness.await_that(f"both servers report: {text}", lambda: cluster.run("status", code=None).stdout.count(text) == 2)
            self.assertGreater(cluster.stores[0].metric("flotilla_encryption_problems"), 0)

        def await_no_warning() -> None:
            harness.await_that("the warnings end", lambda: not cluster.cli("encryption", "status")["warnings"])

        harness.await_that("the root token is looked up", lambda: vault.calls.count("auth/token/lookup-self hvs.token") >= 2)
        await_no_warning()
        use_token("capped", ttl=120, creation_ttl=3600, renewable=True)
        await_warning("expires within 2 min")
        use_token("batch", ttl=180, creation_ttl=3600, renewable=False)
        await_warning("expires within 3 min")
        use_token("periodic", ttl=3, creation_ttl=3, renewable=True)
        harness.await_that("it is renewed repeatedly", lambda: vault.calls.count("auth/token/renew-self periodic") >= 6)
        await_no_warning()
        vault.version = vault.min_version = 2
        await_warning("too old")
        cluster.cli("encryption", "reload")
        await_no_warning()
        del vault.tokens["periodic"]
        await_warning("could not renew Vault's token")
        await_warning("which its next start needs")

    def test_trouble_that_may_pass_is_retried_twice(self) -> None:
        vault, options = self.vault, self.options(self.vault)
        cluster = self.enterContext(Scene(*options))
        store, = cluster.stores
        for vault.troubles in [0, 500], [412, 429]:
            cluster.relaunch(store, *options)
            self.assertEqual(store.metric("flotilla_encryption_vault_retries_total"), 2)
        store.stop()
        vault.retry_after = 3600
        for status, attempts, code in (503, 3, 1), (429, 1, 1), (403, 1, 1), (400, 1, REFUSED):
            vault.troubles, vault.calls = [status] * 4, []
            self.assertEqual((cluster.refusal(store, *options).returncode, len(vault.calls)), (code, attempts))
        for withhold_token in lambda: self.token.write_text(""), self.token.unlink:
            withhold_token()
            refused = cluster.refusal(store, *options)
            self.assertEqual(refused.returncode, 1, refused.stderr)
            self.assertIn("encryption.vault-token-file", refused.stderr)

    def test_a_standby_may_redirect_once_but_not_from_tls_to_plaintext(self) -> None:
        standby = self.new_vault()
        standby.active = self.vault.url
        cluster = self.enterContext(Scene(*self.options(standby)))
        store, = cluster.stores
        store.stop()
        standby.active, standby.calls = standby.url, []
        self.assertEqual((cluster.refusal(store, *self.options(standby)).returncode, len(standby.calls)), (1, 6))

        certs = self.directory / "certs"
        cluster.run("cert", "--dir", certs, "--host", "127.0.0.1")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certs / "web.pem", certs / "web-key.pem")
        standby, active = self.new_vault(tls), self.new_vault(tls)
        options = *self.options(standby), f"--encryption.vault-ca={certs}/ca.pem"
        standby.active, self.vault.calls = self.vault.url, []
        self.assertIn("would get the token in plaintext", cluster.refusal(store, *options).stderr)
        self.assertEqual(self.vault.calls, [])
        standby.active, active.plaintexts = active.url, self.vault.plaintexts
        cluster.relaunch(store, *options)


class KeysTest(WithKeys):
    def test_a_wrong_key_changes_nothing_and_a_directory_can_move(self) -> None:
        cluster = self.enterContext(Scene(self.option))
        cluster.cli("kv", "put", "k", "v")
        store, = cluster.stores
        web = cluster.serve()
        page = harness.await_that("it has reached PD", lambda: harness.http(web.port, "/api/encryption"), despite=(OSError,))
        self.assertEqual([server["state"] for server in json.loads(page)["servers"]], ["on", "on"])
        self.assertEqual(store.metric("flotilla_encryption_on"), 1)
        cluster.stop()
        before = cluster.contents()
        (wrong := self.directory / "wrong.key").write_text(secrets.token_hex(32))
        for server in cluster.servers.values():
            for options in [], [f"--encryption.key-file={wrong}"]:
                refused = cluster.refusal(server, *options)
                self.assertEqual(refused.returncode, REFUSED, refused.stderr)
                self.assertIn("is encrypted under the master key", refused.stderr)
        self.assertEqual(cluster.contents(), before)
        moved = shutil.move(cluster.data / store.name, self.directory / "moved")
        store.command = [word.replace(str(cluster.data / store.name), str(moved)) for word in store.command]
        cluster.pds[0].launch()
        cluster.relaunch(store, f"--encryption.key-command=cat {self.key} # {self.key.read_text()}")
        self.assertEqual(cluster.run("kv", "get", "k").stdout.strip(), "v")
        self.assertNotIn(self.key.read_text().strip(), harness.http(store.status_port, "/config") + store.log.read_text())

    def test_vault_is_needed_only_to_start_and_to_change_the_master_key(self) -> None:
        vault = self.enterContext(Vault())
        self.addCleanup(vault.shutdown)
        (token := self.directory / "token").write_text("hvs.token\n")
        options = [f"--encryption.vault-key=http://127.0.0.1:{vault.server_port}/v1/transit/keys/flotilla",
                   f"--encryption.vault-token-file={token}"]
        cluster = self.enterContext(Scene(*options))
        store, = cluster.stores
        vault.is_sealed = True
        cluster.cli("kv", "put", "k", "v")
        cluster.cli("encryption", "rotate")
        self.assertIn("Vault is sealed", cluster.run("encryption", "reload", code=4).stderr)
        vault.is_sealed, vault.version, vault.may_decrypt = False, 2, False
        self.assertIn("permission denied", cluster.run("encryption", "reload", code=1).stderr)
        self.assertEqual(cluster.report("master_key"), ["vault:v1"] * 2)
        vault.may_decrypt = True
        cluster.cli("encryption", "reload")
        vault.min_version = 2
        store.stop()
        vault.is_sealed = True
        self.assertIn("Vault is sealed", cluster.refusal(store, *options).stderr)
        vault.is_sealed = False
        cluster.relaunch(store, *options, self.option, "--encryption.use=file")
        vault.is_sealed = True
        cluster.relaunch(store, self.option)
        self.assertEqual(cluster.run("kv", "get", "k").stdout.strip(), "v")

    def test_pd_is_recovered_from_encrypted_disks(self) -> None:
        cluster = self.enterContext(Scene(self.option, pds=3))
        cluster.cli("keyspace", "create", "kept")
        survivor, *lost = cluster.pds
        for member in lost:
            member.kill()
        cluster.pd = survivor.address
        harness.await_that("it is recovered", lambda: cluster.run("pd", "recover", "--apply", "--yes", code=None).returncode == 0)
        cluster.cli("--keyspace", "kept", "kv", "put", "k", "v")
        self.assertEqual(cluster.report("plain_bytes"), [0, 0])

    def test_older_backups_stay_readable_after_their_key_has_changed(self) -> None:
        cluster, key = self.enterContext(Scene(self.option)), self.directory / "backup.key"
        backups, old, new = self.directory / "backups", secrets.token_hex(32), secrets.token_hex(32)
        key.write_text(old)
        cluster.cli("kv", "put", "k", "v")
        first = cluster.cli("backup", "create", backups, "--key-file", key)
        key.write_text(f"{new}\n{old}\n")
        self.assertEqual(cluster.cli("backup", "create", backups, "--key-file", key, "--incremental")["needs"], [])
        cluster.cli("restore", backups, first["id"], "--key-file", key, "--keyspace", "DEFAULT", "--as", "old")
        key.write_text(new)
        cluster.cli("backup", "verify", backups, "--key-file", key)
        self.assertIn("further line", cluster.run("backup", "verify", backups, first["id"], "--key-file", key, code=1).stderr)
        self.assertNotIn("encrypted", cluster.run("status", code=None).stdout)

    def test_a_continuous_log_begins_anew_with_a_new_key(self) -> None:
        cluster, key, lines = self.enterContext(Scene()), self.directory / "backup.key", ""
        for count in 1, 2:
            key.write_text(lines := secrets.token_hex(32) + "\n" + lines)
            log = cluster.spawn("backup", "log", self.directory / "log", "--key-file", key, stdout=subprocess.DEVNULL,
                                stderr=subprocess.DEVNULL)
            harness.await_that("it can be restored", lambda: count == cluster.run(
                "--json", "backup", "list", self.directory / "log", code=None).stdout.count('"from"'))
            log.terminate()
            log.wait()
        key.write_text(lines.split()[0])
        cluster.cli("restore", self.directory / "log", "--key-file", key, "--at", "latest", "--keyspace", "DEFAULT",
                    "--as", "new")


if __name__ == "__main__":
    unittest.main()
