#!/usr/bin/env python3
"""Whatever a cluster has, a standby or a restored cluster has too, or the commands name it."""
import json
import pathlib
import shutil
import signal
import sys
import unittest
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1]))
from harness import await_that, main  # noqa: E402
from sites import TXN, Job, Site  # noqa: E402

ORDERS = ["--keyspace", "orders", *TXN]
MISMATCH = 8


def set_state(site, state):
    request = urllib.request.Request(f"http://{site.pd}/pd/api/v2/keyspaces/orders/state", json.dumps({"state": state}).encode(),
                                     method="PUT")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()


class KeysTest(unittest.TestCase):
    def setUp(self):
        self.site, self.other = self.enterContext(Site()), self.enterContext(Site())
        self.mirror = ["mirror", "--to", self.other.pd]

    def add_disabled_keyspace(self):
        self.site.cli("keyspace", "create", "orders")
        self.site.cli(*ORDERS, "kv", "put", "k", "paid")
        set_state(self.site, "DISABLED")

    def test_a_standby_follows_a_disabled_keyspace_and_leaves_out_no_raw_keys(self):
        site, standby = self.site, self.other
        site.cli(*self.mirror, "--once")
        self.add_disabled_keyspace()
        job = Job(site, self.addCleanup, *self.mirror)
        job.reach(site.now())
        self.assertIn("not enabled", standby.cli(*ORDERS, "kv", "get", "k", code=1))
        set_state(site, "ENABLED")
        site.cli("keyspace", "create", "invoices")
        job.reach(site.now())
        self.assertEqual(standby.cli(*ORDERS, "kv", "get", "k")["value"], "paid")
        job.process.send_signal(signal.SIGSTOP)
        said = [standby.run("status", code=None).stdout]
        promoted = standby.cli("mirror", "promote")
        site.cli("keyspace", "create", "late")
        said.append(job.end(signal.SIGCONT)[1])
        self.assertNotIn("late", standby.run("keyspace", "list").stdout)
        for text in *said, str(promoted["promoted"][0]["left_out"]):
            self.assertNotIn("no history", text)
        self.assertIn("placement rules", promoted["not_carried"])

    def test_the_copy_of_an_archived_keyspace_is_disabled(self):
        self.site.cli("keyspace", "create", "orders")
        self.site.cli(*self.mirror, "--once")
        for state in "DISABLED", "ARCHIVED":
            set_state(self.site, state)
        self.assertIn("keyspace orders, which is archived", self.site.cli(*self.mirror, "--once")["left_out"])
        self.assertIn("not enabled", self.other.cli(*ORDERS, "kv", "get", "k", code=1))
        self.assertIn("is archived", self.site.cli(*self.mirror, "--once", "--keyspace", "orders", code=1))
        self.assertEqual(len(self.other.cli("mirror", "promote")["promoted"]), 1)

    def test_a_log_has_a_disabled_keyspace_and_lists_its_gap(self):
        site, folder = self.site, self.site.directory / "log"

        def run_log():
            job = Job(site, self.addCleanup, "backup", "log", folder)
            job.reach(1)
            job.reach(site.now())
            self.assertEqual(job.end(signal.SIGINT)[0], 0)

        run_log()
        self.add_disabled_keyspace()
        site.cli(*TXN, "kv", "put", "erased", "1")
        within_gap = site.now()
        site.cli("restore", folder, "--keyspace", "DEFAULT", "--prefix", "erased", "--replace", "--yes")
        site.cli("keyspace", "create", "brief")
        while_stopped = site.now()
        site.cli("keyspace", "delete", "brief", "--yes", "--no-wait")
        run_log()
        for at, is_named in (while_stopped, True), ("latest", False):
            restored = site.run("restore", folder, "--at", at, "--replace", "--yes")
            self.assertEqual("both created and deleted" in restored.stdout, is_named, restored.stdout)
        [gap] = site.cli("backup", "list", folder)["logs"][0]["gaps"]
        self.assertIn(within_gap, range(int(gap["from_timestamp"]), int(gap["to_timestamp"])))
        self.assertIn("orders was disabled", self.other.cli("restore", folder, "--at", "latest")["warnings"][0])
        self.assertIn("not enabled", self.other.cli(*ORDERS, "kv", "get", "k", code=1))
        set_state(self.other, "ENABLED")
        self.assertEqual(self.other.cli(*ORDERS, "kv", "get", "k")["value"], "paid")
        refusal = self.other.cli("restore", folder, "--at", "latest", "--replace", "--yes", code=1)
        self.assertIn("its original was disabled", refusal)

        sorted(folder.glob("log-*/*.changes"))[-2].unlink()
        [log] = json.loads(site.run("--json", "backup", "list", folder, code=MISMATCH).stdout)["logs"]
        self.assertIn("segments are missing", log["error"])
        self.assertEqual(int(log["to_timestamp"]) + 1, int(log["gaps"][0]["from_timestamp"]))

    def test_a_quota_follows_and_does_not_stop_the_mirror(self):
        site, standby = self.site, self.other
        for name in "orders", "probe":
            site.cli("keyspace", "create", name, "--history")
        site.load(ORDERS, "first/", "v" * 100)
        site.cli(*self.mirror, "--once")
        for keys in ORDERS, ORDERS[:2]:
            site.load(keys, "second/", "v" * 100)
        for cluster in site, standby:
            cluster.cli("quota", "set", "orders", "--size", "1KiB")
        await_that("the standby is full", lambda: "quota" in standby.run(*ORDERS, "kv", "put", "k", "v", code=None).stderr)
        site.cli("quota", "set", "probe", "--size", "1GiB")
        standby.cli("quota", "set", "DEFAULT", "--size", "1GiB")
        site.cli(*self.mirror, "--once")
        self.assertEqual([standby.checksum(*keys)[0] for keys in (ORDERS, ORDERS[:2])], [600, 300])
        quotas = standby.run("quota", "list").stdout
        self.assertEqual([name in quotas for name in ("orders", "probe", "DEFAULT")], [True, True, False])


