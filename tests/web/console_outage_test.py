#!/usr/bin/env python3
"""The console while two of three stores are down, and its charts and pages for stores and transactions."""
import json
import os
import pathlib
import sys
import urllib.error
import urllib.request

import browser
from console_cluster import ConsoleCluster
from console_page import ClusterCase, model, screenshots

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import await_that  # noqa: E402

MARKUP = "<img/src=x>"


class OutageTest(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ConsoleCluster(stores=3))
        cls.cluster.cli("scheduler", "pause", "balance-leader")
        cls.cluster.cli("region", "split", "g", "p")
        cls.cluster.load("--keys", "50", "--rate", "100", "--key-prefix", "load")

    def type_transaction(self, statements, *options):
        """Only at a terminal does the command keep a transaction open between its statements."""
        keyboard, terminal = os.openpty()
        txn = self.cluster.spawn("--json", *options, "txn", stdin=terminal, stdout=terminal, stderr=terminal)
        for cleanup in (lambda: os.close(keyboard), lambda: os.close(terminal), txn.wait, txn.kill):
            self.addCleanup(cleanup)
        os.write(keyboard, statements.encode())

    def test_charts_show_values_under_the_pointer_and_by_keyboard(self):
        page = self.view("overview")
        model(page, "model.samples.length > 2 && model.samples.some(([, reads]) => reads > 10)")
        chart = "[aria-label=Throughput]"
        self.assertEqual([len(page.texts(f"{chart} .{axis}-axis span")) for axis in "xy"], [5, 5])
        page.mouse("mouseMoved", *page.center(f"{chart} .plot"))
        self.assertRegex(page.wait_text(f"{chart} .tip", "Reads"), r"^\d\d:\d\d:\d\dReads [\d.]+/sWrites [\d.]+/s$")
        page.mouse("mouseMoved", 0, 0)
        page.until(lambda: not page.texts(".tip"), "the tip to go")
        times = model(page, "model.samples.map(([time]) => new Date(time).toTimeString().slice(0, 8))")
        page.eval("chart => document.querySelector(`${chart} .plot`).focus()", chart)
        for key, time in (("Home", times[0]), ("ArrowRight", times[1])):
            page.press(key)
            page.wait_text(f"{chart} .tip", time)
        screenshots(page, "chart")

    def test_a_store_has_its_own_page(self):
        store = self.cluster.cli("region", "key", "load")["leader_store"]
        page = self.view("overview")
        page.click(f"[aria-label=Stores] tr[data-key='{store}'] a")
        page.wait_text("h1", f"Store {store}")
        page.wait_text("[aria-label=Regions]", "DEFAULT")
        page.wait_text("[aria-label='Latency at the stores'] .legends", " ms")
        screenshots(page, "store")
        page.goto(f"{self.cluster.web.url}#/store/999999")
        page.wait_text("main", "There is no such store")

    def test_the_bars_of_the_logs_have_a_scale(self):
        page = self.view(f"region/{self.cluster.cli('region', 'key', 'load')['id']}")
        self.assertRegex(page.wait_text(".replica .log-scale", "index"), r"^index [\d,]+$")

    def test_an_ordinary_round_of_gc_is_no_warning(self):
        page = self.view("transactions")
        # A real round is too short to be seen reliably.
        page.eval("""(round) => {
            const real = fetch;
            window.fetch = async (url, options) => {
                const response = await real(url, options);
                if (!String(url).endsWith("api/gc")) return response;
                return Response.json({ ...await response.json(), ...round });
            };
        }""", {"notes": [], "unresolved_count": 1, "unresolved": ["a", "b"]})
        page.wait_text("[aria-label='Garbage collection'] .note", "resolving old locks")
        self.assertEqual(page.texts("[aria-label='Garbage collection'] .note.warn"), [])

    def test_locks_their_transaction_and_gc_are_shown_to_readers_only(self):
        barrier = self.cluster.cli("gc", "barrier", "set", MARKUP)
        self.type_transaction(f"begin pessimistic\nget '{MARKUP}' other --for-update\n")
        page = self.view("overview")
        locks = await_that("two locks", lambda: (found := self.cluster.cli("lock", "list")["locks"])[1:] and found)
        page.click("nav a", "Transactions")
        page.wait_text("[aria-label='Transactions with locks']", str(locks[0]["transaction"]))
        page.wait_text("[aria-label='Transactions with locks']", "running")
        page.wait_text("[aria-label=Locks]", f"{MARKUP}pessimistic")
        self.assertRegex(page.wait_text("[aria-label='GC barriers']", MARKUP), rf"127\.0\.0\.1.*{barrier['timestamp']}")
        self.assertEqual(page.texts("main img"), [])
        screenshots(page, "transactions")

        self.type_transaction("begin pessimistic\nget 7480000000000000685f728000000000000011 --for-update\n",
                              "--api-version", "1", "--hex")
        await_that("the lock of a row", lambda: self.cluster.cli("--api-version", "1", "lock", "list")["locks"])
        page.click(".plain a", "Show their locks")
        page.wait_text("[aria-label=Locks]", "table 104 row 17pessimistic")

        tokens = self.cluster.directory / "tokens"
        token = self.cluster.cli("web", "token", "create", "reader", "--role", "read", "--tokens", tokens)["token"]
        guarded = self.cluster.serve("--tokens", str(tokens))
        for path in ("api/locks", "api/plain-locks", "api/gc", "api/stores/1/samples"):
            with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
                urllib.request.urlopen(guarded.url + path)
        request = urllib.request.Request(guarded.url + "api/locks", headers={"Authorization": f"Bearer {token}"})
        with urllib.request.urlopen(request) as response:
            self.assertEqual(json.load(response)["locks"][0]["key"], MARKUP)

    def test_without_a_quorum_every_view_says_which_data_is_unavailable(self):
        page = self.view("overview")
        page.allow("status of (404|503|504)")
        page.wait_text("#health", "Healthy")
        region, stores = self.cluster.cli("region", "key", "load"), self.cluster.stores_by_id()
        survivor = region["leader_store"]
        first, second = sorted(set(stores) - {survivor})
        try:
            stores[first].kill()
            page.wait_text("[data-key=Health]", "Degraded")
            transfer = ("region", "transfer-leader", region["id"], "--to", first)
            await_that("PD refuses a transfer to the store",
                       lambda: "is unreachable" in self.cluster.run("--json", *transfer, code=None).stderr)
            self.assertEqual(page.text("#outage"), "")

            stores[second].kill()
            page.wait_text("[data-key=Health]", "Unavailable")
            model(page, "model.samples.slice(-1).some((s) => s[1] + s[2] === 0 && s[5] === null && s[7] + s[8] > 0)")
            status = json.loads(self.cluster.run("--json", "status", code=None).stdout)
            self.assertEqual((status["available"], status["unavailable"]["stores"]), (False, [first, second]))
            for name, (selector, text) in {
                "overview": ("[aria-label='Unavailable data']", "All transactional keys of keyspace DEFAULT"),
                "ring": ("[aria-label=Regions] .badge.bad", "no quorum"),
                "keys?q=load": (".outage", f"Region {region['id']} has no quorum"),
                f"region/{region['id']}": ("main:has(.replica) .outage", "neither read nor written"),
                f"store/{survivor}": ("[data-key=Replicas]", "unavailable"),
                "transactions": (".gaps", "did not answer"),
                "scheduling": ("[aria-label='Planned operators'] a.unavailable", str(region["id"])),
                "servers": ("main td .badge.bad[title]", "no answer"),
                "encryption": ("main td .badge.bad[title]", "no answer"),
                "settings": ("#health", "Unavailable"),
            }.items():
                page.goto(f"{self.cluster.web.url}#/{name}")
                page.wait_text(selector, text)
                self.assertRegex(page.text("#outage"), f"without a quorum. Down: store {first} .*store {second} .*"
                                 "all raw keys of keyspace DEFAULT.*Restart the stores.*systemctl restart flotilla-store")
                page.screenshot("outage-" + name.split("?")[0].split("/")[0])
        finally:
            self.cluster.start()
        page.wait_text("#health", "Healthy")
        self.assertEqual(page.text("#outage"), "")


if __name__ == "__main__":
    browser.main()
