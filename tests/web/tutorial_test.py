#!/usr/bin/env python3
"""Follows docs/using/tutorial.md, with another directory and other ports."""
import pathlib
import re
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, main, transcript  # noqa: E402


class TutorialTest(unittest.TestCase):
    def test_every_command_prints_what_the_page_shows(self):
        # The page starts the servers itself.
        cluster = Cluster()
        self.addCleanup(cluster.close)
        ours = {"/var/tmp/tutorial": cluster.data, "22379": cluster.base, "22479": cluster.base + 100}
        page = re.sub("|".join(ours), lambda theirs: str(ours[theirs[0]]), (transcript.DOCS / "using/tutorial.md").read_text())
        self.assertGreater(transcript.check(self, page, cluster.directory, PATH=cluster.shell_variables()["PATH"]), 20)


if __name__ == "__main__":
    main()
