"""What has changed since a step last passed, and which tests belong to the changed files."""
import dataclasses
import pathlib
import subprocess
from collections.abc import Iterable

DAY_SECONDS = 24 * 3600
# Commits remembered for each step; several branches may take turns on one machine.
MAX_REMEMBERED = 200
# Folders whose tests are not at the same path below tests/.
TESTED_IN = {"client/example": "client/sdk", "client/feed": "sim", "client/toolkit": "client/cli",
             "common/net": "common/rpc", "common/sqlite": "store", "common/tcp": "common/rpc"}


@dataclasses.dataclass(frozen=True)
class Change:
    # Completes the sentence "The files changed ...".
    since: str
    # From the repository's root; deleted files too.
    paths: list[str]


class History:
    """A checkout, and the commits at which each step passed on this machine."""

    def __init__(self, root: pathlib.Path, records: pathlib.Path) -> None:
        self.root = root
        self.records = records

    def git(self, *arguments: str) -> str:
        return subprocess.run(["git", "-C", str(self.root), *arguments], check=True, capture_output=True, text=True).stdout

    def clean_head(self) -> str | None:
        """The commit that the files are equal to, if there is one."""
        return None if self.git("status", "--porcelain") else self.git("rev-parse", "HEAD").strip()

    def passed(self, step: str) -> list[str]:
        path = self.records / step
        return path.read_text().split() if path.exists() else []

    def remember(self, step: str, commit: str) -> None:
        commits = [*(other for other in self.passed(step) if other != commit), commit]
        self.records.mkdir(parents=True, exist_ok=True)
        (self.records / step).write_text("".join(f"{one}\n" for one in commits[-MAX_REMEMBERED:]))

    def change_for(self, step: str) -> Change:
        """Since the newest ancestor at which the step passed here; else the commits of HEAD's last 24 hours."""
        passed = set(self.passed(step))
        commits = [line.split() for line in self.git("log", "--topo-order", "--format=%H %ct").splitlines()]
        for commit, _ in commits:
            if commit in passed:
                return self.change_since(commit, "its last pass")
        for commit, time in commits:
            if int(time) < int(commits[0][1]) - DAY_SECONDS:
                return self.change_since(commit, "a day before HEAD")
        return self.everything()

    def change_since(self, commit: str, reason: str) -> Change:
        names = self.git("diff", "--name-only", "--no-renames", "-z", commit, "--")
        names += self.git("ls-files", "-z", "--others", "--exclude-standard")
        short = self.git("rev-parse", "--short", commit).strip()
        return Change(f"since {short}, {reason}", sorted(set(names.split("\0")) - {""}))

    def everything(self) -> Change:
        names = self.git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
        return Change("in the whole history", sorted(set(names.split("\0")) - {""}))


def test_folders(root: pathlib.Path, paths: Iterable[str]) -> list[str]:
    """For each file, the nearest folder below tests/ that builds test programs, without "tests/"."""
    found = set()
    for path in paths:
        for parent in pathlib.PurePosixPath(path.removeprefix("tests/")).parents[:-1]:
            folder = TESTED_IN.get(str(parent), str(parent))
            targets = root / "tests" / folder / "CMakeLists.txt"
            if targets.exists() and "flotilla_test(" in targets.read_text():
                found.add(folder)
                break
    return sorted(found)
