#!/usr/bin/python3
"""The life of tables with TiDB's default settings: indexes, imports, statistics, checksums, recovery and old reads.

The check `gc` waits a quarter of an hour for TiDB's garbage collection, so it runs only when it is named, on one store.
"""
from __future__ import annotations

import concurrent.futures
import json
import pathlib
import random
import threading
import time
from typing import Callable

from disturbances import beside
from tidb_server import Cluster, Connection, SqlError, TiDB, await_that, parser_for, under_test, workspace

ROWS = 1 << 13
INGESTED = "flotilla_store_import_pairs_total"
SEARCHES = 'flotilla_rpc_requests_total{method="import_sstpb.ImportSST/DuplicateDetect"'


def cluster_of(tidb: TiDB) -> Cluster:
    assert tidb.cluster, "the embedded store has no imports, replicas or garbage collection"
    return tidb.cluster


def metric(tidb: TiDB, name: str) -> float:
    return sum(store.metric(name) for store in cluster_of(tidb).stores)


def expect(actual: object, expected: object) -> None:
    assert actual == expected, f"expected {expected!r}, got {actual!r}"


def expect_error(sql: Connection, statement: str, code: int) -> None:
    try:
        sql.run(statement)
    except SqlError as error:
        assert error.code == code, f"{statement}: {error}"
        return
    raise AssertionError(f"{statement} succeeded")


def fill(sql: Connection, table: str, rows: int = ROWS) -> None:
    """A table in four regions. `u` is unique, `k` has 100 values, and a tenth of `s` is null."""
    sql.run(f"create table {table} (id int primary key, u int, k int, s varchar(400))",
            f"split table {table} between (0) and ({rows}) regions 4")
    for first in range(0, rows, 2048):
        values = (f"({i}, {i * 7919 % 1000003}, {i % 100}, {'null' if i % 10 == 0 else f'repeat({i}, {i % 70})'})"
                  for i in range(first, min(rows, first + 2048)))
        sql.run(f"insert into {table} values {','.join(values)}")


def digest(sql: Connection, source: str) -> list[tuple[str, ...]]:
    return sql.texts(f"select count(*), bit_xor(crc32(concat_ws(',', id, u, k, s))) from {source}")


def check_add_index(tidb: TiDB, sql: Connection) -> None:
    fill(sql, "t")
    written = []

    def write(seed: int) -> Callable[[threading.Event], None]:
        def task(done: threading.Event) -> None:
            rng = random.Random(seed)
            with tidb.connect("add_index") as writer:
                while not done.wait(0.02):
                    row = rng.randrange(ROWS + 1000)
                    writer.run(rng.choice([f"update t set k = k + 1, s = concat('x', k) where id = {row}",
                                           f"delete from t where id = {row}",
                                           f"replace into t values ({row}, {-row - 1}, 5, 'new')"]))
                    written.append(row)
        return task

    with beside(write(1), write(2)):
        for index in ["index by_text (s, k)", "unique index by_u (u)"]:
            pairs, writes = metric(tidb, INGESTED), len(written)
            sql.run(f"alter table t add {index}")
            assert metric(tidb, INGESTED) - pairs > ROWS / 2, "TiDB has not used the import service"
            assert len(written) > writes, "nothing was written meanwhile"
    sql.run("admin check table t")
    for index in ["by_text", "by_u"]:
        expect(digest(sql, f"t force index ({index})"), digest(sql, "t ignore index (by_text, by_u)"))
    await_that("no store keeps spooled pairs", lambda: metric(tidb, "flotilla_store_import_spooled_bytes") == 0, 30)


def check_duplicates(tidb: TiDB, sql: Connection) -> None:
    fill(sql, "t")
    sql.run(f"update t set u = 7919 where id = {ROWS - 1}")
    expect_error(sql, "alter table t add unique index by_u (u)", 1062)
    expect(sql.value("select count(*) from information_schema.tidb_indexes where table_schema = 'duplicates'"), "1")
    searches = metric(tidb, SEARCHES)
    sql.run("delete from t where id = 1", "alter table t add unique index by_u (u)", "admin check table t")
    assert metric(tidb, SEARCHES) > searches
    expect_error(sql, "insert into t values (1, 7919, 0, '')", 1062)


