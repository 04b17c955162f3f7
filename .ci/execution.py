"""Runs the command of a step, and tells what came of it."""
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
import textwrap
import time
from collections.abc import Iterator, Sequence

# The exit code of a script that lacks an input from outside the repository. Its last line says which.
INPUT_MISSING = 77
REPEATED_LINES = 40
# A step that is stopped has this long to end its clusters and containers.
CLEANUP_SECONDS = 30


class Outcome(enum.Enum):
    PASSED = "passed"
    FAILED = "FAILED"
    NOT_RUN = "not run"
    NOT_NEEDED = "not needed"


@dataclasses.dataclass(frozen=True)
class Result:
    name: str
    outcome: Outcome
    seconds: float = 0
    remark: str = ""
    # The end of a failed step's output.
    last_lines: Sequence[str] = ()


def stop_group(leader: subprocess.Popen[bytes]) -> None:
    """Ends the process group of `leader`. Until wait(), its id cannot belong to another process."""
    os.killpg(leader.pid, signal.SIGTERM)
    deadline = time.monotonic() + CLEANUP_SECONDS
    # Ninja ends its compilers first, and outlives the script that started it.
    while time.monotonic() < deadline and subprocess.run(["pgrep", "--pgroup", str(leader.pid), "--runstates", "D,R,S"],
                                                         stdout=subprocess.DEVNULL, check=False).returncode == 0:
        time.sleep(0.1)
    os.killpg(leader.pid, signal.SIGKILL)
    leader.wait()


@contextlib.contextmanager
def in_background(command: list[str], root: pathlib.Path) -> Iterator[None]:
    """Runs a command that fills caches, with the processor time that nothing else wants. Its output is dropped."""
    # Linux divides the processors among sessions before it looks at a process's priority.
    script = f"echo 19 >/proc/self/autogroup\n{shlex.join(['chrt', '--idle', '0', *command])}"
    process = subprocess.Popen(["bash", "-c", script], cwd=root, start_new_session=True,
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        stop_group(process)


def run_and_show(command: list[str], root: pathlib.Path) -> tuple[int, str]:
    """Returns the exit code and the output. A pipe would stay open for as long as a server that the step left behind."""
    with tempfile.NamedTemporaryFile("ab") as log, open(log.name, "rb") as reader:
        process = subprocess.Popen(command, cwd=root, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT,
                                   process_group=0)
        try:
            while True:
                code = process.poll()
                sys.stdout.buffer.write(reader.read())
                sys.stdout.buffer.flush()
                if code is not None:
                    return code, pathlib.Path(log.name).read_text(errors="replace")
                time.sleep(0.1)
        finally:
            if process.returncode is None:
                stop_group(process)


def run(name: str, command: list[str], root: pathlib.Path) -> Result:
    program = command[0]
    is_ours = "/" in program and not program.startswith("../")
    if not shutil.which(str(root / program) if "/" in program else program):
        return Result(name, Outcome.FAILED if is_ours else Outcome.NOT_RUN, remark=f"{program} is missing")
    print(f"=== {name}: {textwrap.shorten(shlex.join(command), 200)}", flush=True)
    started = time.monotonic()
    code, output = run_and_show(command, root)
    seconds = time.monotonic() - started
    if code == INPUT_MISSING:
        return Result(name, Outcome.NOT_RUN, seconds, output.strip().rpartition("\n")[2])
    if code != 0:
        return Result(name, Outcome.FAILED, seconds, f"exit code {code}", output.splitlines()[-REPEATED_LINES:])
    return Result(name, Outcome.PASSED, seconds)


def is_idle() -> bool:
    """Whether less than half a processor is in use during one of the next ten seconds."""
    def busy_seconds() -> float:
        user, nice, system = map(int, pathlib.Path("/proc/stat").read_text().split()[1:4])
        return (user + nice + system) / os.sysconf("SC_CLK_TCK")

    for _ in range(10):
        before = busy_seconds()
        time.sleep(1)
        if busy_seconds() - before < 0.5:
            return True
    return False


def table(results: Sequence[Result]) -> str:
    def row(name: str, outcome: str, time_text: str, remark: str) -> str:
        return f"{name:<19}{outcome:<12}{time_text:>7}  {remark}".rstrip()

    def minutes(seconds: float) -> str:
        return "{}:{:02}".format(*divmod(round(seconds), 60))

    counts = {outcome: sum(result.outcome is outcome for result in results) for outcome in Outcome}
    return "\n".join([
        row("step", "result", "min:s", ""),
        *(row(one.name, one.outcome.value, minutes(one.seconds) if one.seconds else "", one.remark) for one in results),
        row("total", "", minutes(sum(one.seconds for one in results)),
            ", ".join(f"{count} {outcome.value}" for outcome, count in counts.items() if count))])
