#!/usr/bin/env python3
"""SQL on a real cluster: the command, the extension, transfers over HTTP, the manual's examples, and a bank whose servers and
clients are killed. tests/client/sql and tests/client/web/sql have the races and the guards."""
import contextlib
import gzip
import http.client
import json
import os
import pathlib
import pty
import random
import re
import select
import signal
import sqlite3
import subprocess
import sys
import threading
import unittest
import urllib.parse

from http_api_cluster import ApiCluster

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import PROGRAMS, Cluster, await_that, main, transcript  # noqa: E402

LIBRARIES = PROGRAMS.parent / "lib"
PAGE = (transcript.DOCS / "using/sql.md").read_text()
# Other builds of Python may be unable to load extensions.
PYTHON = "/usr/bin/python3"
LOADER = "import sqlite3, sys, random\n" + re.search(r"```python\n(.*?)db = ", PAGE, re.DOTALL)[1]
SCHEMA = """
    CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, picture BLOB);
    CREATE INDEX by_name ON item(name);
    CREATE VIRTUAL TABLE words USING fts5(name, content=item, content_rowid=id);
    CREATE TRIGGER indexed AFTER INSERT ON item BEGIN INSERT INTO words(rowid, name) VALUES (new.id, new.name); END;
    CREATE VIEW names AS SELECT name FROM item;
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
    INSERT INTO item SELECT i, 'item ' || i, randomblob(i) FROM n;"""
TRANSFER = ["UPDATE account SET balance = balance - 1 WHERE id = {source}",
            "UPDATE account SET balance = balance + 1 WHERE id = {target}",
            "INSERT INTO transfer VALUES ('{name}', randomblob({size}))"]
TELLER = LOADER + f"""
db = sqlite3.connect("file:bank?vfs=flotilla", uri=True, isolation_level=None)
for number in range(10**9):
    name = f"{{sys.argv[1]}}-{{number}}"
    try:
        db.execute("BEGIN IMMEDIATE")
        assert db.execute("SELECT sum(balance) FROM account").fetchone() == (0,)
        for sql in {TRANSFER}:
            db.execute(sql.format(source=random.randrange(20), target=random.randrange(20), name=name, size=100))
        db.execute("COMMIT")
        print(name, "acknowledged", flush=True)
    except sqlite3.OperationalError as error:
        db.rollback()
        if error.sqlite_errorname != "SQLITE_IOERR_FSYNC":
            print(name, "failed", flush=True)
"""


class SqlCase(unittest.TestCase):
    cluster: ApiCluster

    def environment(self):
        return {**self.cluster.shell_variables(), "LD_LIBRARY_PATH": str(LIBRARIES), "HOME": str(self.cluster.directory)}

    def run_program(self, *words, stdin=b"", code=0):
        """Returns its output, or its errors if it is expected to fail."""
        done = subprocess.run(words, input=stdin, capture_output=True, env=self.environment(), cwd=self.cluster.directory)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return (done.stderr if code else done.stdout).decode()

    def sql(self, database, *words, **options):
        return self.run_program("flotilla", "sql", "--db", database, *words, **options)

    def rows(self, database, sql):
        return json.loads(self.sql(database, "--json", sql))["rows"]

    def create(self, sql=""):
        name = self.id().rsplit(".", 1)[1][:60]
        self.run_program("flotilla", "db", "create", name)
        self.sql(name, stdin=sql.encode())
        return name


