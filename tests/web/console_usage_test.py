#!/usr/bin/env python3
"""The console's pages that follow a load: usage with a quota, the heat map, and the servers."""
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

    def test_the_heat_map_finds_the_busy_range_and_a_server_that_stops_is_named(self):
        self.cluster = cluster = self.enterContext(ConsoleCluster())
        cluster.cli("region", "split", "a", "busy", "c", "d")
        cluster.cli("keyspace", "create", "idle")
        cluster.load("--keys", "200", "--rate", "600", "--key-prefix", "busy")
        page = self.view("heat")
        page.until(lambda: "busy" in "".join(page.texts("[aria-label='Busiest ranges'] tbody td")[:1]), "the busy range is first")
        page.wait("document.querySelector('canvas').getContext('2d').getImageData(0, 0, 999, 99).data.some(byte => byte > 0)")
        # The map does not show the time before the first sample as idle.
        page.wait("""import('./console/api.js').then((api) => api.request('GET', 'api/heat')).then(({columns, column_ms: step}) =>
            document.querySelector('canvas').width <= 1 + (columns.at(-1).at_ms - columns[0].at_ms) / step)""")
        bands = ["DEFAULT", "idle", "DEFAULT (txn)", "idle (txn)"]
        page.until(lambda: page.texts(".heat .labels .band") == bands, "a band for each key set, and none for a gap")
        screenshots(page, "heat-under-load")
        page = self.view("servers")
        page.wait_text("[data-key='store 1']", "iB budget")
        links = page.eval("""import('./console/servers.js').then(({withRegionLinks}) =>
            withRegionLinks('Get took 2 s, region 47: 2 s in subregion 3').map((part) => part.hash || part))""")
        self.assertEqual(links, ["Get took 2 s, ", "region ", "#/region/47", ": 2 s in subregion 3"])
        cluster.stores_by_id()[1].kill()
        page.wait_text("[data-key='store 1'] .badge.bad[title*='not reachable']", "no answer")
        page.wait_text("[aria-label='Slowest requests']", "lacks the requests of store 1.")
        screenshots(page, "servers-under-load")
        page = self.view("encryption")
        page.wait_text("main", "No server encrypts")
        self.assertNotIn("retire", page.text("main"))

    def test_the_theme_follows_the_system_until_one_is_chosen(self):
        self.cluster = self.enterContext(ConsoleCluster())
        page = self.view("ring", dark=True)
        is_dark = "document.querySelector('canvas').getContext('2d').getImageData(0, 0, 1, 1).data[0] < 60"
        page.wait(f"getComputedStyle(document.body).colorScheme === 'dark' && {is_dark}")
        page.click("#theme")
        page.wait(f"!({is_dark})")
        page.reload()
        page.wait("getComputedStyle(document.body).colorScheme === 'light'")

    def test_a_sample_without_neighbours_is_a_dot(self):
        self.cluster = self.enterContext(ConsoleCluster())
        dots = self.view("usage").eval("""import('./console/chart.js').then(({loadCharts}) => {
            const samples = [1, 1, null, 1, null].map((p99, i) => [6000 * (i + 1), 0, 0, null, p99, null, null, 0, 0]);
            return [...loadCharts(() => {})(samples).querySelectorAll('.dots')]
                .filter((path) => path instanceof SVGPathElement).map((path) => path.getAttribute('d')).join('');
        })""")
        self.assertEqual(dots, "M900.0 0.0h0")


if __name__ == "__main__":
    browser.main()
