#!/usr/bin/env python3
"""Backups, logs, mirrors and watches of raw keys whose history is switched, in real clusters."""
import json
import pathlib
import signal
import subprocess
import sys
import threading
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import await_that, main  # noqa: E402
from sites import Job, Site  # noqa: E402

HASHED = ["--keyspace", "hashed"]
SETS = [[], HASHED]


class HistoryTest(unittest.TestCase):
    def setUp(self):
        self.site = self.enterContext(Site())
        self.site.cli("keyspace", "create", "hashed", "--partitioning", "hash", "--arcs", "4")

    def changes(self, keys, after, *words):
        lines = self.site.run("--json", *keys, "watch", "--after", after, "--until", "now", *words).stdout.splitlines()
        return [(one["type"], one["key"]) for one in map(json.loads, lines) if one["type"] != "resolved"]

    def has_history(self, keys):
        return self.site.run(*keys, "watch", "--until", "now", code=None).returncode == 0

    def change(self, value):
        for keys in SETS:
            self.site.load(keys, "order/", value)
            self.site.cli(*keys, "kv", "delete", "--prefix", "order/1", "--yes")
            self.site.cli(*keys, "kv", "delete", "order/20")
            self.site.cli(*keys, "kv", "put", f"order/1{value}", value)

    def test_history_is_turned_on_and_off_while_a_keyspace_is_in_use(self):
        site = self.site
        site.cli("keyspace", "create", "born", "--history")
        for keys, name in ([], "DEFAULT"), (HASHED, "hashed"):
            early = site.now()
            site.cli(*keys, "kv", "put", "early", "1")
            self.assertIn("keyspace history NAME on", site.cli(*keys, "watch", code=1))
            site.cli("keyspace", "history", name, "on")
            begun = site.now()
            for key in "abcd":
                site.cli(*keys, "kv", "put", key, "1")
            site.cli(*keys, "kv", "delete", "early")
            self.assertEqual(self.changes(keys, begun), [*(("put", key) for key in "abcd"), ("delete", "early")])
            self.assertIn("history of these keys began after", site.cli(*keys, "watch", "--after", early, code=1))
        site.cli(*HASHED, "kv", "delete", "--prefix", "a", "--yes")
        self.assertIn("a range of a hashed keyspace", site.cli(*HASHED, "watch", "--after", begun, code=1))
        # PD's next leader must still know of DEFAULT, whose history the stores would end with the others.
        site.pds[0].kill()
        site.start()
        born = ["--keyspace", "born"]
        for name in "hashed", "born":
            site.cli("keyspace", "history", name, "off")
        await_that("history ends", lambda: not self.has_history(HASHED) and not self.has_history(born))
        self.assertEqual(len(self.changes([], begun)), 0)
        site.cli(*born, "kv", "put", "unrecorded", "1")
        site.cli("keyspace", "history", "born", "on")
        self.assertIn("history of these keys began after", site.cli(*born, "watch", "--after", begun, code=1))

    def test_a_backup_has_a_state_that_existed_and_its_history_ends(self):
        site, is_done = self.site, threading.Event()
        site.cli("kv", "load", "-", stdin="".join(f"picture/{i:02}\t{'x' * (1 << 20)}\n" for i in range(20)))
        shell = site.spawn("kv", "shell", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)

        def write():
            number = 0
            while not is_done.is_set():
                number += 1
                shell.stdin.write(f"put a {number}\ndelete --prefix y --yes\nput y {number}\nput z {number}\n")
        writer = threading.Thread(target=write)
        writer.start()
        try:
            await_that("the writer has begun", lambda: site.run("kv", "get", "z", code=None).returncode == 0)
            site.cli("backup", "create", site.directory / "b")
        finally:
            is_done.set()
            writer.join()
            with shell:
                shell.kill()
        site.cli("restore", site.directory / "b", "--keyspace", "DEFAULT", "--as", "copy")
        first, last = (int(site.cli("--keyspace", "copy", "kv", "get", key)["value"]) for key in "az")
        self.assertIn(first - last, (0, 1))
        await_that("history ends", lambda: not self.has_history([]))

    def test_a_log_restores_all_raw_keys(self):
        site = self.site
        self.change("first")
        job = Job(site, self.addCleanup, "backup", "log", site.directory / "b")
        job.reach(site.now())
        site.cli("keyspace", "create", "later")
        site.cli("--keyspace", "later", "kv", "put", "k", "1")
        self.change("second")
        sets = [*SETS, ["--keyspace", "later"]]
        time, sums = site.now(), [site.checksum(*keys) for keys in sets]
        self.change("third")
        self.assertIn("raw keys have history for this log", job.end(signal.SIGINT)[1])
        site.cli("restore", site.directory / "b", "--at", time, "--replace", "--yes")
        self.assertEqual([site.checksum(*keys) for keys in sets], sums)

    def test_a_standby_has_all_raw_keys(self):
        site, target = self.site, self.enterContext(Site())
        self.change("first")
        site.cli("mirror", "--to", target.pd, "--once")
        self.assertIn("mirror promote", target.cli("kv", "put", "k", "own", code=1))
        self.change("second")
        site.cli("mirror", "--to", target.pd, "--once")
        self.assertEqual(target.cli("mirror", "promote")["promoted"][0]["left_out"], [])
        self.assertEqual([target.checksum(*keys) for keys in SETS], [site.checksum(*keys) for keys in SETS])
        self.assertEqual(target.cli(*HASHED, "kv", "get", "order/1second")["value"], "second")

    def test_an_old_source_takes_no_writes_in_new_keyspaces_but_gets_them_on_the_way_back(self):
        site, target = self.site, self.enterContext(Site())
        site.cli("mirror", "--to", target.pd, "--once")
        target.cli("mirror", "promote")
        await_that("PD has heard of the fences", lambda: "closed to writes" in site.run("status", code=None).stdout)
        self.assertIn("closed to writes since the promotion", site.cli("keyspace", "create", "new", code=1))
        target.cli("keyspace", "create", "new")
        target.cli("--keyspace", "new", "kv", "put", "k", "v")
        target.cli("mirror", "--to", site.pd, "--once", "--replace", "--yes")
        site.cli("mirror", "promote")
        self.assertEqual(site.cli("--keyspace", "new", "kv", "get", "k")["value"], "v")
        site.cli("keyspace", "create", "newer")

    def test_the_clock_of_the_command_expires_no_key_and_dates_no_read(self):
        site, standby, restored = self.site, self.enterContext(Site()), self.enterContext(Site())

        def run_with_clock(offset, cluster, *words, stdin=""):
            return subprocess.run(["faketime", "-f", offset, *cluster.command(*words)], input=stdin, text=True, check=True,
                                  env=cluster.environment | {"FAKETIME_DONT_FAKE_MONOTONIC": "1"}, stdout=subprocess.PIPE).stdout
        site.cli("kv", "put", "session", "alive", "--ttl", "30m")
        site.cli("backup", "create", site.directory / "backups")
        run_with_clock("+1h", site, "mirror", "--to", standby.pd, "--once")
        run_with_clock("+1h", restored, "restore", site.directory / "backups")
        for copy in standby, restored:
            self.assertEqual(copy.cli("kv", "get", "session")["value"], "alive")
        site.cli("--transactional", "kv", "put", "k", "newest")
        for offset in "-1h", "+1h":
            self.assertIn("newest", run_with_clock(offset, site, "--transactional", "kv", "get", "k", "--at", "now"))
            self.assertIn("newest", run_with_clock(offset, site, "txn", stdin="get k --at now"))
            self.assertIn("newest", run_with_clock(offset, site, "--transactional", "watch", "--contents", "--until", "now"))

    def test_a_promotion_fails_if_keys_were_not_mirrored(self):
        site, target = self.site, self.enterContext(Site())
        site.cli("mirror", "--to", target.pd, "--once")
        for cluster in site, target:
            cluster.cli("keyspace", "create", "both")
            cluster.cli("--keyspace", "both", "kv", "put", "k", "own")
        self.assertIn("not this mirror's", site.cli("mirror", "--to", target.pd, "--once", code=1))
        self.assertIn("lacks some of what its mirror covers", target.run("mirror", "promote", code=1).stderr)
        target.cli("kv", "put", "k", "own")


if __name__ == "__main__":
    main()
