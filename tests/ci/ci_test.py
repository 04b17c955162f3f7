"""The runner of continuous integration: which steps run, what is recorded, and what their results mean."""
import contextlib
import io
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / ".ci"))

import execution  # noqa: E402
import runner  # noqa: E402
from execution import Outcome  # noqa: E402
from record import RECORD, Entry, Record, Repository  # noqa: E402
from steps import ANALYSIS, GATE, ROTATION, Step  # noqa: E402


class CheckoutTest(unittest.TestCase):
    """A repository whose steps note that they ran."""

    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.scratch / "checkout"
        self.log = self.scratch / "log"
        self.repository = Repository(self.root)
        self.record = Record(self.root)
        self.write(".ci/steps", "")
        self.write(".gitignore", "/build*/\n")
        self.script("tests/run", f"echo build >>{self.log}; test ! -e broken")
        self.script("tests/analyze/run", f'echo "clang-tidy $*" >>{self.log}; ! grep -qs finding -- "$@" /dev/null')
        self.repository.git("init", "-q", "-b", "main")
        self.commit()
        self.gate = [self.step("tests")]
        self.rotating = []

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def script(self, name, text):
        self.write(name, f"#!/bin/sh\n{text}\n")
        (self.root / name).chmod(0o755)

    def commit(self):
        self.repository.git("add", "-A")
        self.repository.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-qm", "change")
        return self.repository.head()

    def add_commits(self, count):
        commits = [f"commit refs/heads/main\ncommitter test <test@localhost> 0 +0000\ndata 0\n"
                   f"{f'from {self.repository.head()}{os.linesep}' if number == 0 else ''}"
                   f"M 644 inline counter\ndata <<END\n{number} of {count}\nEND\n" for number in range(count)]
        subprocess.run(["git", "fast-import", "--quiet"], cwd=self.root, input="".join(commits), text=True, check=True)
        self.repository.git("checkout", "-q", "HEAD", "--", "counter")

    def step(self, name, script="true", **options):
        return Step(name, "", ["sh", "-c", f"echo {name} >>{self.log}; {script}"], **options)

    def passed(self, name, ago, minutes=1.0):
        self.record.update({name: Entry(self.repository.git("rev-parse", f"HEAD~{ago}").strip(), minutes)})

    def ci(self, *words, code=0):
        """Returns the steps that ran."""
        self.log.write_text("")
        output = io.TextIOWrapper(io.BytesIO(), write_through=True)
        with contextlib.redirect_stdout(output):
            actual = runner.main(words, self.root, self.gate, self.rotating)
        self.output = output.buffer.getvalue().decode()
        self.assertEqual(actual, code, self.output)
        return self.log.read_text().splitlines()

    def recorded(self):
        return {name: entry.commit for name, entry in self.record.read().items() if entry.minutes is not None}


class GateTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.add_commits(301)
        self.rotating = [self.step("asan", interval=60), self.step("fuzz"), self.step("gcc")]
        for step in self.rotating:
            self.passed(step.name, 1)

    def test_no_step_of_the_rotation_runs_until_one_is_overdue(self):
        self.passed("asan", 60)
        self.passed("fuzz", 150)
        self.assertEqual(self.ci(), ["tests"])

    def test_only_the_stalest_overdue_step_runs(self):
        self.passed("asan", 61)
        self.passed("fuzz", 151)
        self.passed("gcc", 299)
        self.assertEqual([self.ci() for _ in range(4)], [["tests", "gcc"], ["tests", "asan"], ["tests", "fuzz"], ["tests"]])

    def test_an_overdue_step_that_fails_fails_the_gate(self):
        self.rotating[1] = self.step("fuzz", "false")
        self.passed("fuzz", 151)
        self.ci(code=1)

    def test_an_overdue_step_that_cannot_run_makes_way_for_the_next(self):
        self.rotating[1] = self.step("fuzz", "exit 77")
        self.passed("fuzz", 200)
        self.passed("gcc", 151)
        self.assertEqual(self.ci(), ["tests", "fuzz", "gcc"])

    def test_a_stale_record_fails_at_once(self):
        old = self.repository.git("rev-parse", "HEAD~300").strip()
        for entry, reason in ((Entry(old, 1), "passed 300 commits ago"), (Entry(old, None), "has never passed"),
                              (Entry("0" * 40, 1), "is recorded for 00000000"), (None, f"is not in {RECORD}")):
            self.record.update({"fuzz": entry})
            self.assertEqual(self.ci(code=1), [])
            self.assertIn(f"fuzz {reason}", self.output)
            self.assertIn(".ci/run --next 30", self.output)

    def test_a_pass_on_another_branch_does_not_count(self):
        self.passed("fuzz", 0)
        self.repository.git("reset", "-q", "--soft", "HEAD~1")
        self.ci(code=1)

    def test_a_damaged_record_is_named(self):
        for line in b"<<<<<<< HEAD", b"fuzz HEAD 1.0", b"fuzz 0123abcd nan", b"\xff":
            self.record.path.write_bytes(line)
            with self.assertRaisesRegex(SystemExit, f"line 1 of {RECORD}"):
                self.ci()

    def test_deleting_a_row_does_not_make_its_step_new(self):
        self.commit()
        self.record.update({"fuzz": None})
        self.ci("gcc")
        self.ci(code=1)
        self.ci("fuzz")
        self.ci()

    def test_only_steps_that_need_the_build_are_left_out_after_it_failed(self):
        self.write("broken", "")
        self.gate = [self.step("tests", needs_build=True), self.step("wire"), self.step("upgrade", needs_build=True)]
        self.assertEqual(self.ci(code=1), ["build", "wire"])


class AnalysisTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.gate = [ANALYSIS]
        for name in "store/old.cc", "store/moved.cc", "store/deleted.cc", "store/edited.h":
            self.write(name, name)
        self.commit()

    def test_without_a_record_all_files_are_analysed(self):
        self.assertEqual(self.ci(), ["clang-tidy "])
        self.assertEqual(self.ci(), [])

    def test_it_covers_all_changes_since_the_last_pass_of_either_step(self):
        self.passed("clang-tidy", 1)
        self.passed("clang-tidy-all", 0)
        self.write("tests/new_test.cc", "")
        self.repository.git("mv", "store/moved.cc", "store/there.cc")
        self.commit()
        self.write("store/edited.h", "other")
        self.write("store/new.cc", "")
        self.write("README.md", "")
        (self.root / "store/deleted.cc").unlink()
        self.assertEqual(self.ci(), ["clang-tidy --if-compiled store/edited.h store/new.cc store/there.cc tests/new_test.cc"])

    def test_new_rules_apply_to_all_files(self):
        self.passed("clang-tidy", 0)
        self.write(".clang-tidy", "")
        self.assertEqual(self.ci(), ["clang-tidy "])

    def test_a_finding_fails_the_gate_until_it_is_fixed(self):
        self.ci()
        self.write("store/old.cc", "finding")
        self.commit()
        self.ci(code=1)
        self.add_commits(3)
        self.ci(code=1)
        self.write("store/old.cc", "fixed")
        fixed = self.commit()
        self.ci()
        self.assertEqual(self.recorded(), {"clang-tidy": fixed})

    def test_a_pass_is_recorded_only_for_the_files_of_a_commit(self):
        self.ci("--base", "HEAD~1")
        self.write("store/old.cc", "edited")
        self.ci()
        self.assertEqual(self.recorded(), {})

    def test_it_fills_its_cache_beside_the_tests_and_then_ends(self):
        pipe, pid = self.scratch / "pipe", self.scratch / "pid"
        os.mkfifo(pipe)
        # The first run goes on for ever. The second succeeds only if that has ended.
        self.script("tests/analyze/run", f'if [ ! -s {pid} ]; then echo $$ >{pipe}; exec tail -f /dev/null; fi\n'
                                         f'! ps -o stat= -p "$(cat {pid})" | grep -v Z')
        self.gate = [self.step("tests", f"timeout 120 cat {pipe} >{pid}"), ANALYSIS]
        self.ci()


