#!/usr/bin/env python3
"""CSV into and out of `flotilla sql`, on a real cluster."""
import json

from http_api_cluster import ApiCluster
from sql_test import SqlCase, main


class SqlCsvTest(SqlCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ApiCluster())

    def test_an_import_takes_all_rows_or_none(self):
        name = self.create("CREATE TABLE t(id INTEGER PRIMARY KEY, note)")
        for text, error in (("id,note\n1,a\n1,b\n", "line 3: UNIQUE"), ("1,a\n2,b,c\n", "line 2: there are 3 fields"),
                            ('1,a\n2,"b', "unterminated quote"), ("note,id\na,1\n", "another order"), ("", "no rows"),
                            ("1,a\n2\n", "line 2: there is 1 field"), ("1,a\nn/a,b\n", "line 2: 'n/a' in the column id"),
                            ("1,a\n" + "9" * 19 + ",b", "more than 64 bits"), ("Number,Remark\n1,a\n", "pass --header")):
            (self.cluster.directory / "t.csv").write_text(text)
            self.assertIn(error, self.sql(name, ".import t.csv t", code=1))
        (self.cluster.directory / "t.csv").write_bytes(b"A report\nID\tNote\n1\tcaf\xe9\n2\t\n")
        self.sql(name, ".import --csv --skip 1 --encoding windows-1252 t.csv t")
        self.assertEqual(self.rows(name, "SELECT * FROM t"), [[1, "café"], [2, ""]])
        (self.cluster.directory / "t.csv").write_text("a,b,,\n1,2,3,\n,,,\n4,5,,\n")
        script = "ATTACH '{0}/local.db' AS l;\n.import {0}/t.csv u".format(self.cluster.directory)
        done = self.cluster.run("sql", "--db", name, script)
        self.assertIn("skipped 1 line without any value", done.stderr)
        self.assertEqual(self.rows(name, "SELECT * FROM u"), [[1, 2, 3], [4, 5, None]])

    def imported(self, name, text, options="", code=0):
        """Returns the rows that the file becomes in the table t, or the error."""
        (self.cluster.directory / "t.csv").write_text(text)
        said = self.sql(name, f".import {options} t.csv t", code=code)
        return said if code else json.loads(self.sql(name, "--json", "DELETE FROM t RETURNING *"))["rows"]

    def test_an_import_reads_numbers_or_refuses_them(self):
        name = self.create("CREATE TABLE t(item TEXT, price REAL)")
        for text, mark, price in (("a;12,5", ",", 12.5), ("a;1.300", ",", 1300), ('a,"1,300.25"', ".", 1300.25),
                                  ("a;-1\u00a0300,25", ",", -1300.25), ("a;1.300", ".", 1.3)):
            text = "item" + text[1] + "price\n" + text
            self.assertIn("pass --decimal", self.imported(name, text, code=1))
            self.assertEqual(self.imported(name, text, f"--decimal {mark}"), [["a", price]])
        self.assertIn("another decimal mark", self.imported(name, "a;12.5", "--decimal ,", code=1))
        self.assertEqual(self.imported(name, "a,1.300\nb,\nc, 2e3"), [["a", 1.3], ["b", None], ["c", 2000]])
        self.sql(name, "DROP TABLE t")
        self.assertIn("line 4: 'n/a' in the column n", self.imported(name, "n\n9\n10\nn/a\n", code=1))
        text = "n,real,zip,long,mixed\n9,1.5,01067,12345678901234567890,1\n10,2,10115,1,x\n"
        rows = [[9, 1.5, "01067", "12345678901234567890", "1"], [10, 2, "10115", "1", "x"]]
        self.assertEqual(self.imported(name, text), rows)
        self.sql(name, "DROP TABLE t")
        self.sql(name, ".import /dev/stdin t", stdin=text.encode())
        self.assertEqual(self.rows(name, "SELECT * FROM t"), rows)

    def test_an_import_does_not_guess_whether_the_first_row_is_a_header(self):
        name = self.create()
        for text in "Ann,7\nBo,8\n", "A report,\nname,age\n":
            self.assertIn("--no-header", self.imported(name, text, code=1))
        self.assertEqual(self.imported(name, "Ann,Ulm\n", "--no-header"), [["Ann", "Ulm"]])
        text = "Name,Address 1\nAnn,Ulm\nName,Address 1\n"
        self.assertIn("--header", self.imported(name, text, code=1))
        self.assertIn("--header", self.imported(name, "A report,\n" + text, "--skip 1", code=1))
        self.assertEqual(self.imported(name, text, "--header"), [["Ann", "Ulm"]])
        self.assertEqual(self.imported(name, "Name,Town\nAnn,Ulm\n", "--skip 1"), [["Ann", "Ulm"]])

    def test_csv_guards_formulas_and_a_dump_does_not(self):
        name = self.create("""CREATE TABLE t("=x"); INSERT INTO t VALUES ('=1+1'), (' @a'), ('-1+a'), ('a;=1'), ('-5'), (-5)""")
        expected = """'=x\n'=1+1\n' @a\n'-1+a\n"a;=1"\n-5\n-5\n"""
        self.assertEqual(self.sql(name, "--csv", "SELECT * FROM t"), expected)
        self.assertEqual(self.sql(name, ".mode csv\n.headers on\nSELECT * FROM t"), expected)
        self.assertIn("'=1+1')", self.sql(name, ".dump"))
        self.run_program("flotilla", "kv", "put", "formula", "=1+1")
        self.assertEqual(self.run_program("flotilla", "query", "--prefix", "formula", "--csv"), "key,value\nformula,'=1+1\n")
        self.assertEqual(self.run_program("flotilla", "kv", "dump", "--prefix", "formula"), "formula\t=1+1\n")


if __name__ == "__main__":
    main()
