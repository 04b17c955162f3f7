#!/usr/bin/env python3
"""Writes docs/reference from the help of the programs, and from the metrics that a cluster serves.

usage: tests/manual/references.py        FLOTILLA_BIN names the folder of the programs; else build/bin
"""
from __future__ import annotations

import pathlib
import re
import subprocess
import sys
from typing import Iterator

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

FOLDER = harness.ROOT / "docs/reference"
ORIGIN = "<!-- Written by tests/manual/references.py. -->\n"
SERVERS = ("flotilla-store", "flotilla-pd")
HELP_OPTIONS = re.compile(r"^  (-h,--help|--help-all) .*\n", re.MULTILINE)


def help_of(program: str, *words: str) -> str:
    # The help of `flotilla` alone is only an overview.
    is_root = program == "flotilla" and not words
    flag = "--help" if program == "flotilla" else "--help-all"
    command = [str(harness.PROGRAMS / program), *(["help", "options"] if is_root else [*words, flag])]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env={}).stdout


def cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|").replace("<", "&lt;")


def commands(words: tuple[str, ...] = (), shared: frozenset[str] = frozenset()) -> Iterator[str]:
    """The sections of a command and of those below it, without the paragraphs that they repeat from the first."""
    head, *blocks = re.split(r"\n\n+", HELP_OPTIONS.sub("", help_of("flotilla", *words)).strip())
    summary, usage = head.split("\nUsage: ")
    own = [block for block in blocks if block not in shared and block != "Options:"]
    text = "\n\n".join([usage, *own])
    lines = "\n".join(line.rstrip() for line in text.splitlines())
    yield f"{'##' if len(words) < 2 else '###'} {' '.join(('flotilla', *words))}\n\n{cell(summary)}\n\n```\n{lines}\n```\n"
    for block in blocks:
        if block.startswith("Subcommands:"):
            for word in re.findall(r"^  (\S+)", block, re.MULTILINE):
                yield from commands((*words, word), shared or frozenset(blocks))


def options_of(program: str, section: str) -> list[tuple[str, str, str]]:
    """Name, limits and meaning of each option in the section "options" or "tunables" of a server's help."""
    block, = (block for block in help_of(program).split("\n\n") if block.startswith(section + "\n"))
    return re.findall(r"^  --(\S+) \S+  \(default (.*)\)((?:\n   .*)*)", block, re.MULTILINE)


def tables_of_options(section: str) -> str:
    head = "| option | default; limits | meaning |\n|---|---|---|\n"
    return "\n".join(f"### {section.capitalize()} of {program}\n\n{head}" +
                     "".join(f"| `{name}` | {cell(limits)} | {cell(meaning)} |\n"
                             for name, limits, meaning in options_of(program, section))
                     for program in SERVERS)


def served_metrics() -> dict[str, list[str]]:
    """The rows of each program's table, after requests of all kinds: some metrics appear with their first use."""
    with harness.Cluster(stores=3) as cluster:
        web = cluster.serve()
        cluster.cli("kv", "put", "k", "v")
        cluster.cli("--transactional", "kv", "put", "k", "v")
        cluster.cli("sql", "CREATE TABLE t(x)")
        cluster.cli("query", "--count")
        harness.await_that("a store has reported its usage", lambda: cluster.pds[0].metric("flotilla_usage_requests_total"))
        ports = {"flotilla-store": [store.status_port for store in cluster.stores], "flotilla-pd": [cluster.pds[0].status_port],
                 "flotilla web": [web.port]}
        pages = {program: "".join(harness.http(port, path) for port in own for path in paths_of(program))
                 for program, own in ports.items()}
    return {program: sorted({f"| `{name}` | {kind} | {cell(meaning)} |"
                             for name, meaning, kind in re.findall(r"^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)", page, re.MULTILINE)})
            for program, page in pages.items()}


def paths_of(program: str) -> list[str]:
    return ["/metrics", "/metrics/regions"] if program == "flotilla-store" else ["/metrics"]


def pages_of_help() -> dict[str, str]:
    return {
        "commands.md": ORIGIN + "# Commands\n\nThis is the help of `flotilla`. "
                                "[The guide](../using/cli.md) has what all commands share.\n\n" + "\n".join(commands()),
        "options.md": ORIGIN + "# Options of the servers\n\nEach is a flag, or a key in the file of `--config`; see "
                               "[Operations](../operating/operations.md#configuration).\n\n"
                               f"## Options for users\n\n`--help` lists these.\n\n{tables_of_options('options')}\n"
                               "## Tunables\n\nTheir defaults suit most clusters. `--help-all` lists them too.\n\n" +
        tables_of_options("tunables")}


def metrics_in_sources() -> set[str]:
    sources = (path for folder in ("common", "store", "pd", "client") for path in (harness.ROOT / folder).rglob("*.cc"))
    return {name for path in sources for name in re.findall(r'"(flotilla_[a-z]+_[a-z_]+)"', path.read_text())}


def page_of_metrics() -> str:
    tables = "\n".join(f"## {program}\n\n| metric | type | meaning |\n|---|---|---|\n" + "".join(row + "\n" for row in rows)
                       for program, rows in served_metrics().items())
    others = "".join(f"- `{name}`\n" for name in sorted(metrics_in_sources()) if f"`{name}`" not in tables)
    return (f"{ORIGIN}# Metrics\n\nServers serve them at `/metrics`; see [Monitoring](../operating/monitoring.md).\n\n{tables}\n"
            "## Others\n\nThese belong to the [C++ client](../using/client.md#metrics-and-logs), or appear once their feature is "
            f"in use.\n\n{others}")


if __name__ == "__main__":
    if len(sys.argv) > 1:
        sys.exit(__doc__)
    FOLDER.mkdir(exist_ok=True)
    for file, contents in {**pages_of_help(), "metrics.md": page_of_metrics()}.items():
        (FOLDER / file).write_text(contents)
