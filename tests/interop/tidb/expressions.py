#!/usr/bin/python3
"""Compares what the stores compute with what TiDB computes, on random tables and expressions.

Each query runs pushed down, with the expression evaluated above the store, and pushed to TiDB's embedded store. Rows,
the codes of errors and the sets of the warnings' codes must agree. Where TiDB's two evaluations disagree with each
other, either answer passes; --verbose shows these cases. EXPLAIN confirms that each expression is pushed.

    expressions.py --data DIR --functions casts --count 500
    expressions.py --data DIR --functions 'json_(set|insert),week' --systematic columns
    expressions.py --data DIR --sql 'cast(s_time as date)' --sql 'i64 + u64' --verbose
    expressions.py --regions --pages --locks --leaders

--list prints the families, functions and columns.
"""
from __future__ import annotations

import argparse
import collections
import contextlib
import dataclasses
import hashlib
import itertools
import math
import random
import re
import sys
from typing import Iterator

sys.dont_write_bytecode = True
import disturbances  # noqa: E402
import functions  # noqa: E402
import tidb_server  # noqa: E402
from functions import Expression  # noqa: E402
from tidb_server import Connection, Row, SqlError  # noqa: E402
from tables import COLUMNS, LAYOUTS, Table, make_table  # noqa: E402

HASH, STREAM = "/*+ agg_to_cop() hash_agg() */", "/*+ agg_to_cop() stream_agg() */"
# By name: the query, and the operator that the stores must run. No result depends on the order of rows: a sum adds
# two values, and a minimum is shown as the rows that equal it.
FORMS = {
    "value": (f"select {HASH} pair * 2 + parity, max({{e}}) from {{t}} group by pair, parity", "Agg"),
    "projection": ("select n, {e} from {t}", "Projection"),
    "where": ("select n from {t} where {e}", "Selection"),
    "insert": ("insert into sink select n from {t} where {e}", "Selection"),
    "group": (f"select {HASH} min(n), count(*), sum(n) from {{t}} group by {{e}}", "Agg"),
    "sum": (f"select {HASH} pair, sum({{e}}), count({{e}}) from {{t}} group by pair", "Agg"),
    "bits": (f"select {STREAM} count({{e}}), bit_and({{e}}), bit_or({{e}}), bit_xor({{e}}) from {{t}}", "Agg"),
    "extremes": (f"select n, {{e}} <=> low, {{e}} <=> high from {{above}} left join "
                 f"(select {HASH} class, min({{e}}) low, max({{e}}) high from {{t}} group by class) "
                 "extremes using (class)", "Agg"),
    "first": ("select /*+ limit_to_cop() */ n from {t} order by {e}, n limit 9", "TopN"),
    "last": ("select /*+ limit_to_cop() */ n from {t} order by {e} desc, n limit 9", "TopN"),
}
UNUSED_HINT, OTHER_ERROR = 1815, 1105
# TiDB replaces all other codes that a store sends by OTHER_ERROR.
CODES_OF_STORES = {1292, 1365, 1690}
# Without statistics, TiDB would otherwise plan each partition as a table of its own.
DYNAMIC_PARTITIONS = "set tidb_opt_fix_control = '44262:ON'"
ZONES = ["Asia/Shanghai", "America/New_York", "+05:30", "UTC"]
# An error hides all other rows, so a query that fails is repeated on this many single rows.
ROWS_AFTER_ERROR = 10
# Differences that pass, as patterns for their descriptions. docs/using/tidb.md names them too.
KNOWN = [
    # Row by row, as within CONV, TiDB evaluates bases and divisors first, so a null one hides what the first argument raises.
    r"^conv\([^\n]*=NULL.*pushed: +(error|NULL \[warning).*above: +NULL",
    # TiDB cuts the factors of a product that needs more than nine words. Stores cut only the product.
    r"^[^\n]+\((d65 \* d\w+|d\w+ \* d65)\)",
    # Stores give null for a string such as '2004-00-00', as TiDB does with NO_ZERO_DATE. These tests run without that mode.
    r"^date_(add|sub)\(.*pushed: +[^\n]*Incorrect datetime value: '(0000-|\d+-(00|\d\d-00))",
    # A null interval hides what a malformed date raises, and TiDB makes either an error or a warning of text after a day.
    r"^date_(add|sub)\([^\n]*=NULL.*pushed: +NULL\n",
    r"^date_(add|sub)\(.*strconv\.Atoi",
    # Stores evaluate no arguments before a patch that replaces the whole document.
    r"^json_merge_patch\(.*pushed: +(?!error).*above: +error",
]
# These differ for subnormal numbers, whose logarithm TiDB gets wrong: for 5e-324 it gives -709 instead of -744.
USE_LOGARITHM = {"ln", "log", "log2", "log10", "pow"}
# Some of TiDB's evaluations wrap the error of a regular expression in a second one.
OUTER_REGEXP_ERROR = "Got error '[expression:1139]"


