#!/usr/bin/env python3
"""The chart's hook against a real cluster, with a script in place of Kubernetes."""
import json
import os
import pathlib
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

HOOK = pathlib.Path(__file__).resolve().parents[2] / "deploy/helm/flotilla/scripts/change"
# It records each request, and answers as a StatefulSet of four pods.
CURL = r"""#!/usr/bin/env bash
echo "$*" >>"$(dirname "$0")/requests"
while [[ $1 != --output ]]; do shift; done
echo '{"spec": {"replicas": 4}}' >"$2"
printf 200
"""


class HookTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.folder = self.cluster.directory / "programs"
        self.folder.mkdir()
        (self.folder / "requests").touch()
        flotilla = f'#!/bin/sh\nFLOTILLA_PD=127.0.0.1:{self.cluster.base} exec "{os.environ["FLOTILLA_BIN"]}/flotilla" "$@"\n'
        for name, text in ("curl", CURL), ("flotilla", flotilla):
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o755)

    def before_upgrade(self, pd=4, store=4, keyspaces=(), arguments=()):
        settings = {"replicas": {"pd": pd, "store": store}, "keyspaces": keyspaces,
                    "arguments": {"pd": [], "store": ["--log.format=json"], **dict(arguments)}}
        variables = {"PATH": f"{self.folder}:{os.environ['FLOTILLA_BIN']}:{os.environ['PATH']}", "NAMESPACE": "shop",
                     "SETTINGS": json.dumps(settings), "TMPDIR": str(self.folder)}
        return subprocess.run(["bash", HOOK, "pre"], env=variables, capture_output=True, text=True, timeout=harness.PATIENCE,
                              check=False)

    def assert_refused(self, done, message):
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(message, done.stderr)
        self.assertNotRegex((self.folder / "requests").read_text(), "DELETE|PATCH")

    def test_a_volume_stays_if_the_server_on_it_is_not_known(self):
        self.assert_refused(self.before_upgrade(store=3), f"{self.cluster.stores[0].address} may run in the pod store-3")

    def test_an_option_that_a_server_would_refuse_changes_nothing(self):
        for role in "pd", "store":
            self.assert_refused(self.before_upgrade(arguments={role: ["--log.fromat=json"]}), "log.fromat")
            self.assert_refused(self.before_upgrade(arguments={role: ["--log.format=xml"]}), f"correct {role}.options")

    def test_a_keyspace_cannot_change_its_kind(self):
        self.cluster.cli("keyspace", "create", "events", "--partitioning", "hash")
        self.assert_refused(self.before_upgrade(store=3, keyspaces=[{"name": "events", "partitioning": "range"}]),
                            "keyspace events exists with partitioning=hash")
        self.assert_refused(self.before_upgrade(keyspaces=[{"name": "events", "history": True}]),
                            "keyspace events exists with history=false")
        done = self.before_upgrade(keyspaces=[{"name": "events", "partitioning": "hash", "history": False}, {"name": "DEFAULT"},
                                              {"name": "new", "history": True}])
        self.assertEqual(done.returncode, 0, done.stderr)


if __name__ == "__main__":
    unittest.main()
