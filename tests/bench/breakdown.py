"""Where the stores spend their CPU, and how much work an operation causes, from /proc and their metrics."""
from __future__ import annotations

import collections
import pathlib
import re
import sys
from typing import Iterable

from processes import TICKS_A_SECOND

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import metrics  # noqa: E402

# Sums over all stores, by the title of their column.
Totals = dict[str, float]

# The columns of CPU time, and the names of their threads. The first match counts.
THREADS = {"rpc": r"rpc(-\d+)?", "raft": r"raft-\d+", "log": r"log-writer", "apply": r"apply-\d+", "RocksDB": r"rocksdb.*",
           "others": r".*"}
KERNEL = "in the kernel"
SWITCHES = "context switches"
# The columns of counts, and their metrics.
COUNTS = {
    "requests": "flotilla_rpc_requests_total",
    "entries": "flotilla_raft_entries_proposed_total",
    "Readies": "flotilla_raft_readies_total",
    "Raft messages": "flotilla_raft_messages_sent_total",
    "gRPC messages between stores": "flotilla_raft_batches_sent_total",
    "log syncs": "flotilla_raftlog_write_seconds_count",
}


def metrics_of(process: pathlib.Path, certs: pathlib.Path | None) -> Totals:
    """Each metric of a store, summed over its labels."""
    words = (process / "cmdline").read_bytes().decode().split("\0")
    sums: Totals = collections.defaultdict(float)
    for name, value in metrics(int(words[words.index("--status-address") + 1].split(":")[1]), certs).items():
        sums[name.split("{")[0]] += value
    return dict(sums)


def totals_of(stores: Iterable[int], certs: pathlib.Path | None = None) -> Totals:
    """CPU microseconds and counts since these processes started."""
    totals = dict.fromkeys([*THREADS, KERNEL, *COUNTS, SWITCHES], 0.0)
    for pid in stores:
        process = pathlib.Path("/proc", str(pid))
        for task in (process / "task").iterdir():
            try:
                name, rest = (task / "stat").read_text().split("(", 1)[1].rsplit(")", 1)
                status = (task / "status").read_text()
            except (FileNotFoundError, ProcessLookupError):
                continue  # gRPC's own threads come and go.
            user, kernel = (1e6 * int(ticks) / TICKS_A_SECOND for ticks in rest.split()[11:13])
            totals[next(kind for kind, pattern in THREADS.items() if re.fullmatch(pattern, name))] += user + kernel
            totals[KERNEL] += kernel
            totals[SWITCHES] += sum(map(int, re.findall(r"ctxt_switches:\s*(\d+)", status)))
        metrics = metrics_of(process, certs)
        for title, metric in COUNTS.items():
            totals[title] += metrics[metric]
    return totals


def per_operation(before: Totals, after: Totals, operations: int) -> Totals:
    return {title: (after[title] - before[title]) / operations for title in after}


def tables(rows: dict[str, Totals]) -> str:
    """A table of CPU time and one of counts, with a row for each case."""
    def table(corner: str, columns: list[str], digits: int) -> str:
        lines = [f"| {corner} | {' | '.join(columns)} |", "|---|" + "--:|" * len(columns)]
        lines += [f"| {title} | {' | '.join(f'{row[column]:.{digits}f}' for column in columns)} |"
                  for title, row in rows.items()]
        return "\n".join(lines)

    return table("CPU us/op", [*THREADS, KERNEL], 1) + "\n\n" + table("count/op", [*COUNTS, SWITCHES], 2)
