#!/usr/bin/env python3
"""`flotilla backup` and `flotilla restore` between real clusters. "failure N" in a name is a line of the table in
docs/internals/backup_internals.md. FLOTILLA_KILLS sets the number of random kills."""
import collections
import itertools
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import threading
import time
import unittest

from fake_s3 import FakeS3

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1]))
from harness import Cluster, await_that, main, transcript  # noqa: E402

ROWS = 5000
SETS = [[], ["--transactional"], ["--keyspace", "hashed"], ["--keyspace", "carts"], ["--api-version", 1, "--transactional"]]
NOT_FOUND, MISMATCH = 3, 8


class BackupCluster(Cluster):
    def prepare(self):
        # Otherwise the small regions of these tests would merge.
        self.cli("config", "set", "schedule.merge-regions=false")


def write_rows(directory):
    draw, path = random.Random(1), directory / "rows.tsv"
    path.write_text("".join(f"k/{i}\t{draw.randbytes(i % 200).hex()}-\n" for i in range(ROWS)))
    return path


def setUpModule():
    """Starts the backup of StallTest, so that the 20 seconds until it gives a request up pass during the other tests."""
    s3, StallTest.faults = FakeS3(), iter(["stall"])
    unittest.addModuleCleanup(s3.close)
    s3.fault = lambda method, path: next(StallTest.faults, None) if path.endswith(".rows") else None
    # It has a cluster of its own, because the other tests expect no GC barrier but theirs.
    cluster = unittest.enterModuleContext(Cluster(variables=s3.variables))
    cluster.cli("kv", "load", write_rows(cluster.directory))
    StallTest.backup = cluster.spawn("--json", "backup", "create", "s3://bucket/stalled", "--keyspace", "DEFAULT",
                                     stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


class BackupCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.s3 = FakeS3()
        cls.addClassCleanup(cls.s3.close)
        cls.old = old = cls.enterClassContext(BackupCluster(stores=3, variables=cls.s3.variables))
        old.cli("keyspace", "create", "hashed", "--partitioning", "hash", "--arcs", 8)
        old.cli("keyspace", "create", "carts", "--group-separator", "/")
        old.cli("region", "split", "k/2", "k/3", "k/4")
        cls.rows = write_rows(old.directory)
        for options in SETS:
            old.cli(*options, "kv", "load", cls.rows)
        cls.names = (f"n{i}" for i in itertools.count())

    def setUp(self):
        self.s3.heal()
        self.name = next(self.names)
        self.folder = self.old.directory / self.name
        self.bucket = f"s3://bucket/a b+é/{self.name}"

    def start(self, *words):
        return self.old.spawn("--json", *words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True)

    def cli(self, *words, code=0, cluster=None, **variables):
        return (cluster or self.old).cli(*words, code=code, variables=variables)

    def checksum(self, *options, cluster=None):
        result = self.cli(*options, "kv", "checksum", "--no-hints", cluster=cluster)
        return result["keys"], result["checksum"]

    def keyspace(self, *options):
        """A keyspace of this test with all rows."""
        self.cli("keyspace", "create", self.name, *options)
        self.cli("--keyspace", self.name, "region", "split", "k/2", "k/3", "k/4")
        self.cli("--keyspace", self.name, "kv", "load", self.rows)
        return ["--keyspace", self.name]

    def barriers(self):
        return [word for word in json.dumps(self.cli("gc", "barrier", "list")).split('"') if word.startswith("backup-")]

    def interrupt(self, method, number, *words):
        """Sends the signal `number` to a command when it handles its second file of rows."""
        arrived, may_pass, count = threading.Event(), threading.Event(), itertools.count()

        def hold(its_method, path):
            if its_method == method and path.endswith(".rows") and next(count) == 1:
                arrived.set()
                may_pass.wait()
        self.s3.fault = hold
        with self.start(*words, "--concurrency", 1) as process:
            self.assertTrue(arrived.wait(120))
            process.send_signal(number)
            may_pass.set()
            return "".join(process.communicate())


class BackupTest(BackupCase):
    def test_a_cluster_of_another_size_gets_everything_as_of_one_moment(self):
        self.cli("sql", "CREATE TABLE t(x); CREATE INDEX i ON t(x); INSERT INTO t VALUES (1), (2)")
        self.cli("kv", "put", "lease", "1", "--ttl", "10h")
        self.cli("keyspace", "create", "bank")
        bank = ["--keyspace", "bank", "--transactional"]
        self.cli(*bank, "region", "split", "c", "e")
        self.cli(*bank, "kv", "put", "b", 0)
        stop, moved = threading.Event(), threading.Event()

        def move():
            for i in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                self.old.run(*bank, "txn", stdin=f"put a {i}\nput d {i}\nput f {-2 * i}\ncommit\n")
                moved.set()
        mover = threading.Thread(target=move)
        mover.start()
        try:
            self.assertTrue(moved.wait(60))
            made = self.cli("backup", "create", self.bucket)
        finally:
            stop.set()
            mover.join()
        self.assertEqual((made["left_out"], self.barriers()), ([], []))
        new = self.enterContext(BackupCluster(variables=self.s3.variables))
        self.assertEqual(self.cli("restore", self.bucket, cluster=new)["keys"], made["keys"])
        for options in SETS:
            self.assertEqual(self.checksum(*options, cluster=new), self.checksum(*options), options)
        listed = {one["keyspace"]: one["checksum"] for one in made["sets"] if not one["transactional"]}
        self.assertEqual(listed["hashed"], self.checksum("--keyspace", "hashed")[1])
        self.assertEqual(new.cli(*bank, "query", "--count", "--sum", "value")["rows"], [[4, 0]])
        self.assertIn('"ok"', json.dumps(new.cli("sql", "PRAGMA integrity_check")))
        self.assertAlmostEqual(new.cli("kv", "ttl", "lease")["ttl_seconds"], 36000, delta=900)
        self.assertIn("--replace", self.cli("restore", self.bucket, cluster=new, code=1))

    def test_the_examples_of_the_manual(self):
        page = (transcript.DOCS / "operating/backup.md").read_text()
        self.assertEqual(transcript.check(self, page, self.old.directory, **self.old.shell_variables()), 10)

    def test_a_backup_of_format_1_is_restored(self):
        words = ["restore", HERE / "format1", "--key-file", HERE / "format1/key", "--keyspace", "shop", "--as", self.name]
        self.assertEqual(self.cli(*words)["keys"], 3)
        self.assertEqual(self.cli("--keyspace", self.name, "kv", "get", "a")["value"], "changed")
        self.assertEqual(self.cli("--keyspace", self.name, "--transactional", "kv", "get", "t")["value"], "one")

    def test_a_prefix_is_replaced_and_its_neighbours_stay(self):
        for keys in self.keyspace(), ["--keyspace", "hashed"]:
            self.cli("backup", "create", self.folder, *keys)
            before = self.checksum(*keys)
            self.cli(*keys, "kv", "delete", "k/31")
            self.cli(*keys, "kv", "put", "k/3 new", "x")
            self.cli(*keys, "kv", "put", "later", "x")
            words = ["restore", self.folder, *keys, "--prefix", "k/3"]
            self.assertIn("nothing was restored", self.cli(*words, code=1))
            self.assertIn("--yes", self.cli(*words, "--replace", code=1))
            self.assertEqual(self.cli(*words, "--replace", "--yes")["keys"], 1111)
            self.assertEqual(self.cli(*keys, "kv", "get", "later")["value"], "x")
            self.cli(*keys, "kv", "delete", "later")
            self.assertEqual(self.checksum(*keys), before)

    def test_failure_5_an_increment_has_changes_and_range_deletions_and_is_small(self):
        keys = self.keyspace()
        self.cli(*keys, "--transactional", "kv", "load", self.rows)
        full = self.cli("backup", "create", self.folder, *keys, "--incremental")
        for kind in [], ["--transactional"]:
            self.cli(*keys, *kind, "kv", "delete", "--prefix", "k/12", "--yes")
            self.cli(*keys, *kind, "kv", "put", "k/4000", "changed")
        self.cli(*keys, "region", "split", "k/15")
        more = self.cli("backup", "create", self.folder, *keys, "--incremental")
        self.assertEqual((full["needs"], more["needs"]), ([], [full["id"]]))
        self.assertLess(more["stored_bytes"], full["stored_bytes"] / 100)
        self.cli("restore", self.folder, *keys, "--as", "increment")
        for kind in [], ["--transactional"]:
            self.assertEqual(self.checksum("--keyspace", "increment", *kind), self.checksum(*keys, *kind))
        self.assertIn("delete that one first", self.cli("backup", "delete", self.folder, full["id"], "--yes", code=1))
        for one in more, full:
            self.cli("backup", "delete", self.folder, one["id"], "--yes")
        self.assertEqual(os.listdir(self.folder), [])

    def test_failure_4_keys_that_expire_are_left_out_and_counted(self):
        self.cli("keyspace", "create", self.name)
        keys = ["--keyspace", self.name]
        self.cli(*keys, "kv", "put", "stays", "1")

        def is_backed_up_in_time():
            self.cli(*keys, "kv", "put", "expires", "1", "--ttl", 2)
            return self.cli("backup", "create", self.folder, *keys)["keys"] == 2
        await_that("a backup has the key", is_backed_up_in_time)
        await_that("the key expires", lambda: self.checksum(*keys)[0] != 2)
        self.cli("backup", "verify", self.folder)
        result = self.cli("restore", self.folder, *keys, "--as", "expired")
        self.assertEqual((result["keys"], result["expired"]), (1, 1))

    def test_a_damaged_backup_replaces_nothing(self):
        keys = self.keyspace()
        self.cli("backup", "create", self.folder, *keys)
        self.cli(*keys, "kv", "put", "later", "x")
        before, file = self.checksum(*keys), next(self.folder.glob("*/*.rows"))
        whole = file.read_bytes()
        for damaged in whole[:-1], whole[:-1] + bytes([whole[-1] ^ 1]), None:
            file.write_bytes(damaged) if damaged else file.unlink()
            self.assertIn(file.name, self.cli("backup", "verify", self.folder, code=MISMATCH))
            self.assertIn(file.name, self.cli("restore", self.folder, *keys, "--replace", "--yes", code=MISMATCH))
            self.assertEqual(self.checksum(*keys), before)

    def test_an_increment_stores_the_rows_of_a_damaged_file_again(self):
        keys = self.keyspace()
        self.cli("backup", "create", self.folder, *keys)
        rotten, missing, *_ = self.folder.glob("*/*.rows")
        rotten.write_bytes(bytes(rotten.stat().st_size))
        missing.unlink()
        said = self.old.run("backup", "create", self.folder, *keys, "--incremental").stderr
        self.assertTrue(rotten.name in said and missing.name in said, said)
        self.assertEqual(self.cli("backup", "verify", self.folder)["keys"], ROWS)

    def test_a_restore_guesses_no_cluster_and_blocks_no_neighbours(self):
        other, plain = self.enterContext(BackupCluster()), ["--api-version", 1, "--transactional", "kv"]
        own = self.cli("backup", "create", self.folder, "--keyspace", "DEFAULT")
        self.assertEqual(other.cli("backup", "create", self.folder, "--incremental")["needs"], [])
        self.assertIn(f"of cluster {own['cluster_id']}", other.run("backup", "list", self.folder).stdout)
        for command in ["restore"], ["backup", "verify"]:
            self.assertIn(f"--cluster {own['cluster_id']}, whose newest backup is {own['id']}",
                          other.cli(*command, self.folder, code=1))
        files = {path: path.read_bytes() for path in self.folder.glob("*/*.rows")}
        for path, data in files.items():
            path.write_bytes(bytes(len(data)))
        restore = ["restore", self.folder, "--cluster", own["cluster_id"]]
        self.assertIn("stay unavailable", other.cli(*restore, code=MISMATCH))
        for key in "meta", "table", "zone":
            other.cli(*plain, "put", key, "beside the fences")
        for path, data in files.items():
            path.write_bytes(data)
        restored = other.cli(*restore)
        self.assertEqual(restored["id"], own["id"])
        self.assertEqual(restored["left_out"], ["all but keyspace DEFAULT, which alone was backed up"])

    def test_status_shows_a_restore_that_has_stopped_and_it_ends_without_its_backup(self):
        keys = self.keyspace()
        self.cli("backup", "create", self.bucket, *keys)
        copy = ["--keyspace", self.name + "_copy"]
        self.interrupt("GET", signal.SIGKILL, "restore", self.bucket, *keys, "--as", copy[1])
        await_that("status names it", lambda: "restore --cancel" in self.old.run("status", code=None).stdout)
        self.s3.heal()
        self.assertIn("needs no backup", self.cli("restore", self.folder, "--cancel", code=NOT_FOUND))
        self.assertEqual([one["ranges"] for one in self.cli("restore", "--cancel")["restores"]], ["empty"])
        self.assertNotIn("restore", self.old.run("status", code=None).stdout)
        self.assertEqual(self.checksum(*copy)[0], 0)
        self.cli("restore", "--cancel", code=NOT_FOUND)

    def test_a_restore_that_a_row_would_stop_touches_nothing(self):
        keys = self.keyspace()
        self.old.cli(*keys, "kv", "put", "large", "-", stdin="v" * 100_000)
        self.cli("backup", "create", self.folder, *keys)
        small = self.enterContext(Cluster(flags=["--store-flag=--raft.max-entry=64KiB"]))
        self.assertIn("raft.max-entry, which is 65536", small.cli("restore", self.folder, code=1))
        self.assertNotIn(self.name, [one["name"] for one in small.cli("keyspace", "list")["keyspaces"]])
        self.assertEqual(small.cli("restore", self.folder, *keys, "--prefix", "k/")["keys"], ROWS)

    def test_settings_are_restored_on_request_and_rules_follow_their_keyspace(self):
        old, new = self.enterContext(Cluster()), self.enterContext(Cluster())
        for cluster, name in (old, "shop"), (new, "first"):
            cluster.cli("keyspace", "create", name)
        old.cli("config", "set", "schedule.max-replicas=1")
        old.cli("placement", "rule", "set", "shop", "--for", "shop", "--override", "--index", 1)
        old.cli("backup", "create", self.folder)
        new.cli("restore", self.folder)
        self.assertNotIn("shop", str(new.cli("placement", "rule", "list")))
        old.cli("backup", "schedule", "set", old.directory / "nightly")
        old.cli("backup", "create", self.folder)
        applied = new.cli("restore", self.folder, "--settings")["settings"]
        self.assertEqual([text.split()[0] for text in applied], ["option", "placement", "schedule"])
        self.assertEqual(new.run("placement", "rule", "list").stdout, old.run("placement", "rule", "list").stdout)
        self.assertEqual(new.cli("restore", self.folder, "--only-settings")["settings"], [])
        self.assertIn("has no settings", new.cli("restore", HERE / "format1", "--key-file", HERE / "format1/key",
                                                 "--only-settings", code=1))

    def test_the_rule_of_a_missing_keyspace_holds_no_other_setting_up(self):
        old, new = self.enterContext(Cluster()), self.enterContext(Cluster())
        for name in "shop", "stock":
            old.cli("keyspace", "create", name, "--replicas", 1)
        old.cli("backup", "schedule", "set", old.directory / "nightly")
        old.cli("backup", "create", self.folder)
        ended = new.run("restore", self.folder, "--only-settings", code=1)
        self.assertIn("set schedule", ended.stdout)
        for name in "shop", "stock":
            self.assertIn(f"there is no keyspace {name}", ended.stderr)

    def test_an_older_backup_stands_in_for_an_unfinished_one_but_not_for_a_damaged_one(self):
        keys = self.keyspace()
        ids = [self.cli("backup", "create", self.folder, *keys)["id"] for _ in range(2)]
        unfinished = (self.folder / ids[1] / "manifest.jsonl").rename(self.folder / ids[1] / "unfinished.jsonl")
        ended = self.old.run("restore", self.folder, "--replace", "--yes")
        self.assertIn(f"backup {ids[1]} is newer than {ids[0]}", ended.stderr)
        self.assertEqual(self.cli("restore", self.folder, "--replace", "--yes")["newer_without_manifest"], ids[1:])
        unfinished.rename(unfinished.with_name("other"))
        self.assertIn("has lost its manifest", self.cli("restore", self.folder, "--replace", "--yes", code=MISMATCH))
        self.cli("restore", self.folder, ids[0], "--replace", "--yes")

    def test_the_restored_rule_of_a_keyspace_replaces_none_of_another(self):
        old, new = self.enterContext(Cluster()), self.enterContext(Cluster())
        old.cli("keyspace", "create", "shop", "--replicas", 1)
        new.cli("keyspace", "create", "other", "--replicas", 1)
        old.cli("backup", "create", self.folder, "--keyspace", "shop")
        new.cli("restore", self.folder, "--settings")
        rules = new.run("placement", "rule", "list").stdout
        self.assertEqual((rules.count("other"), rules.count("shop")), (2, 2), rules)

    def test_a_backup_has_the_transactional_keys_of_a_hashed_keyspace(self):
        sets = self.cli("backup", "create", self.folder, "--keyspace", "hashed")["sets"]
        self.assertEqual([(one["transactional"], one["keys"]) for one in sets], [(False, ROWS), (True, 0)])

    def test_errors_say_what_is_wrong(self):
        self.assertIn("does not exist", self.cli("backup", "list", self.folder, code=NOT_FOUND))
        self.assertIn("no complete backup", self.cli("restore", self.bucket, code=NOT_FOUND))
        self.assertIn("NoSuchBucket", self.cli("backup", "create", "s3://other/x", code=1))
        self.assertIn("check AWS_ACCESS_KEY_ID", self.cli("backup", "create", self.bucket, AWS_SECRET_ACCESS_KEY="x", code=1))
        self.assertIn("no complete backup", self.cli("restore", self.bucket, AWS_SESSION_TOKEN="to/ken+=", code=NOT_FOUND))
        self.assertIn("status 403", self.cli("restore", self.bucket, AWS_SESSION_TOKEN="expired", code=1))
        self.assertIn("needs the variables",
                      self.cli("backup", "list", self.bucket, AWS_ACCESS_KEY_ID="", HOME=str(self.folder), code=1))
        self.assertIn(str(self.rows), self.cli("backup", "create", self.rows, code=1))
        self.assertEqual(self.barriers(), [])
        made = self.cli("backup", "create", self.folder, "--keyspace", "carts")
        self.assertEqual(len(made["left_out"]), 2)
        self.assertIn("no keyspace hashed", self.cli("restore", self.folder, "--keyspace", "hashed", code=NOT_FOUND))
        self.assertIn("other arcs or groups", self.cli("restore", self.folder, "--keyspace", "carts", "--as", "hashed", code=1))

    def test_failure_7_errors_of_s3_are_retried(self):
        faults, attempts = itertools.cycle([503, "reset", "short body", 500, "lost answer"]), collections.Counter()

        def fail_every_other(method, path):
            attempts[method, path] += 1
            if attempts[method, path] % 2 == 1:
                return "lost answer" if method == "PUT" and "manifest" in path else next(faults)
        self.s3.fault = fail_every_other
        self.cli("backup", "create", self.bucket, "--keyspace", "hashed")
        self.cli("restore", self.bucket, "--keyspace", "hashed", "--as", self.name)
        self.assertEqual(self.checksum("--keyspace", self.name), self.checksum("--keyspace", "hashed"))

    def test_failure_2_a_backup_that_ran_out_of_space_holds_gc_until_it_is_resumed_or_deleted(self):
        keys = self.keyspace()
        self.cli(*keys, "--transactional", "kv", "put", "k", "then")
        self.s3.fault = lambda method, path: 507 if path.endswith(".rows") else None
        for _ in range(2):
            self.assertIn("--resume", self.cli("backup", "create", self.bucket, *keys, code=1))
        self.s3.heal()
        self.cli(*keys, "--transactional", "kv", "put", "k", "now")
        listed = self.cli("backup", "list", self.bucket)["backups"]
        self.assertEqual([one["state"] for one in listed], ["unfinished"] * 2)
        self.assertEqual(self.barriers(), ["backup-" + one["id"] for one in listed])
        self.assertEqual(self.cli("backup", "create", self.bucket, "--resume")["id"], listed[1]["id"])
        self.cli("backup", "delete", self.bucket, listed[0]["id"], "--yes")
        self.assertEqual(self.barriers(), [])
        self.cli("restore", self.bucket, *keys, "--as", "resumed")
        self.assertEqual(self.cli("--keyspace", "resumed", "--transactional", "kv", "get", "k")["value"], "then")

    def test_a_backup_does_not_continue_after_a_restore_of_only_raw_keys(self):
        keys = self.keyspace()
        self.cli("backup", "create", self.folder, *keys)
        self.interrupt("PUT", signal.SIGKILL, "backup", "create", self.bucket, *keys)
        self.cli(*keys, "kv", "delete", "--prefix", "k/")
        self.cli("restore", self.folder, *keys, "--prefix", "k/")
        self.assertIn("has replaced these keys", self.cli("backup", "create", self.bucket, "--resume", code=1))
        self.cli("backup", "delete", self.bucket, self.cli("backup", "list", self.bucket)["backups"][0]["id"], "--yes")

    def test_a_backup_does_not_continue_after_its_keys_were_replaced(self):
        keys = self.keyspace()
        self.cli(*keys, "--transactional", "kv", "put", "k", "v")
        self.cli("backup", "create", self.folder, *keys)
        self.interrupt("PUT", signal.SIGKILL, "backup", "create", self.bucket, *keys)
        self.cli("restore", self.folder, *keys, "--replace", "--yes")
        self.assertIn("the deletion of a range has replaced these keys",
                      self.cli("backup", "create", self.bucket, "--resume", code=1))
        self.cli("backup", "delete", self.bucket, self.cli("backup", "list", self.bucket)["backups"][0]["id"], "--yes")
        self.cli("backup", "create", self.bucket, *keys)

    def test_a_backup_does_not_continue_with_another_keyspace_of_the_same_name(self):
        keys = self.keyspace()
        self.interrupt("PUT", signal.SIGKILL, "backup", "create", self.bucket, *keys)
        self.cli("keyspace", "delete", self.name, "--yes", "--no-wait")
        self.cli("keyspace", "create", self.name)
        self.assertIn("another one has its name", self.cli("backup", "create", self.bucket, "--resume", code=NOT_FOUND))
        self.cli("backup", "delete", self.bucket, self.cli("backup", "list", self.bucket)["backups"][0]["id"], "--yes")

    def test_the_stores_sum_transactional_keys_as_the_client_does(self):
        for keys in ["--transactional"], ["--api-version", 1, "--transactional"]:
            words = [*keys, "kv", "checksum", "--prefix", "k/", "--no-hints"]
            by_stores, read = self.cli(*words), self.cli(*words, "--read")
            self.assertEqual([by_stores[name] for name in ("keys", "bytes", "checksum", "crc64_xor")],
                             [ROWS, read["bytes"], read["checksum"], read["crc64_xor"]])

    def test_plain_keys_of_api_v1_go_into_a_keyspace_or_a_cluster_with_small_entries(self):
        plain = self.enterContext(BackupCluster(flags=["--api-version", 1, "--store-flag=--raft.max-entry=64KiB"]))
        v1 = ["--api-version", 1]
        self.cli(*v1, "kv", "load", self.rows, cluster=plain)
        self.cli(*v1, "kv", "put", "r\\0\\0\\0", "like a keyspace's", cluster=plain)
        before = self.checksum(*v1, cluster=plain)
        self.cli(*v1, "backup", "create", self.folder, cluster=plain)
        self.cli(*v1, "restore", self.folder, "--replace", "--yes", cluster=plain)
        self.assertEqual(self.checksum(*v1, cluster=plain), before)
        self.assertIn("--as NAME", self.cli("restore", self.folder, code=1))
        self.cli(*v1, "restore", self.folder, "--as", self.name)
        self.assertEqual(self.checksum("--keyspace", self.name), before)

    def test_failure_3_an_interrupted_backup_has_each_key_once(self):
        keys = self.keyspace()
        for number in signal.SIGINT, signal.SIGKILL:
            self.interrupt("PUT", number, "backup", "create", self.bucket, *keys)
            self.cli(*keys, "region", "split", f"k/1{number}")
            made = self.cli("backup", "create", self.bucket, "--resume")
            self.assertEqual((made["keys"], made["sets"][0]["checksum"]), self.checksum(*keys))
        self.cli("backup", "verify", self.bucket)

    def test_failure_9_an_interrupted_restore_shows_nothing_until_it_is_continued_or_cancelled(self):
        keys = self.keyspace()
        self.cli("backup", "create", self.bucket, *keys)
        for name, ending, expected in ("continued", [], self.checksum(*keys)), ("cancelled", ["--cancel"], (0, "0" * 16)):
            words = ["restore", self.bucket, *keys, "--as", name]
            self.interrupt("GET", signal.SIGKILL, *words)
            for request in ["get", "k/1"], ["put", "z", "1"], ["scan"]:
                self.assertIn("is being restored from backup", self.cli("--keyspace", name, "kv", *request, code=1))
            self.assertIn("another restore", self.cli(*words, "--replace", "--yes", code=1))
            self.cli(*words, *ending)
            self.assertEqual(self.checksum("--keyspace", name), expected)
            self.cli(*words, "--cancel", code=NOT_FOUND)


class KillTest(BackupCase):
    def with_a_kill(self, draw, seconds, *words):
        """True if the command has succeeded all the same."""
        victim = draw.choice([None, draw.choice(list(self.old.servers.values()))])
        with self.start(*words) as process:
            try:
                process.wait(draw.uniform(0, seconds))
            except subprocess.TimeoutExpired:
                (victim or process).kill()
                if victim:
                    self.old.start()
            process.communicate()
        return process.returncode == 0

    def timed(self, *words):
        begin = time.monotonic()
        self.cli(*words)
        return time.monotonic() - begin

    def test_any_process_may_be_killed(self):
        draw = random.Random(int(os.environ.get("FLOTILLA_SEED", 1)))
        before = [self.checksum(*options) for options in SETS]
        create, restore = ["backup", "create", self.folder], ["restore", self.folder, "--replace", "--yes"]
        create_seconds, restore_seconds = self.timed(*create), self.timed(*restore)
        for _ in range(int(os.environ.get("FLOTILLA_KILLS", 6)) // 2):
            self.with_a_kill(draw, create_seconds, *create)
            newest = self.cli("backup", "list", self.folder)["backups"][-1]
            if newest["state"] == "unfinished" and "time" in newest:
                self.cli(*create, "--resume")
            for options in SETS:
                self.cli(*options, "kv", "put", "k/later", "x")
            if not self.with_a_kill(draw, restore_seconds, *restore):
                self.cli(*restore)
            self.assertEqual([self.checksum(*options) for options in SETS], before)


class StallTest(unittest.TestCase):
    def test_failure_7_a_stalled_request_is_repeated(self):
        out, err = self.backup.communicate()
        self.assertEqual((self.backup.returncode, list(self.faults)), (0, []), out + err)
        self.assertEqual(json.loads(out.splitlines()[-1])["keys"], ROWS)


if __name__ == "__main__":
    main()
