#!/usr/bin/env python3
"""The console with 10,000 regions, and the size of its files."""
import pathlib
import unittest

import browser
from console_cluster import ConsoleCluster
from console_page import ClusterCase, model, ring_point

ASSETS = pathlib.Path(__file__).resolve().parents[2] / "client/web/assets"


class ManyRegionsTest(ClusterCase):
    def test_ten_thousand_regions_are_drawn_zoomed_and_updated(self):
        self.cluster = self.enterContext(ConsoleCluster())
        self.cluster.split(9999)
        page = self.view("ring?space=0&size=equal")
        page.wait_text(".count", "10,000 regions")
        self.assertTrue(model(
            page, "model.regions.filter((r) => r.space === 0).every((r, i, all) => !i || all[i - 1].key < r.key)"))
        self.assertLess(page.eval("document.querySelectorAll('*').length"), 1000)
        page.eval("""window.fills = 0,
            CanvasRenderingContext2D.prototype.fill = new Proxy(CanvasRenderingContext2D.prototype.fill,
            {apply: (fill, pen) => { fills += 1; fill.call(pen); }})""")
        fills = page.eval("""fills = 0, document.querySelector('[aria-label="Zoom out"]').click(),
            new Promise((done) => requestAnimationFrame(() => done(fills)))""")
        self.assertTrue(50 < fills < 1000, f"{fills} shapes in a frame")

        page.click_at(*ring_point(page, 2500, 10000))
        self.assertAlmostEqual(int(page.wait_text(".selection code", "many/")[5:]), 2500, delta=20)
        page.click(".selection button", "Move…")
        page.wait_text(".toast", "Add a store")
        page.eval("document.querySelector('canvas').focus()")
        for _ in range(8):
            page.press("+")
        page.wait_text(".zoom", "256×")
        key = page.text(".selection code")
        page.click_at(*ring_point(page, 3100, 10000))
        page.until(lambda: 0 < int(page.text(".selection code")[5:]) - int(key[5:]) < 4, "a region beside it")
        self.cluster.cli("region", "split", key + "5")
        page.wait_text(".count", "10,001 regions")


class AssetsTest(unittest.TestCase):
    def test_all_assets_stay_below_500_kb(self):
        """The WebAssembly core is generated, and so not among them."""
        files = [file for file in ASSETS.rglob("*") if file.is_file()]
        self.assertIn("index.html", [file.name for file in files])
        self.assertLess(sum(file.stat().st_size for file in files), 500_000)


if __name__ == "__main__":
    browser.main()
