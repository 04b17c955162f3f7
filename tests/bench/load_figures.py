"""Runs clients against a cluster, and reports what its servers used in the measured seconds, for real_server.py."""
from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any, ContextManager

from data_sets import START_SECONDS, Filled
from processes import Usage, threads_of, usage_of

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import await_that  # noqa: E402

# By the names that --json prints.
Figures = dict[str, Any]

# The first request of each workload that is neither part of a start nor of the audit of the accounts.
FIRST_REQUESTS = {"read": "RawGet", "mixed": "RawGet", "write": "RawPut", "bank": "KvBatchGet"}


@dataclasses.dataclass(frozen=True)
class Clients:
    """Processes of `flotilla bench`, each with its own connections."""
    workload: str
    in_flight: int
    processes: int = 1
    # They replace the keys of the data set.
    keys: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True)
class Sample:
    seconds: float
    usage: Usage
    # For each store, its CPU seconds and those of its threads.
    stores: list[tuple[float, dict[int, tuple[str, float]]]]
    table_reads: int
    device_reads: int


def device_reads(path: pathlib.Path) -> int:
    """The reads of all processes from the block device of this file; 0 if it has none."""
    device = path.stat().st_dev
    stat = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(stat.read_text().split()[0]) if stat.exists() else 0


def sample(cluster: Filled) -> Sample:
    cluster.check_alive()
    stores = [(usage_of([store.pid]).cpu_seconds, threads_of(store.pid)) for store in cluster.stores]
    return Sample(time.monotonic(), usage_of(cluster.pids()), stores, cluster.setting.disk.reads, device_reads(cluster.data))


def busiest_thread(before: Sample, after: Sample) -> tuple[str, float]:
    """The name and the share of its store's CPU. Stores that used less than half as much as another are left out."""
    found = []
    for (old_total, old), (total, threads) in zip(before.stores, after.stores):
        used = {number: seconds - old.get(number, ("", 0))[1] for number, (_, seconds) in threads.items()}
        top = max(used, key=used.__getitem__)
        # The process's total includes the threads that have ended, but is rounded on its own.
        found.append((max(total - old_total, sum(used.values()), 1e-9), used[top], threads[top][0]))
    most = max(total for total, _, _ in found)
    share, name = max((seconds / total, name) for total, seconds, name in found if total >= most / 2)
    return name, share


def rate_of(answers: list[Figures]) -> float:
    return float(sum(answer["operations"] / answer["seconds"] for answer in answers if answer["operations"]))


def figures_of(measured: list[Figures], beside: list[Figures], before: Sample, after: Sample) -> Figures:
    """Costs are divided by the operations of all clients. Of several processes, the highest p99 counts."""
    count = sum(answer["operations"] for answer in measured)
    if count == 0:
        sys.exit(f"real_server: no operation succeeded: {measured[0]}")
    operations = rate_of(measured + beside) * (after.seconds - before.seconds)
    used = after.usage.since(before.usage)
    thread, share = busiest_thread(before, after)
    return {"per_second": rate_of(measured), "beside_per_second": rate_of(beside),
            "mean_ms": sum(answer["mean_us"] * answer["operations"] for answer in measured) / count / 1000,
            "p99_ms": max(answer["p99_us"] for answer in measured) / 1000,
            "max_ms": max(answer["max_us"] for answer in measured) / 1000,
            "failed": sum(answer["errors"] + answer["undetermined"] + answer["not_found"] for answer in measured + beside),
            "cpu_us": 1e6 * used.cpu_seconds / operations,
            "written_bytes": used.disk_bytes / operations, "read_bytes": used.read_bytes / operations,
            "table_reads": (after.table_reads - before.table_reads) / operations,
            "device_reads": (after.device_reads - before.device_reads) / operations,
            "peak_mib": used.peak_bytes / 2**20,
            "thread": thread, "thread_percent": 100 * share, "cores": 1 / share if share else 0,
            "clients": measured + beside}


def measure(cluster: Filled, clients: list[Clients], warm_up: float, seconds: float, disk: ContextManager[None]) -> Figures:
    """The rate and latency are those of the first clients; the others run beside them.

    Before and after its transfers a client scans all accounts. So the context `disk` and the samples are timed from the
    first request of the workload, not from the start of the process.
    """
    def requests() -> float:
        series = f'flotilla_rpc_requests_total{{method="tikvpb.Tikv/{FIRST_REQUESTS[clients[0].workload]}"'
        return sum(store.metric(series) for store in cluster.stores)

    def start(kind: Clients) -> tuple[subprocess.Popen[bytes], Any]:
        command = cluster.bench(kind.workload, *(kind.keys or cluster.data_set.arguments()), "--no-load", "--keep",
                                "--concurrency", kind.in_flight // kind.processes, "--warm-up", f"{warm_up}s",
                                "--duration", f"{seconds}s", "--interval", "10s")
        output = files.enter_context(tempfile.TemporaryFile("w+"))
        return cluster.spawn_program(*command, stdout=output, stderr=output), output

    def answer(process: subprocess.Popen[bytes], output: Any) -> Any:
        process.wait()
        output.seek(0)
        text = output.read()
        lines = [line for line in text.splitlines() if line.startswith('{"workload"')]
        # Failed operations end with 1 or 5, and are counted in the answer.
        if not lines or process.returncode not in (0, 1, 5):
            sys.exit(f"real_server: a client ended with {process.returncode}:\n{text[-2000:]}")
        found = json.loads(lines[-1])
        if process.returncode and not found["errors"] + found["undetermined"]:
            sys.exit(f"real_server: the audit of the accounts failed:\n{text[-2000:]}")
        return found

    with contextlib.ExitStack() as files, contextlib.ExitStack() as measuring:
        is_bank = cluster.data_set.is_bank
        if not is_bank:
            measuring.enter_context(disk)
        earlier = requests()
        started = [start(kind) for kind in clients for _ in range(kind.processes)]
        await_that("the clients begin", lambda: requests() > earlier or any(one.poll() is not None for one, _ in started),
                   START_SECONDS)
        begin = time.monotonic()
        if is_bank:
            measuring.enter_context(disk)
        time.sleep(max(0, begin + warm_up - time.monotonic()))
        before = sample(cluster)
        # The wait for the first request may have ended late by a pause, and the last sample must precede the audit.
        time.sleep(max(seconds / 2, begin + warm_up + seconds - 0.3 - time.monotonic()))
        after = sample(cluster)
        time.sleep(max(0, begin + warm_up + seconds - time.monotonic()))
        measuring.close()
        answers = [answer(*one) for one in started]
    return figures_of(answers[:clients[0].processes], answers[clients[0].processes:], before, after)