@dataclasses.dataclass(frozen=True)
class Case:
    expression: Expression
    form: str
    table: Table
    index: str = ""
    # Only the row with this number.
    row: int | None = None

    def sql(self, is_pushed: bool) -> str:
        columns = ", ".join(["n", "pair", "parity", "class", *self.expression.columns()])
        rows = f"select {columns} from {self.table.name} use index ({self.index})"
        rows += "" if self.row is None else f" where pair = {self.row // 2} and parity = {self.row % 2}"
        # Nothing is pushed through a limit.
        above = f"({rows} limit 1000000) t"
        return FORMS[self.form][0].format(e=self.expression.sql, t=f"({rows}) t" if is_pushed else above, above=above)


@dataclasses.dataclass(frozen=True)
class Outcome:
    rows: tuple[Row, ...] = ()
    error: tuple[int, str] | None = None
    warnings: frozenset[tuple[int, str]] = frozenset()

    def text(self, without_rows: str) -> str:
        if self.error:
            return f"error {self.error[0]}: {self.error[1][:160]}"
        rows = "; ".join(" ".join(map(shown, row)) for row in self.rows) or without_rows
        return rows[:240] + "".join(f" [warning {code}: {text[:100]}]" for code, text in sorted(self.warnings)[:3])


def shown(value: bytes | None) -> str:
    return "NULL" if value is None else repr(value.decode(errors="backslashreplace")[:100])


def outcome_of(sql: Connection, query: str) -> Outcome:
    is_write = query.startswith("insert")
    try:
        if is_write:
            sql.run("begin optimistic")
        result = sql.results(query)[0]
        warnings = sql.texts("show warnings") if result.warning_count else []
        rows = sql.rows("select n from sink") if is_write else result.rows
        return Outcome(tuple(sorted(rows, key=repr)), None,
                       frozenset((int(code), text) for _, code, text in warnings if int(code) != UNUSED_HINT))
    except SqlError as error:
        if error.is_lost_connection:
            raise
        return Outcome(error=(error.code, error.text))
    finally:
        if is_write:
            sql.run("rollback")


def are_close(a: Row, b: Row) -> bool:
    """The error of TiDB's power grows with the exponent, to about a thousand units in the last place."""
    return all(x == y or x and y and math.isclose(float(x), float(y), rel_tol=1e-12) for x, y in zip(a, b))


@dataclasses.dataclass
class Trial:
    case: Case
    pushed: Outcome
    above: Outcome
    embedded: Outcome | None
    # One of "same", "rounding", "known", "either" (TiDB disagrees with itself) and "wrong".
    verdict: str = "same"


