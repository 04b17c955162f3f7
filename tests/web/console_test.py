#!/usr/bin/env python3
"""The console in Chromium, against real clusters. tests/client/web/cluster tests its backend, and
tests/bench/console.py measures its speed."""
import http.server
import pathlib
import re
import sys
import threading
import urllib.parse
import urllib.request

import browser
from console_cluster import ConsoleCluster
from console_page import ClusterCase, EmptyPage, confirm, model, ring_point, screenshots, stop_clock, wait_for_dot_on_store

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import await_that  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"
# Of a connection that the test breaks.
NETWORK_ERRORS = r"net::ERR_(CONNECTION_|SOCKET_NOT_CONNECTED|INCOMPLETE_CHUNKED|EMPTY_RESPONSE)"


class ConsoleTest(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster = cls.enterClassContext(ConsoleCluster(stores=4))
        for scheduler in ("balance-leader", "balance-region", "balance-ring", "hot-region"):
            cluster.cli("scheduler", "pause", scheduler)
        cluster.cli("keyspace", "create", "hashed", "--partitioning", "hash", "--arcs", 4)
        cluster.cli("region", "split", "g", "p")
        cls.token_file = cluster.directory / "tokens"
        cls.tokens = {role: cls.create_token(f"{role}-user", role) for role in ("read", "write", "admin")}
        cls.guarded = cluster.serve("--tokens", str(cls.token_file))

    @classmethod
    def create_token(cls, name, role):
        return cls.cluster.cli("web", "token", "create", name, "--role", role, "--tokens", cls.token_file)["token"]

    def region_of(self, key):
        return self.cluster.cli("region", "key", key)

    def http(self, method, path, body=None):
        with urllib.request.urlopen(urllib.request.Request(self.cluster.web.url + path, body, method=method)) as response:
            return response.read()

    def log_in(self, token, view="overview"):
        page = self.open()
        page.allow("status of 401")
        page.goto(f"{self.guarded.url}#/{view}")
        page.fill("#token", token)
        page.press("Enter")
        page.wait_text("#user", "Log out")
        return page

    def test_every_view_fits_a_desktop_and_a_phone(self):
        region = self.region_of("a")["id"]
        self.http("PUT", "raw/fits", b'{"name":"Ada","roles":["read","write"]}')
        page = self.view("overview")
        login = self.open()
        login.allow("status of 401")
        login.goto(self.guarded.url)
        login.wait_text(".login", "Log in")
        expected = {"overview": "4 of 4", f"ring?region={region}": "leaders / replicas", "keys?q=fits": "0 entries",
                    "region": "Busiest first", "scheduling": "replica-checker", "settings": "schedule.max-replicas",
                    f"store/{min(self.cluster.stores_by_id())}": "Errors by kind", "transactions": "Retention",
                    "backups": "no backup yet", "encryption": "No server encrypts", "sql": "no tables yet",
                    "users": "has no users", "audit": "create keyspace",
                    "servers": "PD member pd-1", "heat": "keys/s", "sql?mode=keys": "Group by", f"region/{region}": "Last index"}
        for width in (1280, 375):
            page.resize(width, 800)
            for name, text in expected.items():
                page.goto(f"{self.cluster.web.url}#/{name}")
                page.wait_text("main", text)
                self.assertEqual(page.text("nav [aria-current=page]").lower(), re.match(r"\w+", name)[0])
                self.assertLessEqual(page.eval("document.documentElement.scrollWidth"), width, name)
                unnamed = page.eval("""[...document.querySelectorAll('input, select, button, canvas')].filter(
                    e => !e.getAttribute('aria-label') && !(e.labels || []).length && !e.matches('button:not(:empty)')).length""")
                self.assertEqual(unnamed, 0, name)
                screenshots(page, re.sub(r"/\d+", "-detail", name.split("?")[0]))
            self.assertLessEqual(page.eval("document.querySelector('[aria-label=\"Raft messages\"] table').offsetWidth"), width)
            page.click("button", "Move…")
            page.wait_text("dialog .preview", "receives a snapshot")
            self.assertTrue(page.eval("[...document.querySelectorAll('dialog')].every(e => e.scrollWidth <= e.clientWidth)"))
            screenshots(page, "dialog")
            page.press("Escape")
            login.resize(width, 800)
            self.assertLessEqual(login.eval("document.documentElement.scrollWidth"), width)
            screenshots(login, "login")
        self.assertEqual(page.eval("document.querySelector('nav > a:last-child').href"), self.cluster.web.url + "playground/")

    def test_load_shows_in_the_charts_on_the_ring_and_in_raft_messages(self):
        region = self.region_of("load")["id"]
        self.addCleanup(self.cluster.load("--keys", "200", "--rate", "600", "--key-prefix", "load"))
        page = self.view("overview")
        model(page, "model.samples.some(([, reads, writes, , p99]) => reads > 50 && writes > 50 && p99 > 0)")
        page.wait_text(".legends", " ms")
        page.goto(f"{self.cluster.web.url}#/ring?region={region}")
        page.wait_text(".selection", "hot")
        page.click(".selection a", "Raft state")
        page.wait_text("[data-key='append response'] strong", "/s")
        page.until(lambda: sorted(page.texts(".replica .badge")) == ["follower", "follower", "leader"], "the roles")
        page.wait_text(".replica [data-key=Heartbeats] dd", "between stores")
        applied = page.text(".replica [data-key=Applied] dd")
        page.until(lambda: page.text(".replica [data-key=Applied] dd") != applied, "the log to grow")

    def test_a_killed_store_is_shown_with_a_remedy_and_then_its_return(self):
        region = self.region_of("a")
        store = next(peer["store"] for peer in region["peers"] if not peer["is_leader"])
        page = self.view("overview")
        page.wait_text("#health", "Healthy")
        self.cluster.stores_by_id()[store].kill()
        try:
            page.wait_text(f"[aria-label=Stores] tr[data-key='{store}']", "unreachable")
            page.wait_text(".problem", f"Store {store} at 127.0.0.1")
            page.wait_text(".problem code", "sudo systemctl restart flotilla-store")
            page.click(".problem a", "Show its regions")
            page.wait_text(f".node[data-store='{store}'][aria-pressed=true]", "down")
            page.goto(f"{self.cluster.web.url}#/region/{region['id']}")
            page.wait_text(".replica", "The store does not answer")
            page.click("nav a", "Scheduling")
            page.wait_text("[aria-label='Planned operators']", "PD waits for the store to return for 30m")
            page.click("nav a", "Overview")
        finally:
            self.cluster.start()
        page.wait_text("#health", "Healthy")
        page.until(lambda: page.text(f"[aria-label=Stores] tr[data-key='{store}'] .badge") == "up", "the store to be up")

    def test_a_region_moved_by_mouse_arrives(self):
        page = self.view("ring?space=0&size=equal")
        page.wait_text("#health", "Healthy")
        regions = model(page, "model.regions.filter((region) => region.space === 0)")
        region = regions[0]
        (target,) = set(self.cluster.stores_by_id()) - set(region["stores"])
        page.drag(ring_point(page, 0, len(regions)), page.center(f".node[data-store='{target}']"))
        page.wait_text("dialog .preview", f"Store {target} receives a snapshot")
        self.assertEqual(self.cluster.cli("operator", "list")["operators"], [])
        stop_clock(page)
        confirm(page)
        page.wait_text(".changes", f"Region {region['id']} moved from store {region['leader']} to store {target}")
        wait_for_dot_on_store(page, region["leader"])
        page.eval("clock += 1399, dots.length = 0")
        wait_for_dot_on_store(page, target)
        self.assertEqual({peer["store"] for peer in self.cluster.cli("region", "show", region["id"])["peers"]},
                         set(region["stores"][1:]) | {target})
        page.click(".selection a", "Raft state")
        page.wait_text("[aria-label='Operator history']", f"on store {target}")
        page.click("nav a", "Audit")
        page.wait_text(".audit", f"begin to change region {region['id']}")

    def test_a_tap_selects_a_region_and_a_swipe_does_not(self):
        page = self.view("ring?space=0&size=equal", width=590)
        regions = model(page, "model.regions.filter((region) => region.space === 0)")
        page.touch(ring_point(page, 1, len(regions)))
        page.wait_text(".selection h2", f"Region {regions[1]['id']}")
        x, y = ring_point(page, 0, len(regions))
        page.touch((x, y), (x, y - 30), (x, y - 60))
        self.assertEqual((page.text(".selection h2"), page.texts("dialog")), (f"Region {regions[1]['id']}", []))

    def test_dropping_a_leader_on_a_follower_offers_a_transfer(self):
        page = self.view("ring?space=0&size=equal")
        regions = model(page, "model.regions.filter((region) => region.space === 0)")
        follower = regions[1]["stores"][2]
        page.drag(ring_point(page, 1, len(regions)), page.center(f".store-list [data-store='{follower}']"))
        page.wait_text("dialog .preview", f"Store {follower} takes over")

    def test_while_its_target_hangs_an_operator_is_blocked_and_can_be_cancelled(self):
        page = self.view("scheduling")
        page.wait_text("#health", "Healthy")
        region, stores = self.region_of("q"), self.cluster.stores_by_id()
        (target,) = set(stores) - {peer["store"] for peer in region["peers"]}
        self.addCleanup(stores[target].thaw)
        page.until(lambda: self.hang_and_move(page, region, target), "PD to start the move")
        row = page.wait_text(f"[aria-label='Running operators'] tr:has([href='#/region/{region['id']}'])",
                             f"blockedstore {target} does not answer")
        self.assertRegex(row, f"Asked for.*add learner.*store {target} does not answer")
        page.click(f"[aria-label$='steered of region {region['id']}']", "Cancel")
        confirm(page)
        page.wait_text("[aria-label='Recent operators']", "cancelled by hand")

    def test_leadership_is_transferred_by_keyboard(self):
        page = self.view("ring?space=0")
        page.wait_text("#health", "Healthy")
        region = model(page, "model.regions.filter((region) => region.space === 0)")[1]
        page.eval("document.querySelector('canvas').focus()")
        page.press("Home")
        page.press("ArrowRight")
        page.wait_text("p[aria-live]", f"Region {region['id']}, DEFAULT, from g")
        page.press("Enter")
        page.wait_text("main", "Last index")
        page.until(lambda: page.press("Tab") or page.eval("document.activeElement.textContent") == "Transfer leader…", "focus")
        page.press("Enter")
        page.wait_text("dialog .preview", f"Store {region['stores'][1]} takes over")
        page.press("Tab")
        page.press("Tab")
        page.press("Enter")
        await_that("the new leader", lambda: self.region_of("g")["leader_store"] == region["stores"][1])

    def test_splits_and_merges_are_animated_unless_motion_is_reduced(self):
        region = self.region_of("x")["id"]
        still = self.view("ring", reduced_motion=True)
        page = self.view(f"ring?region={region}")
        for one in (still, page):
            one.wait("document.querySelector('canvas').getAttribute('aria-busy') === 'false'")
            one.eval("""window.moved = 0, new MutationObserver(([{target}]) => { moved += target.ariaBusy === 'true'; })
                .observe(document.querySelector('canvas'), {attributeFilter: ['aria-busy']})""")
        stop_clock(page)
        page.allow("status of 409")
        page.click("button", "Split…")
        page.fill("dialog [name=key]", "a")
        page.wait_text("dialog .preview", f"not in region {region}")
        self.assertTrue(page.eval("document.querySelector('dialog .primary').disabled"))
        page.fill("dialog [name=key]", "x")
        page.wait_text("dialog .preview", 'the keys before "x"')
        confirm(page)
        page.wait_text(".changes", "was split off")
        page.wait("moved > 0 && labels.has('split')")
        for one in (still, page):
            model(one, "['p', 'x'].every((key) => model.regions.some((region) => region.space === 0 && region.key === key))")
        # Each update starts another animation.
        page.wait("clock += 2000, document.querySelector('canvas').ariaBusy === 'false' && !labels.has('merge')")
        self.cluster.cli("region", "merge", self.region_of("x")["id"], "--into", self.region_of("w")["id"])
        page.wait("labels.has('merge')")
        still.wait_text(".changes", "was merged into its neighbour")
        self.assertEqual(still.eval("moved"), 0)

    def test_a_hashed_keyspace_shows_its_arcs(self):
        page = self.view("ring")
        page.choose("[aria-label=Keyspace]", model(page, "model.spaces.find((space) => space.arcs === 4)")["id"])
        page.until(lambda: page.texts("[aria-label=Regions] code") == [f"arc {n}" for n in range(4)], "four arcs")

    def test_a_key_is_shown_edited_and_deleted(self):
        self.http("PUT", "raw/doc/1?ttl=1h", b'{"n":12345678901234567890,"a":[]}')
        self.http("PUT", "raw/doc/2", b"two")
        page = self.view("keys?q=doc/")
        page.allow("status of (404|412)")
        page.until(lambda: page.texts(".keys a") == ["doc/1", "doc/2"], "the keys")
        page.click(".keys a", "doc/1")
        page.wait_text(".value", '{\n  "n": 12345678901234567890,\n  "a": []\n}')
        self.assertRegex(page.text("[data-key=TTL] dd"), "(59|60) min")
        page.wait_text("[aria-label=Replicas]", f"of region {self.region_of('doc')['id']}")
        page.wait_text("[aria-label=Replicas]", "0 entries")
        page.click(".tabs button", "Hex")
        page.wait_text(".value", "000000  7b 22 6e 22")

        page.click("button", "Edit…")
        page.fill("dialog textarea", "mine")
        self.http("PUT", "raw/doc/1?ttl=1h", b"theirs")
        page.click("dialog .primary")
        page.wait_text("dialog [role=alert]", "Another client has changed the key")
        self.assertEqual(page.eval("document.querySelector('dialog textarea').value"), "mine")
        page.press("Escape")
        page.wait_text(".value", "theirs")
        page.click("button", "Edit…")
        page.fill("dialog textarea", "mine")
        confirm(page)
        self.assertIn(b'"value":"mine","ttl_seconds":3', self.http("GET", "raw/doc/1?format=json"))
        page.wait_text(".value", "mine")
        page.click("button", "Delete…")
        confirm(page)
        page.until(lambda: page.texts(".keys a") == ["doc/2"], "the key to go")

    def test_an_edit_keeps_the_bytes_and_a_ttl_that_was_renewed(self):
        self.http("PUT", "raw/lease?ttl=1h", b"a\r\n\xff")
        page = self.view("keys?kind=raw&q=lease")
        page.click("button", "Edit…")
        page.wait_text("dialog", "Raw key")
        self.http("PUT", "raw/lease?ttl=10h", b"a\r\n\xff")
        confirm(page)
        self.assertRegex(self.http("GET", "raw/lease?format=json"), rb'"value_hex":"610d0aff","ttl_seconds":3\d{4},')

    def test_a_key_finds_its_region_after_a_failed_lookup(self):
        self.http("PUT", "raw/found", b"v")
        page = self.view("overview")
        page.eval("""window.fetch = ((fetch, failures) => (url, options) =>
            url.includes('locate') && failures-- > 0 ? Promise.reject(new Error()) : fetch(url, options))(fetch, 1), 0""")
        page.goto(f"{self.cluster.web.url}#/keys?q=found")
        page.wait_text("[aria-label=Replicas]", "leader")

    def test_keys_can_be_loaded_again_after_an_outage(self):
        self.http("PUT", "raw/again", b"back")
        page = self.view("overview")
        page.eval("""window.down = true, window.fetch = ((fetch) => (url, options) =>
            down ? Promise.reject(new Error()) : fetch(url, options))(fetch), 0""")
        page.goto(f"{self.cluster.web.url}#/keys?q=again")
        page.until(lambda: len(page.texts("main [role=alert]")) == 2, "both errors")
        page.eval("down = false")
        page.click("[aria-label^=Keys] button", "Try again")
        page.wait_text(".keys a", "again")
        page.click("[aria-label=Key] button", "Try again")
        page.wait_text(".value", "back")

    def test_a_merge_is_told_from_a_region_that_pd_drops_during_a_split(self):
        page = self.view("settings")
        changes = page.eval("""import('./console/model.js?apart').then(({model, applyEvent}) => {
            const apply = (links, removed) => applyEvent({regions: {removed,
                changed: links.map((link) => [...link, 0, 0, '', 0, 0, 1, [1], [], []])}}, false);
            apply([[1, 0], [2, 1], [3, 2], [4, 3]], []);
            apply([[3, 1], [5, 3]], [2, 4]);
            apply([[4, 5]], []);
            return model.changes.map(({kind, region}) => `${kind} ${region}`).sort();
        })""")
        self.assertEqual(changes, ["merge 2", "split 5"])

    def test_keys_are_created_in_any_space(self):
        page = self.view("keys")
        page.allow("status of 404")
        for keyspace, kind, path in (("", "txn", "txn/new?"), ("hashed", "", "raw/new?keyspace=hashed")):
            page.choose("[name=keyspace]", keyspace)
            page.choose("[name=kind]", kind)
            page.fill("[name=key]", "new")
            page.press("Enter")
            page.click("button", "Create…")
            page.fill("dialog textarea", path)
            confirm(page)
            self.assertEqual(self.http("GET", path), path.encode())
            page.wait_text("[aria-label=Replicas]", "leader")

    def test_keys_are_listed_in_pages(self):
        self.http("POST", "import/raw", "".join(f'{{"key":"page/{i:03}","value":""}}\n' for i in range(130)).encode())
        page = self.view("keys?q=page/")
        page.allow("status of 404")
        page.click("[aria-label^=Keys] button", "Next")
        page.until(lambda: page.texts(".keys a") == [f"page/{i}" for i in range(100, 130)], "the second page")

    def test_hostile_keys_values_labels_and_names_stay_text(self):
        keys = {MARKUP.encode(): MARKUP, "a\u202eb\n".encode(): r"a\u{202e}b\n", b"\xff\x00": r"\xff\x00",
                b"../%2e?#": "../%2e?#"}
        value = f"</pre><script>alert(1)</script>{MARKUP}\x1b"
        for key in keys:
            self.http("PUT", f"raw/{(b'zz' + key).hex()}?hex", value.encode())
        self.cluster.cli("region", "split", "zz" + MARKUP + "\u202e")
        self.cluster.cli("store", "label", min(self.cluster.stores_by_id()), f"<b>=\u202e{MARKUP}")
        page = self.view("keys?q=zz")
        page.allow("status of 404")
        for shown in keys.values():
            page.click(".keys a", shown)
            page.wait_text(".key-name", "zz" + shown)
            page.wait_text(".value", value[:-1] + r"\x1b")
        quoted = urllib.parse.quote(MARKUP)
        page.allow("status of 400")
        for link, text in {"overview": rf"<b>=\u{{202e}}{MARKUP}", "audit": MARKUP, "ring": rf"zz{MARKUP}\xe2\x80\xae",
                           f"region/{self.region_of('zzz')['id']}": MARKUP, f"keys?keyspace={quoted}": MARKUP,
                           f"ring?space={quoted}&region={quoted}": "No regions", "constructor": "Stores up"}.items():
            page.goto(f"{self.cluster.web.url}#/{link}")
            page.wait_text("nav [aria-current=page]", re.match(r"\w+", link)[0].replace("constructor", "overview").title())
            page.wait_text("main", text)
            self.assertEqual(page.texts("main img, main script, main b"), [], link)
            self.assertNotIn("\u202e", page.text("main"), link)

    def test_a_scheduler_is_paused_and_resumed(self):
        page = self.view("scheduling")
        row = "[aria-label=Schedulers] [data-key=merge-checker]"
        # By keyboard, because the cards above the button change their height.
        page.wait("s => (document.querySelector(s).focus(), document.activeElement.matches(s))", f"{row} button")
        page.press("Enter")
        confirm(page)
        page.wait_text(f"{row} .badge", "paused for")
        self.assertGreater(self.cluster.cli("scheduler", "why", "merge-checker")["paused_until_ms"], 0)
        self.assertEqual(page.eval("document.activeElement.ariaLabel"), "Resume… merge-checker")
        page.press("Enter")
        confirm(page)
        page.wait_text(f"{row} .badge.ok", "on")

    def test_an_option_is_validated_changed_and_audited_while_updates_arrive(self):
        name = "schedule.max-merge-operators"
        page = self.view("settings")
        page.allow("status of 400")
        page.fill("[type=search]", name)
        now = model(page, "model.status.pd_now_ms")
        model(page, f"model.status.pd_now_ms > {now}")
        self.assertEqual(page.eval("document.activeElement.value"), name)
        page.click(f"[data-key='{name}'] button", "Edit")
        page.fill("dialog [name=value]", "many")
        page.press("Enter")
        page.wait_text("dialog [role=alert]", "many")
        page.fill("dialog [name=value]", " 3 ")
        confirm(page)
        self.assertEqual(self.cluster.cli("config", "get", name)["options"][0]["value"], "3")
        page.click(f"[data-key='{name}'] button", "Reset")
        confirm(page)
        page.click("nav a", "Audit")
        page.wait_text(".audit li", "→ 3")
        page.wait_text(".audit li", f"{name}: 3 →")

    def test_the_page_reports_a_lost_server_and_reconnects(self):
        page = self.view("settings?filter=max-merge-operators")
        page.allow(NETWORK_ERRORS)
        page.click("button", "Edit")
        self.cluster.web.stop()
        try:
            page.wait_text("#banner", "The server is not reachable")
            page.click("dialog .primary")
            page.wait_text("dialog [role=alert]", "Undetermined")
        finally:
            self.cluster.web.start()
        page.wait_text("#health", "Healthy")
        self.assertEqual(page.text("#banner"), "")

    def test_the_page_reports_a_lost_cluster_and_its_return(self):
        page = self.view("overview")
        (pd,) = self.cluster.pds
        pd.freeze()
        try:
            page.wait_text("#banner", "The cluster is not reachable")
            page.wait_text("[data-key='Stores up']", "4 of 4PD members: 0 of 1")
            last_report = model(page, "model.status.pd_now_ms")
        finally:
            pd.thaw()
        model(page, f"model.status.pd_now_ms > {last_report}")
        page.wait_text("#health", "Healthy")

    def test_missing_invalid_and_revoked_tokens(self):
        token = self.create_token("leaver", "read")
        page = self.open()
        page.allow(f"status of 401|{NETWORK_ERRORS}")
        page.goto(f"{self.guarded.url}#/ring")
        page.fill("#token", "flt_wrong")
        page.press("Enter")
        page.wait_text(".login [role=alert]", "token")
        for path in ("api/events", "api/regions/2/events", "api/locate?key_hex=61", "raw"):
            self.assertEqual(page.eval("path => fetch(path).then((response) => response.status)", path), 401)
        page.fill("#token", f" {token} ")
        page.until(lambda: page.press("Enter") or page.texts("canvas"), "the server to read the new token")
        self.cluster.cli("web", "token", "revoke", "leaver", "--tokens", self.token_file)
        page.wait_text(".login", "no longer valid")
        self.assertEqual(page.texts("canvas, table"), [])

    def test_a_refused_login_does_not_end_the_session(self):
        page = self.log_in(self.tokens["read"])
        status = page.eval("import('./console/api.js').then((api) => api.loadSession('flt_wrong')).catch((e) => e.status)")
        self.assertEqual((status, page.texts(".login")), (401, []))

    def test_each_role_gets_its_controls(self):
        self.http("PUT", "raw/roles", b"v")
        for role, may_write, may_change in (("read", False, False), ("write", True, False), ("admin", True, True)):
            page = self.log_in(self.tokens[role], "keys?q=roles")
            page.allow("status of 403")
            self.assertIn(f"{role}-user ({role})", page.text("#user"))
            for view, needed, is_allowed in (("keys?q=roles", "write", may_write), ("settings", "admin", may_change)):
                page.goto(f"{self.guarded.url}#/{view}")
                page.wait_text("nav [aria-current=page]", view.split("?")[0].title())
                model(page, "model.status.complete")
                page.click("button", "Edit")
                page.wait_text(*(("dialog", "Cancel") if is_allowed else (".toast", f"needs the role {needed}")))
                page.press("Escape")
            page.click("nav a", "Audit")
            page.wait_text("[aria-label='Audit trail']", "create keyspace" if may_change else "needs the role admin")
            status = page.eval("fetch('api/schedulers/merge-checker/resume', {method: 'POST'}).then((r) => r.status)")
            self.assertEqual(status, 200 if may_change else 403)
        page.click("button", "Log out")
        page.wait_text(".login", "Log in")

    def test_a_changed_role_reaches_an_open_page(self):
        def change_role(role):
            changed = self.token_file.with_suffix(".new")
            changed.write_text(re.sub(r"(?m)^read-user \w+", f"read-user {role}", self.token_file.read_text()))
            changed.replace(self.token_file)
            page.wait("role => fetch('api/session').then((r) => r.json()).then((session) => session.role === role)", role)
        page = self.log_in(self.tokens["read"], "settings?filter=max-merge-operators")
        page.allow(f"status of 403|{NETWORK_ERRORS}")
        change_role("admin")
        try:
            page.click("button", "Edit")
            page.wait_text("dialog", "New value")
            self.assertIn("(admin)", page.text("#user"))
        finally:
            change_role("read")
        page.click("dialog .primary")
        page.wait_text("dialog [role=alert]", "requires the role admin")
        self.assertIn("(read)", page.text("#user"))

    def test_another_site_can_neither_change_nor_read(self):
        site = http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage)
        threading.Thread(target=site.serve_forever, daemon=True).start()
        self.addCleanup(site.server_close)
        self.addCleanup(site.shutdown)
        admin = self.log_in(self.tokens["admin"])
        # Another port is the same site, so the browser sends the cookie. The other server has no login.
        for host, url in (("127.0.0.1", self.guarded.url), ("other.localhost", self.cluster.web.url)):
            page = self.open(f"http://{host}:{site.server_port}/", beside=admin)
            page.allow("status of 403|CORS|ERR_FAILED|ERR_BLOCKED|frame-ancestors|X-Frame-Options")
            outcomes = page.eval("""url => Promise.all([
                fetch(url + 'api/schedulers/split-checker/pause', {method: 'POST', mode: 'no-cors', credentials: 'include'}),
                fetch(url + 'api/events', {credentials: 'include'}),
            ].map((sent) => sent.then((response) => response.type, () => 'failed')))""", url)
            self.assertEqual(outcomes[1], "failed")
            page.eval("""action => document.body.appendChild(Object.assign(document.createElement('form'),
                {action, method: 'POST'})).submit()""", url + "api/schedulers/split-checker/pause")
            page.wait_text("body", "PERMISSION_DENIED")
        self.assertTrue(self.cluster.cli("scheduler", "why", "split-checker")["enabled"])


if __name__ == "__main__":
    browser.main()
