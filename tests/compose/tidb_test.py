"""The profile tidb of deploy/compose, with an image that is made of the TiDB which tests/interop/tidb builds."""
import os
import shutil
import subprocess
import tempfile
import unittest

import compose_test
import engine
from compose_test import FOLDER, PROJECT, SETTINGS, compose
from engine import ROOT, await_that, run

TIDB = {"FLOTILLA_TIDB_IMAGE": f"{PROJECT}-tidb:latest", "FLOTILLA_TIDB_PORT": "12491"}
# The official image has the same entry point.
DOCKERFILE = 'FROM debian:bookworm-slim\nCOPY tidb-server /\nENTRYPOINT ["/tidb-server"]\n'
MYSQL = "mariadb", "--no-defaults", "-h", "127.0.0.1", "-P", TIDB["FLOTILLA_TIDB_PORT"], "-u", "root", "-N", "test", "-e"


def await_prompt():
    await_that("TiDB answers",
               lambda: subprocess.run([*MYSQL, "select 1"], capture_output=True, check=False).returncode == 0, 300)


class TidbTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ.update(SETTINGS | TIDB)
        run(ROOT / "deploy/install-packages", "tidb")
        with tempfile.TemporaryDirectory() as context:
            shutil.copy(run(ROOT / "tests/interop/tidb/build", "tidb-server").splitlines()[-1], f"{context}/tidb-server")
            run("docker", "build", "--tag", TIDB["FLOTILLA_TIDB_IMAGE"], "--file", "-", context, input=DOCKERFILE)
        engine.make_package()
        compose("build")

    def check_database(self):
        self.addCleanup(compose, "--profile", "tidb", "down", "--volumes", "--remove-orphans")
        compose("--profile", "tidb", "up", "-d")
        await_prompt()
        run(*MYSQL, "create table t (n int primary key auto_increment, s varchar(9)); insert into t (s) values ('a'), ('b');"
                    "alter table t add unique index (s); admin check table t")
        # For such a table, TiDB's servers get the numbers from one of them over its status port.
        self.assertEqual(run(*MYSQL, "create table u (n int primary key auto_increment) auto_id_cache 1;"
                                     "insert into u values (), (); select max(n) from u"), "2")
        self.assertIn("table ", compose("exec", "-T", "pd1", "flotilla", "region", "list", "--all"))
        compose("--profile", "tidb", "up", "-d", "--no-deps", "--force-recreate", "tidb")
        await_prompt()
        self.assertEqual(run(*MYSQL, "select count(*), max(s) from t where s like '_'"), "2\tb")

    def test_a_table_outlives_the_container_of_tidb(self):
        self.check_database()

    def test_the_same_with_tls(self):
        compose_test.FILES.append(FOLDER / "tls.yaml")
        self.addCleanup(compose_test.FILES.pop)
        self.check_database()


if __name__ == "__main__":
    unittest.main()