class Tester:
    def __init__(self, options: argparse.Namespace, subject: Connection, reference: Connection | None) -> None:
        self.options, self.subject, self.reference = options, subject, reference
        self.rng = random.Random(options.seed)
        self.counts: collections.Counter[str] = collections.Counter()
        self.differences: collections.Counter[str] = collections.Counter()
        self.reports: dict[str, list[str]] = collections.defaultdict(list)
        self.pushes: collections.Counter[str] = collections.Counter()

    def gist(self, message: tuple[int, str]) -> tuple[int, str]:
        code, text = message
        return code if code in CODES_OF_STORES else OTHER_ERROR, text if self.options.texts else ""

    def agree(self, a: Outcome, b: Outcome) -> bool:
        if a.error and b.error:
            # Where the code says nothing, the texts must begin alike.
            first, second = (text.removeprefix(OUTER_REGEXP_ERROR)[:12] for _, text in (a.error, b.error))
            begin_alike = a.error[0] in CODES_OF_STORES or first == second
            return self.gist(a.error) == self.gist(b.error) and begin_alike
        return a.error == b.error and a.rows == b.rows and set(map(self.gist, a.warnings)) == set(map(self.gist, b.warnings))

    def is_between(self, ours: Outcome, a: Outcome, b: Outcome) -> bool:
        """Whether it takes its rows from one of TiDB's evaluations, and its warnings from both."""
        found, first, second = (set(map(self.gist, one.warnings)) for one in (ours, a, b))
        return (not (ours.error or a.error or b.error) and ours.rows in (a.rows, b.rows)
                and first & second <= found <= first | second)

    def is_pushed(self, case: Case) -> bool:
        plan = outcome_of(self.subject, "explain format = 'brief' " + case.sql(True))
        steps = [(tidb_server.text_of(row[0]), row[2]) for row in plan.rows]
        if any("Selection" in name and task == b"root" for name, task in steps):
            return False
        return any(FORMS[case.form][1] in name and task == b"cop[tikv]" for name, task in steps)

    def run(self, case: Case) -> Trial:
        trial = Trial(case, outcome_of(self.subject, case.sql(True)), outcome_of(self.subject, case.sql(False)),
                      outcome_of(self.reference, case.sql(True)) if self.reference else None)
        references = [trial.above] + ([trial.embedded] if trial.embedded else [])
        agreements = [self.agree(trial.pushed, other) for other in references]
        if not any(agreements) and trial.embedded and self.is_between(trial.pushed, trial.above, trial.embedded):
            trial.verdict = "either"
        elif not any(agreements):
            is_close = case.expression.function in functions.INEXACT and not self.options.exact and any(
                len(other.rows) == len(trial.pushed.rows) and all(map(are_close, trial.pushed.rows, other.rows))
                and self.agree(dataclasses.replace(trial.pushed, rows=other.rows), other) for other in references)
            trial.verdict = "rounding" if is_close else "wrong"
        elif not all(agreements):
            trial.verdict = "either"
        return trial

    def wrong_row(self, trial: Trial) -> Trial | None:
        """The first single row on which a wrong query is wrong."""
        numbers = list(range(trial.case.table.rows))
        if trial.case.form in ("value", "projection", "where") and not (trial.pushed.error or trial.above.error):
            suspects = {int(row[0] or 0) for row in set(trial.pushed.rows) ^ set(trial.above.rows)}
            numbers.sort(key=lambda number: number not in suspects)
        trials = (self.run(dataclasses.replace(trial.case, row=number)) for number in numbers)
        return next((one for one in trials if one.verdict == "wrong"), None)

    def smallest(self, trial: Trial) -> Trial:
        """The innermost call whose value is wrong on the same rows."""
        for call in trial.case.expression.calls():
            case = dataclasses.replace(trial.case, expression=call, form="value")
            if call.columns() and (inner := self.run(case)).verdict == "wrong":
                return inner
        return trial

    def is_known(self, trial: Trial) -> bool:
        case = trial.case
        if case.expression.function in USE_LOGARITHM and case.row is not None:
            numbers = ", ".join(f"({argument.sql}) + 0e0" for argument in case.expression.arguments)
            rows = outcome_of(self.subject, f"select {numbers} from {case.table.name} where n = {case.row}").rows
            if any(value and 0 < abs(float(value)) < sys.float_info.min for row in rows for value in row):
                return True
        return any(re.search(pattern, self.describe(trial), re.S) for pattern in KNOWN)

    def check(self, case: Case) -> None:
        self.pushes.update({case.expression.function: 0})
        if not self.is_pushed(case):
            self.counts["not pushed or refused by TiDB"] += 1
            if self.options.verbose:
                print(f"not pushed ({case.form}): {case.expression.sql}")
            return
        self.pushes.update(call.function for call in case.expression.calls())
        trial = self.run(case)
        if trial.verdict == "wrong":
            trial = self.narrow(trial)
        elif trial.pushed.error:
            count = case.table.rows if self.options.all_rows else min(case.table.rows, ROWS_AFTER_ERROR)
            singles = (self.run(dataclasses.replace(case, row=row)) for row in self.rng.sample(range(case.table.rows), count))
            trial = next((self.smallest(one) for one in singles if one.verdict == "wrong"), trial)
        if trial.verdict == "wrong" and self.is_known(trial):
            trial.verdict = "known"
        self.counts[trial.verdict] += 1
        if trial.verdict == "wrong":
            self.record(trial.case.expression.function or trial.case.form, self.describe(trial))
        elif self.options.verbose and (trial.verdict != "same" or self.options.sql):
            print(f"{trial.verdict}: {self.describe(trial)}")

    def narrow(self, trial: Trial) -> Trial:
        if single := self.wrong_row(trial):
            return self.smallest(single)
        # No row is wrong by itself. A store sends only 64 warnings, and which of several errors comes first is not defined.
        # Where TiDB's evaluations disagree, some rows may also follow the one and some the other.
        is_by_row = trial.case.form in ("value", "projection", "where", "insert")
        for other in filter(None, (trial.above, trial.embedded)):
            if trial.pushed.error and other.error:
                trial.verdict = "either"
            elif not trial.pushed.error and not other.error and trial.pushed.rows == other.rows and trial.pushed.warnings:
                trial.verdict = "either"
        if is_by_row and trial.embedded and not trial.pushed.error:
            ours, above, embedded = (set(one.rows) for one in (trial.pushed, trial.above, trial.embedded))
            if above != embedded and above & embedded <= ours <= above | embedded and len(ours) == len(trial.pushed.rows):
                trial.verdict = "either"
        return trial

    def describe(self, trial: Trial) -> str:
        case = trial.case
        lines = [f"{case.expression.sql}   ({case.form}, {case.table.name} {case.index}".rstrip() + ")"]
        outcomes = {"pushed": trial.pushed, "above": trial.above, "embedded": trial.embedded}
        common = set.intersection(*(set(outcome.rows) for outcome in outcomes.values() if outcome))
        if case.row is not None and case.expression.columns():
            names = case.expression.columns()
            values = self.subject.rows(f"select {', '.join(names)} from {case.table.name} where n = {case.row}")[0]
            lines[0] += f"   n={case.row} " + " ".join(f"{name}={shown(value)}" for name, value in zip(names, values))
        for name, outcome in outcomes.items():
            if outcome and not (name == "embedded" and outcome == trial.above):
                rows = outcome.rows
                if case.row is None and trial.verdict != "same":
                    rows = tuple(row for row in rows if row not in common)
                elif case.row is not None and case.form == "value":
                    rows = tuple(row[1:] for row in rows)
                text = dataclasses.replace(outcome, rows=rows).text("no rows of its own" if outcome.rows else "no rows")
                lines.append(f"    {name + ':':9} {text}")
        return "\n".join(re.sub(r"[\0-\x1f]", lambda found: f"\\x{ord(found[0]):02x}", line) for line in lines)

    def record(self, group: str, report: str) -> None:
        self.differences[group] += 1
        if len(self.reports[group]) < self.options.examples:
            self.reports[group].append(report)

    def check_scans(self, table: Table) -> None:
        """What is evaluated above the store comes from plain scans, so those must be right by themselves."""
        everything = ", ".join(["name", *(column.name for column in COLUMNS)])
        for index, names in {"": [everything], **table.indexes}.items():
            query = f"select n, name, {', '.join(names)} from {table.name} use index "
            expected = outcome_of(self.reference or self.subject, query + "()")
            order = ", ".join(f"{name} desc" for name in (names if index else ["n"]))
            for ending in f"({index})", f"({index}) order by {order}":
                found = outcome_of(self.subject, query + ending)
                if found.error or found.rows != expected.rows:
                    wrong = [(shown(a[0]), shown(x), shown(y))
                             for a, b in zip(found.rows, expected.rows) for x, y in zip(a, b) if x != y]
                    self.record("scans", f"{(query + ending)[-150:]}\n    {len(found.rows)} of {len(expected.rows)} rows; "
                                         f"{found.error or ''} row, found, expected: {wrong[:3]}")

    def conclude(self) -> bool:
        for group, reports in sorted(self.reports.items()):
            print(f"== {group}: {self.differences[group]} wrong", *reports, sep="\n")
        never = sorted(name for name, count in self.pushes.items() if name and not count)
        if never:
            print("never pushed:", *never)
        names = {"either": "where TiDB disagrees with itself", "rounding": "differ in the last digits",
                 "known": "differ as known"}
        print(f"seed {self.options.seed}:", ", ".join(f"{count} {names.get(name, name)}" for name, count in self.counts.items()))
        return not self.differences and self.counts["same"] + self.counts["either"] + self.counts["rounding"] > 0


