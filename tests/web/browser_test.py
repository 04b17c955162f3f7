#!/usr/bin/env python3
"""The harness reports what it promises to report: otherwise the tests of the pages could not fail."""
import urllib.parse

import browser


def document(html):
    return "data:text/html," + urllib.parse.quote(html)


class BrowserTest(browser.TestCase):
    def test_reports_errors_exceptions_dialogs_and_policy_violations(self):
        page = self.open()
        for html, problem in (
                ("<script>console.error('broken')</script>", "console: broken"),
                ("<script>missing()</script>", "exception: ReferenceError"),
                ("<script>alert('injected')</script>", "dialog: injected"),
                ("""<meta http-equiv=Content-Security-Policy content="default-src 'none'"><p style="color: red">""",
                 "Content Security Policy")):
            with self.subTest(problem):
                page.goto(document(html))
                self.assertIn(problem, "\n".join(page.until(page.take_problems, problem)))

    def test_only_loopback_counts_as_local(self):
        self.assertTrue(browser.LOCAL_URL.match("http://127.0.0.1:80/a"))
        self.assertFalse(browser.LOCAL_URL.match("http://localhost.invalid/a"))

    def test_mouse_and_keyboard_reach_the_page_and_waits_end(self):
        page = self.open(document("<form onsubmit='out.textContent += field.value; return false'>"
                                  "<input id=field value=old><button>Go</button></form><p id=out>"))
        page.fill("#field", "ne")
        page.press("w")
        page.press("Enter")
        page.click("button", "Go")
        self.assertEqual(page.wait_text("#out", "newnew"), "newnew")
        with self.assertRaisesRegex(AssertionError, "waited 0 s for 'absent' in #out.*newnew"):
            page.wait_text("#out", "absent", timeout_s=0)


if __name__ == "__main__":
    browser.main()
