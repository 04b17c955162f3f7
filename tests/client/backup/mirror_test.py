#!/usr/bin/env python3
"""Mirrors and standbys between real clusters."""
import itertools
import json
import pathlib
import signal
import sys
import threading
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1]))
from harness import await_that, main  # noqa: E402
from harness.grpc import Connection  # noqa: E402
from sites import EVENTS, PLAIN, TXN, Job, Site  # noqa: E402

NOT_FOUND, UNHEALTHY = 3, 7


def field(number, value):
    """One field of a Protobuf message."""
    def varint(rest):
        return bytes([rest]) if rest < 128 else bytes([rest & 127 | 128]) + varint(rest >> 7)
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


class MirrorTest(unittest.TestCase):
    def setUp(self):
        self.site, self.target = self.enterContext(Site()), self.enterContext(Site())
        self.mirror = ["mirror", "--to", self.target.pd]

    def job(self, *words):
        return Job(self.site, self.addCleanup, *words)

    def test_a_mirror_ends_equal_after_a_kill(self):
        site, target = self.site, self.target
        mirror, sets = self.mirror, [TXN, EVENTS, PLAIN]
        site.cli("keyspace", "create", "events", "--history")
        for keys in sets:
            site.load(keys, "order/", "first")
        self.assertIn("--to names the cluster", site.cli("mirror", "--to", site.pd, code=1))
        target.cli(*TXN, "kv", "put", "own", "1")
        self.assertIn("not this mirror's", site.cli(*mirror, code=1))
        target.cli(*TXN, "kv", "delete", "own")
        job = self.job(*mirror)
        self.assertGreaterEqual(job.reach(1)["lag_ms"], 0)
        self.assertEqual([target.checksum(*keys) for keys in sets], [site.checksum(*keys) for keys in sets])
        self.assertEqual([one["copying"] for one in target.cli("backup", "schedule", "list")["mirrors"]], [False])
        site.cli("keyspace", "create", "mirrored", "--history")
        sets.append(["--keyspace", "mirrored"])
        for keys in sets:
            site.load(keys, "m/", "first")
            site.cli(*keys, "kv", "delete", "--prefix", "m/1", "--yes")
        self.assertIn("raw keys have history for this mirror", job.end(signal.SIGKILL)[1])
        for keys in sets:
            site.cli(*keys, "kv", "put", "m/200", "erased before it was read")
            site.cli(*keys, "kv", "delete", "--prefix", "m/2", "--yes")
            site.load(keys, "m/21", "second")
            site.cli(*keys, "kv", "delete", "m/3")
        site.cli(*EVENTS, "kv", "put", "m/lease", "1", "--ttl", "10h")
        self.assertFalse(site.cli(*mirror, "--once")["copying"])
        self.assertEqual([target.checksum(*keys) for keys in sets], [site.checksum(*keys) for keys in sets])
        self.assertAlmostEqual(target.cli(*EVENTS, "kv", "ttl", "m/lease")["ttl_seconds"], 36000, delta=900)
        self.assertEqual(sum(name.startswith("mirror-") for name in site.feeds()), 1)
        site.cli(*mirror, "--forget")
        self.assertEqual(sum(name.startswith("mirror-") for name in site.feeds()), 0)
        site.cli(*mirror, "--forget", code=NOT_FOUND)
        for keys in sets:
            target.cli(*keys, "kv", "put", "own", "1")

    def test_a_stored_record_with_one_position_for_all_sets_is_continued(self):
        site, target = self.site, self.target
        for cluster in site, target:
            cluster.cli(*TXN, "kv", "put", "copied", "1")
        # A new copy would erase this key.
        target.cli(*TXN, "kv", "put", "witness", "1")
        source_id, target_id = (int(cluster.cli("status", code=None)["cluster_id"]) for cluster in (site, target))
        record = field(1, str(source_id).encode()) + field(2, site.now()) + field(4, b"0 transactional")
        with Connection(target.pds[0].port) as pd:
            pd.call("flotilla.backup.v1.BackupJobs/ChangeJobs", field(1, field(1, target_id)) + field(2, field(5, record)))
        site.cli(*TXN, "kv", "put", "later", "2")
        self.assertFalse(site.cli(*self.mirror, "--once")["copying"])
        self.assertEqual(target.run(*TXN, "kv", "dump").stdout, "copied\t1\nlater\t2\nwitness\t1\n")

    def test_a_promotion_shuts_a_running_mirror_out(self):
        site, target = self.site, self.target
        site.cli(*TXN, "kv", "put", "k", "mirrored")
        job = self.job(*self.mirror)
        job.reach(site.now())
        self.assertIn("mirror promote", target.cli(*TXN, "kv", "put", "k", "own", code=1))
        site.cli("backup", "create", site.directory / "b")
        self.assertIn("standby", target.cli("restore", site.directory / "b", "--replace", "--yes", code=1))
        self.assertRegex(site.run("status", code=None).stdout, r"mirrored to cluster \d+, which is \d+ s behind")
        self.assertRegex(target.run("status", code=None).stdout, r"standby of cluster \d+, \d+ s behind")
        self.assertEqual(len(target.cli("mirror", "promote")["promoted"]), 1)
        self.assertIn("was promoted before", target.cli("mirror", "promote", code=1))
        self.assertIn("was promoted", site.cli(*TXN, "kv", "put", "k", "too late", code=1))
        self.assertIn("was promoted", job.end()[1])
        self.assertNotIn("mirrored to", site.run("status", code=None).stdout)
        self.assertIn("was promoted", site.cli(*self.mirror, "--replace", "--yes", "--once", code=1))
        self.assertEqual(target.cli(*TXN, "kv", "get", "k")["value"], "mirrored")
        target.cli(*TXN, "kv", "put", "k", "own")
        self.assertNotIn("standby", target.run("status", code=None).stdout)
        self.assertIn("was replaced by", site.cli("mirror", "promote", code=1))

    def test_a_standby_does_not_replace_its_own_source(self):
        site, target = self.site, self.target
        site.cli(*TXN, "kv", "put", "k", "old")
        site.cli(*self.mirror, "--once")
        site.cli(*TXN, "kv", "put", "k", "new")
        self.assertIn("mirror promote", target.cli("mirror", "--to", site.pd, "--replace", "--yes", "--once", code=1))
        self.assertEqual(site.cli(*TXN, "kv", "get", "k")["value"], "new")
        site.cli(*TXN, "kv", "put", "k", "newer")

    def test_the_first_run_copies_keyspaces_with_history(self):
        for name in "abc":
            self.site.cli("keyspace", "create", name, "--history")
        self.site.cli(*TXN, "kv", "put", "k", "v")
        self.site.cli(*self.mirror, "--once")

    def test_a_key_group_changes_as_a_whole(self) -> None:
        site, target = self.site, self.target
        for name, flags in ("ranged", []), ("hashed", ["--partitioning", "hash", "--arcs", 4]):
            site.cli("keyspace", "create", name, "--history", "--group-separator", ":", *flags)
            keys, once = ["--keyspace", name], [*self.mirror, "--keyspace", name, "--once"]
            site.cli(*keys, "kv", "put", "cart:coupon", "1")
            site.cli(*once)
            # The regions of a new hashed keyspace turn history on within seconds, and this waits for them.
            target.cli("keyspace", "history", name, "on")
            before = target.cli(*keys, "watch", "--prefix", "none", "--until", "now")["revision"]
            site.cli(*keys, "kv", "group-write", "--put", "cart:total", "5", "--delete", "cart:coupon")
            site.cli(*keys, "kv", "load", "-", stdin="".join(f"large:{i}\tv\n" for i in range(5000)))
            site.cli(*once)
            lines = target.run("--json", *keys, "watch", "--prefix", "cart:", "--after", before, "--until", "now").stdout
            events = [one for one in map(json.loads, lines.splitlines()) if "key" in one]
            self.assertEqual(sorted(one["type"] for one in events), ["delete", "put"])
            self.assertEqual(len({one["revision"] for one in events}), 1)
            self.assertEqual(target.checksum(*keys), site.checksum(*keys))

    def test_gc_goes_on_in_a_standby(self):
        self.site.cli(*TXN, "kv", "put", "k", "v")
        self.site.cli(*self.mirror, "--once")
        self.target.cli("gc", "run")

    def test_a_keyspace_in_trouble_is_named_and_holds_no_other_up(self):
        site, target, keys = self.site, self.target, ["--keyspace", "again", *TXN]
        site.cli("keyspace", "create", "again")
        site.cli(*keys, "kv", "put", "old", "1")
        site.cli(*self.mirror, "--once")
        site.cli("keyspace", "delete", "again", "--yes", "--no-wait")
        site.cli("keyspace", "create", "again")
        for each in keys, TXN:
            site.cli(*each, "kv", "put", "new", "1")
        self.assertIn("keyspace again are not mirrored", site.cli(*self.mirror, "--once", code=1))
        self.assertRegex(target.run("status", code=UNHEALTHY).stdout, "! the .* keyspace again are not mirrored")
        self.assertRegex(target.run("backup", "schedule", "list").stdout, "! the .* keyspace again are not mirrored")
        self.assertEqual(target.checksum(*TXN), site.checksum(*TXN))
        target.cli(*keys, "kv", "get", "old")
        for _ in range(2):
            target.cli("keyspace", "delete", "again", "--yes", "--no-wait")
            site.cli(*self.mirror, "--once")
            self.assertEqual(target.checksum(*keys), site.checksum(*keys))

    def recreate(self, *names):
        """Gives the target keyspaces that the source has deleted and created again."""
        for name in names:
            self.site.cli("keyspace", "create", name)
            self.site.cli("--keyspace", name, *TXN, "kv", "put", "old", "1")
        self.site.cli(*self.mirror, "--once")
        for name in names:
            self.site.cli("keyspace", "delete", name, "--yes", "--no-wait")
            self.site.cli("keyspace", "create", name)

    def test_a_running_mirror_reports_the_end_of_a_trouble(self):
        def troubles():
            return self.target.cli("backup", "schedule", "list")["mirrors"][0]["troubles"]
        self.recreate("again")
        job = self.job(*self.mirror)
        await_that("the trouble is recorded", troubles)
        self.target.cli("keyspace", "delete", "again", "--yes", "--no-wait")
        await_that("the trouble has ended", lambda: not troubles())
        self.assertRegex(job.end(signal.SIGINT)[1], "(?s)keyspace again are not mirrored.*keyspace again are mirrored again")

    def test_a_promotion_gives_the_reasons_of_troubles_and_counts_those_beyond_its_list(self):
        self.recreate(*"abcdefghij")
        self.site.cli(*self.mirror, "--once", code=1)
        text = self.target.run("mirror", "promote", code=1).stdout
        self.assertEqual(text.count("that are not this mirror's\n"), 8, text)
        self.assertIn("but the keys of 2 more key sets are not mirrored", text)
        self.assertNotIn("--replace", text)

    def test_a_mirror_that_cannot_be_promoted_does_not_hide_the_others(self):
        site, target = self.site, self.enterContext(Site(flags=["--store-flag=--raft.max-entry=64KiB"]))
        for name, size, code in ("large", 100_000, 1), ("small", 1, 0):
            site.cli("keyspace", "create", name)
            site.cli("--keyspace", name, *TXN, "kv", "put", "k", "-", stdin="v" * size)
            site.cli("mirror", "--to", target.pd, "--keyspace", name, "--once", code=code)
        ended = target.run("--json", "mirror", "promote", code=1)
        result = json.loads(ended.stdout)
        self.assertEqual([[one["source"].split("-")[1] for one in result[part]] for part in ("promoted", "failed")],
                         [["small"], ["large"]])
        self.assertIn("--forget", ended.stderr)
        self.assertRegex(site.run("mirror", "--help").stdout, r"--to [^-]*required")

    def test_a_promotion_names_the_keyspaces_that_are_older(self):
        site, target = self.site, self.target
        for name in "gone", "again", "both":
            site.cli("keyspace", "create", name)
            site.cli("--keyspace", name, *TXN, "kv", "put", "old", "1")
        site.cli(*self.mirror, "--once")
        for name in "gone", "again", "both":
            site.cli("keyspace", "delete", name, "--yes", "--no-wait")
        site.cli(*self.mirror, "--once")
        self.assertIn("keyspace both was deleted or archived", target.run("status", code=None).stdout)
        target.cli("keyspace", "delete", "both", "--yes", "--no-wait")
        site.cli("keyspace", "create", "again")
        site.cli(*self.mirror, "--once", code=1)
        text = target.run("mirror", "promote", code=1).stdout
        for name in "gone", "again":
            self.assertRegex(text, f"but keyspace {name} .* stays as of 2")
        self.assertNotRegex(text, "all commits|--replace|both")

    def test_a_copy_that_a_promotion_interrupts_can_be_opened_without_the_source(self):
        site, target = self.site, self.enterContext(Site(flags=["--store-flag=--raft.max-entry=64KiB"]))
        site.cli(*TXN, "kv", "put", "k", "-", stdin="v" * 100_000)
        site.cli("mirror", "--to", target.pd, "--once", code=1)
        self.assertIn("--forget", target.cli("mirror", "promote", code=1))
        self.assertRegex(target.run("status", code=UNHEALTHY).stdout, "incomplete; .*mirror --forget")
        target.cli("mirror", "--forget")
        target.cli(*TXN, "kv", "put", "k", "own")

    def test_a_huge_commit_is_whole_or_absent_also_after_a_kill(self):
        site, target, rows = self.site, self.target, 800
        site.cli(*self.mirror, "--once")
        site.run("txn", stdin="begin\n" + "".join(f"put big/{i} {'v' * 100_000}\n" for i in range(rows)) + "commit\n")
        job = self.job(*self.mirror)
        await_that("it is being written", lambda: job.lines and target.cli("lock", "list", "--limit", 1)["locks"]
                   or target.checksum(*TXN)[0])
        job.end(signal.SIGKILL)
        self.assertIn(target.checksum(*TXN)[0], (0, rows))
        site.cli(*self.mirror, "--once")
        self.assertEqual(target.checksum(*TXN), site.checksum(*TXN))