def prepare(sql: Connection, tables: list[Table], with_splits: bool) -> str:
    """Fills a database that is named after its contents, unless an earlier run has, and uses it."""
    statements = [statement for table in tables for statement in table.statements + (table.splits if with_splits else [])]
    database = "random_" + hashlib.sha256(repr(statements).encode()).hexdigest()[:10]
    sql.run("set time_zone = 'UTC'", "set sql_mode = 'ALLOW_INVALID_DATES'")
    if not sql.rows(f"show databases like '{database}'") or not sql.rows(f"show tables from {database} like 'sink'"):
        sql.run(f"drop database if exists {database}", f"create database {database}", f"use {database}", *statements,
                "create table sink (n int)")
    sql.run(f"use {database}")
    return database


def cases(options: argparse.Namespace, tables: list[Table]) -> Iterator[Case]:
    rng = random.Random(options.seed)
    roots = functions.select(options.functions, options.like_8)
    generator = functions.Generator(rng, roots, functions.select(options.inner or options.functions, options.like_8))
    forms = options.forms.split(",") if options.forms else []
    if options.sql:
        for sql, form, table in itertools.product(options.sql, forms or ["value"], tables):
            yield Case(Expression(sql, sql), form, table)
    elif options.systematic:
        for expression in generator.systematic(1 if options.systematic == "columns" else 2):
            yield Case(expression, rng.choice(forms or ["value"]), rng.choice(tables))
    else:
        for _ in range(options.count):
            expression, table = generator.generate(rng.randint(1, options.depth)), rng.choice(tables)
            form = rng.choice(forms or ["value"] * 6 + ["where", *FORMS])
            if expression.function in functions.INEXACT:
                form = "value"
            elif form not in ("value", "projection") and rng.random() < 0.2:
                expression = Expression(generator.column(rng.choice(functions.SEVEN)).name)
            fitting = [name for name, columns in table.indexes.items() if set(columns) & set(expression.columns())]
            yield Case(expression, form, table, rng.choice(["", *fitting]))


