#!/usr/bin/env python3
"""Encryption at rest with real servers, as the manual describes it."""
from __future__ import annotations

import base64
import http.server
import json
import pathlib
import random
import secrets
import shutil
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

    def prepare(self) -> None:
        harness.await_that("all stores know the cluster version",
                           lambda: all("cluster version is now" in store.log.read_text() for store in self.stores))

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
        for path in self.data.rglob("*"):
            try:
                if path.name != "RESERVE":
                    found[path.relative_to(self.data)] = path.read_bytes()
            except (FileNotFoundError, IsADirectoryError):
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
                    if options and path.parts[0] == "logs":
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
            cluster.cli("backup", "create", cluster.directory / "backup", "--keyspace", "DEFAULT")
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
        self.assertLessEqual(expected, found)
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
        cluster.cli("backup", "create", cluster.directory / "plain")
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
    """The calls encrypt and decrypt of the transit engine, as Vault's manual describes them."""

    class Handler(http.server.BaseHTTPRequestHandler):
        server: Vault

        def do_POST(self) -> None:
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            status, answer = self.server.answer(self.path, self.headers["X-Vault-Token"], request)
            body = json.dumps({"data": answer} if status == 200 else {"errors": [answer]}).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.version, self.min_version, self.is_sealed, self.may_decrypt = 1, 1, False, True
        self.plaintexts: dict[str, str] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def answer(self, path: str, token: str, request: dict[str, str]) -> tuple[int, object]:
        if self.is_sealed:
            return 503, "Vault is sealed"
        if token == "hvs.token" and path == "/v1/transit/encrypt/flotilla":
            ciphertext = f"vault:v{self.version}:{base64.b64encode(secrets.token_bytes(60)).decode()}"
            self.plaintexts[ciphertext] = request["plaintext"]
            return 200, {"ciphertext": ciphertext, "key_version": self.version}
        if token != "hvs.token" or path != "/v1/transit/decrypt/flotilla" or not self.may_decrypt:
            return 403, "permission denied"
        if int(request["ciphertext"].split(":")[1][1:]) < self.min_version:
            return 400, "ciphertext or signature version is disallowed by policy (too old)"
        return 200, {"plaintext": self.plaintexts[request["ciphertext"]]}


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