class RotationTest(CheckoutTest):
    def test_new_steps_come_before_all_but_overdue_ones(self):
        self.add_commits(200)
        self.rotating = [self.step(name) for name in ("current", "recent", "old", "new", "overdue")]
        for name, ago in ("current", 0), ("recent", 1), ("old", 150), ("overdue", 151), ("removed", 5):
            self.passed(name, ago)
        self.assertEqual(self.ci("--next", "30"), ["overdue", "new", "old", "recent"])
        self.assertEqual(self.recorded(), {step.name: self.repository.head() for step in self.rotating})

    def test_committing_the_record_makes_no_step_due(self):
        self.rotating = [self.step("fuzz")]
        self.assertEqual(self.ci("--full"), ["tests", "fuzz"])
        self.commit()
        self.assertEqual(self.ci("--next", "30"), [])
        self.assertEqual(self.ci("--full"), ["tests"])
        self.assertEqual(self.ci("fuzz"), ["fuzz"])

    def test_steps_that_would_take_too_long_are_passed_over(self):
        self.add_commits(9)
        self.rotating = [self.step(name) for name in "abcde"]
        for name, ago, minutes in ("a", 9, 20), ("b", 8, 25), ("c", 7, 8), ("d", 6, 5), ("e", 5, 1):
            self.passed(name, ago, minutes)
        for minutes, expected in ("30", ["a", "c", "d"]), ("1", ["a"]):
            self.assertEqual(self.ci("--next", minutes, "--dry-run"), [])
            self.assertEqual([line.split()[0] for line in self.output.splitlines()[2:-1]], expected)

    def test_only_a_pass_is_recorded_and_a_failure_stops_nothing(self):
        self.rotating = [self.step("bad", "false"), self.step("lacking", "exit 77"), self.step("good")]
        self.ci("--next", "30", code=1)
        self.assertEqual(list(self.recorded()), ["good"])
        self.ci("--status")
        self.assertRegex(self.output, r"bad +has never passed")

    def test_a_step_that_fails_after_a_pass_is_due_again(self):
        self.rotating = [self.step("fuzz", f"test ! -e {self.scratch}/finding")]
        self.ci("fuzz")
        (self.scratch / "finding").touch()
        self.ci("fuzz", code=1)
        self.ci("--status")
        self.assertIn("has failed since", self.output)
        (self.scratch / "finding").unlink()
        self.assertEqual([self.ci("--next", "30") for _ in range(2)], [["fuzz"], []])

    def test_a_full_run_succeeds_only_if_every_step_has_tested_the_working_files(self):
        self.rotating = [self.step("lacking", "exit 77")]
        self.ci("--full", code=1)
        self.write("new", "")
        with self.assertRaisesRegex(SystemExit, "new has uncommitted changes"):
            self.ci("--full")

    def test_a_run_that_waited_for_another_does_not_repeat_its_steps(self):
        self.rotating = [self.step("fuzz"), self.step("gcc")]
        check_out = Repository.check_out

        def after_another_run(*arguments):
            self.passed("fuzz", 0)
            return check_out(*arguments)

        with mock.patch.object(Repository, "check_out", after_another_run):
            self.assertEqual(self.ci("--next", "30"), ["gcc"])

    def test_it_tests_the_commit_whatever_happens_to_the_working_files(self):
        (self.scratch / "shared").mkdir()
        self.write("file", "committed")
        head = self.commit()
        self.write("file", "edited")
        self.rotating = [self.step("one", f"grep -q committed file && test -d ../shared/ && rm {self.root}/file")]
        self.ci("one")
        self.assertEqual(self.recorded(), {"one": head})

    def test_a_step_that_asserts_times_needs_idle_processors(self):
        self.rotating = [self.step("alone", is_alone=True)]
        for is_idle, expected in (False, []), (True, ["alone"]):
            with mock.patch.object(execution, "is_idle", return_value=is_idle):
                self.assertEqual(self.ci("--next", "30"), expected)
            self.assertEqual(list(self.recorded()), expected)

    def test_stopping_keeps_what_has_passed_and_ends_the_running_step(self):
        running, ended = self.scratch / "running", self.scratch / "ended"
        self.rotating = [self.step("first"),
                         self.step("second", f"trap 'touch {ended}; exit' TERM; : >{running}; while :; do sleep 0.1; done"),
                         self.step("third")]

        def interrupt_once(_):
            if running.exists():
                running.unlink()
                raise KeyboardInterrupt

        with mock.patch.object(execution.time, "sleep", interrupt_once):
            self.assertEqual(self.ci("--next", "30", code=130), ["first", "second"])
        self.assertEqual(list(self.recorded()), ["first"])
        self.assertTrue(ended.exists())

    def test_the_status_names_steps_that_take_too_long(self):
        self.rotating = [self.step("long")]
        self.passed("long", 0, 241)
        self.ci("--status")
        self.assertRegex(self.output, r"long +241.0 .* at most 30 minutes\ntotal +241.0 .* at most 240 minutes")

    def test_the_status_names_steps_that_passed_before_the_product_changed(self):
        self.rotating = [self.step("early"), self.step("late")]
        self.passed("early", 0)
        self.write("deploy/quickstart", "")
        self.commit()
        self.passed("late", 0)
        for name in "tests/one_test.cc", "docs/picture.svg", "README.md":
            self.write(name, "")
        self.commit()
        self.ci("--status")
        self.assertIn("\nNot passed since the last change to the product: early\n", self.output)
        self.ci("early")
        self.ci("--status")
        self.assertIn("Every step has passed since", self.output)

    def test_a_named_clone_does_not_wait_for_the_usual_one(self):
        self.rotating = [self.step("fuzz", "touch visited")]
        with runner.Runner(self.repository, dry_run=False).clone_of(self.repository.head()) as usual:
            self.assertEqual(self.ci("--clone", "second", "fuzz"), ["fuzz"])
        self.assertFalse((usual / "visited").exists())
        self.assertEqual(self.recorded(), {"fuzz": self.repository.head()})

    def test_options_that_would_be_ignored_are_refused(self):
        self.rotating = [self.step("fuzz")]
        for words in ("--next 0", "--next nan", "--next 30 tests", "--status --base HEAD", "tests --base HEAD", "unknown",
                      "--clone second tests", "--clone second --status", "--clone ../second fuzz"):
            with self.assertRaises(SystemExit, msg=words), contextlib.redirect_stderr(io.StringIO()):
                self.ci(*words.split())


