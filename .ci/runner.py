"""Runs the steps of continuous integration, and ends with a table of their results and times.

The gate builds, runs the README's test command and upgrades from each release. Its other steps run only for the files
that changed since the step last passed on this machine, or else in the 24 hours before HEAD was committed.

A step that lacks an input from outside the repository, such as Docker, is listed as "not run".
The last lines of each failed step are repeated before the table. The exit code is 1 if a step failed.
"""
import argparse
import contextlib
import dataclasses
import enum
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence

from changes import Change, History
from steps import ROOT, STEPS, Command, Step

# The exit code of a script that lacks an input from outside the repository.
INPUT_MISSING = 77
REPEATED_LINES = 40


class Outcome(enum.Enum):
    PASSED = "passed"
    FAILED = "FAILED"
    NOT_RUN = "not run"
    NOT_NEEDED = "not needed"


@dataclasses.dataclass(frozen=True)
class Task:
    step: Step
    # Nothing if no file that the step covers has changed.
    command: Command | None
    remark: str = ""


@dataclasses.dataclass(frozen=True)
class Result:
    name: str
    outcome: Outcome
    seconds: float = 0
    remark: str = ""
    # The end of a failed step's output.
    last_lines: Sequence[str] = ()


class Background:
    """Runs commands one after the other with the processor time that nothing else wants."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, commands: list[Command]) -> None:
        if self.process or not commands:
            return
        # Linux divides the processors among sessions before it looks at a process's priority.
        script = ["echo 19 >/proc/self/autogroup", *(shlex.join(["chrt", "--idle", "0", *one]) for one in commands)]
        # The output is not needed: a command that fails here fails again as a step.
        self.process = subprocess.Popen(["bash", "-c", "\n".join(script)], cwd=self.root, start_new_session=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        if not self.process:
            return
        # Until wait() the id cannot belong to another process.
        session = self.process.pid
        os.killpg(session, signal.SIGTERM)
        # Ninja ends its compilers first, and outlives the script that started it.
        while subprocess.run(["pgrep", "--session", str(session), "--runstates", "D,R,S"], stdout=subprocess.DEVNULL,
                             check=False).returncode == 0:
            time.sleep(0.1)
        self.process.wait()
        self.process = None


def plan(steps: Sequence[Step], history: History, full: bool, base: Change | None) -> list[Task]:
    tasks = []
    for step in steps:
        if full:
            tasks.append(Task(step, step.command))
        elif step.gate:
            change = base or history.change_for(step.name)
            command = step.gate(change.paths)
            is_unconditional = step.gate([]) is not None
            remark = f"{'for changes' if command else 'no relevant change'} {change.since}"
            tasks.append(Task(step, command, "" if is_unconditional else remark))
    return tasks


def run_and_show(command: Command, root: pathlib.Path) -> tuple[int, str]:
    """Returns the exit code and the output. A pipe would stay open for as long as a server that the step left behind."""
    with tempfile.NamedTemporaryFile("ab") as log, open(log.name, "rb") as reader, \
            subprocess.Popen(command, cwd=root, stdout=log, stderr=subprocess.STDOUT) as process:
        try:
            while True:
                code = process.poll()
                sys.stdout.buffer.write(reader.read())
                sys.stdout.buffer.flush()
                if code is not None:
                    return code, pathlib.Path(log.name).read_text(errors="replace")
                time.sleep(0.1)
        finally:
            process.kill()


def run_command(root: pathlib.Path, task: Task, command: Command) -> Result:
    name, program = task.step.name, command[0]
    is_ours = "/" in program and not program.startswith("../")
    if not shutil.which(str(root / program) if "/" in program else program):
        return Result(name, Outcome.FAILED if is_ours else Outcome.NOT_RUN, remark=f"{program} is missing")
    print(f"=== {name}: {shlex.join(command)}", flush=True)
    started = time.monotonic()
    code, output = run_and_show(command, root)
    seconds = time.monotonic() - started
    if code == INPUT_MISSING:
        return Result(name, Outcome.NOT_RUN, seconds, "an input from outside the repository is missing; see above")
    if code != 0:
        return Result(name, Outcome.FAILED, seconds, f"exit code {code}", output.splitlines()[-REPEATED_LINES:])
    return Result(name, Outcome.PASSED, seconds, task.remark)


def execute(tasks: Sequence[Task], history: History, *, remember: bool, overlap: bool) -> list[Result]:
    """A failure does not stop the later steps, unless it is the build's."""
    results: list[Result] = []
    head = history.clean_head() if remember else None
    with contextlib.ExitStack() as stack:
        background = Background(history.root)
        stack.callback(background.stop)
        for index, task in enumerate(tasks):
            if task.command is None:
                result = Result(task.step.name, Outcome.NOT_NEEDED, remark=task.remark)
            elif any(one.name == "build" and one.outcome is Outcome.FAILED for one in results):
                result = Result(task.step.name, Outcome.NOT_RUN, remark="the build failed")
            else:
                if task.step.warm_up is not None:
                    background.stop()
                elif task.step.mostly_waits and overlap:
                    background.start([[*later.command, *later.step.warm_up] for later in tasks[index:]
                                      if later.command and later.step.warm_up is not None])
                result = run_command(history.root, task, task.command)
            # A step that was not needed is remembered too, so that the next run starts here and not a day before HEAD.
            if head and result.outcome in (Outcome.PASSED, Outcome.NOT_NEEDED) and history.clean_head() == head:
                history.remember(task.step.name, head)
            results.append(result)
    return results


