"""The load generators go-tpc and sysbench, and the queries of TPC-H, for workloads.py and tests/bench/tidb.py."""
from __future__ import annotations

import dataclasses
import re
import subprocess

import tidb_server
from tidb_server import Row, TiDB


def output_of(*command: object) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 0, f"{' '.join(words)} ended with {done.returncode}:\n{done.stdout[-3000:]}"
    return done.stdout


def recreate(tidb: TiDB, database: str) -> None:
    with tidb.connect() as sql:
        sql.run(f"drop database if exists {database}", f"create database {database}")


def check_tables(tidb: TiDB, database: str) -> None:
    with tidb.connect(database) as sql:
        tables = sql.texts("show tables")
        assert tables, f"{database} has no tables"
        sql.run(*(f"admin check table `{name}`" for name, in tables))


def load_tpch(servers: list[TiDB], scale: float) -> str:
    """Fills and analyzes a database on each server, unless an earlier run has, and returns its name."""
    database = f"tpch_{scale}".replace(".", "_")
    tables = re.findall(r"`\s*(CREATE TABLE.*?)`", (tidb_server.built("tpc-source") / "tpch/ddl.go").read_text(), re.DOTALL)
    empty = []
    for tidb in servers:
        with tidb.connect() as sql:
            if not sql.rows(f"show databases like '{database}'") or not sql.rows(f"show tables from {database} like 'loaded'"):
                recreate(tidb, database)
                sql.run(f"use {database}", *tables)
                empty.append(tidb)
    if empty:
        output_of(tidb_server.built("tpch-load"), "-database", database, "-scale", scale, *(tidb.port for tidb in empty))
    for tidb in empty:
        with tidb.connect(database) as sql:
            sql.run(*(f"analyze table {name}" for name, in sql.texts("show tables")), "create table loaded (n int)")
    return database


def tpch_queries() -> dict[int, list[str]]:
    """By number, the statements of each query. They are read from go-tpc's source."""
    source = (tidb_server.built("tpc-source") / "tpch/query.go").read_text()
    queries = {int(number): [part for part in text.split(";") if part.strip()]
               for number, text in re.findall(r"\bq(\d+) += `(.*?)`", source, re.DOTALL)}
    assert sorted(queries) == list(range(1, 23))
    return queries


def answer(sql: tidb_server.Connection, statements: list[str]) -> list[Row]:
    return [row for statement in statements for row in sql.rows(statement)]


@dataclasses.dataclass
class Sysbench:
    tidb: TiDB
    rows: int
    threads: int

    def call(self, workload: str, *words: object) -> str:
        return output_of("sysbench", workload, "--db-driver=mysql", "--mysql-host=127.0.0.1", f"--mysql-port={self.tidb.port}",
                         "--mysql-user=root", "--mysql-db=sbtest", "--tables=2", f"--table-size={self.rows}",
                         f"--threads={self.threads}", "--rand-type=uniform", "--rand-seed=1", *words)

    def prepare(self) -> None:
        recreate(self.tidb, "sbtest")
        self.call("oltp_read_write", "prepare")
        with self.tidb.connect("sbtest") as sql:
            sql.run("analyze table sbtest1, sbtest2")

    def run(self, workload: str, seconds: int) -> tuple[int, int]:
        """The numbers of transactions and of queries. Any error but a deadlock or a lock's timeout ends sysbench."""
        output = self.call(workload, f"--time={seconds}", "run")
        transactions, queries = (int(re.findall(rf"{name}: +(\d+)", output)[0]) for name in ("transactions", "queries"))
        assert transactions, output
        return transactions, queries