class ExecutionTest(unittest.TestCase):
    def test_only_exit_code_zero_passes(self):
        commands = {"bad": ["false"], "good": ["true"], "lacking": ["sh", "-c", "exit 77"], "outside": ["../none/check"],
                    "tool": ["no-such-program"], "ours": ["tests/deleted"]}
        results = [execution.run(name, command, ROOT) for name, command in commands.items()]
        self.assertEqual([result.outcome for result in results],
                         [Outcome.FAILED, Outcome.PASSED, Outcome.NOT_RUN, Outcome.NOT_RUN, Outcome.NOT_RUN, Outcome.FAILED])
        self.assertRegex(execution.table(results), r"outside +not run +../none/check is missing\n(.*\n)*"
                                                   r"total +\d:\d\d  1 passed, 2 FAILED, 3 not run$")

    def test_the_end_of_a_failed_step_is_kept(self):
        bad = execution.run("bad", ["sh", "-c", "seq 50; echo the cause >&2; exit 1"], ROOT)
        self.assertEqual(bad.last_lines, [*map(str, range(12, 51)), "the cause"])
        self.assertFalse(execution.run("good", ["echo", "fine"], ROOT).last_lines)


class StepsTest(unittest.TestCase):
    def test_the_gate_runs_the_command_of_the_readme(self):
        self.assertIn(["tests/run"], [step.command for step in GATE])
        self.assertRegex((ROOT / "README.md").read_text(), r"\ntests/run  ")

    def test_building_only_the_programs_refuses_a_selection_of_tests(self):
        for option in "--quick", "--full", "--alone", "--filter=tidy", "--label=seeds", "--without=asan":
            done = subprocess.run([ROOT / "tests/run", "--build-programs", option], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2, option)
            self.assertIn("builds no tests", done.stderr)

    def test_an_unknown_label_is_refused(self):
        for option in "--label", "--without":
            done = subprocess.run([ROOT / "tests/run", option, "sead"], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2, option)
            self.assertIn("the labels are slow full seeds", done.stderr)

    def test_what_only_a_full_run_adds_has_a_label_that_a_step_selects(self):
        statements = [(path.parent, statement) for path in (ROOT / "tests").rglob("CMakeLists.txt")
                      for statement in re.findall(r"^\w+\([^)]*\bLABELS\b[^)]*\)", path.read_text(), re.M)]
        for _, statement in statements:
            if re.search(r"\bfull\b", statement):
                self.assertRegex(statement, r"(?i)\b(alone|seeds)\b")
        labelled = {folder / source for folder, statement in statements if re.search(r"\bseeds\b", statement)
                    for source in re.findall(r"[\w/]+\.cc", statement)}
        readers = {path for path in (ROOT / "tests").rglob("*.cc") if '"FLOTILLA_SEEDS"' in path.read_text()}
        self.assertTrue(readers)
        self.assertLessEqual(readers, labelled)

    def test_the_commands_of_all_steps_exist(self):
        for step in (*GATE, *ROTATION):
            for word in step.command:
                if word.startswith("tests/"):
                    self.assertTrue((ROOT / word).exists(), word)


if __name__ == "__main__":
    unittest.main()