def check_import_into(tidb: TiDB, sql: Connection) -> None:
    fill(sql, "source")
    path = tidb.data / "rows.csv"
    path.write_text("".join(",".join(row).replace("NULL", "\\N") + "\n" for row in sql.texts("select * from source")))
    sql.run("create table t (id int primary key, u int, k int, s varchar(400), unique key (u), key (k))",
            f"split table t between (0) and ({ROWS}) regions 3", "split table t index k by (30), (60)")
    pairs = metric(tidb, INGESTED)
    sql.run(f"import into t from '{path}'")
    assert metric(tidb, INGESTED) - pairs >= 3 * ROWS
    expect(digest(sql, "t"), digest(sql, "source"))
    sql.run("update t set k = k + 1, s = 'changed' where id % 16 = 0", "admin check table t")


def check_analyze(_: TiDB, sql: Connection) -> None:
    for version in (1, 2):
        table = f"t{version}"
        fill(sql, table, 5000)
        sql.run(f"alter table {table} add index by_k (k), add index by_prefix (s(2))", f"set tidb_analyze_version = {version}",
                f"analyze table {table}")
        where = f"where db_name = 'statistics' and table_name = '{table}'"
        expect(sql.texts(f"show stats_meta {where}")[0][5], "5000")
        # The query makes TiDB load the histograms.
        explain = f"explain select * from {table} where k < 25"
        await_that("the estimate is near 1250 rows", lambda: 1200 < float(sql.texts(explain)[0][1]) < 1300, 30)
        found = {row[3]: (int(row[6]), int(row[7])) for row in sql.texts(f"show stats_histograms {where}")}
        expect((found["k"], found["by_k"], found["s"][1]), ((100, 0), (100, 0), 500))
        assert abs(found["u"][0] - 5000) < 250, found
        expect(found["by_prefix"][0], int(sql.value(f"select count(distinct left(s, 2)) from {table}")))


def check_checksum(_: TiDB, sql: Connection) -> None:
    def checksum() -> tuple[str, ...]:
        return sql.texts("admin checksum table t")[0][2:]

    fill(sql, "t", 5000)
    first = checksum()
    expect(first[1], "5000")
    sql.run("split table t by (17), (4001)")
    expect(checksum(), first)
    sql.run("update t set k = k + 1 where id = 4000")
    assert checksum()[0] != first[0] and checksum()[1:] == first[1:]
    sql.run("update t set k = k - 1 where id = 4000")
    expect(checksum(), first)
    sql.run("alter table t add index (k)")
    expect(checksum()[1], "10000")


def check_recover(_: TiDB, sql: Connection) -> None:
    fill(sql, "t", 5000)
    sql.run("alter table t add index (k)")
    before = digest(sql, "t")
    # TiDB recovers nothing before its first round of garbage collection, a minute after its start.
    safe_point = "select 1 from mysql.tidb where variable_name = 'tikv_gc_safe_point'"
    await_that("TiDB has a safe point", lambda: sql.rows(safe_point), 200)
    sql.run("drop table t", "recover table t", "admin check table t")
    expect(digest(sql, "t"), before)
    sql.run("truncate table t", "flashback table t to former", "admin check table former")
    expect((digest(sql, "former"), digest(sql, "t")), (before, [("0", "0")]))


def check_old_reads(_: TiDB, sql: Connection) -> None:
    fill(sql, "t", 5000)
    before, filled = digest(sql, "t"), sql.value("select now(3) + interval 5000 microsecond")
    await_that("that time has passed", lambda: sql.value(f"select now(3) > '{filled}' + interval 100000 microsecond") == "1")
    sql.run("update t set k = -1 where id % 2 = 0", "delete from t where id > 4500")
    after = digest(sql, "t")
    assert after != before
    expect(digest(sql, f"t as of timestamp '{filled}'"), before)
    expect(sql.value(f"select k from t as of timestamp '{filled}' where id = 4998"), "98")
    # This reads at the stores' safe timestamp, which must pass the changes.
    bounded = f"t as of timestamp tidb_bounded_staleness('{filled}', now())"
    await_that("a read with bounded staleness has the changes", lambda: digest(sql, bounded) == after)
    sql.run(f"set tidb_snapshot = '{filled}'")
    expect(digest(sql, "t"), before)
    sql.run("set tidb_snapshot = ''", "set tidb_replica_read = 'follower'")
    for value in range(1, 30):
        sql.run(f"update t set u = {-value} where id in (1, 2000, 4000)")
        expect(sql.value(f"select count(*) from t where u = {-value}"), "3")
        expect(sql.value("select u from t where id = 2000"), str(-value))