class OldSourceTest(unittest.TestCase):
    """Only one of the two clusters takes writes."""

    SETS = [[], TXN, PLAIN, ["--keyspace", "hashed"], ["--keyspace", "shop", *TXN]]

    def setUp(self) -> None:
        self.site, self.target = self.enterContext(Site()), self.enterContext(Site())
        self.mirror, self.back = ["mirror", "--to", self.target.pd], ["mirror", "--to", self.site.pd]
        self.site.cli("keyspace", "create", "hashed", "--partitioning", "hash", "--arcs", 4)
        self.site.cli("keyspace", "create", "shop")
        self.assert_open(self.site, "first")

    def assert_open(self, site: Site, value: str) -> None:
        for keys in self.SETS:
            site.cli(*keys, "kv", "put", "k", value)

    def assert_closed(self, site: Site, value: str) -> None:
        for keys in self.SETS:
            self.assertIn("was promoted", site.cli(*keys, "kv", "put", "k", "lost", code=1))
            self.assertEqual(site.cli(*keys, "kv", "get", "k")["value"], value)

    def kill_source(self) -> None:
        for server in self.site.servers.values():
            server.kill()

    def test_planned_switches_there_and_back(self) -> None:
        old, new, value = self.site, self.target, "first"
        for later in "second", "third", "fourth":
            old.cli("mirror", "--to", new.pd, "--replace", "--yes", "--once")
            self.assertTrue(new.cli("mirror", "promote")["promoted"][0]["source_refuses_writes"])
            self.assert_closed(old, value)
            await_that("status says so", lambda: "closed to writes since the promotion" in old.run("status", code=None).stdout)
            self.assertIn("was replaced by", old.cli("mirror", "promote", code=1))
            # Neither a repetition nor a mirror's service that is restarted may close the new cluster.
            new.cli("mirror", "promote", code=1)
            for source, target in (old, new), (new, old):
                source.cli("mirror", "--to", target.pd, "--once", code=1)
            self.assert_open(new, later)
            old, new, value = new, old, later

    def test_a_source_that_was_lost_is_closed_by_any_of_the_commands(self) -> None:
        site, target = self.site, self.target
        site.cli(*self.mirror, "--once", "--keyspace", "shop")
        site.cli(*self.mirror, "--once", "--keyspace", "hashed")
        job = Job(site, self.addCleanup, *self.mirror, "--keyspace", "DEFAULT", "--timeout", 3)
        job.reach(site.now())
        self.kill_source()
        self.assertEqual(target.run("--timeout", 3, "mirror", "promote").stderr.count("may still take writes"), 3)
        site.start()
        self.assertIn("refuses writes now", job.end()[1])
        site.cli("--keyspace", "shop", *TXN, "kv", "put", "k", "first")
        self.assertIn("refuses writes now", site.run(*self.mirror, "--keyspace", "shop", code=1).stderr)
        site.cli("--keyspace", "hashed", "kv", "put", "k", "first")
        self.assertIn("refuses writes now", target.run("mirror", "promote", "--keyspace", "hashed", code=1).stderr)
        site.cli(*PLAIN, "kv", "put", "k", "not covered")
        for keys in self.SETS:
            if keys != PLAIN:
                self.assertIn("was promoted", site.cli(*keys, "kv", "put", "k", "lost", code=1))

        # The way back may be one mirror of everything.
        self.assert_open(target, "second")
        target.cli(*self.back, "--replace", "--yes", "--once")
        site.cli("mirror", "promote")
        self.assert_closed(target, "second")
        self.assert_open(site, "third")

    def test_a_source_that_is_opened_again_stays_open(self) -> None:
        site, target = self.site, self.target
        site.cli(*self.mirror, "--once")
        target.cli("mirror", "promote")
        await_that("PD knows the fences", lambda: site.run("status", code=None).returncode == UNHEALTHY)
        site.cli("mirror", "--forget")
        self.assertIn("left as it is", site.run(*self.mirror, code=1).stderr)
        self.assertIn("left as it is", target.run("mirror", "promote", code=1).stderr)
        self.assert_open(site, "second")

    def test_a_drill_leaves_the_source_alone(self) -> None:
        site, target = self.site, self.target
        job = Job(site, self.addCleanup, *self.mirror)
        job.reach(site.now())
        site.cli(*self.mirror, "--forget")
        job.end()
        self.assert_open(target, "drill")
        self.assert_open(site, "second")
        site.cli(*self.mirror, "--replace", "--yes", "--once")
        self.assertEqual(target.checksum(), site.checksum())


