"""Runs the steps of continuous integration, and ends with a table of their results and times.

Without arguments it runs the gate on the working files. The other steps rotate: .ci/passed.tsv records the commit at
which each last passed, so commit that file when it changes. They test HEAD in a clone of their own, in build-rotation/,
so you can go on editing. Stopping a run loses only the step that was running.

If steps are overdue, the gate also runs the stalest. It fails once a step has not passed for 300 commits.
A step that lacks an input from outside the repository, such as Docker, is listed as "not run".
The exit code is 1 if a step failed, and with --full also if one was not run.
"""
import argparse
import contextlib
import dataclasses
import fcntl
import math
import pathlib
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence

import execution
import rotation
from execution import Outcome, Result
from record import RECORD, Entry, Record, Repository
from rotation import Standing
from steps import ANALYSIS, BUILD, GATE, ROOT, ROTATION, WHOLE_ANALYSIS, Step, analysis_of


class Runner:
    """Runs steps, and collects their results. A failure does not stop later steps, unless they need the failed build."""

    def __init__(self, repository: Repository, dry_run: bool, clone: str | None = None) -> None:
        self.repository = repository
        self.record = Record(repository.root)
        self.dry_run = dry_run
        self.clone_folder = repository.root / (f"build-rotation-{clone}" if clone else "build-rotation")
        self.results: list[Result] = []
        self.builds: dict[pathlib.Path, Outcome] = {}

    def run(self, step: Step, root: pathlib.Path, remark: str = "") -> Result:
        if step.needs_build and root not in self.builds:
            self.run(BUILD, root)
        if self.dry_run:
            result = Result(step.name, Outcome.NOT_RUN, remark=shlex.join(step.command))
        elif step.needs_build and self.builds[root] is Outcome.FAILED:
            result = Result(step.name, Outcome.NOT_RUN, remark="the build failed")
        elif step.is_alone and not execution.is_idle():
            result = Result(step.name, Outcome.NOT_RUN, remark="it asserts times, and the processors are busy")
        else:
            result = execution.run(step.name, step.command, root)
        if step is BUILD:
            self.builds[root] = result.outcome
        self.results.append(dataclasses.replace(result, remark=result.remark or remark))
        return result

    def check_record(self, standings: Sequence[Standing]) -> bool:
        expired = [one for one in standings if one.age >= rotation.MAX_AGE]
        if expired:
            advice = (f"Each step must have passed within {rotation.MAX_AGE} commits, or be listed as new. Run"
                      f" `.ci/run --next 30` on a machine that can run these steps, and commit {RECORD}.")
            if self.repository.is_shallow():
                advice = "This clone is shallow, and the gate needs the history: run `git fetch --unshallow`."
            self.results.append(Result("record", Outcome.FAILED, remark="it is stale, so no step has run",
                                       last_lines=[*(f"{one.step.name} {one.describe()}" for one in expired), advice]))
        return not expired

    def last_analysed(self) -> str | None:
        """The newest commit in which clang-tidy is known to find nothing."""
        passes = [one for one in rotation.standings([ANALYSIS, WHOLE_ANALYSIS], self.repository)
                  if one.minutes is not None and math.isfinite(one.age)]
        newest = min(passes, key=lambda one: one.age, default=None)
        return newest.entry.commit if newest and newest.entry else None

    def run_gate(self, steps: Sequence[Step], base: str | None = None) -> None:
        root = self.repository.root
        head = self.repository.head()
        was_clean = not self.repository.changed_since(head)
        since = base or self.last_analysed()
        analysis = analysis_of(root, self.repository.changed_since(since)) if since else ANALYSIS.command
        with contextlib.ExitStack() as background:
            if ANALYSIS in steps[1:] and analysis and not self.dry_run:
                background.enter_context(execution.in_background(analysis, root))
            for step in steps:
                if step is not ANALYSIS:
                    self.run(step, root)
        if ANALYSIS not in steps:
            return
        scope = f"since {since[:8]}" if since else "in the whole history"
        if not analysis:
            self.results.append(Result(ANALYSIS.name, Outcome.NOT_NEEDED, remark=f"no source has changed {scope}"))
            return
        result = self.run(dataclasses.replace(ANALYSIS, command=analysis), root, f"for changes {scope}")
        if result.outcome is Outcome.PASSED and not base and was_clean and not self.repository.changed_since(head):
            self.record.update({ANALYSIS.name: Entry(head, result.seconds / 60)})

    @contextlib.contextmanager
    def clone_of(self, commit: str) -> Iterator[pathlib.Path]:
        folder = self.clone_folder
        if self.dry_run:
            yield folder
            return
        folder.mkdir(exist_ok=True)
        with open(folder / "lock", "w", encoding="ascii") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                print("=== waiting for another run of the rotation in this checkout", flush=True)
                fcntl.flock(lock, fcntl.LOCK_EX)
            unsaved = ", without your uncommitted changes" if self.repository.changed_since(commit) else ""
            print(f"=== the rotation tests commit {commit[:8]}{unsaved}", flush=True)
            yield self.repository.check_out(commit, folder)

    def run_rotation(self, steps: Sequence[Step], wanted: Callable[[Standing], bool], minutes: float = math.inf,
                     at_most: float = math.inf) -> None:
        """Runs the wanted steps, the stalest first. After the first, it passes over those that would take too long."""
        if not any(map(wanted, rotation.standings(steps, self.repository))):
            return
        head = self.repository.head()
        spent, started = 0.0, 0
        with self.clone_of(head) as root:
            # Another run may have passed some of them while this one waited for the clone.
            for one in filter(wanted, rotation.standings(steps, self.repository)):
                if started >= at_most or (started and not one.fits(spent, minutes)):
                    continue
                known = len(self.results)
                result = self.run(one.step, root, f"at {head[:8]}")
                if result.outcome is Outcome.PASSED:
                    self.record.update({one.step.name: Entry(head, result.seconds / 60)})
                elif result.outcome is Outcome.FAILED and one.entry:
                    self.record.update({one.step.name: dataclasses.replace(one.entry, has_failed=True)})
                # The time includes that of the build, if the step was the first to need it.
                spent += one.expected_minutes if self.dry_run else sum(new.seconds for new in self.results[known:]) / 60
                started += self.dry_run or result.outcome is not Outcome.NOT_RUN


