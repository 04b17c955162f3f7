#!/usr/bin/env python3
"""Queries on a real cluster, by command, HTTP and console, and the console's page for SQL. tests/store/query, tests/client/query
and tests/sim have the guards, the generated statements and the races."""
import collections
import concurrent.futures
import json
import pathlib
import subprocess
import sys
import urllib.error
import urllib.request

import browser
import jsonschema
from console_cluster import ConsoleCluster
from console_page import ClusterCase, screenshots

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import await_that, metrics, transcript  # noqa: E402

ROWS = 60_000
COUNTRY, TOTAL = "value->>'country'", "value->>'total'"
GROUPS = ["--prefix", "sale/", "--group-by", COUNTRY, "--count", "--sum", TOTAL]
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "


def sale(i):
    return {"country": f"C{i * i % 11}", "total": i % 1000}


def expected_groups():
    counts, sums = collections.Counter(), collections.Counter()
    for one in map(sale, range(ROWS)):
        counts[one["country"]] += 1
        sums[one["country"]] += one["total"]
    return [[country, counts[country], sums[country]] for country in sorted(counts)]


class QueryCase(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster = cls.enterClassContext(ConsoleCluster(stores=3))
        cluster.cli("keyspace", "create", "hashed", "--partitioning", "hash", "--arcs", 300)
        cluster.cli("region", "split", "sale/2", "sale/3")
        path = cluster.directory / "sales.tsv"
        path.write_text("".join(f"sale/{i}\t{json.dumps(sale(i))}\n" for i in range(ROWS)) + "sale/y\t{\nsale/x\ttext\n")
        for options in cls.kinds():
            cluster.cli(*options, "kv", "load", path)
        cluster.cli("--keyspace", "hashed", "kv", "put", "other", "{}")

    @staticmethod
    def kinds():
        return [], ["--transactional"], ["--keyspace", "hashed"]

    def failure(self, *words):
        done = self.cluster.run("query", *words, code=None)
        self.assertEqual(done.stdout, "")
        return done.returncode, done.stderr

    def post(self, target, body, web=None):
        request = urllib.request.Request((web or self.cluster.web).url + target, json.dumps(body).encode())
        try:
            with urllib.request.urlopen(request, timeout=300) as response:
                return response.status, json.load(response)
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.load(error)

    def await_queries(self, count):
        await_that(f"{count} queries run", lambda: metrics(self.cluster.web.port)["flotilla_web_queries"] == count, 20)

    def check_runaway_statements(self, *options):
        cases = [({"map": ENDLESS + "SELECT count(*) FROM n"}, "its limit of 0.5 s"),
                 ({"map": ENDLESS + "SELECT zeroblob(1000) FROM n"}, "the limit of 32 MiB"),
                 ({"select": "hex(zeroblob(1e8))"}, "can have 16 MiB"),
                 ({"map": "SELECT 1", "reduce": ENDLESS + "SELECT count(*) FROM n", "timeout_seconds": 1}, "of 1"),
                 ({"map": "SELECT 1", "reduce": ENDLESS + "SELECT printf('%.1000000c', 'x') FROM n"}, "can have 64 MiB"),
                 ({"map": "SELECT 1", "reduce": "SELECT hex(zeroblob(1e8))"}, "can have 16 MiB")]
        web = self.cluster.serve(*options)
        self.addCleanup(web.stop)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            answers = [pool.submit(self.post, "query", {"prefix": "sale/1", "timeout_seconds": 300, **body}, web)
                       for body, _ in cases]
            while not all(answer.done() for answer in answers):
                self.assertEqual(self.cluster.cli(*options, "query", *GROUPS)["rows"], expected_groups())
                self.assertEqual(len(self.cluster.cli("kv", "scan", "--prefix", "sale/", "--limit", 500)["rows"]), 500)
        for answer, (_, message) in zip(answers, cases):
            self.assertIn(answer.result()[0], (400, 409), answer.result()[1])
            self.assertIn(message, answer.result()[1]["error"]["message"])


class QueryTimeTest(QueryCase):
    def test_runaway_statements_delay_no_request_beyond_its_default_timeout(self):
        self.check_runaway_statements()


class QueryTest(QueryCase):
    def test_the_examples_of_the_manual(self):
        page = (transcript.DOCS / "using/queries.md").read_text()
        self.assertEqual(transcript.check(self, page, self.cluster.directory, URL=self.cluster.web.url.rstrip("/"),
                                          **self.cluster.shell_variables()), 8)

    def test_all_kinds_of_keys_give_the_same_groups(self):
        for options in self.kinds():
            for source in "follower", "leader", "any":
                result = self.cluster.cli(*options, "query", *GROUPS, "--read-from", source)
                self.assertEqual(result["rows"], expected_groups(), options)
                self.assertEqual((result["keys"], result["not_json"]), (ROWS + 2, {"count": 2, "key": "sale/x"}))
                # The ring has 300 small regions, each with all countries.
                self.assertLess(result["received_bytes"], result["bytes"] / (50 if "hashed" in options else 100))

    def test_explain_prints_statements_that_give_the_same_result(self):
        plan = self.cluster.cli("query", *GROUPS, "--explain")
        result = self.cluster.cli("query", "--prefix", "sale/", "--map", plan["map"], "--reduce", plan["reduce"])
        self.assertEqual(result["rows"], expected_groups())

    def test_options_can_be_repeated_and_a_limit_stops_the_reading(self):
        result = self.cluster.cli("query", "--start", "sale/", "--where", f"{TOTAL} = 1 OR {TOTAL} = 2 -- few", "--where",
                                  "length(key) < 10", "--select", "key", "--select", "size AS n", "--limit", 2)
        self.assertEqual((result["columns"], result["rows"]), (["key", "n"], [["sale/1", 29], ["sale/1001", 29]]))
        self.assertLess(result["keys"], ROWS / 2)

    def test_a_transactional_query_reads_the_past(self):
        self.cluster.cli("--transactional", "kv", "put", "past", "1")
        query = ["--transactional", "query", "--prefix", "past", "--sum", "value"]
        timestamp = self.cluster.cli(*query)["timestamp_str"]
        self.cluster.cli("--transactional", "kv", "put", "past", "2")
        self.assertEqual([self.cluster.cli(*query, *at)["rows"] for at in ([], ["--at", timestamp])], [[[2]], [[1]]])

    def test_the_reduce_spills_to_disk(self):
        words = ["query", "--prefix", "sale/", "--map", "SELECT key, printf('%.1000c', 'x') AS wide FROM kv",
                 "--reduce", "SELECT count(*), sum(length(wide)) FROM (SELECT * FROM mapped ORDER BY wide, key DESC LIMIT -1)"]
        self.assertEqual(self.cluster.cli(*words)["rows"], [[ROWS + 2, 1000 * (ROWS + 2)]])
        status, answer = self.post("query", {"map": "SELECT 1", "timeout_seconds": 600, "reduce":
                                             ENDLESS + "SELECT zeroblob(4000000) || i FROM n ORDER BY -i"})
        self.assertEqual(status, 400)
        self.assertIn("cannot write a temporary file", answer["error"]["message"])

    def test_a_wrong_query_is_wrong_usage(self):
        self.assertEqual(self.failure("--group-by", "cuntry"), (2, "flotilla: --group-by: no such column: cuntry\n"))
        for words in (["--at", "5"], ["--csv", "--explain"], ["--where", ""], ["--map", "DELETE FROM kv"],
                      ["--start", "b", "--end", "a"], ["--map", "SELECT 1", "--count"]):
            self.assertEqual(self.failure(*words)[0], 2, words)

    def test_runaway_statements_end_while_other_requests_succeed(self):
        # A map statement has a low priority, so on a busy machine its 0.5 s of CPU can outlast the default timeout of a request.
        self.check_runaway_statements("--timeout", "300s")

    def test_a_client_that_leaves_ends_its_query(self):
        body = {"map": "SELECT 1", "reduce": ENDLESS + "SELECT count(*) FROM n", "timeout_seconds": 3600}
        with subprocess.Popen(["curl", "-s", self.cluster.web.url + "query", "-d", json.dumps(body)]) as curl:
            self.await_queries(1)
            curl.kill()
        self.await_queries(0)

    def test_a_client_that_leaves_ends_its_sql(self):
        statement = json.dumps([ENDLESS + "SELECT count(*) FROM n"])
        curl = ["curl", "-s", "--max-time", "0.5", self.cluster.web.url + "db/query?db_timeout=10m", "-d", statement]
        # They occupy all reading threads.
        for client in [subprocess.Popen(curl) for _ in range(8)]:
            client.wait()
        self.assertEqual(self.post("db/query", ["SELECT 7"])[1]["results"][0]["values"], [[7]])

    def test_a_temporary_file_of_sql_is_limited(self):
        answer = self.post("db/query?db_timeout=10m", [ENDLESS + "SELECT zeroblob(4000000) || i FROM n ORDER BY -i"])[1]
        self.assertIn("a temporary file can have 1024 MiB", answer["results"][0]["error"])

    def test_http_follows_its_description(self):
        with urllib.request.urlopen(self.cluster.web.url + "openapi.json") as response:
            components = json.load(response)["components"]
        groups = {"prefix": "sale/", "group_by": [COUNTRY], "count": True, "sum": TOTAL}
        for target, body in ("query", groups), ("query?keyspace=hashed", groups), ("query", {**groups, "transactional": True}):
            status, result = self.post(target, body)
            for value, name in (body, "Query"), (result, "QueryResult"):
                jsonschema.validate(value, {"$ref": f"#/components/schemas/{name}", "components": components})
            self.assertEqual((status, result["rows"], "timestamp" in result), (200, expected_groups(), "transactional" in body))
        self.assertEqual(self.post("query?hex", {"prefix": b"sale/x".hex(), "select": "CAST(value AS BLOB)"})[1]["rows"],
                         [[{"hex": b"text".hex()}]])
        self.assertEqual(list(self.post("query", {**groups, "explain": True})[1]), ["map", "reduce"])
        error = self.post("query", {"where": "size > nothing_"})[1]["error"]
        self.assertEqual((error["member"], error["offset"]), ("where", 7))
        for target, body in (("query", {"group-by": "key"}), ("query", {"count": "yes"}), ("query", {"limit": -1}), ("query", []),
                             ("query", {"read_from": "all"}), ("query", {"where": ["1"]}), ("query?prefix=a", {})):
            self.assertEqual(self.post(target, body)[0], 400, body)
        self.assertEqual(self.post("query?keyspace=hashed", {"transactional": True})[0], 409)

    def test_with_a_dead_store(self):
        self.cluster.stores[0].kill()
        self.addCleanup(self.cluster.start)
        for options in self.kinds():
            self.assertEqual(self.cluster.cli(*options, "query", *GROUPS)["rows"], expected_groups())

    def run_sql(self, page, text):
        page.fill("[name=sql]", text)
        page.click("button.primary")

    def test_console_runs_statements_and_shows_the_schema(self):
        self.cluster.cli("db", "create", "shop")
        page = self.view("sql")
        page.wait_text("[name=db]", "shop")
        page.choose("[name=db]", "shop")
        page.wait("location.hash.includes('db=shop')")
        self.run_sql(page, """CREATE TABLE "<b>item"(id INTEGER PRIMARY KEY, name TEXT, picture BLOB);
            INSERT INTO "<b>item" VALUES (9007199254740993, '=1+1', x'00ff'), (-2, '<img src=x onerror=alert(1)>', NULL),
                (3, 'a;=b "c"', NULL)""")
        page.wait_text("main", "3 rows changed")
        page.wait_text(".schema", "id INTEGER, name TEXT, picture BLOB")
        page.fill("[name=sql]", " ")
        page.click(".schema button")
        page.press("Enter", "Control")
        page.wait_text("[aria-label=Result]", "3 rows")
        self.assertEqual(page.texts("tbody td"), ["-2", "<img src=x onerror=alert(1)>", "NULL", "3", 'a;=b "c"', "NULL",
                                                  "9007199254740993", "=1+1", "x'00ff'"])
        screenshots(page, "sql")
        page.eval("URL.createObjectURL = (blob) => { window.saved = blob; return '#/sql?db=shop'; }; 0")
        page.eval("HTMLAnchorElement.prototype.click = () => {}; 0")
        page.click("button", "Download CSV")
        self.assertEqual(page.eval("saved.text()").split("\r\n"),
                         ["id,name,picture", "-2,<img src=x onerror=alert(1)>,", '3,"a;=b ""c""",',
                          "9007199254740993,'=1+1,x'00ff'", ""])

    def test_console_shows_errors_at_their_position(self):
        page = self.view("sql")
        self.run_sql(page, "SELECT 'é😀';\nSELECT 'ü', nope + 1")
        page.wait_text("main [role=alert]", "Line 2, column 13: no such column: nope")
        selected = "(e => e.value.slice(e.selectionStart, e.selectionEnd))(document.activeElement)"
        self.assertEqual((page.text("mark"), page.eval(selected)), ("nope", "nope"))
        screenshots(page, "sql-error")
        page.allow("status of 400")
        page.choose("[name=mode]", "keys")
        page.fill("[name=sum]", "size, wrong")
        page.press("Enter")
        page.wait_text("main [role=alert]", "sum: no such column: wrong")
        self.assertEqual(page.eval(selected), "wrong")

    def test_console_runs_and_stops_queries(self):
        page = self.view("sql?mode=keys")
        for name, text in ("prefix", "sale/"), ("group_by", COUNTRY), ("sum", TOTAL):
            page.fill(f"[name={name}]", text)
        page.click("[name=count]")
        page.click("button.primary")
        page.wait_text("[aria-label=Result]", "not JSON: 2 values, such as that of the key sale/x")
        self.assertEqual(page.texts("tbody td"), [str(value) for row in expected_groups() for value in row])
        screenshots(page, "query")
        page.choose("[name=mode]", "map")
        page.fill("[name=map]", "SELECT 1")
        page.fill("[name=reduce]", ENDLESS + "SELECT count(*) FROM n")
        page.click("button.primary")
        self.await_queries(1)
        page.click("button", "Stop")
        page.wait_text("main [role=alert]", "Stopped.")
        self.await_queries(0)


if __name__ == "__main__":
    browser.main()
