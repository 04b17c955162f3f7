#!/usr/bin/env python3
"""Flotilla beside the newest etcd on one machine, in turns, and a table of ratios.

usage: versus_etcd.py [--build-dir DIR] [--quick] [--only etcd|flotilla] ...

Three members of etcd against one PD member and three stores of Flotilla; both sync every write. Each
system is driven by one client process with the same number of operations in flight: etcd by its Go
client, Flotilla by its SDK over batch streams, and once more with unary RPCs. Throughput and latency
are the client's; CPU, bytes written to disk and resident memory are those of the servers, from /proc.

Every cell starts from a fresh cluster that was filled with all keys. Reads follow a restart: after a
burst of writes etcd's linearizable reads fall to a third.

The workload bank runs only if --workloads names it, and has a table of its own. A transfer reads two
accounts and writes both, and is retried after a conflict: in Flotilla an optimistic transaction, in etcd
a Txn that reads both keys and a Txn that compares their revisions. Both clients check the sum at the end.
"""
import argparse
import dataclasses
import itertools
import pathlib
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from bench_docs import machine  # noqa: E402
from processes import Etcd, Flotilla, Usage, run_client, usage_of, wait_until_quiet  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parents[3]
WORKLOADS = ("write", "read", "mixed")
CLIENTS = (1, 16, 64, 256)
VALUE_SIZES = (128, 1024)


@dataclasses.dataclass(frozen=True)
class Point:
    workload: str
    value_size: int
    clients: int


@dataclasses.dataclass
class Measured:
    operations: int
    seconds: float
    p50_us: float
    p99_us: float
    usage: Usage
    conflicts: int = 0
    commit_modes: dict = dataclasses.field(default_factory=dict)

    @property
    def rate(self):
        return self.operations / self.seconds

    @property
    def cpu_us(self):
        return 1e6 * self.usage.cpu_seconds / self.operations

    @property
    def disk_bytes(self):
        return self.usage.disk_bytes / self.operations


def measure(system, point, client, options):
    run_client(system.load_command(point.workload, point, options.warm_up, options.keys, client))
    before = usage_of(system.pids())
    answer = run_client(system.load_command(point.workload, point, options.seconds, options.keys, client))
    used = usage_of(system.pids()).since(before)
    failed = answer["errors"] + answer.get("undetermined", 0)
    if failed:
        sys.exit(f"versus_etcd: {system.name} {point}: {failed} operations failed")
    return Measured(answer["operations"], answer["seconds"], answer["p50_us"], answer["p99_us"], used,
                    answer.get("conflicts", 0), answer.get("commit_modes", {}))


def measure_system(system, workload, value_size, options):
    """{(point, client): Measured} of one system, each on a new cluster."""
    results = {}
    # Transfers are compared through each system's best client.
    kinds = system.clients[:1] if workload == "bank" else system.clients
    for client, clients in itertools.product(kinds, options.clients):
        shutil.rmtree(system.data, ignore_errors=True)
        system.start()
        try:
            fill = Point(workload, value_size, 64)
            run_client(system.load_command("fill-bank" if workload == "bank" else "fill", fill, 0, options.keys, client))
            if workload == "read":
                system.restart()
            wait_until_quiet(system.pids())
            point = Point(workload, value_size, clients)
            results[(point, client)] = found = measure(system, point, client, options)
            print(f"{system.name:9} {client:6} {workload:6} {value_size:5} B {clients:4} clients:"
                  f" {found.rate:9.0f}/s  p50 {found.p50_us:7.0f} us  p99 {found.p99_us:7.0f} us"
                  f"  cpu {found.cpu_us:6.1f} us  disk {found.disk_bytes:6.0f} B"
                  f"  rss {found.usage.resident_bytes / 2**20:5.0f} MiB", flush=True)
        finally:
            system.stop()
    shutil.rmtree(system.data, ignore_errors=True)
    return results


def ratio(mine, theirs):
    return f"{mine / theirs:.2f}" if theirs else "-"


