#!/usr/bin/env python3
"""Users of the cluster log in to the console, and see what their grants and their role allow."""
import pathlib
import sys

import browser
from console_page import confirm, screenshots

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
from users_test import BILLING, ORDERS, Issuer, Teams, ask, harness  # noqa: E402


class ConsoleUsersTest(browser.TestCase):
    def setUp(self):
        super().setUp()
        self.cluster = cluster = self.enterContext(Teams(tls=True))
        cluster.add_user("shop", "owner", *ORDERS)
        cluster.add_user("analyst", "read", *ORDERS, "--prefix", "order/")
        cluster.add_user("books", "write", *BILLING)
        cluster.cli(*ORDERS, "kv", "put", "order/1", "paid")

    def log_in(self, token):
        (tokens := self.cluster.directory / "tokens.txt").touch()
        web = self.cluster.serve("--tokens", tokens)
        harness.await_that("it is ready", lambda: ask(web, token, "GET", "/ready")[0] == 200)
        page = self.open()
        page.allow("status of 401")
        page.goto(web.url)
        page.fill("#token", token)
        page.press("Enter")
        page.wait_text("#user", "Log out")
        return page

    def check_widths(self, page, name):
        for width in (375, 1280):
            page.resize(width, 800)
            self.assertLessEqual(page.eval("document.documentElement.scrollWidth"), width)
            screenshots(page, name)

    def test_an_owner_sees_and_changes_only_its_keyspace(self):
        page = self.log_in(self.cluster.add_token("shop"))
        page.wait_text("[aria-label='Others with rights on your keys']", 'read on prefix "order/"')
        self.assertNotIn("books", page.text("main"))
        self.assertEqual(page.texts("nav a:not([hidden])"), ["Keys", "SQL", "Users", "Usage", "Playground"])
        self.check_widths(page, "users-owner")
        page.click("nav a[href*=orders]", "Keys")
        page.click(".keys a", "order/1")
        page.wait_text(".value", "paid")
        self.assertNotIn("billing", page.text("main"))
        self.check_widths(page, "keys-owner")
        page.click("button", "Edit")
        page.fill("dialog textarea", "sent")
        confirm(page)
        page.wait_text(".value", "sent")
        page.click("nav a", "SQL")
        page.wait_text("main", "no tables yet")
        page.click("nav a", "Usage")
        page.wait_text("[aria-label=Keyspaces]", "orders")
        self.assertNotIn("billing", page.text("main"))
        self.cluster.cli("user", "delete", "shop", "--yes")
        page.wait_text(".login", "no longer valid")

    def test_a_reader_of_one_database_meets_no_refusal(self):
        self.cluster.cli(*ORDERS, "db", "create", "reports")
        self.cluster.cli(*ORDERS, "sql", "--db", "reports", "CREATE TABLE revenue(x)")
        self.cluster.add_user("ada", "read", *ORDERS, "--db", "reports")
        page = self.log_in(self.cluster.add_token("ada"))
        page.click("main a", "database reports")
        page.wait_text("[aria-label=Schema]", "revenue")

    def test_a_long_jwt_is_an_administrator_while_its_group_has_the_role(self):
        cluster, issuer = self.cluster, Issuer(self.cluster.directory)
        cluster.cli("issuer", "set", "sso", "--url", "https://cluster.test", "--keys", "-", "--groups-claim", "groups",
                    stdin=issuer.keys)
        cluster.cli("group", "create", "sso:ops")
        cluster.cli("access", "role", "sso:ops", "admin")
        page = self.log_in(issuer.sign(600, sub="ada", groups=[*(f"{i:0120}" for i in range(199)), "ops"]))
        page.wait_text("main", "Stores up")
        page.click("nav a", "Users")
        page.wait_text("[data-key=books]", "write on keyspace billing")
        self.check_widths(page, "users-admin")
        page.fill("[type=search]", "billing")
        page.wait("!document.querySelector('[data-key=shop]')")
        page.click("nav a", "Audit")
        page.wait_text(".audit", "role: none → admin")
        self.check_widths(page, "audit")
        page.allow("status of 403")
        cluster.cli("access", "role", "sso:ops", "none")
        page.wait_text("[aria-label='Your rights']", "sso:ops")
        page.click("button", "Log out")
        page.wait_text(".login", "Log in")
        self.assertEqual(page.call("Network.getCookies")["cookies"], [])


if __name__ == "__main__":
    browser.main()
