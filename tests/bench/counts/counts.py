#!/usr/bin/env python3
"""Counts what a write, a read, a transfer and an idle second cost, with 10, 1,000 and 10,000 regions.

Callgrind runs counted_cluster, in which PD, three stores and a client share one thread and a cache of 8 MiB. RocksDB, gRPC and
the kernel are not part of it, and the simulator that replaces them is not counted. The counts repeat, so they show gains that no
pair of timed runs can.

The exit code is 1 if a count is more than 2 % above that of counts.tsv, which is for Debian 12 and its clang.
"""
from __future__ import annotations

import argparse
import collections
import concurrent.futures
import csv
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path.insert(0, str(HERE.parent))
from bench_docs import write_docs  # noqa: E402
from callgrind import OPTIONS, Cost, charge, find_folders, parse  # noqa: E402

RECORD = HERE / "counts.tsv"
OPERATIONS = ("write", "read", "transfer", "idle")
REGIONS = (10, 1000, 10_000)
MOST_GROWTH = 1.02
# The caches are given, so that the counts do not depend on the machine.
CALLGRIND = ("valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", *OPTIONS, "--I1=32768,8,64",
             "--D1=32768,8,64", "--LL=8388608,16,64")

Case = tuple[str, int]
Figures = dict[str, float]


@dataclasses.dataclass
class Profile:
    """All of it is for one operation."""
    functions: dict[tuple[str, str], Cost]
    messages: float
    rows: float

    def folders(self) -> dict[str, Cost]:
        folders: dict[str, Cost] = collections.defaultdict(Cost)
        for (folder, _), cost in self.functions.items():
            folders[folder].add(cost)
        return folders

    def figures(self) -> Figures:
        servers, client = Cost(), Cost()
        for folder, cost in self.folders().items():
            (client if folder == "client/sdk" else servers).add(cost)
        return (dataclasses.asdict(servers) | {"Raft messages": self.messages, "rows": self.rows}
                | {f"client's {name}": count for name, count in dataclasses.asdict(client).items()})


def measure(program: pathlib.Path, case: Case) -> Profile:
    with tempfile.TemporaryDirectory(prefix="counts.") as work:
        stripped, profile = pathlib.Path(work, program.name), pathlib.Path(work, "profile")
        subprocess.run(["strip", "--strip-debug", "-o", stripped, program], check=True)
        run = subprocess.run([*CALLGRIND, f"--callgrind-out-file={profile}", stripped, "--operation", case[0],
                              "--regions", str(case[1])], stdout=subprocess.PIPE, check=True)
        parsed = parse(profile.read_text().splitlines())
    charged = charge(parsed, find_folders((one for one in parsed.values() if one.program == str(stripped)), program))
    totals = json.loads(run.stdout)
    share = 1 / totals["operations"]
    functions: dict[tuple[str, str], Cost] = collections.defaultdict(Cost)
    for (folder, name), cost in charged.items():
        if folder != "tests":
            functions[folder, name].add(cost, share)
    print(f"counts: {case[0]} in {case[1]:,} regions is counted", file=sys.stderr)
    return Profile(functions, share * totals["messages"], share * totals["rows"])


def number(count: float) -> str:
    return f"{count:,.0f}" if count >= 100 else f"{count:.1f}"


def table(title: str, rows: dict[str, Figures]) -> str:
    columns = next(iter(rows.values()))
    return "\n".join([f"| {title} | {' | '.join(columns)} |", "|---|" + "--:|" * len(columns),
                      *(f"| {name} | {' | '.join(map(number, figures.values()))} |" for name, figures in rows.items())])


def title_of(case: Case) -> str:
    return f"{'idle second' if case[0] == 'idle' else case[0]}, {case[1]:,} regions"


def largest(costs: dict[str, Cost], count: int) -> dict[str, Figures]:
    # A miss takes about as long as a hundred instructions.
    ranked = sorted(costs.items(), key=lambda item: -item[1].instructions - 100 * item[1].misses)
    return {name: dataclasses.asdict(cost) for name, cost in ranked[:count] if cost.instructions >= 1}


def read_record() -> dict[Case, Figures]:
    with RECORD.open() as file:
        return {(row.pop("operation"), int(row.pop("regions"))): {name: float(count) for name, count in row.items()}
                for row in csv.DictReader(file, delimiter="\t")}


def write_record(record: dict[Case, Figures]) -> None:
    lines = [["operation", "regions", *next(iter(record.values()))]]
    lines += [[case[0], str(case[1]), *(f"{count:.2f}" for count in figures.values())] for case, figures in record.items()]
    RECORD.write_text("".join("\t".join(line) + "\n" for line in lines))
    write_docs("counts", table("for each", {title_of(case): figures for case, figures in record.items()}))


def find_growth(record: dict[Case, Figures], counted: dict[Case, Figures]) -> list[str]:
    # A count near zero may differ by its rounding.
    return [f"{title_of(case)}: {name} {number(count)}, recorded {number(record[case][name])}"
            for case, figures in counted.items() for name, count in figures.items()
            if count > MOST_GROWTH * record[case][name] + 0.05]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=ROOT / "build", help="a configured Release build")
    parser.add_argument("--operations", nargs="+", choices=OPERATIONS, default=OPERATIONS)
    parser.add_argument("--regions", nargs="+", type=int, choices=REGIONS, default=REGIONS)
    parser.add_argument("--functions", type=int, default=0, metavar="N", help="also lists the N costliest functions of each case")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="cases at once; default: one for each core")
    parser.add_argument("--save", action="store_true", help="puts the counts into counts.tsv and docs/operating/benchmarks.md")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    subprocess.run([ROOT / "deploy/install-packages", "analyze"], check=True)
    subprocess.run(["cmake", "--build", options.build_dir, "--target", "counted_cluster"], stdout=sys.stderr, check=True)
    cases = [(operation, regions) for operation in options.operations for regions in options.regions]
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        profiles = dict(zip(cases, pool.map(lambda case: measure(options.build_dir / "bin/counted_cluster", case), cases)))
    for case, profile in profiles.items():
        print(table(title_of(case), largest(profile.folders(), sys.maxsize)), end="\n\n")
        if options.functions:
            named = {f"{folder} {name[:120]}": cost for (folder, name), cost in profile.functions.items()}
            print(table("function", largest(named, options.functions)), end="\n\n")
    counted = {case: profile.figures() for case, profile in profiles.items()}
    print(table("for each", {title_of(case): figures for case, figures in counted.items()}))
    if options.save:
        write_record(read_record() | counted)
    grown = find_growth(read_record(), counted)
    for line in grown:
        print(f"counts: {line}", file=sys.stderr)
    return int(bool(grown))


if __name__ == "__main__":
    sys.exit(main())
