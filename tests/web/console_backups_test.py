#!/usr/bin/env python3
"""The console's page for backups, from a cluster without any to one with schedules, a feed and a failure."""
import shutil

import browser
from console_cluster import ConsoleCluster
from console_page import ClusterCase, screenshots

MARKUP = "<img src=x onerror=alert(1)>"


class BackupsTest(ClusterCase):
    def test_the_page_follows_schedules_and_feeds(self):
        self.cluster = cluster = self.enterContext(ConsoleCluster())
        page = self.view("backups")
        page.wait_text("[aria-label='Last backup']", "no backup yet")
        page.wait_text("[aria-label=Schedules] code", "flotilla backup schedule set")
        screenshots(page, "backups-none")

        cluster.cli("kv", "put", "a", "1")
        cluster.cli("feed", "create", "indexer")
        cluster.cli("backup", "schedule", "set", cluster.directory / MARKUP, "--name", "nightly", "--keep", 3)
        page.wait_text("[data-key=nightly] .badge.ok", "on time")
        self.assertEqual(page.texts("[data-key=nightly] td")[2:6], [str(cluster.directory / MARKUP), "all", "24 h", "3"])
        page.wait_text("[data-key=Location]", MARKUP)
        self.assertIn(page.text("[data-key=Id] dd"), str(cluster.cli("backup", "list", cluster.directory / MARKUP)))
        page.wait_text("[aria-label^=Feeds] [data-key=indexer]", "indexer")

        lost = cluster.directory / "lost"
        cluster.cli("--keyspace", "DEFAULT", "backup", "schedule", "set", lost / "backups", "--name", "often", "--every", "1s")
        # A backup under way may create the directory again.
        page.until(lambda: shutil.rmtree(lost, ignore_errors=True) or page.texts("[data-key=often] .badge.bad"), "a failure")
        page.wait_text("[aria-label=Schedules] .note.bad", "Schedule often has failed on PD member")
        self.assertEqual(page.texts("main img"), [])
        for width in (1280, 375):
            page.resize(width, 800)
            self.assertLessEqual(page.eval("document.documentElement.scrollWidth"), width)
            screenshots(page, "backups")


if __name__ == "__main__":
    browser.main()