class RightsTest(unittest.TestCase):
    """Both clusters have the same authority."""

    def setUp(self):
        self.site = site = self.enterContext(Site(tls=True))
        other = Site(tls=True, variables={name: value for name, value in site.environment.items() if name.startswith("FLOT")})
        shutil.copytree(site.certs, other.certs)
        self.other = self.enterContext(other)
        self.mirror = ["mirror", "--to", other.pd]
        site.cli("keyspace", "create", "orders")
        site.cli(*ORDERS, "kv", "put", "k", "paid")
        self.client = {"FLOTILLA_CERT": str(site.certs / "client.pem"), "FLOTILLA_KEY": str(site.certs / "client-key.pem")}
        self.shop = self.add_user(site, "shop")

    @staticmethod
    def add_user(site, name):
        folder = site.directory / name
        site.cli("user", "create", name, "--cert-out", folder)
        site.cli("grant", name, "write", "--keyspace", "orders")
        return {"FLOTILLA_CERT": str(folder / f"{name}.pem"), "FLOTILLA_KEY": str(folder / f"{name}-key.pem")}

    def assert_reads(self, allowed, refused=()):
        get = [*ORDERS, "kv", "get", "k"]
        for user in allowed:
            self.other.cli(*get, variables=user)
        for user in refused:
            self.assertRegex(self.other.cli(*get, variables=user, code=1), "revoked|deleted|lacks the right")

    def test_teams_keep_their_rights_and_what_was_taken_away_stays_so(self):
        site, standby = self.site, self.other
        revoked, deleted, demoted = (self.add_user(site, name) for name in ("revoked", "deleted", "demoted"))
        site.cli("group", "create", "staff")
        site.cli("keyspace", "create", "old")
        # The keyspace gets another id there.
        standby.cli("keyspace", "create", "unrelated")
        site.cli(*self.mirror, "--once")
        users = [self.shop, self.add_user(standby, "local"), revoked, deleted, demoted, self.client]
        self.assert_reads(users)
        site.cli("revoke", "--cert", revoked["FLOTILLA_CERT"])
        site.cli("user", "delete", "deleted", "--yes")
        site.cli("revoke", "demoted", "--keyspace", "orders")
        site.cli("access", "set", "--mode", "enforce")
        site.cli(*self.mirror, "--once")
        self.assertIn("keep their rights: local\n", standby.run("mirror", "promote").stdout)
        self.assert_reads(users[:2], refused=users[2:])
        standby.cli(*ORDERS, "kv", "put", "k", "sent", variables=self.shop)

        # The way back revives nothing that was deleted meanwhile, or names it.
        standby.cli("group", "delete", "staff", "--yes")
        standby.cli("keyspace", "delete", "old", "--yes", "--no-wait")
        back = standby.cli("mirror", "--to", site.pd, "--replace", "--yes", "--once")
        self.assertRegex(back["left_out"][-1], "keep their keys: old$")
        self.assertNotIn("staff", site.run("group", "list").stdout)

    def test_a_grant_on_a_new_keyspace_does_not_open_the_copy_of_its_namesake(self):
        site = self.site
        site.cli(*self.mirror, "--once")
        site.cli("keyspace", "delete", "orders", "--yes", "--no-wait")
        site.cli("keyspace", "create", "orders")
        self.add_user(site, "successor")
        site.cli(*self.mirror, "--once", code=1)
        self.assertNotIn("orders", self.other.run("user", "show", "successor").stdout)

    def test_commands_that_cannot_read_the_users_say_so(self):
        site = self.site
        admin = ["--to-tls-cert", site.certs / "admin.pem", "--to-tls-key", site.certs / "admin-key.pem"]
        for command in [*self.mirror, *admin, "--once"], ["backup", "create", site.directory / "b"]:
            self.assertRegex(site.cli(*command, variables=self.client)["left_out"][-1], "^users.* role admin")
        self.assertIn("not mirrored: users", self.other.run("status", code=None).stdout)

        plain = self.enterContext(Site())
        mirror = ["mirror", "--to", plain.pd, "--once"]
        self.assertIn("--to-tls-ca", site.run(*mirror, "--to-tls-ca", "", code=2).stderr)
        self.assertIn("every client has all its keys", site.cli(*mirror, "--to-no-tls")["left_out"][-1])
        self.assertEqual(plain.cli(*ORDERS, "kv", "get", "k")["value"], "paid")

    def test_a_restore_does_not_open_the_keys(self):
        site, other, folder = self.site, self.other, self.site.directory / "b"
        site.cli("access", "set", "--mode", "enforce")
        site.cli("revoke", "--cert", (stolen := self.add_user(site, "stolen"))["FLOTILLA_CERT"])
        self.assertNotIn("users and their rights", site.cli("backup", "create", folder)["not_carried"])
        site.cli("backup", "create", part := site.directory / "part", "--keyspace", "orders")
        site.cli("backup", "create", own := site.directory / "own", "--keyspace", "orders", variables=self.shop)
        for words in [folder], [folder, "--keyspace", "orders"], [part], [part, "--settings"]:
            self.assertIn("lacks the access mode enforce", other.cli("restore", *words, code=1))
        self.assertIn("without the role admin", other.cli("restore", own, code=1))
        self.assertNotIn("orders", other.run("keyspace", "list").stdout)
        plain = self.enterContext(Site())
        self.assertIn("it has no TLS", plain.cli("restore", folder, code=1))
        self.assertIn("users and their rights", plain.cli("restore", folder, "--keep-rights")["not_carried"])

        other.cli("access", "set", "--mode", "enforce")
        other.cli("restore", part)
        self.assertIn("revoked", other.cli(*ORDERS, "kv", "get", "k", variables=stolen, code=1))
        other.cli("restore", folder, "--settings", "--replace", "--yes")
        self.assert_reads([self.shop], refused=[stolen, self.client])

    def test_what_was_taken_away_after_a_backup_stays_so(self):
        site, other, folder = self.site, self.other, self.site.directory / "b"
        revoked, deleted, demoted = (self.add_user(site, name) for name in ("revoked", "deleted", "demoted"))
        site.cli("backup", "create", old := site.directory / "old")
        log = Job(site, self.addCleanup, "backup", "log", folder)
        await_that("the log has its backup", lambda: list(folder.glob("*/manifest.jsonl")))
        logged = self.add_user(site, "logged")
        log.reach(site.now())
        log.reach(moment := site.now())
        site.cli("revoke", "--cert", revoked["FLOTILLA_CERT"])
        site.cli("user", "delete", "deleted", "--yes")
        site.cli("revoke", "demoted", "--keyspace", "orders")
        self.assertEqual(log.end(signal.SIGINT)[0], 0)
        other.cli("restore", folder, "--at", moment, "--settings")
        self.assert_reads([self.shop, logged], refused=[revoked, deleted, demoted])

        for cluster in site, other:
            self.assertIn("user deleted, which had been deleted", cluster.cli("restore", old, "--only-settings", code=1))
            cluster.cli("restore", old, "--replace", "--yes")
        self.assert_reads([self.shop], refused=[revoked, deleted, demoted])
        other.cli("restore", old, "--only-settings", "--readmit")
        self.assert_reads([demoted], refused=[revoked, deleted])


if __name__ == "__main__":
    main()