class DrillTest(unittest.TestCase):
    """The steps of docs/operating/standby.md."""

    def check(self, site):
        rows = site.cli(*TXN, "kv", "scan", "--prefix", "account/")["rows"]
        self.assertEqual(sum(int(row["value"]) for row in rows), 200)
        self.assertEqual(site.cli("sql", "PRAGMA integrity_check")["rows"], [["ok"]])
        self.assertEqual(site.cli("sql", "SELECT sum(x) FROM t INDEXED BY i")["rows"], [[0]])

    @staticmethod
    def work(site, step, code=0):
        transfer = f"begin\nput account/a {step}\nput account/z {200 - step}\ncommit\n"
        site.run("--timeout", 2, "txn", stdin=transfer, code=code)
        site.run("--timeout", 2, "sql", f"INSERT INTO t VALUES ({step}), ({-step})", code=code)

    @staticmethod
    def to(site):
        files = ("ca", "ca.pem"), ("cert", "admin.pem"), ("key", "admin-key.pem")
        return ["--to", site.pd, *(f"--to-tls-{option}={site.certs / name}" for option, name in files)]

    def test_the_source_is_lost_under_load_and_comes_back_with_tls(self):
        main_site, standby = self.enterContext(Site(tls=True)), self.enterContext(Site(tls=True))
        main_site.cli(*TXN, "region", "split", "account/m")
        main_site.cli("sql", "CREATE TABLE t(x); CREATE INDEX i ON t(x)")
        self.work(main_site, 0)
        job, stop = Job(main_site, self.addCleanup, "mirror", *self.to(standby)), threading.Event()

        def write():
            for step in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                self.work(main_site, step, code=None)
        (writer := threading.Thread(target=write)).start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        for _ in range(3):
            job.reach(main_site.now())
            self.check(standby)
        self.assertTrue(writer.is_alive())
        for server in main_site.servers.values():
            server.kill()
        job.end(signal.SIGKILL)
        stop.set()
        writer.join()
        standby.cli("mirror", "promote")
        self.check(standby)
        self.work(standby, 77)

        main_site.start()
        self.assertIn("--replace", standby.cli("mirror", *self.to(main_site), "--once", code=1))
        standby.cli("mirror", *self.to(main_site), "--replace", "--yes", "--once")
        self.assertEqual(main_site.feeds(), {})
        main_site.cli("mirror", "promote")
        self.check(main_site)
        self.assertEqual(main_site.checksum(*TXN), standby.checksum(*TXN))
        # The standby has another authority, so the promotion could not close it.
        main_site.cli("mirror", *self.to(standby), "--forget")
        main_site.cli("mirror", *self.to(standby), "--replace", "--yes", "--once")
        self.work(main_site, 78)
        self.assertIn("mirror promote", standby.cli("sql", "DELETE FROM t", code=1))

        # In a second round, the first cluster still refuses the mirror that it has shut out.
        standby.cli("mirror", "promote")
        self.work(standby, 79)
        back = ["mirror", *self.to(main_site)]
        self.assertIn("--forget", standby.cli(*back, "--replace", "--yes", "--once", code=1))
        main_site.cli("mirror", "promote", code=1)
        standby.cli(*back, "--forget")
        standby.cli(*back, "--replace", "--yes", "--once")
        main_site.cli("mirror", "promote")
        self.check(main_site)
        self.assertEqual(main_site.checksum(*TXN), standby.checksum(*TXN))


if __name__ == "__main__":
    main()
