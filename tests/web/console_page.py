"""What the console's tests do with its page."""
import http.server
import math
import os

import browser


def model(page, expression):
    """Waits until an expression over the page's `model` is true, and returns its value."""
    return page.wait(f"import('./console/model.js').then(({{model}}) => {expression})")


def ring_point(page, index, count, radius=0.93):
    """In the index-th of `count` regions of equal size; by default on the leaders' track."""
    page.wait("document.querySelector('canvas').getAttribute('aria-busy') === 'false'")
    box = page.eval("document.querySelector('canvas').getBoundingClientRect().toJSON()")
    angle, distance = 2 * math.pi * (index + 0.5) / count, radius * (box["width"] / 2 - 52)
    return box["x"] + box["width"] / 2 + distance * math.sin(angle), box["y"] + box["height"] / 2 - distance * math.cos(angle)


def stop_clock(page):
    """Animations then advance only with `clock`, however slow the machine is. `labels` and `dots` get what is drawn."""
    page.eval("""import('./console/ring_painter.js').then(({RingPainter: {prototype}}) => {
        Object.assign(window, {clock: performance.now(), labels: new Set(), dots: []});
        performance.now = () => clock;
        const {ringLabel, dot} = prototype;
        prototype.ringLabel = function(...all) { labels.add(all[0]); ringLabel.apply(this, all); };
        prototype.dot = function(...all) { dots.push(all[0]); dot.apply(this, all); };
    })""")


def wait_for_dot_on_store(page, store):
    page.wait("""store => {
        const [x, y] = document.querySelector(`.node[data-store='${store}']`).style.translate.split(' ').map(parseFloat);
        return dots.splice(0).some((dot) => Math.hypot(dot.x - x, dot.y - (y || 0)) < 5);
    }""", store)


def screenshots(page, name):
    """In both themes, at the current width."""
    if not os.environ.get("FLOTILLA_SCREENSHOTS"):
        return
    for theme in ("dark", "light"):
        page.prefer(dark=theme == "dark")
        page.eval("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
        page.screenshot(f"view-{name}-{page.eval('innerWidth')}-{theme}", full_page=not page.texts("dialog"))


def confirm(page):
    page.click("dialog .primary")
    page.wait("!document.querySelector('dialog')")


class ClusterCase(browser.TestCase):
    def view(self, name, **options):
        page = self.open(f"{self.cluster.web.url}#/{name}", **options)
        model(page, "model.status.complete")
        return page

    def hang_and_move(self, page, region, target):
        """Stops the store and moves a replica to it. False, and the store runs again, if PD missed its pings first."""
        store = self.cluster.stores_by_id()[target]
        store.freeze()
        moved = self.cluster.run("region", "move", region["id"], "--from", region["leader_store"], "--to", target, "--no-wait",
                                 code=None)
        if moved.returncode != 0:
            store.thaw()
            page.wait_text("#health", "Healthy")
        return moved.returncode == 0


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!DOCTYPE html><title>Another site</title><p>Another site")

    def log_message(self, *arguments):
        pass
