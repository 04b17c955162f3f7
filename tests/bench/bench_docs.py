"""What the benchmarks that write docs/operating/benchmarks.md share."""
from __future__ import annotations

import os
import pathlib
import platform
import re

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs" / "operating/benchmarks.md"


def machine() -> str:
    info = pathlib.Path("/proc/cpuinfo").read_text()
    cpu = re.search(r"model name\s*:\s*(.*)", info)
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    return (f"{info.count(chr(10) + 'processor') + info.startswith('processor')} cores of"
            f" {cpu.group(1) if cpu else platform.processor()}, {memory:.0f} GiB of memory,"
            f" Linux {platform.release().split('-')[0]}")


def build_kind(build_dir: pathlib.Path) -> str:
    cache = build_dir / "CMakeCache.txt"
    if not cache.exists():
        return "an unknown build"
    has_profile = re.search(r"^FLOTILLA_PROFILE:STRING=/", cache.read_text(), re.MULTILINE)
    return "the release build" if has_profile else "the quickstart's build"


def write_docs(name: str, text: str) -> None:
    """Puts `text` between the marks of `name` in docs/operating/benchmarks.md."""
    begin, end = f"<!-- {name}: begin -->", f"<!-- {name}: end -->"
    document = DOCS.read_text()
    before, rest = document.split(begin)
    DOCS.write_text(f"{before}{begin}\n{text}\n{end}{rest.split(end)[1]}")
