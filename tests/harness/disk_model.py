"""A slow disk for the stores of a cluster, by the preloaded library of disk_model.c."""
from __future__ import annotations

import contextlib
import ctypes
import mmap
import pathlib
import subprocess
from typing import Iterator

from .server import Server


def compile_library(source: pathlib.Path, directory: pathlib.Path) -> pathlib.Path:
    """Returns a library for LD_PRELOAD, which is compiled once for each directory."""
    library = directory.resolve() / f"{source.stem}.so"
    if not library.exists():
        subprocess.run(["cc", "-O2", "-Wall", "-Wextra", "-shared", "-fPIC", "-o", library, source, "-ldl", "-pthread"],
                       check=True)
    return library


class Page(ctypes.Structure):
    _fields_ = [(name, ctypes.c_int64)
                for name in ("read_us", "sync_us", "depth", "covers_log", "hanging_pid", "reads", "hung_reads")]


class DiskModel:
    """Applies to the stores of a Cluster that gets its `variables`. At first it only counts their reads.

    It covers tables and blob files, and with `covers_log` the segments of the Raft log. Each store has a disk of its own,
    which serves `depth` reads at a time.
    """

    def __init__(self, directory: pathlib.Path, *, depth: int = 128, covers_log: bool = False) -> None:
        library = compile_library(pathlib.Path(__file__).with_suffix(".c"), directory)
        control = library.with_suffix(".page")
        control.write_bytes(bytes(Page(depth=depth, covers_log=covers_log)))
        with control.open("r+b") as file:
            self._page = Page.from_buffer(mmap.mmap(file.fileno(), 0))
        self.variables = {"LD_PRELOAD": str(library), "FLOTILLA_DISK_MODEL": str(control)}

    @property
    def reads(self) -> int:
        """The reads that all stores have begun."""
        return int(self._page.reads)

    @property
    def hung_reads(self) -> int:
        """The reads that are hanging now."""
        return int(self._page.hung_reads)

    @contextlib.contextmanager
    def slow(self, read_us: int = 1000, sync_us: int = 2000) -> Iterator[None]:
        """Meanwhile each read and sync takes at least so long, and a read with RWF_NOWAIT fails with EAGAIN."""
        self._page.read_us, self._page.sync_us = read_us, sync_us
        try:
            yield
        finally:
            self._page.read_us = self._page.sync_us = 0

    @contextlib.contextmanager
    def hanging(self, store: Server) -> Iterator[None]:
        """The reads that this store begins meanwhile return only afterwards. Its writes and syncs go on."""
        self._page.hanging_pid = store.pid
        try:
            yield
        finally:
            self._page.hanging_pid = 0
