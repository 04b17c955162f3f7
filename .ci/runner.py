"""Runs the steps of continuous integration on the working files, and ends with a table of their results and times.

Without arguments it runs the gate. A long step is stale if its inputs have changed since it passed. Long steps test a copy
of the working files in build-ci/, so you can go on editing. Stopping a run loses only the step that was running.
Results are kept in ~/.cache/flotilla/ci, for all clones. .ci/*.tsv has those of the last release.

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
from collections.abc import Callable, Sequence
from typing import NamedTuple

import execution
from execution import Outcome, Result
from record import Files, Records, Repository, digest
from steps import ANALYSIS, BUILD, GATE, LONG, PRODUCT, ROOT, Step, select, source_folders


class Entry(NamedTuple):
    """The latest result of a long step, the hashes of what it tested, and the minutes of its fastest pass."""
    result: str = "never run"
    inputs: str = "-"
    product: str = "-"
    minutes: str = "-"


def folder_digests(files: Files) -> dict[str, Sequence[str]]:
    rules = select(files, ".clang-tidy")
    return {folder: (digest(sources | rules),) for folder, sources in source_folders(files).items()}


class Runner:
    """Runs steps, and collects their results. A failure does not stop later steps, unless they need the failed build."""

    def __init__(self, root: pathlib.Path, options: argparse.Namespace) -> None:
        self.repository = Repository(root)
        self.passed = Records(root, "passed.tsv", step=r"\S+", result="passed|failed|waived", inputs=r"\S+", product=r"\S+",
                              minutes=r"-|\d+\.\d")
        self.analysed = Records(root, "analysed.tsv", folder=r"\S+", sources="[0-9a-f]{16}")
        self.tree = self.repository.snapshot()
        self.files = self.repository.files(self.tree)
        self.product = digest(select(self.files, PRODUCT))
        self.base = None if options.base is None else self.repository.files(options.base)
        self.dry_run = options.dry_run
        self.clone_folder = root / (f"build-ci-{options.clone}" if options.clone else "build-ci")
        self.results: list[Result] = []
        self.builds: dict[pathlib.Path, Outcome] = {}

    def entry(self, step: Step) -> Entry:
        """The result that fits the working files best; of two that fit equally, the local one."""
        inputs = step.digest(self.files)
        entries = [Entry(*row) for row in self.passed.rows(step.name)] or [Entry()]
        return max(entries, key=lambda one: (one.inputs == inputs, one.inputs == inputs and one.product == self.product))

    def clean_folders(self) -> dict[str, Sequence[str]]:
        """The folders in whose present files clang-tidy has found nothing."""
        tables = self.analysed.local.read(), self.analysed.published.read()
        return {folder: row for folder, row in folder_digests(self.files).items()
                if any(table.get(folder) == row for table in tables)}

    def publish(self, steps: Sequence[Step]) -> None:
        self.passed.publish({step.name: self.entry(step) for step in steps if self.passed.rows(step.name)})
        self.analysed.publish(self.clean_folders())

    def state(self, step: Step) -> str:
        entry = self.entry(step)
        return "stale" if entry.result in ("passed", "waived") and entry.inputs != step.digest(self.files) else entry.result

    def is_affected(self, step: Step) -> bool:
        is_touched = self.base is None or step.digest(self.base) != step.digest(self.files)
        return is_touched and self.state(step) not in ("passed", "waived")

    def is_due_for_release(self, step: Step) -> bool:
        return self.state(step) != "passed" or self.entry(step).product != self.product

    def record(self, step: Step, result: str, minutes: float = math.inf) -> None:
        best = self.entry(step).minutes
        if minutes < (math.inf if best == "-" else float(best)):
            best = f"{minutes:.1f}"
        self.passed.local.update({step.name: Entry(result, step.digest(self.files), self.product, best)})

    def table(self, steps: Sequence[Step]) -> str:
        minutes = [self.entry(step).minutes for step in steps]
        rows = [("long step", "state", "minutes", "command"),
                *((step.name, self.state(step), best, step.command) for step, best in zip(steps, minutes)),
                ("total", "", f"{sum(float(best) for best in minutes if best != '-'):.1f}", "by the best times")]
        return "\n".join("{:<19}{:<12}{:>7}  {}".format(*row) for row in rows)

    def run(self, step: Step, root: pathlib.Path) -> Result:
        if step.needs_build and root not in self.builds:
            self.run(BUILD, root)
        if self.dry_run:
            result = Result(step.name, Outcome.NOT_RUN, remark=step.command)
        elif step.needs_build and self.builds[root] is Outcome.FAILED:
            result = Result(step.name, Outcome.NOT_RUN, remark="the build failed")
        elif step.is_alone and not execution.is_idle():
            result = Result(step.name, Outcome.NOT_RUN, remark="it asserts times, and the processors are busy")
        else:
            result = execution.run(step.name, shlex.split(step.command), root)
        if step is BUILD:
            self.builds[root] = result.outcome
        self.results.append(result)
        return result

    def run_gate(self, steps: Sequence[Step]) -> None:
        root = self.repository.root
        current = folder_digests(self.files)
        clean = self.clean_folders() if self.base is None else folder_digests(self.base)
        changed = {folder: sources for folder, sources in source_folders(self.files).items()
                   if current[folder] != clean.get(folder)}
        paths = sorted(path for sources in changed.values() for path in sources)
        analysis = dataclasses.replace(ANALYSIS, command=f"{ANALYSIS.command} {shlex.join(paths)}")
        with contextlib.ExitStack() as background:
            if ANALYSIS in steps[1:] and changed and not self.dry_run:
                background.enter_context(execution.in_background(shlex.split(analysis.command), root))
            for step in steps:
                if step is not ANALYSIS:
                    self.run(step, root)
        if ANALYSIS not in steps:
            return
        if not changed:
            self.results.append(Result(ANALYSIS.name, Outcome.NOT_NEEDED, remark="no C++ file has changed"))
        elif self.run(analysis, root).outcome is Outcome.PASSED:
            # If a folder was edited meanwhile, it is unknown which of its states was analysed.
            after = folder_digests(self.repository.files(self.repository.snapshot()))
            self.analysed.local.update({folder: () for folder in self.analysed.local.read() if folder not in current})
            self.analysed.local.update({folder: current[folder] for folder in changed if after.get(folder) == current[folder]})

    def run_long(self, steps: Sequence[Step], is_wanted: Callable[[Step], bool]) -> None:
        wanted = list(filter(is_wanted, steps))
        if not wanted:
            return
        print(self.table(wanted), flush=True)
        if self.dry_run:
            return
        self.clone_folder.mkdir(exist_ok=True)
        with open(self.clone_folder / "lock", "w", encoding="ascii") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                print(f"=== waiting for another run in {self.clone_folder.name}/", flush=True)
                fcntl.flock(lock, fcntl.LOCK_EX)
            root = self.repository.check_out(self.tree, self.clone_folder)
            # Another run may have passed some of them while this one waited for the clone.
            for step in filter(is_wanted, wanted):
                result = self.run(step, root)
                if result.outcome is Outcome.PASSED:
                    self.record(step, "passed", result.seconds / 60)
                elif result.outcome is Outcome.FAILED:
                    self.record(step, "failed")


def run_selected(options: argparse.Namespace, runner: Runner, gate: Sequence[Step], long: Sequence[Step]) -> None:
    if options.status:
        print(runner.table(long))
    elif options.publish_records:
        runner.publish(long)
        print(runner.table(long), "Commit .ci/passed.tsv and .ci/analysed.tsv with the release.", sep="\n")
    elif options.waive:
        named = [step for step in long if step.name in options.steps]
        for step in named:
            if runner.state(step) in ("failed", "never run"):
                raise SystemExit(f".ci/run: only a stale step can be waived, and {step.name} has {runner.state(step)}: run it")
        for step in filter(runner.is_affected, named):
            runner.record(step, "waived")
    elif options.steps:
        runner.run_gate([step for step in (BUILD, *gate) if step.name in options.steps])
        runner.run_long(long, lambda step: step.name in options.steps)
    elif options.affected:
        runner.run_long(long, runner.is_affected)
    else:
        runner.run_gate(gate)
        if options.full:
            runner.run_long(long, runner.is_due_for_release)


def parse_options(words: Sequence[str], gate: Sequence[Step], long: Sequence[Step]) -> argparse.Namespace:
    def listing(steps: Sequence[Step]) -> str:
        return "\n".join(f"  {step.name:<19}{step.summary}" for step in steps)

    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog=f"the gate:\n{listing([BUILD, *gate])}\n\nthe long steps:\n{listing(long)}",
                                     allow_abbrev=False)
    parser.add_argument("steps", nargs="*", metavar="STEP", help="only these steps, and the build if they need it")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--affected", action="store_true", help="the long steps that are stale or have failed")
    mode.add_argument("--full", action="store_true", help="for a release: the gate, and all steps not passed by this product")
    mode.add_argument("--status", action="store_true", help="list the long steps with their states")
    mode.add_argument("--waive", action="store_true", help="record that the changes so far do not concern the named long steps")
    mode.add_argument("--publish-records", action="store_true", help="for a release: write the results into .ci/*.tsv")
    parser.add_argument("--base", metavar="COMMIT", help="for clang-tidy and --affected, only changes since this commit count")
    parser.add_argument("--clone", metavar="NAME", help="run the named long steps in build-ci-NAME/, beside another run")
    parser.add_argument("--dry-run", action="store_true", help="print the commands instead of running them")
    options = parser.parse_intermixed_args(words)
    known = [step.name for step in (BUILD, *gate, *long)]
    named_long = {step.name for step in long} & set(options.steps)
    for name in options.steps:
        if name not in known:
            parser.error(f"there is no step {name}; the steps are {', '.join(known)}")
    if options.steps and (options.affected or options.full or options.status):
        parser.error("names of steps cannot be combined with --affected, --full or --status")
    if options.publish_records and (options.steps or options.base or options.dry_run):
        parser.error("--publish-records takes no steps and no other options")
    if options.waive and (not named_long or named_long != set(options.steps) or options.dry_run or options.clone):
        parser.error("--waive takes the names of long steps, and nothing else")
    if options.base and (options.full or options.status or (options.steps and ANALYSIS.name not in options.steps)):
        parser.error(f"--base applies only to the gate, its step {ANALYSIS.name}, and --affected")
    if options.clone is not None and not (options.clone.isalnum() and named_long):
        parser.error("--clone needs a name of letters and digits, and the names of long steps")
    return options


def main(words: Sequence[str], root: pathlib.Path = ROOT, gate: Sequence[Step] = tuple(GATE),
         long: Sequence[Step] = tuple(LONG)) -> int:
    options = parse_options(words, gate, long)
    if not (root / ".git").exists():
        raise SystemExit(".ci/run: this is no clone; run `git init && git add --all` first, or only the tests with tests/run")
    code = 0
    try:
        runner = Runner(root, options)
        try:
            run_selected(options, runner, gate, long)
        except KeyboardInterrupt:
            print("=== stopped")
            code = 128 + signal.SIGINT
    except subprocess.CalledProcessError as error:
        raise SystemExit(f".ci/run: {shlex.join(error.cmd)} failed: {error.stderr.strip()}") from error
    for result in runner.results:
        if result.last_lines:
            print(f"=== {result.name} failed with", *result.last_lines, sep="\n")
    if runner.results:
        print(f"=== results\n{execution.table(runner.results)}")
    stale = " ".join(step.name for step in long if runner.is_affected(step))
    print(f"Long steps that are stale, and that --affected runs: {stale or 'none'}")
    bad = {Outcome.FAILED, Outcome.NOT_RUN} if options.full and not options.dry_run else {Outcome.FAILED}
    return code or int(any(result.outcome in bad for result in runner.results))


if __name__ == "__main__":
    # The exception ends the running step, and still prints the results so far.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
