#!/usr/bin/env python3
"""Follows docs/using/tutorial.md, with another directory and other ports."""
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import browser
import transcript
from console_cluster import free_port_base
from http_api_cluster import FLOTILLA


class TutorialTest(unittest.TestCase):
    def test_every_command_prints_what_the_page_shows(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="flotilla-tutorial.")))
        data = directory / "data"
        self.addCleanup(subprocess.run, [FLOTILLA, "down", "--data", data], capture_output=True)
        base = free_port_base(stores=3, pds=3)
        ours = {"/var/tmp/tutorial": data, "22379": base, "22479": base + 100}
        page = re.sub("|".join(ours), lambda theirs: str(ours[theirs[0]]), (transcript.DOCS / "using/tutorial.md").read_text())
        self.assertGreater(transcript.check(self, page, directory, PATH=f"{FLOTILLA.parent}:{os.environ['PATH']}"), 20)


if __name__ == "__main__":
    browser.main()
