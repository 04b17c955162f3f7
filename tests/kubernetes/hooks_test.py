#!/usr/bin/env python3
"""The chart's hook against a real cluster, with a script in place of Kubernetes."""
import json
import os
import pathlib
import re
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
echo '{"spec": {"replicas": 4}, "status": {"replicas": 4, "updatedReplicas": 4, "readyReplicas": 4}}' >"$2"
printf 200
"""


class HookCase(unittest.TestCase):
    stores = pds = 1

    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster(stores=self.stores, pds=self.pds))
        self.folder = self.cluster.directory / "programs"
        self.folder.mkdir()
        (self.folder / "requests").touch()
        flotilla = f'#!/bin/sh\nFLOTILLA_PD=127.0.0.1:{self.cluster.base} exec "{os.environ["FLOTILLA_BIN"]}/flotilla" "$@"\n'
        for name, text in ("curl", CURL), ("flotilla", flotilla):
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o755)

    def run_hook(self, pd=4, store=4, keyspaces=(), arguments=(), delete=None, step="pre"):
        settings = {"replicas": {"pd": pd, "store": store}, "keyspaces": keyspaces, "deleteVolumes": delete,
                    "clusterVersion": "", "users": [], "backup": {"location": ""},
                    "arguments": {"pd": [], "store": ["--log.format=json"], **dict(arguments)}}
        variables = {"PATH": f"{self.folder}:{os.environ['FLOTILLA_BIN']}:{os.environ['PATH']}", "NAMESPACE": "shop",
                     "SETTINGS": json.dumps(settings), "TMPDIR": str(self.folder)}
        return subprocess.run(["bash", HOOK, step], env=variables, capture_output=True, text=True, timeout=harness.PATIENCE,
                              check=False)

    def assert_refused(self, done, message):
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(message, done.stderr)
        self.assertNotRegex((self.folder / "requests").read_text(), "DELETE|PATCH")


class ShrinkTest(HookCase):
    stores, pds = 4, 3

    def test_named_servers_are_removed_and_their_volumes_deleted_after_helm_has_scaled(self):
        store, member = self.cluster.stores[-1], self.cluster.servers["pd-3"]
        addresses = "".join(f"s/{one.address}/store-{i}.shop.svc:20160/;" for i, one in enumerate(self.cluster.stores))
        wrapper = self.folder / "flotilla"
        wrapper.write_text(f"#!/bin/bash\nset -o pipefail\n{wrapper.read_text().splitlines()[1]} | sed '{addresses}'\n")
        values = {"pd": 3, "store": 3, "delete": ["store-3", "pd-3"]}
        self.assert_refused(self.run_hook(step="post", **values), "store-3 is still in the cluster")
        for step in "pre", "pre", "post":
            self.assertNotIn("DELETE", (self.folder / "requests").read_text())
            done = self.run_hook(step=step, **values)
            self.assertEqual(done.returncode, 0, done.stderr)
        changes = re.findall(r"--request (?!GET)(\w+) .*/(.*)", (self.folder / "requests").read_text())
        self.assertEqual(changes, [("DELETE", "data-store-3"), ("DELETE", "data-pd-3")])

        # Kubernetes restarts their containers until Helm has scaled down.
        for server, options in (store, []), (member, [f"--join={self.cluster.pds[0].address}"]):
            server.stop()
            again = subprocess.run([*server.command, *options], capture_output=True, text=True, timeout=harness.PATIENCE,
                                   check=False)
            self.assertIn("removed", again.stderr)
        self.assertEqual(len(self.cluster.cli("store", "list")["stores"]), 3)
        self.assertEqual(len(self.cluster.cli("pd", "member", "list")["members"]), 2)


class HookTest(HookCase):
    def test_a_lower_number_alone_removes_nothing(self):
        self.assert_refused(self.run_hook(pd=3), "deleteVolumes={pd-3}")
        self.assert_refused(self.run_hook(store=2, delete=["store-3"]), "deleteVolumes={store-3,store-2}")
        self.assert_refused(self.run_hook(pd=3, store=3, delete=["store-3"]), "deleteVolumes={store-3,pd-3}")

    def test_a_rollback_removes_nothing_whatever_its_values_allowed(self):
        self.assert_refused(self.run_hook(pd=3, delete=["pd-3"], step="rollback"), "this rollback would remove pd-3")
        self.assertEqual(self.run_hook(store=5, step="rollback").returncode, 0)

    def test_a_volume_stays_if_the_server_on_it_is_not_known(self):
        self.assert_refused(self.run_hook(store=3, delete=["store-3"]),
                            f"{self.cluster.stores[0].address} may run in the pod store-3")

    def test_an_option_that_a_server_would_refuse_changes_nothing(self):
        for role in "pd", "store":
            self.assert_refused(self.run_hook(arguments={role: ["--log.fromat=json"]}), "log.fromat")
            self.assert_refused(self.run_hook(arguments={role: ["--log.format=xml"]}), f"correct {role}.options")

    def test_values_that_would_switch_tls_change_nothing(self) -> None:
        (self.folder / "curl").write_text(CURL.replace('"replicas": 4}', '"replicas": 4, "template": "FLOTILLA_CA"}', 1))
        self.assert_refused(self.run_hook(), "--set tls.enabled=true")

    def test_a_keyspace_cannot_change_its_kind(self):
        self.cluster.cli("keyspace", "create", "events", "--partitioning", "hash")
        self.assert_refused(self.run_hook(store=3, delete=["store-3"], keyspaces=[{"name": "events", "partitioning": "range"}]),
                            "keyspace events exists with partitioning=hash")
        done = self.run_hook(keyspaces=[{"name": "events", "partitioning": "hash", "history": False}, {"name": "DEFAULT"},
                                        {"name": "new", "history": True}])
        self.assertEqual(done.returncode, 0, done.stderr)


if __name__ == "__main__":
    unittest.main()
