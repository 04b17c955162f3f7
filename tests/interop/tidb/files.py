#!/usr/bin/python3
"""Runs TiDB's own test files on Flotilla, and compares each statement's output with the embedded store's.

    files.py                       the 25 files that use the store most
    files.py select util/admin     these files of TiDB's tests/integrationtest/t
    files.py --all

The embedded store's output is recorded once, in ~/.cache/flotilla. If a file differs, it is recorded a second time, later and
with other ids: what changes between the two recordings is TiDB's own variation. The order of rows counts only with ORDER BY.
known_differences.tsv lists the other differences that pass, with their causes.
"""
from __future__ import annotations

import argparse
import collections
import contextlib
import dataclasses
import datetime
import difflib
import json
import os
import pathlib
import re
import sys
import time
import zipfile
import zoneinfo
from typing import Iterator

sys.dont_write_bytecode = True
import tidb_server  # noqa: E402
from tidb_server import Connection, SqlError, TiDB  # noqa: E402

DEFAULT_FILES = """cte select collation_agg_func new_character_set ddl/db_integration ddl/modify_column ddl/reorg_partition
    ddl/primary_key_handle executor/executor executor/aggregate executor/union_scan executor/foreign_key expression/builtin
    expression/charset_and_collation expression/json planner/core/partition_pruner planner/core/expression_rewriter
    planner/core/point_get_plan planner/core/casetest/rule/rule_join_reorder
    planner/core/casetest/rule/rule_derive_topn_from_window planner/core/tests/prepare/prepare session/clustered_index
    session/nontransactional util/ranger util/admin""".split()
ZONE = "Asia/Shanghai"
# The files are written for these settings.
SETTINGS = (f"set time_zone = '{ZONE}', tidb_init_chunk_size = 1, tidb_max_chunk_size = 32, tidb_multi_statement_mode = 1, "
            "tidb_hash_join_concurrency = 1, tidb_enable_pseudo_for_outdated_stats = 0, tidb_enable_analyze_snapshot = 1, "
            "tidb_enable_clustered_index = 'int_only'")
# Raise it when a change of the runner changes the outputs.
RECORDING_VERSION = 1
MEASUREMENTS = (b"execution info", b"memory", b"disk")
STATEMENT_SECONDS = 120

# Lines of cells. Text is in Latin-1, which keeps any bytes.
Output = list[list[str]]


@dataclasses.dataclass
class Statement:
    line: int
    text: str
    is_sorted: bool = False
    expects_error: bool = False
    replacements: dict[int, str] = dataclasses.field(default_factory=dict)
    shows_warnings: bool = False
    shows_result: bool = True


def suite() -> pathlib.Path:
    return tidb_server.built("source") / "tests/integrationtest"


def parse(name: str) -> list[Statement]:
    """Commands about connections count as statements."""
    statements = []
    pending = Statement(0, "")
    for number, raw in enumerate((suite() / f"t/{name}.test").read_bytes().split(b"\n"), 1):
        line = raw.strip().decode("latin1")
        if line.startswith("--"):
            command, *words = line[2:].rstrip(";").split() or [""]
            pending.is_sorted |= command == "sorted_result"
            pending.expects_error |= command == "error"
            if command == "replace_column":
                pending.replacements = {int(column) - 1: text for column, text in zip(words[::2], words[1::2])}
            elif command in ("enable_warnings", "disable_warnings"):
                pending.shows_warnings = command == "enable_warnings"
            elif command in ("enable_result_log", "disable_result_log"):
                pending.shows_result = command == "enable_result_log"
        elif line and not line.startswith("#"):
            if not pending.text and (both := re.fullmatch(r"(connection \w+;)(.+)", line)):
                statements.append(Statement(number, both[1]))
                line = both[2]
            pending.line = pending.line or number
            pending.text += ("\n" if pending.text else "") + line
            if line.endswith(";"):
                statements.append(pending)
                pending = Statement(0, "", shows_warnings=pending.shows_warnings, shows_result=pending.shows_result)
    return statements


