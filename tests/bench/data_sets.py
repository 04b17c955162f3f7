"""Clusters that are filled with keys, for real_server.py. Large ones are loaded once, and each run gets a copy."""
from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
from typing import Iterator

from link_delay import check_in_use, delay_links
from processes import run_client, split_evenly, wait_until_quiet

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, DiskModel, await_that  # noqa: E402

TABLES = (".sst", ".blob")
HOT_KEYS = ["--keys", "10", "--key-prefix", "hot/"]
START_SECONDS = 600


@dataclasses.dataclass(frozen=True)
class Data:
    keys: int
    value_size: int = 128
    is_bank: bool = False
    stores: int = 1
    # Made by splits before the keys are written. Flotilla may split them further.
    regions: int = 1

    def arguments(self) -> list[str]:
        return ["--keys", str(self.keys), "--value-size", str(self.value_size)]


@dataclasses.dataclass(frozen=True)
class Setting:
    """What is the same for all clusters of a run."""
    work: pathlib.Path
    loaded: pathlib.Path
    client: pathlib.Path
    disk: DiskModel


class Filled(Cluster):
    """The servers are those of `programs`, and the load comes from the setting's client."""

    def __init__(self, setting: Setting, programs: pathlib.Path, data: Data, directory: pathlib.Path,
                 store_flags: list[str]) -> None:
        super().__init__(stores=data.stores, flags=[f"--store-flag={flag}" for flag in store_flags],
                         variables=setting.disk.variables, directory=directory, programs=programs)
        self.setting, self.data_set = setting, data

    def pids(self) -> list[int]:
        return [server.pid for server in self.servers.values()]

    def bench(self, workload: str, *arguments: object) -> list[str]:
        words = [self.setting.client, "--pd", self.pd, "--timeout", "120s", "--json", "bench", "--workload", workload]
        return [str(word) for word in (*words, *arguments)]

    def fill(self) -> None:
        data = self.data_set
        if data.regions > 1:
            split_evenly(self, data.keys, data.regions, data.is_bank)
        workload, *more = ["bank", "--count", "1", "--keep"] if data.is_bank else ["load"]
        run_client(self.bench(workload, *more, *data.arguments(), "--concurrency", 256))
        run_client(self.bench("load", *HOT_KEYS))

    def tables(self) -> list[pathlib.Path]:
        return [path for path in self.data.glob("store-*/data/*") if path.suffix in TABLES]

    def evict(self) -> None:
        """Removes the stores' tables from the page cache, and no other files."""
        for path in self.tables():
            with contextlib.suppress(FileNotFoundError), path.open("rb", buffering=0) as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    @contextlib.contextmanager
    def without_page_cache(self) -> Iterator[None]:
        """Evicts each second, because a faster store would otherwise be rewarded with more hits."""
        ended = threading.Event()

        def repeat() -> None:
            while not ended.wait(1):
                self.evict()

        self.evict()
        thread = threading.Thread(target=repeat)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()


def known_flags(programs: pathlib.Path, flags: list[str]) -> list[str]:
    """Leaves out --cpu.budget for a store that is older than this option."""
    usage = subprocess.run([programs / "flotilla-store", "--help"], capture_output=True, text=True, check=True).stdout
    return [flag for flag in flags if not flag.startswith("--cpu.budget=") or "--cpu.budget " in usage]


def load_once(setting: Setting, loader: pathlib.Path, data: Data) -> pathlib.Path:
    """Returns the directory of a stopped cluster that these programs have filled, in this run or an earlier one."""
    digest = hashlib.sha256((loader / "flotilla-store").read_bytes()).hexdigest()[:8]
    directory = setting.loaded / f"{'accounts' if data.is_bank else 'keys'}-{data.keys}x{data.value_size}-{digest}"
    if not (directory / "LOADED").exists():
        print(f"real_server: loading {directory}", file=sys.stderr, flush=True)
        shutil.rmtree(directory, ignore_errors=True)
        with Filled(setting, loader, data, directory, []) as cluster:
            cluster.fill()
            await_that("the compactions of the load end", lambda: wait_until_quiet(cluster.pids(), 1), 3600)
            cluster.stop()
        (directory / "LOADED").touch()
    return directory


def copy_cluster(source: pathlib.Path, target: pathlib.Path, store_flags: list[str]) -> None:
    """Tables never change, so the copy has hard links to them. A server creates its reserve of disk space again."""
    def copy(old: str, new: str) -> None:
        if old.endswith(TABLES):
            os.link(old, new)
        else:
            shutil.copy2(old, new)

    shutil.copytree(source / "data", target / "data", copy_function=copy, ignore=shutil.ignore_patterns("RESERVE*"))
    state = target / "data" / "cluster.json"
    state.write_text(json.dumps(json.loads(state.read_text()) | {"store_flags": store_flags}))


@contextlib.contextmanager
def running(setting: Setting, programs: pathlib.Path, loader: pathlib.Path, data: Data, store_flags: list[str],
            link_seconds: float) -> Iterator[Filled]:
    """A cluster with these data, which is removed afterwards. Only the data of a single store come from `loader`."""
    store_flags = known_flags(programs, store_flags)
    with tempfile.TemporaryDirectory(dir=setting.work) as name:
        directory = pathlib.Path(name)
        if data.stores == 1:
            copy_cluster(load_once(setting, loader, data), directory, store_flags)
        # A copy needs the ports of its original, which a test may be using.
        cluster = await_that("the ports are free", lambda: Filled(setting, programs, data, directory, store_flags),
                             START_SECONDS, despite=(RuntimeError,))
        with contextlib.closing(cluster):
            relay = delay_links(cluster, data.stores, link_seconds, setting.work) if link_seconds else None
            cluster.start(patience=START_SECONDS)
            if data.stores > 1:
                cluster.fill()
            wait_until_quiet(cluster.pids(), 0.5)
            yield cluster
            cluster.check_alive()
            if relay:
                check_in_use(relay, data.stores)
            for server in cluster.servers.values():
                server.kill()