class SqlTest(SqlCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ApiCluster())

    def local(self, name, sql):
        path = self.cluster.directory / name
        with contextlib.closing(sqlite3.connect(path)) as db:
            db.executescript("PRAGMA synchronous=OFF;" + sql)
        return path

    def contents(self, path):
        with contextlib.closing(sqlite3.connect(path)) as db:
            return [db.execute(sql).fetchall() for sql in ("PRAGMA integrity_check", "SELECT * FROM item", "SELECT * FROM names",
                                                           "SELECT rowid FROM words('17')")]

    def test_the_examples_of_the_manual(self):
        self.assertEqual(transcript.check(self, PAGE, self.cluster.directory, URL=self.cluster.url, **self.environment()), 10)

    def test_output_forms(self):
        select_all = """SELECT 1 n, 0.1 + 0.2 r, NULL z, '' e, 'a,"b"' || char(10, 27) t, x'00ff' b"""
        self.assertEqual(self.sql("default", select_all).splitlines()[1].split(),
                         ["1", "0.30000000000000004", "NULL", r'a,"b"\n\x1b', "x'00ff'"])
        self.assertEqual(self.sql("default", "--csv", select_all),
                         'n,r,z,e,t,b\n1,0.30000000000000004,,"","a,""b""\n\x1b",x\'00ff\'\n')
        self.assertEqual(self.rows("default", select_all), [[1, 0.1 + 0.2, None, "", 'a,"b"\n\x1b', {"hex": "00ff"}]])
        self.assertEqual(self.rows("default", "SELECT 'a\r\nb'"), [["a\r\nb"]])
        inserts = self.sql(self.create("CREATE TABLE a(x); CREATE TABLE b(x);"), "--json",
                           "INSERT INTO a VALUES (0); INSERT INTO b VALUES (0)")
        self.assertEqual(inserts, '{"rows_affected":1,"last_insert_id":1}\n' * 2)
        self.assertIn("exclude", self.sql("default", "--csv", "--json", "SELECT 1", code=2))
        self.assertIn("flotilla db create none", self.sql("none", "SELECT 1", code=3))

    def test_scripts(self):
        name = self.create()
        script = "-- A comment;\nCREATE TABLE t(x);\nCREATE TRIGGER g AFTER DELETE ON t BEGIN\n SELECT 1;\nEND;\n" \
                 "INSERT INTO t VALUES ('é;'); SELECT x FROM t;\n.tables\nDROP TABLE t"
        for text in (script.encode(), script.replace("\n", "\r\n").encode("utf-8-sig"), script.encode("utf-16")):
            self.assertEqual(self.sql(name, stdin=text), "x\né;\nt\n")
        failing = b"CREATE TABLE t(x);\n\nINSERT INTO t VALUES (1); /*\n*/ SELECT 1;\n  nonsense;\nINSERT INTO t VALUES (2);"
        self.assertIn('line 5: near "nonsense"', self.sql(name, stdin=failing, code=1))
        self.assertIn("without COMMIT", self.sql(name, "BEGIN; DELETE FROM t", code=1))
        self.assertIn("parameter", self.sql(name, "UPDATE t SET x = $x", code=1))
        self.assertEqual(self.rows(name, "SELECT x FROM t"), [[1]])

    def test_the_past(self):
        name = self.create("CREATE TABLE t AS SELECT 'old' x")
        await_that("the table is over a second old",
                   lambda: self.cluster.run("sql", "--db", name, "--ago", "1s", "SELECT x FROM t", code=None).returncode == 0)
        self.assertIn("readonly", self.sql(name, "--ago", "1s", "DELETE FROM t", code=1))
        self.assertIn("no database", self.sql(name, "--ago", "5m", "SELECT 1", code=3))

    def terminal(self, *words):
        """Returns the process id, and a function that types keys and waits for a pattern."""
        pid, terminal = pty.fork()
        if pid == 0:
            os.chdir(self.cluster.directory)
            os.execve(self.cluster.program, ["flotilla", *words], {**self.environment(), "TERM": "dumb"})
        self.addCleanup(os.close, terminal)

        def enter(keys, expected):
            os.write(terminal, keys.encode())
            seen = ""
            while not re.search(expected, seen, re.DOTALL):
                self.assertTrue(select.select([terminal], [], [], 60)[0], seen)
                seen += os.read(terminal, 1 << 16).decode()

        return pid, enter

    def test_a_working_day_in_the_shell(self):
        name, folder = self.create(), self.cluster.directory
        (folder / "prices.csv").write_bytes('Name;Price;;\r\n"Tea; green";2,5;;\r\n"Two\r\nlines";007;;\r\n'.encode("utf-16"))
        pid, enter = self.terminal("sql", "--db", name)
        enter("", f"{name}> ")
        enter(".imp\tprices.c\tprices\n", f"created.*2 rows changed.*{name}> ")
        enter(".tables\n", f"\nprices.*{name}> ")
        enter("sel\tcount(Na\t) FROM prices\t", "select count.Name .*prices ")
        enter("\x03", f"{name}> ")
        enter("DROP TABLE\n", "-> ")
        os.kill(pid, signal.SIGINT)
        enter("", f"{name}> ")
        enter(".timer on\n.mode json\nSELECT * FROM prices;\n", rf'"Tea; green","Price":"2,5".*"007"}}].*Run Time.*{name}> ')
        enter("CREATE VIRTUAL TABLE s USING fts5(x); INSERT INTO s VALUES ('fox');\n", f"Run Time.*{name}> ")
        enter(".once ours.sql\n.dump\n.mode\n", f"mode: json.*{name}> ")
        (folder / "theirs.sql").write_text(self.run_program("sqlite3", "-bail", ":memory:", ".read ours.sql", "VACUUM", ".dump"))
        enter("DROP TABLE prices; DROP TABLE s;\n.read theirs.sql\n.mode list\nSELECT Name, x FROM prices, s('fox');\n",
              rf"green\|fox.*{name}> ")
        enter(".quit\n", "")
        self.assertEqual(os.waitpid(pid, 0)[1], 0)

    def test_the_other_shells_answer_at_once_and_survive_ctrl_c(self):
        for words, prompt in (["kv", "shell"], "flotilla> "), (["txn"], "txn> "):
            pid, enter = self.terminal(*words)
            enter("", prompt)
            enter("help\n", f"delete.*{prompt}")
            enter("put greeting hello\nget greeting\n", rf"[\t\n]hello.*{prompt}")
            enter("delete greeting", "delete greeting")
            enter("\x03", prompt)
            enter("get greeting\n", rf"[\t\n]hello.*{prompt}")
            enter("\x04", "")
            self.assertEqual(os.waitpid(pid, 0)[1], 0)

    def test_the_widest_table_is_dumped_unless_its_rowids_would_change(self):
        name = self.create(f"CREATE TABLE t({','.join(f'c{i}' for i in range(2000))}); INSERT INTO t DEFAULT VALUES")
        self.assertIn("INSERT", self.sql(name, ".dump"))
        self.assertIn("export the file", self.sql(name, "UPDATE t SET rowid = 5;\n.dump", code=1))

    def test_a_script_keeps_its_carriage_returns_and_its_transaction_to_itself(self):
        name = self.create("CREATE TABLE t(x DEFAULT '\n\r\n');\nINSERT INTO t DEFAULT VALUES")
        (self.cluster.directory / "cut.sql").write_text("BEGIN;\nDELETE FROM t;\n")
        self.assertIn("cut.sql has not reached its COMMIT", self.sql(name, ".read cut.sql\nCOMMIT", code=1))
        (self.cluster.directory / "loop.sql").write_text(".read loop.sql")
        self.assertIn("25 deep", self.sql(name, ".read loop.sql", code=1))
        self.assertIn("carriage return", self.sql(name, "DELETE FROM t -- not all\rWHERE 0", code=1))
        self.assertEqual(self.sql(name, stdin=b"-- Lines of an old Mac.\r.mode list\rSELECT hex(x) FROM t;\r"), "0A0D0A\n")
        self.assertEqual(self.sql(name, "--csv", stdin=b"SELECT hex('\r') a;\nSELECT hex('\r\n') b;"), "a\n0D\nb\n0D0A\n")

    def test_other_databases_are_attached_for_reading(self):
        name = self.create("CREATE TABLE t AS SELECT 1 x")
        self.run_program("flotilla", "db", "import", "labels", self.local("labels.db", "CREATE TABLE u AS SELECT 1 x, 'one' y"))
        attach = "ATTACH 'labels' AS o; "
        copy = "BEGIN IMMEDIATE; CREATE TABLE c AS SELECT y FROM t JOIN o.u USING (x); COMMIT; SELECT * FROM c"
        self.assertEqual(self.sql(name, attach + copy), "y\none\n")
        self.assertIn("CREATE TABLE u", self.sql(name, attach + "\n.schema o.u"))
        self.assertIn("readonly", self.sql(name, attach + "DELETE FROM o.u", code=1))
        self.assertIn("needs a slash", self.sql(name, "VACUUM INTO 'backup.db'", code=3))
        self.assertEqual(self.sql(name, "VACUUM INTO './b.db'; ATTACH './b.db' AS b; SELECT * FROM b.c"), "y\none\n")

    def test_with_the_extension_a_path_is_a_file(self):
        name = self.create("CREATE TABLE t AS SELECT 7 x")
        opened = LOADER + f'db = sqlite3.connect("file:{name}?vfs=flotilla", uri=True)\n'
        for sql in "VACUUM INTO 'made.db'", "ATTACH 'default' AS other":
            self.assertRegex(self.run_program(PYTHON, "-c", opened + f"db.execute({sql!r})", code=1), r"'\./.*vfs=flotilla'")
        self.run_program(PYTHON, "-c", opened + """db.executescript("VACUUM INTO './made.db'; ATTACH './made.db' AS f;"
            "UPDATE f.t SET x = x + 1; ATTACH 'file:default?vfs=flotilla' AS other")""")
        self.assertEqual(self.run_program("sqlite3", "made.db", "SELECT x FROM t"), "8\n")
        self.assertNotIn("made.db", self.run_program("flotilla", "db", "list"))
        self.assertEqual(self.run_program("sqlite3", "-cmd", ".load libflotilla-sqlite", "-cmd", ".open file:made.db",
                                          ":memory:", f"ATTACH 'file:{name}?vfs=flotilla' AS o; SELECT x FROM o.t"), "7\n")

    def test_an_attached_database_refuses_the_modes_of_its_connection(self):
        name = self.create("CREATE TABLE t AS SELECT 0 x")
        attach, update = f"ATTACH 'file:{name}?vfs=flotilla' AS o;", "UPDATE o.t SET x = x + 1;"

        def run(sql, code=0):
            program = LOADER + f"sqlite3.connect(':memory:', uri=True).executescript({sql!r})"
            return self.run_program(PYTHON, "-c", program, code=code)
        for mode in "journal_mode=OFF", "locking_mode=EXCLUSIVE":
            self.assertIn(mode, run(f"{attach} PRAGMA {mode}; {update}", code=1).partition("Traceback")[0])
            run(f"{attach} PRAGMA main.{mode}; {update}")
        run(f"PRAGMA locking_mode=EXCLUSIVE; {attach}", code=1)
        run(attach + "".join(f"PRAGMA journal_mode={mode}; {update} VACUUM o;" for mode in ("MEMORY", "PERSIST", "TRUNCATE")))
        run(f"{attach} VACUUM o INTO 'file:vacuumed?vfs=flotilla'")
        self.assertEqual(self.rows("vacuumed", "SELECT x FROM t"), [[5]])

    def test_a_transaction_changes_one_database_or_none(self):
        first, second = self.create("CREATE TABLE t AS SELECT 0 x"), "second"
        self.run_program("flotilla", "db", "import", second, self.local("second.db", "CREATE TABLE t AS SELECT 0 x"))
        wal = self.local("wal.db", "PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 0 x")
        attach = f"ATTACH 'file:{first}?vfs=flotilla' AS a; ATTACH 'file:{second}?vfs=flotilla' AS b;"

        def run(path, sql, code=0):
            program = LOADER + f"sqlite3.connect({str(path)!r}, uri=True).executescript({attach + sql!r})"
            return self.run_program(PYTHON, "-c", program, code=code)

        def both(begin, one, other):
            return f"BEGIN {begin}; UPDATE {one}.t SET x = 1; UPDATE {other}.t SET x = 1; COMMIT;"
        for begin in "", "IMMEDIATE", "EXCLUSIVE":
            run(":memory:", both(begin, "b", "a"), code=1)
            run(":memory:", "CREATE TABLE t AS SELECT 0 x;" + both(begin, "a", "main"), code=1)
            run(":memory:", f"ATTACH '{wal}' AS w;" + both(begin, "w", "a"), code=1)
        run(wal, both("", "a", "main"), code=1)
        self.assertIn("one database only", self.sql(first, f"ATTACH '{wal}' AS w;" + both("", "w", "main"), code=1))
        self.assertEqual([self.rows(name, "SELECT x FROM t") for name in (first, second)], [[[0]], [[0]]])
        self.assertEqual(self.run_program("sqlite3", wal, "SELECT x FROM t"), "0\n")
        run(":memory:", "BEGIN IMMEDIATE; UPDATE b.t SET x = (SELECT x + 2 FROM a.t); COMMIT")
        run(wal, "BEGIN IMMEDIATE; UPDATE main.t SET x = (SELECT x FROM b.t); COMMIT; UPDATE a.t SET x = (SELECT x FROM main.t)")
        self.assertEqual(self.rows(first, "SELECT x FROM t"), [[2]])

    def test_an_empty_parameter_does_not_select_the_default(self):
        for name in "keyspace", "pd":
            program = LOADER + f"sqlite3.connect('file:default?vfs=flotilla&{name}=', uri=True)"
            self.assertIn(f"{name} is empty", self.run_program(PYTHON, "-c", program, code=1))

    def test_locked_databases_delay_no_other(self):
        free, answers = self.create("CREATE TABLE t(x)"), []
        for number in range(5):
            self.run_program("flotilla", "db", "create", f"locked{number}")
            _, enter = self.terminal("sql", "--db", f"locked{number}")
            enter("BEGIN IMMEDIATE;\n", r"\*> ")
            writer = threading.Thread(target=lambda number=number: answers.append(
                self.cluster.send("POST", f"/db/execute?db=locked{number}", b'["CREATE TABLE t(x)"]')))
            writer.start()
            self.addCleanup(writer.join)
            self.addCleanup(enter, "\x04", "rolled back")

        def conflicts():
            return float(re.search(rb"\nflotilla_web_sql_conflicts_total (.*)", self.cluster.exchange("GET", "/metrics").body)[1])

        await_that("all writers wait for their locks", lambda: conflicts() >= 5)
        self.assertIn(b"rows_affected", self.cluster.send("POST", f"/db/execute?db={free}", b'["INSERT INTO t VALUES (1)"]').body)
        self.assertEqual(answers, [])

    def test_the_shell(self):
        name = self.create("CREATE TABLE customers(x)")
        pid, enter = self.terminal("sql", "--db", name)
        enter("", f"{name}> ")
        enter("BEGIN;\n", r"\*> ")
        enter("INSERT INTO cust\t\n", "customers.*-> ")
        enter("VALUES (7);\n", r"1 row changed.*\*> ")
        self.assertIn("locked by another writer", self.run_program(PYTHON, "-c", LOADER + f"""
db = sqlite3.connect("file:{name}?vfs=flotilla", uri=True, timeout=0)
try:
    db.execute("DELETE FROM customers")
except sqlite3.OperationalError:
    print(db.execute("PRAGMA flotilla_error").fetchone())"""))
        enter("COMMIT;\n", f"{name}> ")
        enter("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n;\n", "1000")
        enter("\x03", f"interrupted.*{name}> ")
        self.run_program("flotilla", "db", "import", name, self.local("new.db", "CREATE TABLE u AS SELECT 41 + 1 y"), "--replace")
        enter("SELECT * FROM u;\n", f"42.*{name}> ")
        enter("\x04", "")
        self.assertEqual(os.waitpid(pid, 0)[1], 0)
        self.assertIn("COMMIT;", (self.cluster.directory / ".flotilla_history").read_text())

    def test_a_file_goes_in_and_out_by_command(self):
        source = self.local("source.db", "PRAGMA journal_mode=WAL;" + SCHEMA)
        self.run_program("flotilla", "db", "import", "shop", source)
        self.assertIn("--replace", self.run_program("flotilla", "db", "import", "shop", source, code=1))
        self.assertIn({"name": "shop", "bytes": source.stat().st_size, "commits": 1},
                      json.loads(self.run_program("flotilla", "db", "list", "--json"))["databases"])
        self.assertEqual(self.run_program(PYTHON, "-c", LOADER + """
db = sqlite3.connect("file:shop?vfs=flotilla&mode=ro", uri=True)
print(db.execute("SELECT name FROM words('17')").fetchall())"""), "[('item 17',)]\n")
        self.run_program("flotilla", "db", "export", "shop", "copy.db")
        self.assertEqual(self.contents(self.cluster.directory / "copy.db"), self.contents(source))
        (self.cluster.directory / "copy.db-wal").write_text("left by a crash")
        self.assertIn("copy.db-wal", self.run_program("flotilla", "db", "export", "shop", "copy.db", code=1))
        self.assertIn("--yes", self.run_program("flotilla", "db", "drop", "shop", code=1))

    def test_a_file_goes_in_and_out_by_http(self):
        source = self.local("upload.db", "PRAGMA journal_mode=WAL;" + SCHEMA)
        expected = self.contents(source)
        self.assertEqual(self.cluster.send("POST", "/db/load?db=web", source.read_bytes()).json, {"results": []})
        self.assertEqual(self.cluster.send("POST", "/boot?db=web", source.read_bytes()[:100_000]).status, 400)
        copy = self.cluster.directory / "download.db"
        for query, decode in (("", bytes), ("&vacuum&compress&noleader", gzip.decompress)):
            copy.write_bytes(decode(self.cluster.send("GET", "/db/backup?db=web" + query).body))
            self.assertEqual(self.contents(copy), expected)
        dump = self.cluster.send("GET", "/db/backup?db=web&fmt=sql").body
        name = self.create()
        loaded = self.cluster.send("POST", f"/db/load?db={name}", gzip.compress(dump), Content_Encoding="gzip")
        self.assertEqual(loaded.json, {"results": [{}]})
        copy.write_bytes(self.cluster.send("GET", f"/db/backup?db={name}").body)
        self.assertEqual(self.contents(copy), expected)
        self.assertEqual(self.cluster.send("GET", "/db/backup?db=none").status, 404)

    def test_responses_follow_the_description(self):
        name = self.create()
        for path in ("execute?queue&wait", "execute?timings", "request?associative&raft_index", "query?level=none"):
            body = json.dumps(["CREATE TABLE t(x)", ["INSERT INTO t VALUES (?)", 1], "SELECT * FROM t"]).encode()
            self.assertEqual(self.cluster.send("POST", f"/db/{path}&db={name}", body).status, 200)
        plain = self.cluster.send("POST", f"/db/query?db={name}", b"SELECT count(*) FROM t", Content_Type="text/plain")
        self.assertEqual(plain.json["results"][0]["values"], [[3]])
        leader = self.cluster.send("GET", "/status").json["store"]["leader"]["node_id"]
        self.assertEqual(self.cluster.send("GET", "/nodes").json[leader]["api_addr"], self.cluster.url)
        self.assertTrue(self.cluster.send("GET", "/nodes?ver=2").json["nodes"][0]["leader"])
        self.assertIn(b"[+]leader ok", self.cluster.send("GET", "/readyz").body)

    def test_a_program_finds_a_keyspace_again_that_was_deleted_and_restored(self):
        folder, keys = self.cluster.directory / "before-deletion", ["--keyspace", "deleted"]
        self.cluster.cli("keyspace", "create", "deleted")
        self.cluster.cli(*keys, "sql", "CREATE TABLE t(x); INSERT INTO t VALUES (1)")
        self.cluster.cli(*keys, "backup", "create", folder)
        steps = [self.cluster.command("keyspace", "delete", "deleted", "--yes"), self.cluster.command("restore", folder)]
        program = LOADER + f"""
import subprocess
connections = []
for steps in [], {steps}:
    for step in steps:
        subprocess.run(step, check=True, capture_output=True)
    connections.append(sqlite3.connect("file:default?vfs=flotilla&keyspace=deleted", uri=True))
    print(connections[-1].execute("SELECT x FROM t").fetchall())
"""
        self.assertEqual(self.run_program(PYTHON, "-c", program).split(), ["[(1,)]"] * 2)

    def test_opening_does_not_wait_out_an_outage(self):
        cluster = self.enterContext(Cluster())
        cluster.stores[0].kill()
        program = LOADER + f"""
import time
began = time.monotonic()
sqlite3.connect("file:default?vfs=flotilla&pd={cluster.pd}", uri=True)
print(time.monotonic() - began)
"""
        # A read would give up after 20 seconds.
        self.assertLess(float(self.run_program(PYTHON, "-c", program)), 15)

    def test_the_extension_says_why_it_cannot_open(self):
        for uri, reason in (("none?mode=rw&", "no database none"), ("default?immutable=1&", "not supported"),
                            ("default?keyspace=none&", "none"), ("a/b?", "cannot name"),
                            ("default?api_version=v1&", "api_version"), ("default?api_version=1&keyspace=a&", "api_version")):
            opening = f'sqlite3.connect("file:{uri}vfs=flotilla", uri=True)'
            self.assertRegex(self.run_program(PYTHON, "-c", LOADER + opening, code=1), f"^flotilla: .*{reason}")
        symbols = self.run_program("nm", "--dynamic", LIBRARIES / "libflotilla-sqlite.so")
        self.assertEqual(re.findall(r" (\w) (sqlite3\w*|mi_\w*)$", symbols, re.MULTILINE), [("T", "sqlite3_extension_init")])