def cells(row: tidb_server.Row) -> list[str]:
    return ["NULL" if value is None else value.decode("latin1") for value in row]


class Session:
    """The connections of one file."""

    def __init__(self, tidb: TiDB, database: str) -> None:
        self.tidb = tidb
        self.connections: dict[str, Connection] = {}
        self.current = self.connect("default", "root", "", database)

    def connect(self, name: str, user: str, password: str, database: str) -> Connection:
        if name in self.connections:
            self.connections.pop(name).close()
        self.connections[name] = self.tidb.connect(database, user, password, STATEMENT_SECONDS)
        self.connections[name].run(SETTINGS)
        return self.connections[name]

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()

    def execute(self, statement: Statement) -> Output:
        try:
            if command := re.fullmatch(r"connect\s*\((.*)\)\s*;", statement.text):
                name, _, user, password, database, *_ = [word.strip() for word in command[1].split(",")] + ["", ""]
                self.current = self.connect(name, user, password, database)
            elif command := re.fullmatch(r"connection\s+(\S+?)\s*;", statement.text):
                self.current = self.connections.get(command[1], self.current)
            elif command := re.fullmatch(r"disconnect\s+(\S+?)\s*;", statement.text):
                closed = self.connections.pop(command[1], None)
                if closed:
                    closed.close()
                self.current = self.connections["default"] if closed is self.current else self.current
            else:
                return self.query(statement)
            return []
        except SqlError as error:
            self.tidb.check_alive()
            return [[f"Error {error.code}", error.text.encode().decode("latin1")]]

    def query(self, statement: Statement) -> Output:
        output = []
        for result in self.current.results(statement.text.encode("latin1")):
            if not result.columns or not statement.shows_result:
                continue
            hidden = dict(statement.replacements)
            if MEASUREMENTS[0] in result.columns:
                hidden.update({i: "" for i, name in enumerate(result.columns) if name in MEASUREMENTS})
            rows = [[hidden.get(i, cell) for i, cell in enumerate(cells(row))] for row in result.rows]
            output += [cells(tuple(result.columns)), *(sorted(rows) if statement.is_sorted else rows)]
        if statement.shows_warnings:
            output += sorted(cells(row) for row in self.current.rows("show warnings"))
        return output


@contextlib.contextmanager
def tidied(tidb: TiDB) -> Iterator[Connection]:
    """Undoes what a file leaves behind, so that its output does not depend on the files before it."""
    objects = {"database": "select concat('`', replace(schema_name, '`', '``'), '`') from information_schema.schemata",
               "user": "select concat(quote(user), '@', quote(host)) from mysql.user",
               "placement policy": "select concat('`', policy_name, '`') from information_schema.placement_policies",
               "resource group": "select concat('`', name, '`') from information_schema.resource_groups"}
    variables = "select variable_name, quote(variable_value) from mysql.global_variables"
    with tidb.connect("") as sql:
        before = {kind: set(sql.texts(query)) for kind, query in objects.items()}
        values = set(sql.texts(variables))
        sql.run("set foreign_key_checks = 0")
        yield sql
        # The external timestamp can only rise.
        changed = [(name, value) for name, value in values - set(sql.texts(variables)) if name != "tidb_external_ts"]
        sql.run(*(f"set global {name} = {value}" for name, value in changed))
        if sql.rows("show tables from test"):
            sql.run("drop database test", "create database test")
        for kind, query in objects.items():
            sql.run(*(f"drop {kind} {name}" for name, in set(sql.texts(query)) - before[kind]))
        for blacklist in "expr_pushdown_blacklist", "opt_rule_blacklist":
            sql.run(f"delete from mysql.{blacklist}", f"admin reload {blacklist}")


