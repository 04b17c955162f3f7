"""Writes in many groups beside two programs with their own servers and load: Dragonboat, and a bound without RPCs or checks."""
from __future__ import annotations

import dataclasses
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
# With 10,000 groups Dragonboat needs up to 15 GiB.
MOST_DRAGONBOAT_GROUPS = 1000


@dataclasses.dataclass(frozen=True)
class Writes:
    rate: float
    cpu_us: float

    def __str__(self) -> str:
        return f"{self.rate:,.0f} / {self.cpu_us:.1f}"


def run(command: list[object], pattern: str) -> Writes:
    output = subprocess.run(list(map(str, command)), cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout
    print(output, end="", flush=True)
    found = re.search(pattern, output)
    if not found:
        sys.exit(f"steady: {command[0]} has printed no figures")
    return Writes(*map(float, found.groups()))


def compare(folder: pathlib.Path, ours: dict[int, Writes], seconds: int) -> str:
    """`ours` is by the number of regions."""
    lines = ["| regions | Flotilla | Dragonboat | the bound | Flotilla's CPU to the bound's |", "|--:|--:|--:|--:|--:|"]
    for regions, writes in ours.items():
        dragonboat = (run([folder / "dragonboat/run", regions, seconds], r"(\d+) ops/s, ([\d.]+) CPU us/op")
                      if regions <= MOST_DRAGONBOAT_GROUPS else "")
        bound = run([folder / "floor/run", regions], r"(\d+) writes a second, ([\d.]+) us")
        lines.append(f"| {regions:,} | {writes} | {dragonboat} | {bound} | {writes.cpu_us / bound.cpu_us:.1f} |")
    return "\n".join(lines)