def check_lock_waits(tidb: TiDB, sql: Connection) -> None:
    sql.run("create table t (id int primary key, k int)", "insert into t values (1, 0)")
    with concurrent.futures.ThreadPoolExecutor(1) as pool, tidb.connect("lock_waits") as waiter:
        with tidb.connect("lock_waits") as holder:
            holder.run("begin", "update t set k = k + 1 where id = 1")
            waiter.run("begin")
            edge = (waiter.value("select @@tidb_current_ts"), holder.value("select @@tidb_current_ts"))
            waiting = pool.submit(waiter.run, "update t set k = k + 1 where id = 1", "commit")
            query = "select trx_id, current_holding_trx_id, key_info from information_schema.data_lock_waits"
            (wait,) = await_that("the wait is listed", lambda: sql.texts(query), 30)
            expect((wait[:2], json.loads(wait[2])["handle_value"]), (edge, "1"))
            holder.run("commit")
        waiting.result()
    expect((sql.texts(query), sql.value("select k from t")), ([], "2"))


def check_gc(tidb: TiDB, sql: Connection) -> None:
    def stored_bytes() -> int:
        files = (cluster_of(tidb).data / "store-1" / "data").iterdir()
        return sum(size_of(path) for path in files if path.suffix in (".sst", ".blob"))

    # The first round then begins as soon as it is enabled, and not up to ten minutes later.
    sql.run("set global tidb_gc_enable = off")
    fill(sql, "kept", 5000)
    sql.run("alter table kept add index by_k (k), add index by_u (u)", "alter table kept drop index by_u")
    kept = digest(sql, "kept")
    sql.run("create table large (id int primary key auto_increment, noise blob)", "insert into large (noise) values ('')")
    # With a constant length, TiDB would draw the bytes once, and the rows would compress.
    for _ in range(16):
        sql.run("insert into large (noise) select random_bytes(1024 - id % 2) from large")
    # A store that stops flushes its memtables, which could hold all these rows.
    cluster_of(tidb).stores[0].stop()
    cluster_of(tidb).heal()
    full = stored_bytes()
    assert full > 60 << 20, f"the table takes only {full} bytes"
    sql.run("drop table large")
    for number in range(40):
        sql.run("create table small (id int primary key)", *["insert into small values (1)"] * (number % 2), "drop table small")
    dropped = sql.value("select now()")
    await_that("the lifetime has passed", lambda: sql.value(f"select now() > '{dropped}' + interval 602 second") == "1", 700)
    assert stored_bytes() > 60 << 20, "the table is gone although it can be recovered"
    sql.run("set global tidb_gc_enable = on")
    await_that("TiDB has destroyed the ranges", lambda: sql.value("select count(*) from mysql.gc_delete_range") == "0", 900)
    await_that("their space is free", lambda: stored_bytes() < 8 << 20, 120)
    print(f"  {full >> 20} MiB before, {stored_bytes() >> 20} MiB after")
    expect(digest(sql, "kept"), kept)
    sql.run("admin check table kept")


def size_of(path: pathlib.Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


# By the name of the database that each gets.
CHECKS = {"add_index": check_add_index, "duplicates": check_duplicates, "import_into": check_import_into,
          "statistics": check_analyze, "checksum": check_checksum, "old_reads": check_old_reads, "lock_waits": check_lock_waits,
          "recover": check_recover, "gc": check_gc}


def main() -> None:
    parser = parser_for(__doc__)
    parser.add_argument("checks", nargs="*", metavar="CHECK", help=f"some of: {' '.join(CHECKS)}")
    options = parser.parse_args()
    names = options.checks or [name for name in CHECKS if name != "gc"]
    if not set(names) <= set(CHECKS):
        parser.error(f"the checks are: {' '.join(CHECKS)}")
    with workspace(options) as folder, under_test(options, folder, stores=1 if names == ["gc"] else 3) as tidb:
        for name in names:
            begin = time.monotonic()
            with tidb.connect() as sql:
                sql.run(f"drop database if exists `{name}`", f"create database `{name}`", f"use `{name}`")
                CHECKS[name](tidb, sql)
            print(f"{name}: ok in {time.monotonic() - begin:.0f} s", flush=True)


if __name__ == "__main__":
    main()