def run_file(tidb: TiDB, name: str, statements: list[Statement]) -> list[Output]:
    database = name.replace("/", "__")
    with tidb.connect("") as sql:
        sql.run(f"drop database if exists `{database}`")
    with tidied(tidb) as sql:
        sql.run(f"create database `{database}`")
        with contextlib.closing(Session(tidb, database)) as session:
            return [session.execute(statement) for statement in statements]


class Recordings:
    """The embedded store's outputs. Its server starts only if one is missing."""

    def __init__(self, options: argparse.Namespace, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.options, self.folder, self.stack = options, folder, stack
        cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
        self.cache = cache / f"flotilla/outputs-{RECORDING_VERSION}-{tidb_server.built('tidb-server').name}"
        self.tidb: TiDB | None = None

    def get(self, name: str, statements: list[Statement], is_second: bool) -> list[Output]:
        # The second one is of today, so that statements that show the date differ from an older first one.
        ending = f".{datetime.datetime.now(zoneinfo.ZoneInfo(ZONE)).date()}" if is_second else ""
        path = self.cache / f"{name}{ending}.json"
        if not path.exists():
            if self.tidb is None:
                config = (suite() / "config.toml").read_text()
                self.tidb = self.stack.enter_context(tidb_server.embedded(self.folder, config))
            if is_second:
                for older in path.parent.glob(f"{pathlib.Path(name).name}.*.json"):
                    older.unlink()
                # This shifts the ids of tables, jobs and connections, also on a new server.
                with self.tidb.connect("") as sql:
                    sql.run("create database shifts_ids", "drop database shifts_ids")
            outputs = run_file(self.tidb, name, statements)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.with_suffix(".new").write_text(json.dumps(outputs))
            path.with_suffix(".new").rename(path)
        return list(json.loads(path.read_text()))


def is_error(output: Output) -> bool:
    return len(output) == 1 and re.fullmatch(r"Error \d+", output[0][0]) is not None


def is_variation(ours: Output, first: Output, second: Output) -> bool:
    """Whether our output differs only where the embedded store's two outputs differ from each other."""
    if first == second or ours == second:
        return ours == second
    if sorted(first) == sorted(second):
        return sorted(ours) == sorted(first)
    if [len(row) for row in first] != [len(row) for row in second]:
        # Even the number of rows varies. Those that both have must be there.
        return not is_error(ours) and all(row in ours for row in first if row in second)
    return [len(row) for row in ours] == [len(row) for row in first] and all(
        mine == a for rows in zip(ours, first, second) for mine, a, b in zip(*rows) if a == b)


def is_unordered(statement: Statement, prepared: dict[str, str]) -> bool:
    executed = re.match(r"execute\s+(\w+)", statement.text, re.IGNORECASE)
    text = prepared.get(executed[1].lower(), "order by") if executed else statement.text
    return not re.search(r"order\s+by|^(explain|desc)", text, re.IGNORECASE)


def report(name: str, statement: Statement, ours: Output, theirs: Output, most: int) -> None:
    def lines(output: Output) -> list[str]:
        return ["\t".join(row) for row in output]

    def readable(text: str) -> str:
        return re.sub(r"[\0-\b\n-\x1f]", " ", text.encode("latin1").decode(errors="backslashreplace"))[:300]

    changes = [line for line in list(difflib.unified_diff(lines(theirs), lines(ours), n=0))[2:] if not line.startswith("@@")]
    print(f"{name}:{statement.line}: {readable(statement.text)}" + " (same rows, other order)" * (sorted(ours) == sorted(theirs)))
    for sign, label in ("-", "embedded"), ("+", "flotilla"):
        own = [line[1:] for line in changes if line[0] == sign]
        for line in own[:most] + [f"... and {len(own) - most} more"] * (len(own) > most):
            print(f"    {label}: {readable(line)}")


def compare(name: str, tidb: TiDB, recordings: Recordings, options: argparse.Namespace) -> collections.Counter[str]:
    lines = (tidb_server.HERE / "known_differences.tsv").read_text().splitlines()
    known = [line.split("\t") for line in lines if line and not line.startswith("#")]
    statements = parse(name)
    first = recordings.get(name, statements, False)
    second: list[Output] = []
    counts: collections.Counter[str] = collections.Counter()
    prepared = {}
    for i, (statement, ours) in enumerate(zip(statements, run_file(tidb, name, statements))):
        if preparation := re.match(r"prepare\s+(\w+)\s+from\s*['\"]", statement.text, re.IGNORECASE):
            prepared[preparation[1].lower()] = statement.text
        if ours == first[i]:
            verdict = "same"
        elif sorted(ours) == sorted(first[i]) and is_unordered(statement, prepared):
            verdict = "in another order"
        elif any(re.fullmatch(files, name) and re.search(text, statement.text, re.IGNORECASE | re.DOTALL)
                 for files, text, _ in known):
            verdict = "known"
        else:
            second = second or recordings.get(name, statements, True)
            verdict = "vary in TiDB" if is_variation(ours, first[i], second[i]) else "DIFFER"
        counts[verdict] += 1
        if verdict == "DIFFER" and counts[verdict] <= options.examples or options.verbose and verdict != "same":
            print(f"[{verdict}] " * options.verbose, end="")
            report(name, statement, ours, first[i], options.lines)
    return counts


def summary(counts: collections.Counter[str]) -> str:
    return ", ".join(f"{count} {verdict}" for verdict, count in counts.most_common())


def record(name: str, recordings: Recordings) -> None:
    """The files say which statements fail, which checks this runner."""
    statements = parse(name)
    outputs = recordings.get(name, statements, False)
    surprises = [one.line for one, output in zip(statements, outputs) if one.expects_error != is_error(output)]
    print(f"{name}: {len(statements)} statements" + f"; errors not as the file says: lines {surprises[:8]}" * bool(surprises))


def main() -> int:
    parser = tidb_server.parser_for(__doc__)
    parser.add_argument("files", nargs="*", default=DEFAULT_FILES)
    parser.add_argument("--all", action="store_true", help="all files of the suite")
    parser.add_argument("--record", action="store_true", help="only make the embedded store's missing recordings")
    parser.add_argument("--examples", type=int, default=20, help="differences to print for each file")
    parser.add_argument("--lines", type=int, default=4, help="lines to print of each side of a difference")
    parser.add_argument("--verbose", action="store_true", help="also print the differences that pass")
    options = parser.parse_args()
    options.build_dir = options.build_dir.resolve()
    everything = sorted(str(path.relative_to(suite() / "t").with_suffix("")) for path in suite().glob("t/**/*.test"))
    if unknown := set(options.files) - set(everything):
        parser.error(f"{suite()}/t has no file {', '.join(sorted(unknown))}.test")
    os.environ["TZ"] = ZONE
    total: collections.Counter[str] = collections.Counter()
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tidb_server.workspace(options))
        # LOAD STATS asks the client for these files.
        zipfile.ZipFile(suite() / "s.zip").extractall(folder)
        os.chdir(folder)
        recordings = Recordings(options, folder, stack)
        config = (suite() / "config.toml").read_text()
        tidb = None if options.record else stack.enter_context(tidb_server.under_test(options, folder, config=config))
        for name in everything if options.all else options.files:
            began = time.monotonic()
            if tidb is None:
                record(name, recordings)
            else:
                counts = compare(name, tidb, recordings, options)
                print(f"{'FAILED' if counts['DIFFER'] else 'ok':7} {name}: {summary(counts)} ({time.monotonic() - began:.0f} s)")
                total += counts
            sys.stdout.flush()
    if total:
        print(f"files: {summary(total)}")
    return 1 if total["DIFFER"] else 0


if __name__ == "__main__":
    sys.exit(main())