def parse_options() -> argparse.Namespace:
    parser = tidb_server.parser_for(__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=1, help="of the expressions")
    add("--table-seed", type=int, default=1, help="of the tables, which are kept in --data")
    add("--count", type=int, default=1000, help="random expressions")
    add("--depth", type=int, default=3, help="most levels of calls")
    add("--rows", type=int, default=60, help="of each table")
    add("--tables", type=int, default=len(LAYOUTS), choices=range(1, len(LAYOUTS) + 1), help=f"the first of {', '.join(LAYOUTS)}")
    add("--functions", default=".*", help="families, or regular expressions for names, separated by commas")
    add("--inner", help="the functions within arguments, if not the same")
    add("--forms", help=f"some of {','.join(FORMS)}")
    add("--systematic", choices=["columns", "pairs"], help="apply each function to all of these, instead of random expressions")
    add("--sql", action="append", help="an expression to check instead; may be repeated")
    add("--all-rows", action="store_true", help=f"after an error try each row alone, not only {ROWS_AFTER_ERROR}")
    add("--texts", action="store_true", help="also compare the texts of errors and warnings")
    add("--exact", action="store_true", help="also compare the last digits of logarithms, powers and trigonometric functions")
    add("--no-embedded", action="store_true", help="faster, but TiDB's disagreements with itself then count as wrong")
    add("--time-zone", help="else the seed chooses one")
    add("--sql-mode", default="STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO",
        help="stores are not told about NO_ZERO_DATE, so with it TiDB disagrees with itself more often")
    add("--encoding", choices=["chunk", "default"], default="chunk", help="of the stores' output")
    add("--regions", action="store_true", help="split tables and indexes into regions of a few rows")
    add("--pages", action="store_true", help="begin with pages of one row")
    add("--locks", action="store_true", help="read among open and abandoned locks")
    add("--leaders", action="store_true", help="use three stores, and move the regions' leaders all the time")
    add("--examples", type=int, default=2, help="differences to print for each function")
    add("--verbose", action="store_true")
    add("--list", action="store_true")
    options = parser.parse_args()
    if not functions.select(options.functions, options.like_8):
        parser.error(f"no function or family matches {options.functions}; see --list")
    if options.forms and not set(options.forms.split(",")) <= set(FORMS):
        parser.error(f"--forms takes some of {','.join(FORMS)}")
    if options.store == "unistore" and (options.locks or options.leaders):
        parser.error("--locks and --leaders need --store flotilla")
    return options


