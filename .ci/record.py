"""The record of the commit at which each step last passed, and what git says has happened since."""
import dataclasses
import fcntl
import os
import pathlib
import re
import subprocess

RECORD = ".ci/passed.tsv"
HEADER = """\
# Only .ci/run writes this file. A step that has never passed has the commit at which it was first listed.
step\tcommit\tminutes
"""
NEVER = "never"
FAILED = "failed-since"
ROW = re.compile(rf"([\w-]+)\s+([0-9a-f]{{7,64}})\s+({NEVER}|\d+(?:\.\d+)?)(\s+{FAILED})?")


@dataclasses.dataclass(frozen=True)
class Entry:
    commit: str
    # How long the step took. None if it has never passed.
    minutes: float | None
    # Its latest run failed.
    has_failed: bool = False

    def columns(self) -> str:
        minutes = NEVER if self.minutes is None else f"{self.minutes:.1f}"
        return "\t".join([self.commit, minutes, *([FAILED] if self.has_failed else [])])


class Repository:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root

    def git(self, *arguments: str) -> str:
        return subprocess.run(["git", "-C", str(self.root), *arguments], check=True, capture_output=True, text=True).stdout

    def head(self) -> str:
        return self.git("rev-parse", "HEAD").strip()

    def age(self, commit: str) -> int | None:
        """The number of commits since `commit`, or None if that is no ancestor of HEAD."""
        try:
            self.git("merge-base", "--is-ancestor", commit, "HEAD")
        except subprocess.CalledProcessError:
            return None
        return int(self.git("rev-list", "--count", f"{commit}..HEAD"))

    def changed_since(self, commit: str) -> list[str]:
        """The working files that differ from `commit`, new and deleted ones too. The record does not count."""
        names = self.git("diff", "--name-only", "--no-renames", "-z", commit, "--")
        names += self.git("ls-files", "-z", "--others", "--exclude-standard")
        return sorted(set(names.split("\0")) - {"", RECORD})

    def equals_head(self, commit: str) -> bool:
        """Whether HEAD has the files of `commit`, apart from the record."""
        return set(self.git("diff", "--name-only", commit, "HEAD", "--").split()) <= {RECORD}

    def has_product_of(self, commit: str) -> bool:
        """Whether only tests, CI and the manual have changed from `commit` to HEAD."""
        return not self.git("diff", "--name-only", commit, "HEAD", "--", ":!tests", ":!.ci", ":!docs", ":!*.md")

    def is_shallow(self) -> bool:
        return self.git("rev-parse", "--is-shallow-repository").strip() == "true"

    def has_listed(self, step: str) -> bool:
        """Whether any commit of the record has had a row for `step`."""
        return bool(self.git("log", "-1", "--format=%H", f"-G^{step}[[:space:]]", "--", RECORD))

    def check_out(self, commit: str, folder: pathlib.Path) -> pathlib.Path:
        """Returns a clone in `folder` with the files of `commit`. Its builds are kept for the next time."""
        clone = Repository(folder / "flotilla")
        clone.root.mkdir(parents=True, exist_ok=True)
        clone.git("init", "--quiet")
        clone.git("fetch", "--quiet", "--update-shallow", str(self.root), commit)
        clone.git("checkout", "--quiet", "--force", "-B", "rotation", commit)
        clone.git("clean", "--quiet", "--force", "-d")
        # Steps look for their inputs from outside the repository beside it.
        (folder / "shared").unlink(missing_ok=True)
        (folder / "shared").symlink_to(self.root.parent / "shared")
        return clone.root


class Record:
    def __init__(self, root: pathlib.Path) -> None:
        self.path = root / RECORD

    def read(self) -> dict[str, Entry]:
        entries = {}
        for number, line in enumerate(self.path.read_text("utf-8-sig", "replace").splitlines() if self.path.exists() else [], 1):
            if row := ROW.fullmatch(line.strip()):
                entries[row[1]] = Entry(row[2], None if row[3] == NEVER else float(row[3]), bool(row[4]))
            elif line.strip() and line not in HEADER.splitlines():
                raise SystemExit(f".ci/run: line {number} of {RECORD} is not a step, a commit and minutes: {line}\n"
                                 f"Restore the file with `git checkout HEAD -- {RECORD}`, also after a conflict.")
        return entries

    def update(self, changes: dict[str, Entry | None]) -> None:
        """None removes a step. The gate and the rotation may run at the same time, and either may be stopped."""
        folder = os.open(self.path.parent, os.O_RDONLY)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX)
            rows = [f"{step}\t{entry.columns()}\n" for step, entry in sorted((self.read() | changes).items()) if entry]
            temporary = self.path.with_suffix(".new")
            temporary.write_text(HEADER + "".join(rows))
            temporary.replace(self.path)
        finally:
            os.close(folder)
