"""Hashes of the working files, and the records of the hashes with which steps have passed. Neither needs git's history."""
import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from collections.abc import Mapping, Sequence

# Git's mode and hash of each file, by its path.
Files = dict[str, str]


def digest(files: Files) -> str:
    return hashlib.sha256(repr(sorted(files.items())).encode()).hexdigest()[:16]


class Repository:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root

    def git(self, *arguments: str, **environment: str) -> str:
        return subprocess.run(["git", "-C", str(self.root), *arguments], env=os.environ | environment, check=True,
                              capture_output=True, text=True, errors="surrogateescape").stdout.strip()

    def snapshot(self) -> str:
        """Returns a tree of the working files, new ones included. The user's index stays as it is."""
        with tempfile.TemporaryDirectory() as folder:
            index = shutil.copy2(self.root / self.git("rev-parse", "--git-path", "index"), folder)
            self.git("add", "--all", GIT_INDEX_FILE=index)
            return self.git("write-tree", GIT_INDEX_FILE=index)

    def files(self, tree: str) -> Files:
        rows = (row.split("\t", 1) for row in self.git("ls-tree", "-r", "-z", tree).split("\0") if row)
        return {path: content for content, path in rows}

    def check_out(self, tree: str, folder: pathlib.Path) -> pathlib.Path:
        """Returns a clone in `folder` whose HEAD has the files of `tree`. Its builds are kept for the next time."""
        commit = self.git("-c", "user.name=CI", "-c", "user.email=ci@localhost", "commit-tree", "-p", "HEAD", "-m",
                          "the working files", tree)
        clone = Repository(folder / "flotilla")
        clone.root.mkdir(parents=True, exist_ok=True)
        clone.git("init", "--quiet")
        clone.git("fetch", "--quiet", "--update-shallow", str(self.root), commit)
        clone.git("checkout", "--quiet", "--force", "-B", "tested", commit)
        clone.git("clean", "--quiet", "--force", "-d")
        # Steps look for releases in the origin, and for other inputs from outside the repository beside it.
        clone.git("config", "remote.origin.url", self.git("config", "--default", str(self.root), "remote.origin.url"))
        (folder / "shared").unlink(missing_ok=True)
        (folder / "shared").symlink_to(self.root.parent / "shared")
        return clone.root


class Record:
    """A table whose first column is the key. A row that is missing or damaged only causes a check to be repeated."""

    def __init__(self, path: pathlib.Path, **patterns: str) -> None:
        self.path = path
        self.header = "# .ci/run writes this file; docs/internals/ci.md explains it.\n# " + "\t".join(patterns) + "\n"
        self.row = re.compile(r"(?!#)" + r"\s+".join(f"({pattern})" for pattern in patterns.values()))

    def read(self) -> dict[str, Sequence[str]]:
        lines = self.path.read_text("utf-8-sig", "replace").splitlines() if self.path.exists() else []
        return {row[1]: row.groups()[1:] for line in lines if (row := self.row.fullmatch(line.strip()))}

    def update(self, changes: Mapping[str, Sequence[str]]) -> None:
        """An empty row is removed. Several runs may update the file at the same time, and any may be stopped."""
        self.path.parent.mkdir(parents=True, exist_ok=True)
        folder = os.open(self.path.parent, os.O_RDONLY)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX)
            rows = ["\t".join([key, *row]) + "\n" for key, row in sorted({**self.read(), **changes}.items()) if row]
            temporary = self.path.with_suffix(".new")
            temporary.write_text(self.header + "".join(rows))
            temporary.replace(self.path)
        finally:
            os.close(folder)


class Records:
    """A table as it was committed with the last release, and what has been added on this machine since."""

    def __init__(self, root: pathlib.Path, name: str, **patterns: str) -> None:
        # All clones share the local table. That is safe, because a row has the hashes of the files that it is about.
        cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
        self.local = Record(cache / "flotilla/ci" / name, **patterns)
        self.published = Record(root / ".ci" / name, **patterns)

    def rows(self, key: str) -> list[Sequence[str]]:
        """The local row comes first."""
        return [table[key] for table in (self.local.read(), self.published.read()) if key in table]

    def publish(self, rows: Mapping[str, Sequence[str]]) -> None:
        self.published.update({**dict.fromkeys(self.published.read(), ()), **rows})
