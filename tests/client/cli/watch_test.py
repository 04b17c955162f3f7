#!/usr/bin/env python3
"""`flotilla watch` and `flotilla feed` against a real cluster."""
import datetime
import itertools
import json
import os
import pathlib
import queue
import re
import signal
import subprocess
import sys
import threading
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import Cluster, await_that, main, transcript  # noqa: E402

PATIENCE = 60
FAILED, USAGE, NOT_FOUND = 1, 2, 3
TXN, RAW = ["--transactional"], ["--keyspace", "events"]
TIME = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} UTC"


def changes(events):
    """Without the revisions."""
    return [" ".join(value for name, value in event.items() if name != "revision")
            for event in events if event["type"] != "resolved"]


class Watcher:
    """A running `flotilla watch --json`."""

    def __init__(self, cluster, *options):
        self.process = cluster.spawn("--json", "watch", *options, stdout=subprocess.PIPE, text=True)
        self.lines = queue.Queue()
        self.reader = threading.Thread(target=lambda: [self.lines.put(line) for line in self.process.stdout])
        self.reader.start()

    def read(self, count):
        """The next changes, up to the resolved timestamp that covers them."""
        events, deadline = [], time.monotonic() + PATIENCE
        while len(changes(events)) < count or not events or events[-1]["type"] != "resolved":
            events.append(json.loads(self.lines.get(timeout=max(deadline - time.monotonic(), 0))))
        return events

    def end(self, number=signal.SIGKILL):
        self.process.send_signal(number)
        code = self.process.wait(PATIENCE)
        self.reader.join()
        self.process.stdout.close()
        return code


class WatchTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.cluster.cli("config", "set", "schedule.merge-regions=false")
        cls.cluster.cli("keyspace", "create", "events", "--history")
        # Garbage collection runs beside all tests, up to this feed.
        for value in 1, 2, 3, 4:
            if value == 3:
                cls.cluster.cli("feed", "create", "kept")
            for keys in TXN, RAW:
                cls.cluster.cli(*keys, "kv", "put", "gc/k", value)
        cls.cluster.cli("config", "set", "gc.notice=0s", "gc.retention=10s")
        cls.prefixes = (f"{i}/" for i in itertools.count())

    def setUp(self):
        self.cli = self.cluster.cli
        self.p = next(self.prefixes)

    def text(self, *words, code=0, **variables):
        """What a command prints without --json: the output, or after a failure the errors."""
        ended = self.cluster.run(*words, code=code, variables=variables, timeout=PATIENCE)
        return ended.stderr if code else ended.stdout

    def now(self):
        return json.loads(self.text(*TXN, "--json", "kv", "checksum", "--prefix", "none", "--no-hints"))["timestamp_str"]

    def put(self, keys, key, value):
        self.cli(*keys, "kv", "put", self.p + key, value)

    def past(self, *options, until="now"):
        lines = self.text("watch", "--json", "--prefix", self.p, "--until", until, *options).splitlines()
        return [json.loads(line) for line in lines]

    def start(self, *options):
        watcher = Watcher(self.cluster, "--prefix", self.p, *options)
        self.addCleanup(watcher.end)
        return watcher

    def create_feed(self, name, *options):
        created = self.cli("feed", "create", name, *options)
        self.addCleanup(self.cluster.run, "feed", "delete", name, code=None)
        return created

    def position(self, name):
        return next(int(feed["revision"]) for feed in self.cli("feed", "list")["feeds"] if feed["name"] == name)

    def assert_changes(self, events, *expected):
        self.assertEqual([change.replace(self.p, "") for change in changes(events)], list(expected))

    def test_changes_arrive_in_order_across_a_split_until_ctrl_c(self):
        for keys, number in (TXN, signal.SIGINT), (RAW, signal.SIGTERM):
            self.put(keys, "before", 0)
            watcher = self.start(*keys)
            events = watcher.read(0)
            self.put(keys, "z", 1)
            self.cli(*keys, "kv", "put", "outside", 1)
            self.cli(*keys, "region", "split", self.p + "m")
            self.put(keys, "a", 2)
            self.cli(*keys, "kv", "delete", self.p + "z")
            events += watcher.read(3)
            self.assert_changes(events, "put z 1", "put a 2", "delete z")
            resolved = 0
            for event in events:
                self.assertGreater(int(event["revision"]), resolved, events)
                resolved = int(event["revision"]) if event["type"] == "resolved" else resolved
            self.assertEqual(watcher.end(number), 0)

    def test_after_excludes_and_until_includes(self):
        for keys in TXN, RAW:
            begun = self.now()
            for value in 1, 2, 3:
                self.put(keys, "k", value)
            first, second, _ = (event["revision"] for event in self.past(*keys, "--after", begun) if "key" in event)
            for order in "commit", "key":
                events = self.past(*keys, "--after", first, "--order", order, until=second)
                self.assert_changes(events, "put k 2")
                self.assertEqual(events[-1], {"type": "resolved", "revision": second})

    def test_contents_come_first_and_changes_have_old_values(self):
        for keys in TXN, RAW:
            self.put(keys, "a", 1)
            begun = self.now()
            self.put(keys, "a", 2)
            self.put(keys, "b", 3)
            self.cli(*keys, "kv", "delete", self.p + "a")
            self.assert_changes(self.past(*keys, "--after", begun, "--contents", "--old-values"),
                                "current a 1", "put a 2 1", "put b 3", "delete a 2")
            self.assert_changes(self.past(*keys, "--contents"), "current b 3")

    def test_the_table_and_binary_keys(self):
        begun = self.now()
        self.put(TXN, r"\xff\t", r"1\n")
        self.put(TXN, r"\xff\t", r"\0")
        self.cli(*TXN, "kv", "delete", self.p + r"\xff\t")
        words = [*TXN, "watch", "--prefix", self.p, "--until", "now", "--after"]
        rows = [line.split("\t") for line in self.text(*words, begun, "--old-values").splitlines()]
        key = self.p + r"\xff\t"
        self.assertEqual([row[1:] for row in rows], [["put", key, r"1\n"], ["put", key, r"\0", r"1\n"],
                                                     ["delete", key, "", r"\0"]])
        self.assertRegex(rows[0][0], f"^{TIME}$")
        # The same time, as printed and in a local zone.
        self.assertEqual(self.text(*words, rows[0][0]).count("\n"), 2)
        local = datetime.datetime.fromisoformat(rows[0][0].removesuffix(" UTC")) + datetime.timedelta(hours=1)
        self.assertEqual(self.text(*words, local, TZ="Etc/GMT-1").count("\n"), 2)
        self.assertEqual(self.past(*TXN, "--after", begun)[0]["key_hex"], self.p.encode().hex() + "ff09")

    def test_a_range_deletion_is_one_event_within_the_watched_range(self):
        self.put(RAW, "a", 1)
        begun = self.now()
        self.cli(*RAW, "kv", "delete", "--start", self.p + "a", "--end", self.p + "c")
        self.assert_changes(self.past(*RAW, "--after", begun), "delete_range a c")
        table = self.text(*RAW, "watch", "--start", self.p + "b", "--after", begun, "--until", "now")
        self.assertRegex(table, f"^{TIME}\tdelete_range\t{self.p}b\t{self.p}c\n$")

    def test_a_named_feed_resumes_after_a_kill(self):
        self.create_feed("indexer")
        self.put(TXN, "a", 1)
        watcher = self.start(*TXN, "--feed", "indexer")
        events = watcher.read(1)
        self.assert_changes(events, "put a 1")
        await_that("the feed advances", lambda: self.position("indexer") >= int(events[-1]["revision"]))
        watcher.end()
        self.put(TXN, "b", 2)
        between = self.now()
        self.put(TXN, "c", 3)
        self.assert_changes(self.past(*TXN, "--feed", "indexer", until=between), "put b 2")
        self.assertEqual(self.position("indexer"), int(between))
        self.assert_changes(self.past(*TXN, "--feed", "indexer"), "put c 3")

    def test_deleting_a_feed_ends_its_reader(self):
        self.cli("feed", "create", "brief")
        watcher = self.start(*TXN, "--feed", "brief")
        self.put(TXN, "a", 1)
        revision = int(watcher.read(1)[-1]["revision"])
        await_that("the feed advances", lambda: self.position("brief") >= revision)
        self.cli("feed", "delete", "brief")
        self.put(TXN, "b", 2)
        self.assertEqual(watcher.process.wait(PATIENCE), NOT_FOUND)
        self.assertNotIn("brief", self.text("feed", "list"))

    def test_deleting_a_keyspace_ends_its_idle_feeds(self):
        self.cli("keyspace", "create", "brief")
        watcher = self.start(*TXN, "--keyspace", "brief", "--until", "2999-01-01")
        watcher.read(0)
        self.cli("keyspace", "delete", "brief", "--yes")
        self.assertNotEqual(watcher.process.wait(PATIENCE), 0)

    def test_the_examples_of_the_manual(self):
        page = (transcript.DOCS / "using/feeds.md").read_text().replace("events", "manual").replace("indexer", "reader")
        self.assertEqual(transcript.check(self, page, self.cluster.directory, **self.cluster.shell_variables()), 4)

    def test_feeds_are_created_listed_and_deleted(self):
        begun = self.now()
        self.assertEqual(self.create_feed("a-1", "--after", begun), {"name": "a-1", "revision": begun})
        self.assertIn("exists already", self.text("feed", "create", "a-1", code=FAILED))
        self.assertRegex(self.text("feed", "list"), re.compile(rf"^a-1 +{TIME} +\d+ s +2[34] h$", re.MULTILINE))
        self.assertIn("1 to 64 letters", self.text("feed", "create", "a b", code=USAGE))
        self.assertIn("is not a time", self.text("feed", "create", "b", "--after", "soon", code=USAGE))
        self.assertIn("future", self.text("feed", "create", "b", "--after", "2999-01-01", code=FAILED))
        self.assertEqual(self.text("feed", "delete", "a-1"), "deleted feed a-1\n")
        self.assertNotIn("a-1", self.text("feed", "list"))
        for words in ["feed", "delete", "a-1"], [*TXN, "watch", "--feed", "a-1"]:
            self.assertIn("there is no feed a-1", self.text(*words, code=NOT_FOUND))

    def test_what_cannot_be_watched_is_explained(self):
        self.assertIn("--history", self.text("watch", code=FAILED))
        self.assertIn("range, with history", self.text("keyspace", "list"))
        self.assertIn("arcs, with history", self.text("keyspace", "create", "x", "--history", "--partitioning", "hash"))
        self.assertIn("is not a time", self.text(*TXN, "watch", "--until", "soon", code=USAGE))
        self.assertIn("in the future", self.text(*TXN, "watch", "--after", "2999-01-01", code=FAILED))
        for options in [], ["--contents"], ["--after", "1m ago"]:
            self.assertIn("--until lies before", self.text(*TXN, "watch", "--until", "1h ago", *options, code=USAGE))

    def test_an_interruption_before_until_is_a_failure(self):
        watcher = self.start(*TXN, "--until", "2999-01-01")
        watcher.read(0)
        self.assertEqual(watcher.end(signal.SIGINT), FAILED)

    def test_a_closed_pipe_ends_it_and_the_feed_keeps_what_was_not_written(self):
        self.create_feed("piped")
        self.put(TXN, "a", 1)
        for ignores_signal in False, True:
            reading, writing = os.pipe()
            os.close(reading)
            with open(writing, "wb") as pipe:
                # Python ignores SIGPIPE.
                ended = subprocess.run(self.cluster.command("--json", *TXN, "watch", "--prefix", self.p, "--feed", "piped"),
                                       stdout=pipe, stderr=subprocess.DEVNULL, restore_signals=not ignores_signal,
                                       timeout=PATIENCE, check=False)
            self.assertIn(ended.returncode, (FAILED, -signal.SIGPIPE))
        self.assert_changes(self.past(*TXN, "--feed", "piped"), "put a 1")

    # It is the last one, so that the shortest retention has passed.
    def test_z_gc_spares_a_named_feed_and_others_report_their_loss(self):
        self.p = "gc/"
        kept = self.position("kept")
        await_that("GC reaches the feed", lambda: self.cli("gc", "run", "--retention", "10s")["safe_point"] == kept)
        for keys in TXN, RAW:
            self.assertIn("the feed has lost changes", self.text(*keys, "watch", "--after", "1h ago", code=FAILED))
        self.assertIn("safe point", self.text("feed", "create", "late", "--after", kept - 1, code=FAILED))
        self.assert_changes(self.past(*RAW, "--after", kept, "--old-values"), "put k 3 2", "put k 4 3")
        self.assert_changes(self.past(*TXN, "--feed", "kept", "--old-values"), "put k 3 2", "put k 4 3")


if __name__ == "__main__":
    main()
