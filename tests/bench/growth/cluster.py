"""A cluster under measurement: the commands that fill it, and what it uses."""
from __future__ import annotations

import contextlib
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import types
from typing import Any, Iterable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import Server, http  # noqa: E402
from processes import Flotilla, pids_of, usage_of  # noqa: E402

MB = 1_000_000
MIB = 1 << 20

Row = dict[str, Any]


def page(server: Server, path: str) -> str | None:
    """A status page; None where the server or the page is not there."""
    try:
        return http(server.status_port, path)
    except OSError:
        return None


class Cluster(Flotilla):
    """One PD member and three stores on this machine, with default options."""

    def command(self, *words: object) -> list[str]:
        # `down` sends no requests, and refuses a timeout.
        needs_timeout = "--timeout" not in words and words[0] != "down"
        return super().command(*(["--timeout", "60s"] if needs_timeout else []), *words)

    def start_bench(self, workload: str, *words: object) -> subprocess.Popen[str]:
        return self.spawn("--json", "bench", "--workload", workload, *words, stdout=subprocess.PIPE, text=True)

    def fill(self, keys: int, value_bytes: int, in_flight: int = 64) -> None:
        self.cli("bench", "--workload", "load", "--keys", keys, "--value-size", value_bytes,
                 "--concurrency", in_flight)

    def load(self, rows: Iterable[Row]) -> None:
        """Rows as `kv load --format jsonl` takes them."""
        with self.spawn("kv", "load", "-", "--format", "jsonl", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                        text=True) as process:
            assert process.stdin is not None
            for row in rows:
                process.stdin.write(json.dumps(row) + "\n")
            process.stdin.close()
            if process.wait() != 0:
                sys.exit("growth: kv load failed")

    def store_pids(self) -> list[int]:
        return pids_of("flotilla-store", self.data)

    def leaders(self) -> list[int]:
        """The store that leads each region of all keyspaces."""
        return [region["leader_store"] for region in self.cli("region", "list", "--all")["regions"]]

    def disk_mb(self) -> float:
        """Data and logs of all stores."""
        total = 0
        for part in ("data", "log"):
            for path in self.data.glob(f"store-*/{part}/**/*"):
                with contextlib.suppress(FileNotFoundError):
                    total += path.stat().st_blocks * 512
        return round(total / MB, 1)

    def totals(self) -> Row:
        """What the servers that run now have used since their start."""
        used = usage_of(self.pids())
        return {"total_cpu_s": round(used.cpu_seconds, 1), "peak_mib": round(used.peak_bytes / MIB),
                "final_disk_mb": round(self.disk_mb())}

    def limit_disks(self, size: int) -> None:
        """Moves each store to a file system of so many bytes, in memory. Needs root."""
        self.stop()
        for store in [path for path in self.data.glob("store-*") if path.is_dir()]:
            old = store.rename(store.with_name("moved"))
            store.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", store], check=True)
            shutil.copytree(old, store, dirs_exist_ok=True)
            shutil.rmtree(old)
        self.start()

    def settle(self, quiet: float = 20, limit: float = 600) -> int:
        """Waits until the size on disk stays as it is: the seconds until then."""
        began = changed = time.monotonic()
        last = self.disk_mb()
        while time.monotonic() - changed < quiet and time.monotonic() - began < limit:
            time.sleep(1)
            now = self.disk_mb()
            if abs(now - last) > 1:
                last, changed = now, time.monotonic()
        return round(changed - began)


class Cost(types.SimpleNamespace):
    """What the servers used while the block ran."""
    seconds: float
    cpu_s: float
    written_mb: float


@contextlib.contextmanager
def cost_of(cluster: Cluster) -> Iterator[Cost]:
    cost = Cost()
    before, began = usage_of(cluster.pids()), time.monotonic()
    yield cost
    used = usage_of(cluster.pids()).since(before)
    cost.seconds = round(time.monotonic() - began, 1)
    cost.cpu_s = round(used.cpu_seconds, 2)
    cost.written_mb = round(used.disk_bytes / MB, 1)


@contextlib.contextmanager
def fresh_cluster(build_dir: pathlib.Path, *flags: str) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="flotilla-growth-", dir="/var/tmp") as work:
        options = types.SimpleNamespace(build_dir=build_dir, work=pathlib.Path(work))
        cluster = Cluster(options, *flags)
        try:
            with cluster:
                yield cluster
        finally:
            for store in cluster.data.glob("store-*"):
                if store.is_mount():
                    subprocess.run(["umount", store], check=True)
