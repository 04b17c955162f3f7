#!/usr/bin/env python3
"""The references are up to date, and the manual's example in Python runs. tests/interop runs the one in Go."""
import re
import subprocess
import sys
import unittest

import references
from references import FOLDER, harness

ADVICE = "run tests/manual/references.py"


class PagesTest(unittest.TestCase):
    def test_the_references_have_the_help_of_the_programs(self):
        pages = references.pages_of_help()
        self.assertTrue((FOLDER / "options.md").read_text() == pages["options.md"], ADVICE)
        # The layout of the command's help depends on the version of CLI11.
        names = re.compile(r"^#+ .*|--[a-z][\w-]*", re.MULTILINE)
        written, current = (set(names.findall(text)) for text in ((FOLDER / "commands.md").read_text(), pages["commands.md"]))
        self.assertEqual(written, current, ADVICE)

    def test_few_options_are_for_users(self):
        names = {name for server in references.SERVERS for name, _, _ in references.options_of(server, "options")}
        self.assertLessEqual(len(names), 26, "a new option is a tunable, unless a user must change it")
        sources = {"encryption.key-file", "encryption.key-command", "encryption.vault-key"}
        self.assertLessEqual({"memory.budget", "cpu.budget", *sources}, names)

    def test_the_reference_has_every_metric(self):
        listed = set(re.findall(r"`(flotilla_\w+)`", (FOLDER / "metrics.md").read_text()))
        self.assertEqual(references.metrics_in_sources() - listed, set(), ADVICE)

    def test_the_example_in_python(self):
        page = (harness.ROOT / "docs/using/other_languages.md").read_text()
        program, = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
        with harness.Cluster() as cluster:
            command = [sys.executable, "-c", program, f"http://127.0.0.1:{cluster.serve().port}"]
            outputs = [subprocess.check_output(command, text=True, env=cluster.environment) for _ in range(2)]
        self.assertEqual(outputs, ["hello\nTrue\n", "hello\nFalse\n"])


if __name__ == "__main__":
    harness.main()
