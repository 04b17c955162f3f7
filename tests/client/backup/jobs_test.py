#!/usr/bin/env python3
"""Continuous logs and schedules between real clusters. "failure N" in a name is a line of the table in
docs/internals/backup_internals.md."""
import concurrent.futures
import datetime
import json
import pathlib
import signal
import sys
import threading
import time
import unittest

from fake_s3 import FakeS3

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1]))
from harness import PATIENCE, await_that, main  # noqa: E402
from sites import EVENTS, PLAIN, TXN, Job, Site  # noqa: E402

NOT_FOUND, MISMATCH = 3, 8


def time_text(timestamp):
    """As a user east of Greenwich writes it."""
    zone = datetime.timezone(datetime.timedelta(hours=2))
    moment = datetime.datetime.fromtimestamp(0, zone) + datetime.timedelta(milliseconds=timestamp >> 18)
    return moment.isoformat(" ", "milliseconds")


class JobsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.s3 = FakeS3()
        cls.addClassCleanup(cls.s3.close)
        cls.site = site = cls.enterClassContext(Site(variables=cls.s3.variables))
        site.cli("keyspace", "create", "events", "--history")
        for keys in TXN, EVENTS:
            site.cli(*keys, "region", "split", "order/2")
            site.load(keys, "order/", "first")
        site.cli("kv", "put", "of DEFAULT", "first")
        site.cli("sql", "CREATE TABLE t(x); CREATE INDEX i ON t(x); INSERT INTO t VALUES (1)")
        # GC keeps at least 10 seconds, and takes longer to pass a stopped log. It does so during the other tests.
        cls.stopped_log = cls.begin_log(cls.addClassCleanup, site.directory / "lost", *EVENTS)
        cls.stopped_log.process.send_signal(signal.SIGSTOP)
        site.cli(*EVENTS, "kv", "put", "lost", "1")
        cls.after_the_stop = lost = site.now()
        site.cli("feed", "delete", cls.stopped_log.lines[0]["log"])

        def collect():
            await_that("the retention has passed", lambda: time.time() - 10.1 > (lost >> 18) / 1000)
            await_that("GC passes the log", lambda: int(site.cli("gc", "run", "--retention", "10s")["safe_point"]) > lost)
        cls.collection = cls.enterClassContext(concurrent.futures.ThreadPoolExecutor()).submit(collect)

    def job(self, *words):
        return Job(self.site, self.addCleanup, *words)

    @classmethod
    def begin_log(cls, cleanup, location, *options):
        log = Job(cls.site, cleanup, "backup", "log", location, *options)
        log.reach(1)
        await_that("the log has a complete backup",
                   lambda: any(one["state"] == "complete" for one in cls.site.cli("backup", "list", location)["backups"]))
        await_that("the backup's barrier is gone", lambda: "backup-" not in str(cls.site.cli("gc", "barrier", "list")))
        return log

    def test_a_mistake_is_undone_to_the_moment_before(self):
        site, folder = self.site, self.site.directory / "mistake"
        log = self.begin_log(self.addCleanup, folder)
        site.cli("keyspace", "create", "later", "--history")
        sets = [TXN, EVENTS, PLAIN, ["--keyspace", "later"]]
        for keys in sets:
            site.load(keys, "order/1", "second")
            site.cli(*keys, "kv", "delete", "--prefix", "order/11", "--yes")
        log.end(signal.SIGKILL)
        for keys in sets:
            site.cli(*keys, "kv", "put", "order/110", "while the log was down")
            site.cli(*keys, "kv", "delete", "order/12")
        site.cli(*EVENTS, "kv", "put", "lease", "1", "--ttl", "10h")
        site.cli("sql", "INSERT INTO t VALUES (2)")
        site.cli("kv", "put", "of DEFAULT", "second")
        before, moment = [site.checksum(*keys) for keys in sets], site.now()
        log = self.job("backup", "log", folder)
        log.reach(moment)
        for keys in sets[:3]:
            site.cli(*keys, "kv", "delete", "--prefix", "order/", "--yes")
        site.cli("sql", "DROP TABLE t")
        deletion = site.begin("keyspace", "delete", "later", "--yes")
        await_that("the keyspace is gone", lambda: "later" not in str(site.cli("keyspace", "list")))
        after, end = [site.checksum(*keys) for keys in sets[:3]], site.now()

        new = self.enterContext(Site())
        restored = new.cli("restore", folder, "--at", time_text(moment))
        self.assertEqual([new.checksum(*keys) for keys in sets], before)
        self.assertEqual(new.cli("sql", "SELECT sum(x) FROM t INDEXED BY i")["rows"], [[3]])
        self.assertAlmostEqual(new.cli(*EVENTS, "kv", "ttl", "lease")["ttl_seconds"], 36000, delta=900)
        self.assertEqual(new.cli("kv", "get", "of DEFAULT")["value"], "second")
        self.assertNotIn("history", str(restored["not_of_that_time"]))
        self.assertIn("has logs from", new.cli("restore", folder, "--at", "1 hour ago", code=1))
        self.assertIn("has logs from", new.cli("restore", folder, "--at", "2099-01-01", code=1))
        self.assertIn("is not a time", new.cli("restore", folder, "--at", "teatime", code=2))

        log.reach(end)
        restored = new.cli("restore", folder, "--at", "latest", "--replace", "--yes")
        self.assertEqual([new.checksum(*keys) for keys in sets[:3]], after)
        self.assertIn("keyspace later were deleted", str(restored["not_of_that_time"]))

        with self.subTest("failure 21: the log has what a restore has written"):
            for keyspace in "DEFAULT", "events":
                site.cli("restore", folder, "--at", moment, "--keyspace", keyspace, "--prefix", "order/", "--replace", "--yes")
            self.assertEqual(site.checksum(*EVENTS), before[1])
            self.assertEqual(site.cli("kv", "get", "of DEFAULT")["value"], "second")
            new.cli("restore", folder, "--at", site.now(), "--replace", "--yes")
            self.assertEqual([new.checksum(*keys) for keys in sets[:3]], [site.checksum(*keys) for keys in sets[:3]])
        # It waits until the stores have removed the keys and their history.
        self.assertEqual((deletion.communicate()[1], deletion.returncode), ("", 0))
        self.assertEqual(log.end(signal.SIGINT)[0], 0)
        self.assertEqual(len(site.cli("backup", "verify", folder)["logs"]), 1)
        site.cli("feed", "delete", log.lines[0]["log"])
        segment = sorted(folder.glob("log-*/*.changes"))[2]
        segment.write_bytes(segment.read_bytes()[:-1])
        self.assertIn(segment.name, site.cli("backup", "verify", folder, code=MISMATCH))

    def test_a_restore_fails_if_the_log_has_missed_a_whole_keyspace(self):
        site = self.enterContext(Site())
        folder = site.directory / "missed"
        site.cli("kv", "put", "k", "v")

        def interrupt_log(*commands):
            moments = []
            for words in commands:
                site.cli(*words)
                moments.append(site.now())
            log = Job(site, self.addCleanup, "backup", "log", folder)
            log.reach(site.now())
            await_that("the log has its backup", lambda: "backup-" not in str(site.cli("gc", "barrier", "list")) and
                       any(one["state"] == "complete" for one in site.cli("backup", "list", folder)["backups"]))
            self.assertEqual(log.end(signal.SIGINT)[0], 0)
            return moments

        interrupt_log()
        [harmless] = interrupt_log(["keyspace", "create", "lasting"])
        _, written, _ = interrupt_log(["keyspace", "create", "brief"], ["--keyspace", "brief", "kv", "put", "k", "v"],
                                      ["keyspace", "delete", "brief", "--yes", "--no-wait"])
        restore = ["restore", folder, "--replace", "--yes", "--at"]
        self.assertIn("both created and deleted", site.cli(*restore, written, code=1))
        self.assertIn("both created and deleted", str(site.cli(*restore, written, "--partial")))
        self.assertNotIn("interrupted", str(site.cli(*restore, harmless)))

    def test_a_restore_between_two_keyspaces_of_one_name_leaves_the_later_one_alone(self):
        site = self.enterContext(Site())
        folder, keys = site.directory / "between", ["--keyspace", "again"]
        site.cli("keyspace", "create", "again")
        log = Job(site, self.addCleanup, "backup", "log", folder)
        log.reach(site.now())
        site.cli("keyspace", "delete", "again", "--yes", "--no-wait")
        log.reach(site.now())
        between = site.now()
        site.cli("keyspace", "create", "again")
        site.cli(*keys, "kv", "put", "new", "v")
        log.reach(site.now())
        site.cli("restore", folder, *keys, "--at", between, "--replace", "--yes", code=NOT_FOUND)
        self.assertEqual(site.cli(*keys, "kv", "get", "new")["value"], "v")

    def test_failures_19_and_20_a_log_is_never_ahead_of_its_files_and_has_one_writer(self):
        site, bucket, keys = self.site, "s3://bucket/log", ["--keyspace", "uploads", *TXN]
        site.cli("keyspace", "create", "uploads")
        (key := site.directory / "key").write_text("ab" * 32)
        options = ["--keyspace", "uploads", "--key-file", key]
        first = self.begin_log(self.addCleanup, bucket, *options)
        site.cli(*keys, "kv", "put", "k", "written")
        moment, held, may_pass = site.now(), [], threading.Event()

        def hold_the_next_upload(method, path):
            if method != "PUT" or not path.endswith(".changes") or held:
                return None
            held.append(path)
            may_pass.wait()
            return 503
        self.s3.fault = hold_the_next_upload
        self.addCleanup(self.s3.heal)
        self.addCleanup(may_pass.set)
        await_that("an upload is held", lambda: held)
        stored = first.lines[-1]
        self.assertEqual(site.feeds()[stored["log"]], int(stored["timestamp"]))
        self.assertTrue(held[0].endswith(f"-{stored['timestamp']}.changes"))
        second = self.job("backup", "log", bucket, *options)
        second.reach(moment)
        may_pass.set()
        self.assertEqual(first.end()[0], 1)
        self.assertIn("another process continues", first.end()[1])
        site.cli("keyspace", "delete", "uploads", "--yes", "--no-wait")
        self.assertIn("uploads", second.end()[1])
        self.assertNotEqual(second.end()[0], 0)
        self.assertIn("--key-file", site.cli("restore", bucket, "--at", "latest", code=1))
        site.cli("restore", bucket, "--at", moment, "--key-file", key)
        self.assertEqual(site.cli(*keys, "kv", "get", "k")["value"], "written")
        site.cli("feed", "delete", stored["log"])

    def test_lost_changes_are_reported_and_a_new_log_begins_failure_20(self):
        site, folder, log, lost = self.site, self.site.directory / "lost", self.stopped_log, self.after_the_stop
        self.collection.result()
        log.process.send_signal(signal.SIGCONT)
        self.assertNotEqual(log.reach(site.now())["log"], log.lines[0]["log"])
        await_that("a second backup", lambda: len(site.cli("backup", "list", folder)["backups"]) == 2)
        old, new = site.cli("backup", "list", folder)["logs"]
        self.assertLess(int(old.get("to_timestamp", 0)), lost)
        self.assertIn("so a new log begins", log.end(signal.SIGINT)[1])
        self.assertEqual([one["name"] in site.feeds() for one in (old, new)], [False, True])
        site.cli("feed", "delete", new["name"])

    def test_a_log_replaces_its_deleted_backup_and_has_the_last_write_when_it_is_stopped(self):
        site, folder, only = self.site, self.site.directory / "moved", ["--keyspace", "moving"]
        site.cli("keyspace", "create", "moving")
        site.cli(*only, *TXN, "kv", "put", "order/1", "first")
        log = self.begin_log(self.addCleanup, folder, *only)
        site.cli("backup", "delete", folder, site.cli("backup", "list", folder)["backups"][0]["id"], "--yes")
        await_that("the log has another backup", lambda: "from" in site.cli("backup", "list", folder)["logs"][0])
        newest = site.cli("backup", "create", folder, *only)["id"]
        site.cli(*only, *TXN, "kv", "put", "order/2", "last")
        self.assertEqual(log.end(signal.SIGTERM)[0], 0, log.errors)
        site.cli("feed", "delete", log.lines[0]["log"])
        listed, = site.cli("backup", "list", folder)["logs"]
        for name, at in ("first", listed["from"]), ("printed", listed["to"]), ("latest", "latest"):
            site.cli("restore", folder, "--at", at, *only, "--as", f"moved_{name}")
        self.assertEqual(site.checksum("--keyspace", "moved_latest", *TXN), site.checksum(*only, *TXN))

        with self.subTest("an older backup stands in for a damaged one"):
            rows, = folder.glob(f"{newest}/*.rows")
            rows.write_bytes(bytes(rows.stat().st_size))
            for how in [], ["--replace", "--yes"]:
                self.assertLess(site.cli("restore", folder, "--at", "latest", *only, "--as", "older", *how)["id"], newest)
                self.assertEqual(site.checksum("--keyspace", "older", *TXN), site.checksum(*only, *TXN))

        with self.subTest("the keys stay closed between the two backups"):
            older, = set(folder.glob("*/*.rows")) - {rows}
            hidden = older.rename(site.directory / "hidden")
            restore = ["restore", folder, "--at", "latest", *only, "--as", "closed"]
            self.assertNotEqual(site.run(*restore, code=None).returncode, 0)
            self.assertIn("is being restored", site.cli("--keyspace", "closed", *TXN, "kv", "scan", code=1))
            hidden.rename(older)
            site.cli(*restore)
            self.assertEqual(site.checksum("--keyspace", "closed", *TXN), site.checksum(*only, *TXN))

    def test_a_restore_of_the_newest_backup_names_the_log_that_goes_further(self):
        site, location = self.site, self.site.directory / "further"
        log = self.begin_log(self.addCleanup, location, *EVENTS)
        log.reach(site.now())
        self.assertIn("--at latest restores", site.run("restore", location, *EVENTS, "--as", "further").stdout)

    def test_a_time_is_exact_to_the_millisecond(self):
        site, folder, only = self.site, self.site.directory / "exact", ["--keyspace", "exact"]
        site.cli("keyspace", "create", "exact")
        site.cli(*only, *TXN, "kv", "put", "k", "first")
        log = self.begin_log(self.addCleanup, folder, *only)
        before = site.now()
        site.cli(*only, *TXN, "kv", "put", "k", "second")
        events = site.run("--json", *only, *TXN, "watch", "--after", before, "--until", "now").stdout.splitlines()
        commit, = (int(event["revision"]) for event in map(json.loads, events) if event["type"] == "put")
        log.reach(site.now())
        log.end(signal.SIGTERM)
        site.cli("feed", "delete", log.lines[0]["log"])
        for value, at in ("first", commit - (1 << 18)), ("second", commit):
            report = site.run("restore", folder, "--at", time_text(at), *only, "--as", f"exact_{value}").stdout
            self.assertIn(f".{(at >> 18) % 1000:03} UTC", report)
            self.assertEqual(site.cli("--keyspace", f"exact_{value}", *TXN, "kv", "get", "k")["value"], value)

    def test_a_log_that_has_just_lost_its_backup_does_not_claim_success(self):
        site, folder = self.site, self.site.directory / "baseless"
        log = self.begin_log(self.addCleanup, folder, *EVENTS)
        site.cli("backup", "delete", folder, site.cli("backup", "list", folder)["backups"][0]["id"], "--yes")
        code, errors = log.end(signal.SIGTERM)
        site.cli("feed", "delete", log.lines[0]["log"])
        listed = site.cli("backup", "list", folder)
        for one in listed["backups"]:
            site.cli("backup", "delete", folder, one["id"], "--yes")
        self.assertTrue(code != 0 or "from" in listed["logs"][0], errors)

    def test_a_listing_does_not_ignore_a_wrong_key(self):
        words, wrong = ["backup", "list", HERE / "format1_log", "--key-file"], self.site.directory / "wrong key"
        wrong.write_text("cd" * 32)
        self.assertIn("from", self.site.cli(*words, HERE / "format1/key")["logs"][0])
        self.assertIn("is encrypted with another key", self.site.cli(*words, wrong, code=MISMATCH))

    def test_a_local_time_follows_a_posix_time_zone(self):
        moment = self.site.now() >> 18
        text = f"{datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=moment, hours=-3):%F %T.%f}"
        feed = self.site.cli("feed", "create", "zoned", "--after", text, variables={"TZ": "BRT3"})
        self.site.cli("feed", "delete", "zoned")
        self.assertEqual(int(feed["revision"]) >> 18, moment)

    def test_the_threads_of_a_log_do_not_grow_with_its_keyspaces(self):
        site = self.enterContext(Site())
        log = Job(site, self.addCleanup, "backup", "log", site.directory / "many")

        def threads():
            log.reach(site.now())
            return len(list(pathlib.Path(f"/proc/{log.process.pid}/task").iterdir()))
        before = threads()
        for number in range(20):
            site.cli("keyspace", "create", f"team{number}", "--history")
        # The library gRPC starts and ends a few threads by itself.
        self.assertLess(threads(), before + 10)

    def test_every_command_takes_the_same_times(self):
        site = self.enterContext(Site())
        site.cli(*TXN, "kv", "put", "k", "first")
        site.cli("sql", "CREATE TABLE t(x); INSERT INTO t VALUES ('first')")
        at = ["--at", time_text(moment := site.now())]
        site.cli(*TXN, "kv", "put", "k", "second")
        site.cli("sql", "UPDATE t SET x = 'second'")
        self.assertEqual(site.cli(*TXN, "kv", "get", "k", *at)["value"], "first")
        self.assertEqual(site.cli("sql", *at, "SELECT x FROM t")["rows"], [["first"]])
        self.assertIn("first", site.run("txn", stdin=f"get k --at '{at[1]}'").stdout)
        self.assertIn(str(moment), site.run("gc", "barrier", "set", "audit", *at).stdout)
        site.cli("db", "export", "default", site.directory / "old.db", *at)
        self.assertIn(b"first", (site.directory / "old.db").read_bytes())

    def test_the_past_is_not_read_in_another_keyspace_of_the_same_name(self):
        site, keys = self.site, ["--keyspace", "reborn", *TXN]
        site.cli("keyspace", "create", "reborn")
        site.cli(*keys, "kv", "put", "old", "1")
        before = site.now()
        site.cli(*keys, "watch", "--after", "2s ago", "--until", "now")
        site.cli("keyspace", "delete", "reborn", "--yes", "--no-wait")
        site.cli("keyspace", "create", "reborn")
        after = site.now()
        self.assertIn("created again", site.cli(*keys, "watch", "--after", before, "--until", "now", code=1))
        site.cli(*keys, "watch", "--after", after, "--until", "now")
        self.assertIn("created again", site.cli(*keys, "kv", "scan", "--at", before, code=1))
        self.assertEqual(site.cli(*keys, "kv", "scan", "--at", after)["rows"], [])

    def test_a_log_of_format_1_is_restored(self):
        words = ["restore", HERE / "format1_log", "--key-file", HERE / "format1/key", "--keyspace", "shop"]
        last = {"b": "logged"}
        for name, at, expected in ("earlier", 471473580008013825, {**last, "gone/1": "base"}), ("last", "latest", last):
            self.site.cli(*words, "--at", at, "--as", name)
            for kind in [], TXN:
                rows = self.site.cli("--keyspace", name, *kind, "kv", "scan")["rows"]
                self.assertEqual({row["key"]: row["value"] for row in rows}, expected)


