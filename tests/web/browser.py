"""Headless Chromium for tests, driven through the DevTools protocol on a pipe.

    class ExampleTest(browser.TestCase):
        def test_title(self):
            page = self.open("http://127.0.0.1:8080/")
            page.click("#save")
            page.wait_text("#status", "Saved")

    if __name__ == "__main__":
        browser.main()

The cases of a program share one browser; each page has its own cookies and storage. A case fails if one of its pages
logs an error, throws, violates its content security policy, opens a dialog or requests anything outside loopback.
Screenshots are written to $FLOTILLA_SCREENSHOTS, also of each page of a failed case.
"""
import atexit
import base64
import fcntl
import functools
import json
import os
import pathlib
import re
import select
import signal
import sys
import tempfile
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

DEADLINE_S = 30
POLL_S = 0.02
# The shell has the browser's engine without its windows, whose toolbars cost a second of CPU for each page.
PROGRAM = "chromium-headless-shell"
FLAGS = [
    "--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars",
    "--no-first-run", "--no-default-browser-check", "--disable-extensions", "--password-store=basic",
    "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-breakpad",
    "--disable-domain-reliability", "--no-pings", "--no-proxy-server",
    # The flags above leave some background requests. This rule fails them before any name is looked up.
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*, EXCLUDE localhost, EXCLUDE *.localhost",
    # Otherwise Chromium drops input until a new page's first frame.
    "--allow-pre-commit-input",
]
LOCAL_URL = re.compile(r"(data|blob|file|about):|https?://(127\.0\.0\.\d+|([\w-]+\.)*localhost)(:\d+)?/")
KEY_CODES = {"Backspace": 8, "Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "PageUp": 33, "PageDown": 34, "End": 35,
             "Home": 36, "ArrowLeft": 37, "ArrowUp": 38, "ArrowRight": 39, "ArrowDown": 40, "Delete": 46}
MODIFIERS = {"Alt": 1, "Control": 2, "Meta": 4, "Shift": 8}


class BrowserError(AssertionError):
    """Chromium refused a command, or a script threw."""


class Browser:
    """A Chromium process. It exits when its pipe closes, so it does not outlive a test that is killed."""

    def __init__(self):
        self._home = tempfile.TemporaryDirectory(prefix="flotilla-chromium-", ignore_cleanup_errors=True)
        self._log = pathlib.Path(self._home.name, "log")
        self._received = bytearray()
        self._last_id = 0
        self._results = {}
        self.pages = {}
        commands, self._commands = os.pipe()
        self._replies, replies = os.pipe()
        # Chromium expects the pipe at descriptors 3 and 4, which the originals may occupy.
        ends = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in (commands, replies)]
        # Chromium does not start as root with its sandbox.
        flags = FLAGS + [f"--user-data-dir={self._home.name}/profile"] + (["--no-sandbox"] if os.getuid() == 0 else [])
        self._pid = os.posix_spawnp(
            PROGRAM, [PROGRAM, *flags], {**os.environ, "HOME": self._home.name, "TMPDIR": self._home.name},
            setsid=True,
            file_actions=[(os.POSIX_SPAWN_DUP2, ends[0], 3), (os.POSIX_SPAWN_DUP2, ends[1], 4),
                          (os.POSIX_SPAWN_OPEN, 1, str(self._log), os.O_WRONLY | os.O_CREAT, 0o600),
                          (os.POSIX_SPAWN_DUP2, 1, 2)])
        for end in (commands, replies, *ends):
            os.close(end)

    def close(self):
        os.killpg(self._pid, signal.SIGKILL)
        os.waitpid(self._pid, 0)
        os.close(self._commands)
        os.close(self._replies)
        self._home.cleanup()

    def send(self, method, session=None, **params):
        """Sends a command without waiting for its result; returns its id."""
        self._last_id += 1
        message = {"id": self._last_id, "method": method, "params": params, **({"sessionId": session} if session else {})}
        data = json.dumps(message).encode() + b"\0"
        while data:
            data = data[os.write(self._commands, data):]
        return self._last_id

    def call(self, method, session=None, **params):
        number = self.send(method, session, **params)
        deadline = time.monotonic() + 2 * DEADLINE_S
        while number not in self._results:
            if time.monotonic() > deadline:
                raise TimeoutError(f"Chromium did not answer {method} within {2 * DEADLINE_S} s")
            self.receive(1)
        reply = self._results.pop(number)
        if "error" in reply:
            raise BrowserError(f"{method}: {reply['error']['message']}")
        return reply["result"]

    def receive(self, timeout_s):
        """Handles the results and events that arrive within the timeout."""
        if not select.select([self._replies], [], [], timeout_s)[0]:
            return
        data = os.read(self._replies, 1 << 20)
        if not data:
            raise RuntimeError(f"Chromium exited:\n{self._log.read_text()[-2000:]}")
        self._received += data
        if b"\0" not in data:
            return
        *messages, self._received = self._received.split(b"\0")
        for message in map(json.loads, messages):
            if "id" in message:
                self._results[message["id"]] = message
            elif message.get("sessionId") in self.pages:
                self.pages[message["sessionId"]].on_event(message["method"], message["params"])


