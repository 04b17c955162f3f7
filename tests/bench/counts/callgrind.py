"""Reads a profile of callgrind, and charges its costs to the project's folders.

A function belongs to the folder of its file. A library's template belongs to the folder whose code is inlined in it, if there is
any. What other functions of libraries cost is charged to their callers, in proportion to the instructions of the calls.
"""
from __future__ import annotations

import collections
import dataclasses
import pathlib
import re
import subprocess
from typing import Iterable

FOLDER = re.compile(r"\./build/\.\.?/(client/sdk|(?:common|store)/\w+(?=/)|store|pd)/")
# Tests are compiled without debug information.
OF_TESTS = re.compile(r"flotilla::(sim|testing)::|::Memory(KvEngine|Store|FileSystem|WriteBatch)")
ALLOCATOR = re.compile(r"(mi_)?(malloc|calloc|realloc|new|posix_memalign|aligned_alloc)(_\w+)?$|operator new")
OPTIONS = ("--cache-sim=yes", "--dump-instr=yes", "--dump-line=no", "--compress-pos=no", "--compress-strings=no")
# It also has the costs that no code of the project has caused.
NO_FOLDER = "tests"


@dataclasses.dataclass
class Cost:
    instructions: float = 0
    misses: float = 0
    allocations: float = 0

    def add(self, other: Cost, share: float = 1) -> None:
        self.instructions += share * other.instructions
        self.misses += share * other.misses
        self.allocations += share * other.allocations


@dataclasses.dataclass
class Function:
    name: str
    program: str = ""
    own: Cost = dataclasses.field(default_factory=Cost)
    # Its instructions by their address.
    addresses: collections.Counter[int] = dataclasses.field(default_factory=collections.Counter)
    # The instructions of the calls to it, by caller.
    callers: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)


def parse(lines: Iterable[str]) -> dict[str, Function]:
    """Reads what callgrind writes with OPTIONS. The format is in chapter 3 of Valgrind's technical documentation."""
    functions: dict[str, Function] = {}
    program = callee = ""
    function = Function("")
    miss_columns: list[int] = []
    calls = -1
    for line in lines:
        if line.startswith("0x"):
            address, *words = line.split()
            counts = [int(word) for word in words] or [0]
            if calls < 0:
                function.own.instructions += counts[0]
                function.own.misses += sum(counts[column] for column in miss_columns if column < len(counts))
                function.addresses[int(address, 16)] += counts[0]
                continue
            functions.setdefault(callee, Function(callee)).callers[function.name] += counts[0]
            if ALLOCATOR.match(callee) and not ALLOCATOR.match(function.name):
                function.own.allocations += calls
            calls = -1
            continue
        key, _, value = line.rstrip().partition("=")
        if line.startswith("events:"):
            miss_columns = [column for column, event in enumerate(line.split()[1:]) if event in ("ILmr", "DLmr", "DLmw")]
        elif key == "calls":
            calls = int(value.split()[0])
        elif key == "ob":
            program = value
        elif key == "cfn":
            callee = value
        elif key == "fn":
            function = functions.setdefault(value, Function(value))
            function.program = program
    return functions


def find_folders(functions: Iterable[Function], program: pathlib.Path) -> dict[str, str]:
    """Valgrind 3.19 cannot read clang's debug information, so it runs a stripped copy, and addr2line reads `program`."""
    hottest = {function.name: [address for address, _ in function.addresses.most_common(8)] for function in functions}
    found = subprocess.run(["addr2line", "--addresses", "--inlines", "--exe", program], stdout=subprocess.PIPE, text=True,
                           input="".join(f"{address:#x}\n" for some in hottest.values() for address in some), check=True)
    folder_at: dict[int, str] = {}
    address = 0
    # The function that the others are inlined in comes last.
    for line in found.stdout.splitlines():
        if line.startswith("0x"):
            address = int(line, 16)
        elif folder := FOLDER.match(line):
            folder_at[address] = folder.group(1)
    folders = {name: folder_at[address] for name, some in hottest.items() for address in reversed(some) if address in folder_at}
    return folders | {name: NO_FOLDER for name in hottest if OF_TESTS.search(name)}


def charge(functions: dict[str, Function], folders: dict[str, str]) -> dict[tuple[str, str], Cost]:
    """Returns the cost of each of the project's functions, by folder and name, with that of the libraries below it."""
    charged: dict[tuple[str, str], Cost] = collections.defaultdict(Cost)
    waiting = {name: function.own for name, function in functions.items()}
    # Costs move up by one call in each pass. In a recursion they shrink with each, so the passes can end.
    for _ in range(100):
        passed: dict[str, Cost] = collections.defaultdict(Cost)
        for name, cost in waiting.items():
            callers = {caller: weight for caller, weight in functions[name].callers.items() if caller != name and weight}
            if name in folders or not callers:
                charged[folders.get(name, NO_FOLDER), name].add(cost)
                continue
            total = sum(callers.values())
            for caller, weight in callers.items():
                passed[caller].add(cost, weight / total)
        waiting = passed
    return charged