def table(results: Sequence[Result]) -> str:
    def row(name: str, outcome: str, time_text: str, remark: str) -> str:
        return f"{name:<15}{outcome:<12}{time_text:>7}  {remark}".rstrip()

    def minutes(seconds: float) -> str:
        return "{}:{:02}".format(*divmod(round(seconds), 60))

    counts = {outcome: sum(result.outcome is outcome for result in results) for outcome in Outcome}
    return "\n".join([
        row("step", "result", "min:s", ""),
        *(row(one.name, one.outcome.value, minutes(one.seconds) if one.seconds else "", one.remark) for one in results),
        row("total", "", minutes(sum(one.seconds for one in results)),
            ", ".join(f"{count} {outcome.value}" for outcome, count in counts.items() if count))])


def parse_arguments() -> argparse.Namespace:
    listing = "\n".join(f"  {step.name:<15}{'' if step.gate else '(--full) '}{step.summary}" for step in STEPS)
    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__, epilog=f"steps:\n{listing}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("steps", nargs="*", metavar="STEP", help="only these steps, and the build if they need it")
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--full", action="store_true", help="the full tier: all steps on all files")
    tier.add_argument("--base", metavar="COMMIT", help="the gate for the changes since this commit")
    parser.add_argument("--dry-run", action="store_true", help="print the commands instead of running them")
    arguments = parser.parse_args()
    known = {step.name: step for step in STEPS}
    for name in arguments.steps:
        if name not in known:
            parser.error(f"there is no step {name}; the steps are {', '.join(known)}")
        if not known[name].gate and not arguments.full:
            parser.error(f"the step {name} belongs to the full tier: add --full")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    # The exception lets execute() stop its background work.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    history = History(ROOT, cache / "flotilla" / "passed")
    names = set(arguments.steps) or {step.name for step in STEPS}
    if any(step.needs_build for step in STEPS if step.name in names):
        names.add("build")
    try:
        base = history.change_since(arguments.base, "as asked") if arguments.base else None
        tasks = plan([step for step in STEPS if step.name in names], history, arguments.full, base)
    except subprocess.CalledProcessError as error:
        raise SystemExit(f".ci/run: git cannot tell what has changed: {error.stderr.strip()}") from error
    if arguments.dry_run:
        for task in tasks:
            print(f"{task.step.name:<15}{shlex.join(task.command) if task.command else f'({task.remark})'}")
        return 0
    # The full tier has tests that measure time, so it runs nothing beside them.
    results = execute(tasks, history, remember=base is None, overlap=not arguments.full)
    for result in results:
        if result.last_lines:
            print(f"=== {result.name} failed with", *result.last_lines, sep="\n")
    print(f"=== {'full tier' if arguments.full else 'gate'}\n{table(results)}")
    return int(any(result.outcome is Outcome.FAILED for result in results))


if __name__ == "__main__":
    sys.exit(main())