def table(client, etcd, flotilla):
    lines = [
        "| workload | value | in flight | etcd ops/s | Flotilla ops/s | ratio | p50 us | p99 us | CPU us/op | disk B/op"
        " | RSS MiB |",
        "|---|---|---|---|---|---|---|---|---|---|---|"]
    for (point, _), theirs in etcd.items():
        mine = flotilla.get((point, client))
        if mine is None:
            continue

        def both(name, digits=0):
            their, our = getattr(theirs, name), getattr(mine, name)
            return f"{their:.{digits}f} / {our:.{digits}f} ({ratio(our, their)})"
        memory = [m.usage.resident_bytes / 2**20 for m in (theirs, mine)]
        lines.append(
            f"| {point.workload} | {point.value_size} B | {point.clients} | {theirs.rate:.0f} | {mine.rate:.0f}"
            f" | **{ratio(mine.rate, theirs.rate)}** | {both('p50_us')} | {both('p99_us')} | {both('cpu_us', 1)}"
            f" | {both('disk_bytes')} | {memory[0]:.0f} / {memory[1]:.0f} ({ratio(memory[1], memory[0])}) |")
    return "\n".join(lines)


def transfer_notes(etcd, flotilla):
    lines = ["| value | in flight | conflicts per 100 transfers | Flotilla's commit modes |", "|---|---|---|---|"]
    for (point, _), theirs in etcd.items():
        mine = flotilla[(point, "batch")]
        conflicts = " / ".join(f"{100 * m.conflicts / m.operations:.2f}" for m in (theirs, mine))
        modes = ", ".join(f"{mode} {100 * count / mine.operations:.0f} %"
                          for mode, count in mine.commit_modes.items() if count)
        lines.append(f"| {point.value_size} B | {point.clients} | {conflicts} | {modes} |")
    return "\n".join(lines)


def report(etcd, flotilla, options):
    parts = [f"Machine: {machine()}; {Etcd(options).version()}.", "",
             f"Command: `tests/bench/versus_etcd/run{''.join(f' {word}' for word in sys.argv[1:])}`;"
             f" {options.keys} keys, {options.warm_up} s of warm-up and {options.seconds} s a cell. Pairs are"
             " etcd / Flotilla with Flotilla's part of etcd's in brackets; CPU, disk and memory are the sums"
             " of all server processes."]
    if options.is_bank:
        return "\n".join(parts + ["", table("batch", etcd, flotilla), "", transfer_notes(etcd, flotilla)])
    for client, title in (("batch", "Flotilla's client over batch streams"), ("unary", "Unary RPCs on both sides")):
        parts += ["", f"### {title}", "", table(client, etcd, flotilla)]
    return "\n".join(parts)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=ROOT / "build", help="where bin/flotilla is")
    parser.add_argument("--quick", action="store_true", help="128 B, 64 operations in flight, short")
    parser.add_argument("--only", choices=("etcd", "flotilla"), help="measures one side, makes no table")
    parser.add_argument("--keys", type=int, default=20000)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--warm-up", type=int, default=1)
    parser.add_argument("--workloads", nargs="+", choices=(*WORKLOADS, "bank"), default=WORKLOADS)
    parser.add_argument("--clients", nargs="+", type=int, default=CLIENTS, help="operations in flight")
    parser.add_argument("--value-sizes", nargs="+", type=int, default=VALUE_SIZES)
    parser.add_argument("--work", type=pathlib.Path, help="for data: on a disk, not in memory; else a new folder in /var/tmp")
    options = parser.parse_args()
    options.is_bank = "bank" in options.workloads
    if options.is_bank and len(options.workloads) > 1:
        parser.error("bank has a table of its own: run it without other workloads")
    if options.quick:
        options.clients, options.value_sizes = (64,), (128,)
        options.seconds = min(options.seconds, 3)
    return options


def main():
    options = parse_options()
    own_work = options.work is None
    options.work = options.work or pathlib.Path(tempfile.mkdtemp(prefix="versus-etcd.", dir="/var/tmp"))
    Etcd(options).build()
    systems = [s for s in (Etcd(options), Flotilla(options)) if options.only in (None, s.name)]
    results = {system.name: {} for system in systems}
    try:
        for workload in options.workloads:
            for value_size in options.value_sizes:
                for system in systems:
                    results[system.name].update(measure_system(system, workload, value_size, options))
        if options.only is None:
            print("\n" + report(results["etcd"], results["flotilla"], options))
    finally:
        if own_work:
            shutil.rmtree(options.work, ignore_errors=True)


if __name__ == "__main__":
    main()
