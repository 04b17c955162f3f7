"""The runner of continuous integration: what counts as changed, which steps run, and what their results mean."""
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / ".ci"))

import changes  # noqa: E402
import runner  # noqa: E402
from runner import Outcome, Task  # noqa: E402
from steps import STEPS, Step, if_changed  # noqa: E402

HOUR = 3600


class CheckoutTest(unittest.TestCase):
    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.scratch / "checkout"
        self.root.mkdir()
        self.history = changes.History(self.root, self.scratch / "passed")
        self.history.git("init", "-q")

    def commit(self, name, hour):
        (self.root / name).write_text(name)
        self.history.git("add", "-A")
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-qm", name],
                       cwd=self.root, check=True, env={**os.environ, "GIT_COMMITTER_DATE": f"{10**9 + hour * HOUR} +0000"})
        return self.history.clean_head()


class HistoryTest(CheckoutTest):
    def changed(self, step="asan"):
        return self.history.change_for(step).paths

    def test_a_new_machine_takes_the_last_day_of_commits_however_old_they_are(self):
        for name, hour in ("old", 0), ("morning", 30), ("evening", 40):
            self.commit(name, hour)
        self.assertEqual(self.changed(), ["evening", "morning"])

    def test_without_an_older_commit_everything_has_changed(self):
        self.commit("first", 0)
        self.commit("second", 1)
        self.assertEqual(self.changed(), ["first", "second"])

    def test_each_step_starts_at_its_own_last_pass_also_if_that_is_long_ago(self):
        first, second = self.commit("a", 0), self.commit("b", 100)
        self.commit("c", 200)
        self.history.remember("asan", second)
        self.history.remember("asan", first)
        self.history.remember("interop", first)
        self.assertEqual(self.changed("asan"), ["c"])
        self.assertEqual(self.changed("interop"), ["b", "c"])

    def test_a_pass_on_another_branch_does_not_count(self):
        first = self.commit("a", 0)
        self.history.remember("asan", self.commit("b", 100))
        self.history.git("checkout", "-q", first)
        self.commit("c", 101)
        self.assertEqual(self.changed(), ["c"])

    def test_edits_new_files_and_both_names_of_a_moved_file_count(self):
        self.commit("edited", 0)
        self.history.remember("asan", self.commit("moved", 1))
        self.history.git("mv", "moved", "moved here")
        (self.root / "edited").write_text("other")
        (self.root / "new").touch()
        self.assertEqual(self.changed(), ["edited", "moved", "moved here", "new"])


class ExecutionTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.head = self.commit("file", 0)

    def execute(self, remember=True, **commands):
        tasks = [Task(Step(name, "", []), command) for name, command in commands.items()]
        return runner.execute(tasks, self.history, remember=remember, overlap=False)

    def test_only_exit_code_zero_passes(self):
        results = self.execute(bad=["false"], good=["true"], lacking=["sh", "-c", "exit 77"], outside=["../shared/check"],
                               tool=["no-such-program"], ours=["tests/deleted"], unchanged=None)
        self.assertEqual([result.outcome for result in results],
                         [Outcome.FAILED, Outcome.PASSED, Outcome.NOT_RUN, Outcome.NOT_RUN, Outcome.NOT_RUN, Outcome.FAILED,
                          Outcome.NOT_NEEDED])
        self.assertEqual([result.name for result in results if self.history.passed(result.name)], ["good", "unchanged"])
        self.assertRegex(runner.table(results), r"outside +not run +../shared/check is missing\n(.*\n)*"
                                                r"total +0:0\d  1 passed, 2 FAILED, 3 not run, 1 not needed$")

    def test_the_end_of_a_failed_step_is_kept(self):
        bad, good = self.execute(bad=["sh", "-c", "seq 50; echo the cause >&2; exit 1"], good=["echo", "fine"])
        self.assertEqual(bad.last_lines, [*map(str, range(12, 51)), "the cause"])
        self.assertFalse(good.last_lines)

    def test_nothing_runs_after_a_failed_build(self):
        results = self.execute(build=["false"], tests=["true"])
        self.assertEqual([result.outcome for result in results], [Outcome.FAILED, Outcome.NOT_RUN])

    def test_a_pass_is_not_remembered_for_other_files_than_the_commit_has(self):
        self.execute(edits=["touch", "new"])
        self.execute(dirty=["true"])
        (self.root / "new").unlink()
        self.execute(remember=False, chosen_base=["true"])
        self.assertFalse(self.history.records.exists())

    def test_a_step_that_failed_runs_again_for_the_same_change(self):
        steps = [Step(name, "", [], if_changed("file", name)) for name in ("true", "false")]
        runner.execute(runner.plan(steps, self.history, False, None), self.history, remember=True, overlap=False)
        self.assertEqual([task.command for task in runner.plan(steps, self.history, False, None)], [None, ["false"]])

    def test_warming_up_runs_during_a_waiting_step_and_ends_before_its_own(self):
        pipe, pid = self.scratch / "pipe", self.scratch / "pid"
        os.mkfifo(pipe)
        # With an argument it warms up for ever; without, it succeeds only if that process has ended.
        script = (f'if [ "$1" ]; then echo $$ >{pipe}; exec tail -f /dev/null; fi; '
                  f'! ps -o stat= -p "$(cat {pid})" | grep -v Z')
        tasks = [Task(Step("waits", "", [], mostly_waits=True), ["sh", "-c", f"timeout 120 cat {pipe} >{pid}"]),
                 Task(Step("later", "", [], warm_up=["warm"]), ["sh", "-c", script, "sh"])]
        results = runner.execute(tasks, self.history, remember=False, overlap=True)
        self.assertEqual([result.outcome for result in results], [Outcome.PASSED, Outcome.PASSED])


class SelectionTest(unittest.TestCase):
    def gate(self, *paths):
        tasks = runner.plan(STEPS, None, False, changes.Change("", list(paths)))
        return {task.step.name: task.command for task in tasks if task.command}

    def beyond_the_usual(self, *paths):
        return set(self.gate(*paths)) - set(self.gate())

    def test_every_change_runs_the_command_of_the_readme(self):
        self.assertEqual(set(self.gate("README.md")), {"build", "tests", "wire", "upgrade"})
        self.assertEqual(self.gate()["tests"], ["tests/run"])
        self.assertRegex((ROOT / "README.md").read_text(), r"\ntests/run  ")

    def test_changed_code_and_tests_are_analysed_and_sanitized(self):
        gate = self.gate("store/store.cc", "store/kv/deleted.cc", "tests/support/await.h", "tests/pd/api/deleted_test.cc")
        self.assertEqual(gate["clang-tidy"][2:], ["store/store.cc", "tests/support/await.h"])
        self.assertEqual([word for word in gate["asan"] if word.startswith("--folder")], ["--folder=pd/api", "--folder=store"])

    def test_every_source_of_the_product_belongs_to_some_tests(self):
        for top in "common", "store", "pd", "client":
            for folder in {path.parent for path in (ROOT / top).rglob("*") if path.suffix in (".h", ".cc")}:
                self.assertTrue(changes.test_folders(ROOT, [f"{folder.relative_to(ROOT)}/file.cc"]), folder)

    def test_other_steps_follow_their_inputs(self):
        self.assertEqual(self.beyond_the_usual("proto/tikv/pdpb.proto"), {"interop"})
        self.assertEqual(self.beyond_the_usual("deploy/packages"), {"containers", "fresh-machine"})
        self.assertEqual(self.beyond_the_usual("deploy/compose/compose.yaml"), {"containers"})
        self.assertEqual(self.beyond_the_usual("tests/kubernetes/new.go"), {"kubernetes", "gofmt"})
        self.assertEqual(self.gate(".clang-tidy")["clang-tidy"], ["tests/analyze/run"])

    def test_the_full_tier_runs_every_step(self):
        self.assertEqual([task.command for task in runner.plan(STEPS, None, True, None)], [step.command for step in STEPS])


if __name__ == "__main__":
    unittest.main()