def run_selected(arguments: argparse.Namespace, runner: Runner, gate: Sequence[Step], rotating: Sequence[Step]) -> None:
    names, repository = arguments.steps, runner.repository
    if arguments.full and (changed := repository.changed_since(repository.head())):
        raise SystemExit(f".ci/run: --full tests a commit, but {changed[0]} has uncommitted changes")
    if not runner.dry_run and (arguments.next or arguments.full or any(step.name in names for step in rotating)):
        rotation.list_new_steps(rotating, gate, repository)
    if names:
        runner.run_gate([step for step in (BUILD, *gate) if step.name in names], arguments.base)
        runner.run_rotation(rotating, lambda one: one.step.name in names)
    elif arguments.next:
        runner.run_rotation(rotating, lambda one: one.is_due, minutes=arguments.next)
    elif arguments.full:
        runner.run_gate(gate, arguments.base)
        runner.run_rotation(rotating, lambda one: one.is_due)
    elif runner.check_record(rotation.standings(rotating, repository)):
        runner.run_gate(gate, arguments.base)
        runner.run_rotation(rotating, lambda one: one.is_due and one.is_overdue, at_most=1)


def positive_minutes(text: str) -> float:
    with contextlib.suppress(ValueError):
        if 0 < float(text) < math.inf:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text} is not a number of minutes above 0")


def parse_arguments(words: Sequence[str], gate: Sequence[Step], rotating: Sequence[Step]) -> argparse.Namespace:
    def listing(steps: Sequence[Step]) -> str:
        return "\n".join(f"  {step.name:<17}{step.summary}" for step in steps)

    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog=f"the gate:\n{listing([BUILD, *gate])}\n\nthe rotation:\n{listing(rotating)}",
                                     allow_abbrev=False)
    parser.add_argument("steps", nargs="*", metavar="STEP", help="only these steps, and the build if they need it")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--next", type=positive_minutes, metavar="MINUTES", help="the stalest steps, for about this long")
    mode.add_argument("--full", action="store_true", help="the gate, and each step that has not passed on HEAD's files")
    mode.add_argument("--status", action="store_true", help="list the steps of the rotation, the stalest first")
    parser.add_argument("--base", metavar="COMMIT", help="clang-tidy analyses the changes since this commit")
    parser.add_argument("--clone", metavar="NAME", help="run the named steps in build-rotation-NAME/, beside another run")
    parser.add_argument("--dry-run", action="store_true", help="print the commands instead of running them")
    arguments = parser.parse_args(words)
    known = [step.name for step in (BUILD, *gate, *rotating)]
    for name in arguments.steps:
        if name not in known:
            parser.error(f"there is no step {name}; the steps are {', '.join(known)}")
    if arguments.steps and (arguments.next or arguments.full or arguments.status):
        parser.error("names of steps cannot be combined with --next, --full or --status")
    if arguments.base and (arguments.next or arguments.status or (arguments.steps and ANALYSIS.name not in arguments.steps)):
        parser.error(f"--base applies only to the step {ANALYSIS.name}, which would not run")
    if arguments.clone is not None and not (arguments.clone.isalnum() and any(step.name in arguments.steps for step in rotating)):
        parser.error("--clone needs a name of letters and digits, and the names of steps of the rotation")
    return arguments


def main(words: Sequence[str], root: pathlib.Path = ROOT, gate: Sequence[Step] = tuple(GATE),
         rotating: Sequence[Step] = tuple(ROTATION)) -> int:
    arguments = parse_arguments(words, gate, rotating)
    runner = Runner(Repository(root), arguments.dry_run, arguments.clone)
    if arguments.status:
        standings = rotation.standings(rotating, runner.repository)
        print(rotation.table(standings), rotation.describe_coverage(standings, runner.repository), sep="\n")
        return 0
    recorded = runner.record.read()
    code = 0
    try:
        run_selected(arguments, runner, gate, rotating)
    except subprocess.CalledProcessError as error:
        raise SystemExit(f".ci/run: {shlex.join(error.cmd)} failed: {error.stderr.strip()}") from error
    except KeyboardInterrupt:
        print("=== stopped")
        code = 128 + signal.SIGINT
    for result in runner.results:
        if result.last_lines:
            print(f"=== {result.name} failed with", *result.last_lines, sep="\n")
    if runner.results:
        print(f"=== results\n{execution.table(runner.results)}")
    elif not code:
        print("Every step of the rotation has passed on the files of HEAD.")
    if runner.record.read() != recorded:
        print(f"{RECORD} has changed: commit it.")
    bad = {Outcome.FAILED, Outcome.NOT_RUN} if arguments.full and not arguments.dry_run else {Outcome.FAILED}
    return code or int(any(result.outcome in bad for result in runner.results))


if __name__ == "__main__":
    # The exception ends the running step, and still prints the results so far.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
