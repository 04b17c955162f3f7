#!/usr/bin/env python3
"""The console's page for usage, with a keyspace that runs into its quota."""
import browser
from console_cluster import ConsoleCluster
from console_page import ClusterCase, screenshots


class UsageTest(ClusterCase):
    def test_the_page_follows_sizes_requests_and_quotas(self):
        self.cluster = cluster = self.enterContext(ConsoleCluster())
        cluster.cli("keyspace", "create", "orders")
        page = self.view("usage")
        page.wait_text("[aria-label=Keyspaces] [data-key=orders]", "0 B")
        cluster.cli("quota", "set", "orders", "--size", "100KiB", "--requests", "2000/s")
        cluster.load("--keyspace", "orders", "--keys", "2000", "--rate", "200")
        page.wait_text("[data-key=orders] .badge.bad", "full")
        page.wait_text("[data-key=orders]", "2,000/s")
        page.until(lambda: page.texts("[data-key=orders] td")[4] != "0", "a rate of requests")
        for width in (1280, 375):
            page.resize(width, 800)
            self.assertLessEqual(page.eval("document.documentElement.scrollWidth"), width)
            screenshots(page, "usage")


if __name__ == "__main__":
    browser.main()
