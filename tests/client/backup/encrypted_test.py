#!/usr/bin/env python3
"""A cluster with encrypted disks makes plain backups only on request."""
import pathlib
import secrets
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import PATIENCE, Cluster, await_that, main  # noqa: E402


class EncryptedTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (key := self.directory / "master.key").write_text(secrets.token_hex(32))
        self.option = f"--encryption.key-file={key}"

    def test_no_plain_backup_is_made_unless_it_is_asked_for(self) -> None:
        flags = [f"--{kind}-flag={self.option}" for kind in ("pd", "store")]
        cluster, folder = self.enterContext(Cluster(tls=True, flags=flags)), self.directory / "backups"
        cluster.cli("user", "create", "shop", "--cert-out", self.directory)
        cluster.cli("grant", "shop", "owner", "--keyspace", "DEFAULT")
        user = {"FLOTILLA_CERT": str(self.directory / "shop.pem"), "FLOTILLA_KEY": str(self.directory / "shop-key.pem")}
        for command, caller in (["create"], {}), (["create"], user), (["log"], {}), (["schedule", "set"], {}):
            refused = cluster.run("backup", *command, folder, "--keyspace", "DEFAULT", code=1, variables=caller)
            self.assertIn("--unencrypted", refused.stderr)
        self.assertFalse(folder.exists())
        cluster.cli("backup", "schedule", "set", folder, "--unencrypted")
        run = await_that("the first run", lambda: cluster.cli("backup", "schedule", "list")["schedules"][0]["last_run"])
        self.assertEqual(run["error"], "")
        self.assertEqual(cluster.cli("encryption", "status")["warnings"], [])

    def test_plain_backups_end_when_encryption_is_turned_on(self) -> None:
        cluster, folder = self.enterContext(Cluster()), self.directory / "log"
        cluster.cli("backup", "schedule", "set", self.directory / "nightly")
        log = cluster.spawn("backup", "log", folder, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        await_that("the log has its backup", lambda: list(folder.glob("*/manifest.jsonl")))
        store, = cluster.stores
        store.stop()
        store.command.append(self.option)
        store.launch()
        await_that("the store encrypts", lambda: '"on"' in cluster.run("--json", "encryption", "status", code=None).stdout)
        self.assertIn("the cluster is encrypted", cluster.run("backup", "schedule", "run", code=1).stderr)
        self.assertIn("makes no backups", cluster.run("status", code=None).stdout)
        self.assertIn("the cluster is encrypted", log.communicate(timeout=PATIENCE)[1])
        self.assertEqual(log.returncode, 1)


if __name__ == "__main__":
    main()