@functools.cache
def shared_browser():
    browser = Browser()
    atexit.register(browser.close)
    return browser


class Page:
    """A tab. `beside` names a page whose cookies and storage it shares."""

    def __init__(self, width=1280, height=800, dark=False, reduced_motion=False, beside=None):
        self.browser = shared_browser()
        self.problems = []
        self.requests = []
        self._allowed = []
        self._loads = 0
        self._owns_context = beside is None
        self.context = beside.context if beside else self.browser.call("Target.createBrowserContext")["browserContextId"]
        self._target = self.browser.call("Target.createTarget", url="about:blank", browserContextId=self.context)["targetId"]
        self._session = self.browser.call("Target.attachToTarget", targetId=self._target, flatten=True)["sessionId"]
        self.browser.pages[self._session] = self
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.resize(width, height)
        self.prefer(dark, reduced_motion)

    def close(self):
        if self.browser.pages.pop(self._session, None):
            self.browser.call("Target.closeTarget", targetId=self._target)
            if self._owns_context:
                self.browser.call("Target.disposeBrowserContext", browserContextId=self.context)

    def call(self, method, **params):
        """Any command of the DevTools protocol."""
        return self.browser.call(method, self._session, **params)

    def on_event(self, method, params):
        if method == "Page.loadEventFired":
            self._loads += 1
        elif method == "Runtime.exceptionThrown":
            self.problems.append("exception: " + describe_exception(params["exceptionDetails"]))
        elif method == "Runtime.consoleAPICalled" and params["type"] in ("error", "assert"):
            self.problems.append("console: " + " ".join(str(a.get("value", a.get("description"))) for a in params["args"]))
        elif method == "Log.entryAdded" and params["entry"]["level"] == "error":
            entry = params["entry"]
            self.problems.append(f"{entry['source']}: {entry['text']} {entry.get('url', '')}")
        elif method == "Page.javascriptDialogOpening":
            self.problems.append(f"dialog: {params['message']}")
            self.browser.send("Page.handleJavaScriptDialog", self._session, accept=True)
        elif method == "Network.requestWillBeSent":
            url = params["request"]["url"]
            self.requests.append(url)
            if not LOCAL_URL.match(url):
                self.problems.append(f"external request: {url}")

    def allow(self, pattern):
        """Problems that match the regular expression are expected, such as `status of 401`."""
        self._allowed.append(pattern)

    def take_problems(self):
        """The unexpected problems since the last call."""
        self.eval("0")  # Earlier events arrive before its result.
        problems, self.problems = self.problems, []
        return [p for p in problems if not any(re.search(pattern, p) for pattern in self._allowed)]

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        # The reply can precede the new layout.
        self.wait("width => matchMedia(`(width: ${width}px)`).matches || location.href === 'about:blank'", width)

    def prefer(self, dark=False, reduced_motion=False):
        self.call("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"},
            {"name": "prefers-reduced-motion", "value": "reduce" if reduced_motion else "no-preference"}])

    def goto(self, url):
        """Returns after the load event, or at once if only the fragment changes."""
        loads = self._loads
        result = self.call("Page.navigate", url=url)
        if "errorText" in result:
            raise BrowserError(f"{url}: {result['errorText']}")
        if "loaderId" in result:
            self.until(lambda: self._loads > loads, f"{url} to load")

    def reload(self):
        loads = self._loads
        self.call("Page.reload")
        self.until(lambda: self._loads > loads, "the page to reload")

    def eval(self, script, *arguments):
        """The value of an expression, or of a function called with `arguments`. Promises are awaited."""
        if arguments:
            script = f"({script})(...{json.dumps(arguments)})"
        result = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True, userGesture=True)
        if "exceptionDetails" in result:
            raise BrowserError(f"{describe_exception(result['exceptionDetails'])}\nin: {script[:300]}")
        return result["result"].get("value")

    def until(self, condition, what, timeout_s=DEADLINE_S):
        """Waits until the Python function returns a true value, and returns it. It may raise BrowserError until then."""
        deadline = time.monotonic() + timeout_s
        while True:
            try:
                last = condition()
                if last:
                    return last
            except BrowserError as error:
                last = error
            if time.monotonic() > deadline:
                raise AssertionError(f"waited {timeout_s} s for {what}; last result: {last}; problems: {self.problems}")
            self.browser.receive(POLL_S)

    def wait(self, script, *arguments, timeout_s=DEADLINE_S):
        """Waits until eval() returns a value that is true in Python: elements and empty lists are not."""
        return self.until(lambda: self.eval(script, *arguments), f"{script} {arguments or ''}", timeout_s)

    def texts(self, selector):
        return self.eval("s => [...document.querySelectorAll(s)].map(e => e.textContent)", selector)

    def text(self, selector):
        """The text of the first match, once there is one."""
        return self.until(lambda: self.texts(selector), selector)[0]

    def wait_text(self, selector, part, timeout_s=DEADLINE_S):
        """Waits until the text of a match contains `part`, and returns that text."""
        def find():
            texts = self.texts(selector)
            for text in texts:
                if part in text:
                    return text
            raise BrowserError(str(texts)[:1000])
        return self.until(find, f"{part!r} in {selector}", timeout_s)

    def center(self, selector, text=""):
        """(x, y) of the first match that contains `text`, once it is visible, enabled and not covered."""
        script = """(selector, text) => {
            const element = [...document.querySelectorAll(selector)]
                .find(e => e.textContent.includes(text) && e.getClientRects().length && !e.disabled);
            if (!element) return null;
            element.scrollIntoView({block: 'nearest', inline: 'nearest', behavior: 'instant'});
            const box = element.getBoundingClientRect();
            const point = [box.x + box.width / 2, box.y + box.height / 2];
            if (element.contains(document.elementFromPoint(...point))) return point;
            element.scrollIntoView({block: 'center', behavior: 'instant'});
            return null;
        }"""
        return tuple(self.until(lambda: self.eval(script, selector, text), f"{selector} {text} to be clickable"))

    def mouse(self, kind, x, y, held=False):
        """kind: mouseMoved, mousePressed or mouseReleased."""
        button = "none" if kind == "mouseMoved" and not held else "left"
        self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button=button, clickCount=1,
                  buttons=int(held or kind == "mousePressed"))

    def click_at(self, x, y):
        self.mouse("mousePressed", x, y)
        self.mouse("mouseReleased", x, y)

    def click(self, selector, text=""):
        self.click_at(*self.center(selector, text))

    def drag(self, start, end, steps=4):
        """With mouse and pointer events, between two points (x, y)."""
        self.mouse("mouseMoved", *start)
        self.mouse("mousePressed", *start)
        for step in range(1, steps + 1):
            self.mouse("mouseMoved", *(a + (b - a) * step / steps for a, b in zip(start, end)), held=True)
        self.mouse("mouseReleased", *end)

    def touch(self, *points):
        """A tap on one point (x, y), or a swipe along several."""
        self.call("Emulation.setTouchEmulationEnabled", enabled=True)
        start, *moves = ([{"x": x, "y": y}] for x, y in points)
        # Not awaited: a late reply would turn a tap into a long press.
        self.browser.send("Input.dispatchTouchEvent", self._session, type="touchStart", touchPoints=start)
        for move in moves:
            self.call("Input.dispatchTouchEvent", type="touchMove", touchPoints=move)
        # After a swipe the finger rests before it lifts: a fling would swallow the next tap.
        rest = {"timestamp": time.time() + 0.2} if moves else {}
        self.call("Input.dispatchTouchEvent", type="touchEnd", touchPoints=[], **rest)

    def press(self, key, *modifiers):
        """key: a character or a name in KEY_CODES."""
        code = KEY_CODES.get(key) or (ord(key.upper()) if key.isalnum() else 0)
        event = {"key": key, "windowsVirtualKeyCode": code, "modifiers": sum(MODIFIERS[m] for m in modifiers)}
        text = "\r" if key == "Enter" else key if len(key) == 1 and set(modifiers) <= {"Shift"} else ""
        self.call("Input.dispatchKeyEvent", type="keyDown", text=text, **event)
        self.call("Input.dispatchKeyEvent", type="keyUp", **event)

    def fill(self, selector, text):
        """Replaces the text of a field, as by pasting."""
        self.click(selector)
        self.eval("document.activeElement.select()")
        if text:
            self.call("Input.insertText", text=text)
        else:
            self.press("Delete")

    def choose(self, selector, value):
        """Sets a <select> or a slider."""
        self.wait("""(selector, value) => {
            const element = document.querySelector(selector);
            element.value = value;
            if (element.value !== value) return false;
            for (const type of ['input', 'change']) element.dispatchEvent(new Event(type, {bubbles: true}));
            return true;
        }""", selector, str(value))

    def screenshot(self, name, full_page=False):
        """Writes NAME.png and returns its path; does nothing without $FLOTILLA_SCREENSHOTS."""
        folder = os.environ.get("FLOTILLA_SCREENSHOTS")
        if not folder:
            return None
        options = {}
        if full_page:
            options = {"captureBeyondViewport": True,
                       "clip": {**self.call("Page.getLayoutMetrics")["cssContentSize"], "scale": 1}}
        path = pathlib.Path(folder, f"{name}.png")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(base64.b64decode(self.call("Page.captureScreenshot", **options)["data"]))
        return path


def describe_exception(details):
    return details.get("exception", {}).get("description", details["text"])


class TestCase(unittest.TestCase):
    def open(self, url=None, **options):
        """A Page that is checked for problems and closed when the case ends."""
        page = Page(**options)
        self.addCleanup(page.close)
        self.addCleanup(lambda: self.assertEqual(page.take_problems(), []))
        if url:
            page.goto(url)
        return page


class Result(harness.Result):
    def addFailure(self, test, err):
        super().addFailure(test, err)
        if shared_browser.cache_info().currsize:
            for number, page in enumerate(list(shared_browser().pages.values())):
                page.screenshot(f"failed-{test.id().split('.')[-1]}-{number}")


def main():
    harness.main(result_class=Result)