class BankTest(SqlCase):
    """Two web servers and two programs transfer money while they and the stores are killed."""

    def post(self, url, target, statements):
        connection = http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc, timeout=120)
        with contextlib.closing(connection):
            connection.request("POST", target + "&db=bank", json.dumps(statements))
            response = connection.getresponse()
            return json.load(response) if response.status == 200 else None

    def transfer_by_http(self, worker):
        chance = random.Random(worker)
        while not self.is_over:
            name = f"http{worker}-{chance.getrandbits(64)}"
            # The large ones cause checkpoints.
            values = {"source": chance.randrange(20), "target": chance.randrange(20), "name": name,
                      "size": 200_000 if chance.random() < 0.05 else 100}
            url = self.servers[worker % 2].url
            with contextlib.suppress(OSError, http.client.HTTPException):
                reply = self.post(url, "/db/execute?transaction", [sql.format(**values) for sql in TRANSFER])
                if reply is None:
                    self.outcomes[name] = "failed"
                elif "error" not in reply:
                    self.outcomes[name] = "acknowledged" if "error" not in str(reply) else str(reply)
                if total := self.post(url, "/db/query?", ["SELECT sum(balance) FROM account"]):
                    self.totals.add(str(total["results"][0].get("values", total)))

    def start_teller(self, name):
        teller = self.cluster.spawn_program(PYTHON, "-c", TELLER, name, stdout=subprocess.PIPE, text=True, env=self.environment())

        def listen():
            with teller:
                self.outcomes.update(line.split() for line in teller.stdout if line.endswith("\n"))
        self.start_thread(listen)
        return teller

    def start_thread(self, target, *arguments):
        self.threads.append(threading.Thread(target=target, args=arguments, daemon=True))
        self.threads[-1].start()

    def await_progress(self):
        """Of every client."""
        before = set(self.outcomes.copy())

        def all_have_progressed():
            self.assertEqual(self.rows("bank", "SELECT sum(balance) FROM account"), [[0]])
            return len({name.split("-")[0] for name, outcome in self.outcomes.copy().items()
                        if outcome == "acknowledged" and name not in before}) >= 6
        await_that(lambda: f"every client makes a transfer; all made {self.rows('bank', 'SELECT count(*) FROM transfer')}",
                   all_have_progressed)

    def test_the_bank_keeps_its_sum_and_every_acknowledged_transfer(self):
        self.cluster = self.enterContext(ApiCluster(stores=3))
        self.run_program("flotilla", "db", "create", "bank")
        self.run_program("flotilla", "--transactional", "region", "split", "_sql/bank/log/", "_sql/bank/page/")
        self.sql("bank", """CREATE TABLE account(id INTEGER PRIMARY KEY, balance); CREATE TABLE transfer(name UNIQUE, note);
            WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 19)
            INSERT INTO account SELECT i, 0 FROM n""")
        self.outcomes, self.totals, self.threads, self.is_over = {}, set(), [], False
        self.servers = [self.cluster.web, self.cluster.serve_api()]
        self.addCleanup(setattr, self, "is_over", True)
        for worker in range(4):
            self.start_thread(self.transfer_by_http, worker)
        tellers = [self.start_teller(f"teller{number}-0") for number in range(2)]
        for turn in range(int(os.environ.get("FLOTILLA_BANK_TURNS", 3))):
            self.await_progress()
            self.cluster.stores[turn % 3].kill()
            self.await_progress()
            self.servers[turn % 2].kill()
            self.assertIsNone(tellers[turn % 2].poll())
            tellers[turn % 2].kill()
            self.servers[turn % 2] = self.cluster.serve_api()
            tellers[turn % 2] = self.start_teller(f"teller{turn % 2}-{turn + 1}")
            self.cluster.start()
        self.await_progress()
        self.is_over = True
        for teller in tellers:
            teller.kill()
        for thread in self.threads:
            thread.join()

        stored = {name for name, in self.rows("bank", "SELECT name FROM transfer")}
        wrong = {name: outcome for name, outcome in self.outcomes.items()
                 if outcome != ("acknowledged" if name in stored else "failed")}
        self.assertEqual(wrong, {})
        self.assertEqual(self.totals, {"[[0]]"})
        self.assertEqual(self.rows("bank", "PRAGMA integrity_check"), [["ok"]])
        print(f"{len(stored)} transfers, {len(stored - set(self.outcomes))} of them unanswered")


if __name__ == "__main__":
    main()