class ScheduleTest(unittest.TestCase):
    def test_setting_the_same_schedule_again_changes_nothing(self):
        site = self.enterContext(Site())
        words = ["backup", "schedule", "set", site.directory / "nightly", "--every", "300d"]
        self.assertTrue(site.cli(*words)["changed"])
        run = await_that("the first run", lambda: site.cli("backup", "schedule", "list")["schedules"][0]["last_run"])
        self.assertFalse(site.cli(*words)["changed"])
        self.assertEqual(site.cli("backup", "schedule", "list")["schedules"][0]["last_run"], run)
        self.assertTrue(site.cli(*words, "--keep", 2)["changed"])

    def test_a_broken_log_shows_in_the_status_and_is_replaced(self):
        site = self.enterContext(Site())
        folder = site.directory / "broken"
        site.cli("backup", "schedule", "set", folder, "--every", "300d", "--log")

        def logs():
            return json.loads(site.run("--json", "backup", "list", folder, code=None).stdout)["logs"]
        await_that("the schedule has run", lambda: site.cli("backup", "schedule", "list")["schedules"][0]["last_run"])
        await_that("the log has a backup", lambda: any("from" in log for log in logs()))
        site.cli("kv", "put", "k", "v")
        count = len(list(folder.glob("log-*/*.changes")))
        await_that("another segment", lambda: sorted(folder.glob("log-*/*.changes"))[count + 1:])[0].unlink()
        await_that("status reports it", lambda: "the log of schedule default has failed" in site.run("status", code=None).stdout)
        await_that("a new log has a backup", lambda: any("from" in log for log in logs()[1:]))
        site.cli("restore", folder, "--at", "latest", "--keyspace", "DEFAULT", "--as", "restored")
        self.assertEqual(site.cli("--keyspace", "restored", "kv", "get", "k")["value"], "v")

    def test_a_schedule_keeps_its_log_with_tls_and_prunes_it_by_time(self):
        site = self.enterContext(Site(tls=True))
        folder = site.directory / "logged"
        by_hand = site.cli("backup", "create", folder)["id"]
        site.cli("backup", "schedule", "set", folder, "--every", "2s", "--full-every", 1, "--log", "--keep-for", "4s")

        def log():
            return next(iter(site.cli("backup", "list", folder)["logs"]), {})
        await_that("the log has a backup", lambda: "from" in log())
        first = min(folder.glob("log-*/*.changes"))
        await_that("the first segment is pruned", lambda: not first.exists())
        site.cli(*TXN, "kv", "put", "k", "logged")
        moment = site.now()
        site.cli(*TXN, "kv", "put", "k", "later")
        await_that("the log has the write", lambda: int(log().get("to_timestamp", 0)) >= moment)
        site.cli("backup", "schedule", "delete")
        site.cli("restore", folder, "--at", log()["to_timestamp"], "--keyspace", "DEFAULT", "--as", "restored")
        self.assertEqual(site.checksum("--keyspace", "restored", *TXN)[0], 1)
        self.assertEqual(site.cli("backup", "list", folder)["backups"][0]["id"], by_hand)

    def test_pd_makes_and_expires_backups_with_tls_also_after_its_leader_is_killed(self):
        s3, bucket = FakeS3(), "s3://bucket/scheduled"
        self.addCleanup(s3.close)
        site = self.enterContext(Site(pds=3, tls=True, variables=s3.variables))

        def last_run(name):
            return {one["name"]: one["last_run"] for one in site.cli("backup", "schedule", "list")["schedules"]}[name] or {}

        def backups():
            return [one["id"] for one in site.cli("backup", "list", bucket)["backups"] if one["state"] == "complete"]
        site.cli(*TXN, "kv", "put", "k", "first")
        self.assertIn("nowhere", site.cli("backup", "schedule", "set", bucket, "--keyspace", "nowhere", code=NOT_FOUND))
        site.cli("backup", "schedule", "set", bucket, "--every", "1s", "--keep", 1, "--full-every", 1)
        first = await_that("the first run", lambda: last_run("default"))
        self.assertEqual(first["error"], "")
        oldest, arrived, may_pass = await_that("a complete backup", backups)[0], threading.Event(), threading.Event()
        self.addCleanup(may_pass.set)

        def hold_the_next_rows(method, path):
            if method == "PUT" and path.endswith(".rows") and not arrived.is_set():
                arrived.set()
                may_pass.wait()
        s3.fault = hold_the_next_rows
        self.assertTrue(arrived.wait(PATIENCE))
        interrupted = site.cli("backup", "list", bucket)["backups"][-1]["id"]
        leader = next(one for one in site.cli("pd", "member", "list")["members"] if one["is_leader"])
        site.servers[leader["name"]].kill()
        await_that("the interrupted backup is completed", lambda: f"scheduled/{interrupted}/manifest.jsonl" in s3.files)
        run = await_that("a run of another member", lambda: (run := last_run("default"))["member"] != leader["name"] and run)
        self.assertEqual(run["error"], "")
        self.assertNotIn(oldest, backups())
        self.assertIn(bucket, json.dumps(site.cli("backup", "schedule", "list")["last_backup"]))

        s3.files.pop(next(path for path in list(s3.files) if "/schedules/" in path))
        self.assertIn("is not the location that the schedule was set with",
                      await_that("a run fails", lambda: last_run("default")["error"]))
        site.cli("backup", "schedule", "delete")
        self.assertEqual(len(backups()), 1)
        site.cli("restore", bucket, "--keyspace", "DEFAULT", "--as", "restored")
        self.assertEqual(site.cli("--keyspace", "restored", *TXN, "kv", "get", "k")["value"], "first")


if __name__ == "__main__":
    main()
