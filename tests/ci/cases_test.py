"""tests/cases/run, on scripts that stand in for reported faults."""
import pathlib
import subprocess
import tempfile
import unittest

RUN = pathlib.Path(__file__).resolve().parents[1] / "cases/run"


class CasesTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, script in (("fixed", '[ "$PORT_BASE" -gt 0 ] && [ "${BIN##*/}" = bin ]'), ("foreign", "exit 77"),
                             ("broken", "echo a key is lost; exit 1")):
            (self.folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.folder / name).chmod(0o755)

    def run_cases(self, listed, *words):
        (self.folder / "open.tsv").write_text("# A comment.\ncase\tissue\n" + "".join(f"{name}\t1\n" for name in listed))
        return subprocess.run([RUN, "--cases", self.folder, "--open", self.folder / "open.tsv", *words], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def test_a_failure_shows_its_output(self):
        done = self.run_cases([])
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, r"FAILED +broken .*\n +a key is lost\n(.*\n)*.*1 passed, 1 failed, 1 skipped\n")

    def test_an_open_case_runs_only_by_name(self):
        self.assertEqual(self.run_cases(["broken"]).returncode, 0)
        self.assertEqual(self.run_cases(["broken"], "broken").returncode, 1)

    def test_an_unknown_name_is_refused(self):
        for done in self.run_cases(["gone"]), self.run_cases([], "gone"):
            self.assertEqual(done.returncode, 2)
            self.assertIn("has no case gone", done.stdout)

    def test_it_does_not_pass_if_no_case_has_run(self):
        self.assertEqual(self.run_cases([], "foreign").returncode, 77)
        self.assertEqual(self.run_cases([], "--cases", self.folder / "none").returncode, 77)


if __name__ == "__main__":
    unittest.main()
