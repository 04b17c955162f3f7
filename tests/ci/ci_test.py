"""The runner of continuous integration: which steps run, what is recorded, and what their results mean."""
import contextlib
import io
import os
import pathlib
import re
import shlex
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
from record import Repository  # noqa: E402
from steps import ANALYSIS, GATE, LONG, Step, select  # noqa: E402


class CheckoutTest(unittest.TestCase):
    """A repository whose steps note that they ran."""

    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.scratch / "checkout"
        self.log = self.scratch / "log"
        self.repository = Repository(self.root)
        self.move_to_machine("first")
        self.write(".ci/steps", "")
        self.write(".gitignore", "/build*/\n")
        self.script("tests/run", f"echo build >>{self.log}; test ! -e broken")
        self.script("tests/analyze/run", f'echo "clang-tidy $*" >>{self.log}; ! grep -qs finding -- "$@" /dev/null')
        self.repository.git("init", "-q", "-b", "main")
        self.commit()
        self.gate = [self.step("tests")]
        self.long = []

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def script(self, name, text):
        self.write(name, f"#!/bin/sh\n{text}\n")
        (self.root / name).chmod(0o755)

    def commit(self):
        self.repository.git("add", "-A")
        self.repository.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--allow-empty", "-qm", "change")

    def step(self, name, script="true", **options):
        return Step(name, "", shlex.join(["sh", "-c", f"echo {name} >>{self.log}; {script}"]), **options)

    def move_to_machine(self, name):
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.scratch / name)))

    def move_to_shallow_clone(self):
        self.commit()
        self.repository.git("clone", "--depth", "1", self.root.as_uri(), "../shallow")
        self.root = self.scratch / "shallow"
        self.repository = Repository(self.root)

    def ci(self, *words, code=0):
        """Returns the steps that ran."""
        self.log.write_text("")
        output = io.TextIOWrapper(io.BytesIO(), write_through=True)
        with contextlib.redirect_stdout(output):
            actual = runner.main(words, self.root, self.gate, self.long)
        self.output = output.buffer.getvalue().decode()
        self.assertEqual(actual, code, self.output)
        return self.log.read_text().splitlines()


class GateTest(CheckoutTest):
    def test_it_needs_no_history_and_only_names_what_is_skipped_or_stale(self):
        self.gate += [Step("wire", "", "../shared/check"), self.step("upgrade", "echo no release; exit 77")]
        self.long = [self.step("fuzz", "false")]
        self.write(".ci/passed.tsv", "<<<<<<< HEAD\nfuzz passed\n")
        self.move_to_shallow_clone()
        self.assertEqual(self.ci(), ["tests", "upgrade"])
        self.assertRegex(self.output, r"wire +not run .* missing\nupgrade +not run .* no release\n.*\n.* stale.*: fuzz\n")
        self.assertEqual(self.repository.git("status", "--short"), "")

    def test_only_steps_that_need_the_build_are_left_out_after_it_failed(self):
        self.write("broken", "")
        self.gate = [self.step("tests", needs_build=True), self.step("wire"), self.step("upgrade", needs_build=True)]
        self.assertEqual(self.ci(code=1), ["build", "wire"])


class AnalysisTest(CheckoutTest):
    ALL = ["clang-tidy --if-compiled store/a.cc store/a.h store/kv/b.cc"]

    def setUp(self):
        super().setUp()
        self.gate = [ANALYSIS]
        for name in "store/a.cc", "store/a.h", "store/kv/b.cc":
            self.write(name, name)
        self.commit()

    def test_it_covers_the_folders_that_changed_since_it_passed(self):
        self.assertEqual([self.ci(), self.ci()], [self.ALL, []])
        self.write("store/a.h", "other")
        self.write("pd/new.cc", "")
        self.assertEqual(self.ci(), ["clang-tidy --if-compiled pd/new.cc store/a.cc store/a.h"])

    def test_new_rules_apply_to_all_files(self):
        self.ci()
        self.write(".clang-tidy", "")
        self.assertEqual(self.ci(), self.ALL)

    def test_a_committed_finding_fails_a_shallow_clone_until_it_is_fixed(self):
        self.ci()
        self.write("store/a.cc", "finding")
        self.move_to_shallow_clone()
        self.ci(code=1)
        self.ci(code=1)
        self.write("store/a.cc", "fixed")
        self.ci()

    def test_only_what_was_analysed_is_recorded(self):
        self.write("store/kv/b.cc", "edited")
        self.assertEqual(self.ci("--base", "HEAD"), ["clang-tidy --if-compiled store/kv/b.cc"])
        self.write("store/a.cc", "finding")
        self.script("tests/run", "echo fixed >store/a.cc")
        self.ci("build", "clang-tidy")
        self.write("store/a.cc", "finding")
        self.ci(code=1)

    def test_it_fills_its_cache_beside_the_tests_and_then_ends(self):
        pipe, pid = self.scratch / "pipe", self.scratch / "pid"
        os.mkfifo(pipe)
        # The first run goes on for ever. The second succeeds only if that has ended.
        self.script("tests/analyze/run", f'if [ ! -s {pid} ]; then echo $$ >{pipe}; exec tail -f /dev/null; fi\n'
                                         f'! ps -o stat= -p "$(cat {pid})" | grep -v Z')
        self.gate = [self.step("tests", f"timeout 120 cat {pipe} >{pid}"), ANALYSIS]
        self.ci()


class LongStepsTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.long = [self.step("asan", inputs="store !store/*.js"), self.step("fuzz", inputs="tests/fuzz")]

    def test_a_step_is_stale_only_if_its_own_inputs_changed(self):
        self.assertEqual(self.ci("--affected"), ["asan", "fuzz"])
        self.move_to_shallow_clone()
        for name, expected in ("store/page.js", []), ("stores", []), ("store/kv/a.cc", ["asan"]), ("tests/fuzz/a", ["fuzz"]):
            self.write(name, "")
            self.assertEqual(self.ci("--affected", "--dry-run"), [])
            self.assertEqual(self.ci("--affected"), expected)
        self.commit()
        self.assertEqual([self.ci("--affected"), self.ci("fuzz")], [[], ["fuzz"]])

    def test_with_a_base_only_later_changes_count(self):
        self.write("store/a.cc", "")
        self.assertEqual(self.ci("--affected", "--base", "HEAD"), ["asan"])

    def test_a_release_needs_a_pass_of_each_step_with_the_same_product(self):
        self.ci("fuzz")
        self.write("tests/fuzz/comment", "")
        self.ci("--waive", "fuzz")
        self.assertEqual([self.ci("--affected"), self.ci("--full"), self.ci("--full")], [["asan"], ["tests", "fuzz"], ["tests"]])
        self.write("deploy/quickstart", "")
        self.assertEqual(self.ci("--full"), ["tests", "asan", "fuzz"])
        self.long.append(self.step("lacking", "exit 77"))
        self.ci("--full", code=1)

    def test_a_step_stays_due_until_it_passes_and_stops_no_other(self):
        self.long = [self.step("bad", f"test ! -e {self.scratch}/finding"), self.step("lacking", "exit 77"), self.step("good")]
        self.ci("bad")
        (self.scratch / "finding").touch()
        self.ci("bad", "lacking", "good", code=1)
        with self.assertRaisesRegex(SystemExit, "bad has failed"):
            self.ci("--waive", "bad")
        self.ci("--status")
        self.assertRegex(self.output, r"bad +failed .*\nlacking +never run .*\ngood +passed")
        self.assertEqual(self.ci("--affected", code=1), ["bad", "lacking"])

    def test_the_best_time_is_kept(self):
        for seconds in 600, 120, 300:
            with mock.patch.object(execution, "run", return_value=execution.Result("fuzz", Outcome.PASSED, seconds)):
                self.ci("fuzz")
        self.ci("--status")
        self.assertRegex(self.output, r"total +2\.0 ")

    def test_a_run_in_another_clone_neither_waits_nor_is_repeated(self):
        check_out = Repository.check_out

        def after_another_run(repository, tree, folder):
            if folder.name == "build-ci":
                self.ci("--clone", "second", "fuzz")
            return check_out(repository, tree, folder)

        with mock.patch.object(Repository, "check_out", after_another_run):
            self.assertEqual(self.ci("--affected"), ["fuzz", "asan"])

    def test_it_tests_and_records_the_files_as_they_were_at_its_start(self):
        (self.scratch / "shared").mkdir()
        self.write("file", "first")
        self.long = [self.step("one", f"echo later >{self.root}/file; grep first file && test -d ../shared/", inputs="file")]
        self.ci("--affected")
        self.ci("--affected", code=1)

    def test_a_step_that_asserts_times_needs_idle_processors(self):
        self.long = [self.step("alone", is_alone=True)]
        for is_idle, expected in (False, []), (True, ["alone"]):
            with mock.patch.object(execution, "is_idle", return_value=is_idle):
                self.assertEqual(self.ci("--affected"), expected)

    def test_stopping_keeps_what_has_passed_and_ends_the_running_step(self):
        running, ended = self.scratch / "running", self.scratch / "ended"
        self.long = [self.step("first"),
                     self.step("second", f"trap 'touch {ended}; exit' TERM; : >{running}; while :; do sleep 0.1; done"),
                     self.step("third")]

        def interrupt_once(_):
            if running.exists():
                running.unlink()
                raise KeyboardInterrupt

        with mock.patch.object(execution.time, "sleep", interrupt_once):
            self.assertEqual(self.ci("--affected", code=130), ["first", "second"])
        self.assertIn("runs: second third\n", self.output)
        self.assertTrue(ended.exists())

    def test_options_that_would_be_ignored_are_refused(self):
        for words in ("--waive", "--waive tests", "--affected tests", "--status --base HEAD", "tests --base HEAD", "unknown",
                      "--clone second tests", "--clone second --status", "--clone ../second fuzz",
                      "--publish-records fuzz", "--publish-records --dry-run", "--publish-records --base HEAD"):
            with self.assertRaises(SystemExit, msg=words), contextlib.redirect_stderr(io.StringIO()):
                self.ci(*words.split())


class RecordsTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.gate = [ANALYSIS]
        self.long = [self.step("asan", f"test ! -e {self.scratch}/finding", inputs="store"), self.step("fuzz", inputs="pd")]
        for name in "store/a.cc", "pd/b.cc":
            self.write(name, name)
        self.commit()
        self.assertEqual(self.ci("--full"), ["clang-tidy --if-compiled pd/b.cc store/a.cc", "asan", "fuzz"])

    def test_a_run_changes_no_file_and_serves_only_the_clones_of_its_machine(self):
        self.assertEqual(self.repository.git("status", "--short"), "")
        self.move_to_shallow_clone()
        self.assertEqual(self.ci("--full"), [])
        self.move_to_machine("second")
        self.assertEqual(len(self.ci("--full")), 3)

    def test_another_machine_starts_from_the_records_of_the_release(self):
        self.assertEqual(self.ci("--publish-records"), [])
        self.move_to_shallow_clone()
        self.move_to_machine("second")
        self.assertEqual(self.ci("--full"), [])
        self.write("pd/b.cc", "edited")
        self.assertEqual([self.ci(), self.ci("--affected")], [["clang-tidy --if-compiled pd/b.cc"], ["fuzz"]])
        self.assertEqual(self.repository.git("diff", "--name-only"), "pd/b.cc")

    def test_older_local_results_do_not_hide_those_of_a_release(self):
        self.move_to_machine("second")
        self.write("pd/b.cc", "edited")
        self.ci("--full")
        self.ci("--publish-records")
        self.move_to_machine("first")
        self.assertEqual(self.ci("--full"), [])

    def test_a_local_failure_counts_although_the_release_has_passed(self):
        self.ci("--publish-records")
        (self.scratch / "finding").touch()
        self.ci("asan", code=1)
        self.assertEqual(self.ci("--affected", code=1), ["asan"])

    def test_the_records_of_a_release_keep_no_step_or_folder_that_is_gone(self):
        self.ci("--publish-records")
        self.long.pop()
        (self.root / "pd/b.cc").unlink()
        self.ci("--publish-records")
        for name, kept in ("passed", "asan"), ("analysed", "store"):
            self.assertEqual(re.findall(r"^\w+", (self.root / f".ci/{name}.tsv").read_text(), re.M), [kept])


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
        self.assertIn("tests/run", [step.command for step in GATE])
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
                self.assertRegex(statement, r"(?i)\b(alone|seeds|processes)\b")
        labelled = {folder / source for folder, statement in statements if re.search(r"\bseeds\b", statement)
                    for source in re.findall(r"[\w/]+\.cc", statement)}
        readers = {path for path in (ROOT / "tests").rglob("*.cc") if '"FLOTILLA_SEEDS"' in path.read_text()}
        self.assertTrue(readers)
        self.assertLessEqual(readers, labelled)

    def test_a_change_affects_the_steps_that_it_concerns(self):
        def affected(path):
            return {step.name for step in LONG if select({path: ""}, step.inputs)}

        self.assertEqual(affected("client/web/assets/console.js") | affected("tests/web/a.py"), {"alone"})
        self.assertEqual(affected("docs/a.md"), set())
        self.assertEqual(affected("deploy/helm/flotilla/values.yaml"), {"kubernetes"})
        self.assertEqual(affected("common/raft/raft.cc"), {"seeds", "upgrade-all", "releases", "cases", "interop", "alone", "cpu",
                                                           "processes", "asan", "asan-alone", "asan-faults", "tsan",
                                                           "tsan-alone", "counts"})

    def test_the_inputs_of_all_long_steps_exist(self):
        for step in LONG:
            self.assertTrue(step.inputs, step.name)
            for word in step.inputs.split():
                self.assertTrue(any(ROOT.glob(word.removeprefix("!"))), word)

    def test_the_commands_of_all_steps_exist(self):
        for step in (*GATE, *LONG):
            for word in step.command.split():
                if word.startswith("tests/"):
                    self.assertTrue((ROOT / word).exists(), word)


if __name__ == "__main__":
    unittest.main()