def main() -> int:
    options = parse_options()
    if options.list:
        print(*(f"{family}: {' '.join(names)}" for family, names in functions.FAMILIES.items()), sep="\n")
        print("columns:", ", ".join(f"{column.name} {column.type}" for column in COLUMNS))
        return 0
    tables = [make_table(options.table_seed, layout, options.rows) for layout in list(LAYOUTS)[:options.tables]]
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tidb_server.workspace(options))
        tidb = stack.enter_context(tidb_server.under_test(options, folder, stores=3 if options.leaders else 1))
        subject = stack.enter_context(tidb.connect())
        database = prepare(subject, tables, options.regions)
        reference = None
        if not options.no_embedded:
            reference = stack.enter_context(stack.enter_context(tidb_server.embedded(folder)).connect())
            prepare(reference, tables, False)
        for sql in filter(None, (subject, reference)):
            sql.run(f"set time_zone = '{options.time_zone or ZONES[options.seed % len(ZONES)]}'",
                    f"set sql_mode = '{options.sql_mode}'", "set tidb_opt_projection_push_down = 1",
                    DYNAMIC_PARTITIONS, f"set tidb_enable_chunk_rpc = {int(options.encoding == 'chunk')}")
        if options.pages:
            subject.run("set tidb_min_paging_size = 1")
        if options.locks:
            stack.enter_context(disturbances.locks(tidb, database, [table.name for table in tables], options.seed))
        if options.leaders and tidb.cluster:
            stack.enter_context(disturbances.leader_changes(tidb.cluster, options.seed))
        tester = Tester(options, subject, reference)
        try:
            for table in tables:
                tester.check_scans(table)
            for case in cases(options, tables):
                try:
                    tester.check(case)
                    tidb.check_alive()
                except BaseException:
                    print(f"stopped at: {case.sql(True)}")
                    raise
        finally:
            is_good = tester.conclude()
    return 0 if is_good else 1


if __name__ == "__main__":
    sys.exit(main())
