#!/usr/bin/env python3
"""Watchers that move to a cluster which lacks commits that they have seen."""
import contextlib
import http.client
import pathlib
import shutil
import signal
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import PATIENCE, await_that, main  # noqa: E402
from sites import EVENTS, PLAIN, TXN, Job, Site  # noqa: E402


def revision(site):
    return site.cli(*TXN, "watch", "--until", "now")["revision"]


def resume(site, keys, after, code=0):
    return site.cli(*keys, "watch", "--after", after, "--until", "now", code=code)


class WatchersTest(unittest.TestCase):
    def setUp(self):
        self.site = self.enterContext(Site())
        self.site.cli("keyspace", "create", "events", "--history")

    def assert_refused(self, site, after, reason):
        for keys in TXN, EVENTS, PLAIN:
            self.assertIn(reason, resume(site, keys, after, code=1))
            resume(site, keys, revision(site))
        self.assertIn(reason, site.cli("feed", "create", "moved", "--after", after, code=1))
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.serve().port, timeout=PATIENCE)) as web:
            web.request("GET", "/watch/txn?contents", headers={"Last-Event-ID": after})
            self.assertEqual(web.getresponse().status, 410)

    def test_a_new_cluster_at_the_same_addresses(self):
        site = self.site
        last = revision(site)
        running = Job(site, self.addCleanup, *TXN, "watch")
        running.reach(1)
        site.stop()
        shutil.rmtree(site.data)
        site.start()
        site.cli("keyspace", "create", "events", "--history")
        self.assert_refused(site, last, "older than this cluster")
        resume(site, TXN, "2m ago")
        code, errors = running.end()
        self.assertNotEqual(code, 0)
        self.assertIn("cluster", errors)

    def test_a_restore_into_a_cluster_that_was_waiting(self):
        site, target, folder = self.site, self.enterContext(Site()), self.site.directory / "b"
        site.cli("backup", "create", folder)
        target.cli("feed", "create", "own")
        last = revision(site)
        site.cli("restore", folder)
        resume(site, EVENTS, last)
        target.cli("restore", folder, *EVENTS)
        self.assertIn("from another cluster", resume(target, EVENTS, last, code=1))
        self.assertIn("is from another cluster", resume(target, TXN, last, code=1))
        resume(target, TXN, (int(last) >> 18 << 18) + 1)
        target.cli("restore", folder)
        self.assert_refused(target, last, "from another cluster")
        target.cli(*TXN, "watch", "--feed", "own", "--until", "now")

    def test_a_promoted_standby(self):
        site, target = self.site, self.enterContext(Site())
        site.cli("mirror", "--to", target.pd, "--once")
        site.cli(*TXN, "kv", "put", "lost", "1")
        last = revision(site)
        await_that("the standby's timestamps have passed it", lambda: int(revision(target)) > int(last))
        target.cli("mirror", "promote")
        self.assert_refused(target, last, "from another cluster")

    def positions(self, site: Site) -> list[str]:
        """One from each place where a reader can get it."""
        found = [revision(site), site.cli("feed", "create", "reader")["revision"]]
        site.cli(*TXN, "kv", "put", "seen", "1")
        site.cli(*TXN, "watch", "--prefix", "none", "--feed", "reader", "--until", "now")
        found.append(str(site.feeds()["reader"]))
        found.append(site.cli(*TXN, "watch", "--prefix", "none", "--after", found[0], "--until", "0s ago")["revision"])
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.serve().port, timeout=PATIENCE)) as web:
            web.request("GET", f"/watch/txn?after={found[0]}")
            found.append(next(line for line in web.getresponse() if line.startswith(b"id: "))[4:].decode().strip())
        return found

    def test_a_position_is_refused_by_any_other_cluster(self) -> None:
        site, other = self.site, self.enterContext(Site())
        other.cli("keyspace", "create", "events", "--history")
        positions = self.positions(site)
        self.assert_refused(other, positions[0], "is from another cluster")
        for position in positions:
            self.assertIn("is from another cluster", resume(other, TXN, position, code=1))
            site.cli(*TXN, "watch", "--prefix", "none", "--after", position, "--until", "now")
        other.cli(*TXN, "watch", "--contents", "--after", positions[0], "--until", "now")

    def test_a_named_feed_cannot_move_before_the_promotion(self) -> None:
        site, target = self.site, self.enterContext(Site())
        site.cli("mirror", "--to", target.pd, "--once")
        last = revision(site)
        commit = (int(last) >> 18 << 18) + 1
        for after in last, commit:
            self.assertIn("from another cluster", target.cli("feed", "create", "moved", "--after", after, code=1))
        target.cli("feed", "create", "own", "--after", revision(target))
        site.cli("feed", "create", "old", "--after", commit)

    def test_regions_that_have_lost_their_majority(self):
        site, standby = self.enterContext(Site(stores=3)), self.site
        site.cli("keyspace", "create", "events", "--history")
        site.cli(*TXN, "kv", "put", "k", "1")
        mirror = ["mirror", "--to", standby.pd, "--once"]
        replacing = Job(site, self.addCleanup, *mirror[:-1], "--replace", "--yes")
        replacing.reach(site.now())
        log = Job(site, self.addCleanup, "backup", "log", site.directory / "b")
        first = log.reach(site.now())["log"]
        last = revision(site)
        lost = dict(list(site.stores_by_id().items())[1:])
        for store in lost.values():
            store.kill()
        recover = ["recover", "--lost-stores", ",".join(map(str, lost)), "--apply", "--yes"]
        await_that("the regions are recovered", lambda: site.run(*recover, code=None).returncode == 0)
        for keys in TXN, EVENTS, PLAIN:
            self.assertIn("flotilla recover", resume(site, keys, last, code=1))
        self.assertNotEqual(log.reach(site.now())["log"], first)
        site.cli(*TXN, "kv", "delete", "k")
        await_that("the mirror reports the loss", lambda: "lost changes" in standby.run("status", code=None).stdout)
        replacing.end(signal.SIGKILL)
        self.assertIn("lost changes", site.cli(*mirror, code=1))
        standby.cli(*TXN, "kv", "get", "k")
        site.cli(*mirror, "--replace", "--yes")
        self.assertEqual(standby.checksum(*TXN)[0], 0)

    def test_a_keyspace_that_a_recovery_of_pd_may_have_lost(self):
        site = self.enterContext(Site(pds=3))
        last = revision(site)
        for member in site.pds[1:]:
            member.kill()
        await_that("PD is recovered", lambda: site.run("pd", "recover", "--apply", "--yes", code=None).returncode == 0)
        site.cli("keyspace", "create", "events", "--history")
        self.assertIn("created again", resume(site, EVENTS, last, code=1))
        resume(site, TXN, last)


if __name__ == "__main__":
    main()
