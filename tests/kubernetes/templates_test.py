"""What the chart renders for a new namespace and for one that has a cluster. It needs Helm, but no node."""
import filecmp
import http.server
import json
import os
import pathlib
import subprocess
import tempfile
import threading
import unittest
from typing import Any

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = pathlib.Path(os.environ["FLOTILLA_KUBERNETES"])
KINDS = {"v1": "ConfigMap PersistentVolumeClaim Secret Service ServiceAccount", "apps/v1": "Deployment StatefulSet",
         "batch/v1": "Job", "policy/v1": "PodDisruptionBudget", "rbac.authorization.k8s.io/v1": "Role RoleBinding",
         "networking.k8s.io/v1": "NetworkPolicy", "monitoring.coreos.com/v1": "PodMonitor",
         "cert-manager.io/v1": "Certificate Issuer"}
PEER = {"namespaceSelector": {"matchLabels": {"name": "monitoring"}}}
# They have keys such as "StatefulSet/pd".
Objects = dict[str, dict[str, Any]]


def path_of(version: str, kind: str = "") -> str:
    plural = f"{kind.lower()}s".replace("ys", "ies")
    return f"/api{'s' * ('/' in version)}/{version}" + (f"/namespaces/shop/{plural}" if kind else "")


def pages_of(objects: Objects) -> dict[str, Any]:
    """What an API server with these objects answers, by path."""
    groups = [{"name": version.split("/")[0], "versions": [{"groupVersion": version, "version": "v1"}]}
              for version in KINDS if version != "v1"]
    pages = {"/version": {"major": "1", "minor": "37", "gitVersion": "v1.37.0"}, "/api": {"versions": ["v1"]},
             "/apis": {"groups": groups}}
    for version, kinds in KINDS.items():
        pages[path_of(version)] = {"groupVersion": version, "resources": [
            {"name": path_of(version, kind).split("/")[-1], "kind": kind, "namespaced": True, "verbs": ["get", "list"]}
            for kind in kinds.split()]}
        pages |= {path_of(version, kind): {"apiVersion": version, "kind": f"{kind}List", "items": []} for kind in kinds.split()}
    return pages | {f"{path_of(one['apiVersion'], one['kind'])}/{one['metadata']['name']}": one for one in objects.values()}


def render(values: dict[str, Any], existing: Objects | None = None) -> Objects:
    pages = pages_of(existing or {})

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            page = pages.get(self.path.split("?")[0])
            self.send_response(200 if page else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(page or {}).encode())

        def log_message(self, *_: object) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server, tempfile.TemporaryDirectory() as home:
        threading.Thread(target=server.serve_forever).start()
        try:
            done = subprocess.run(
                [PROGRAMS / "helm", "template", "flotilla", ROOT / "deploy/helm/flotilla", "--namespace=shop", "--values=-",
                 "--dry-run=server", "--take-ownership", "--disable-openapi-validation",
                 f"--kube-apiserver=http://127.0.0.1:{server.server_port}"],
                input=json.dumps(values), env={"HOME": home}, capture_output=True, text=True, check=False)
        finally:
            server.shutdown()
    if done.returncode:
        raise AssertionError(done.stderr)
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in yaml.safe_load_all(done.stdout) if one}


def pod(objects: Objects, workload: str) -> dict[str, Any]:
    return objects[workload]["spec"]["template"]["spec"]


def arguments(objects: Objects, workload: str) -> list[str]:
    return pod(objects, workload)["containers"][0]["args"]


class TemplatesTest(unittest.TestCase):
    def test_a_new_cluster_has_tls_and_no_key_is_rendered(self) -> None:
        made = render({"web": {"tokensSecret": "tokens"}, "tidb": {"replicas": 1}, "users": [{"name": "ada"}]})
        self.assertNotRegex(json.dumps(made), '--insecure|PRIVATE KEY|"kind": "Secret"')
        self.assertEqual(arguments(made, "Job/flotilla-secrets"), ["certificates", "tidb"])
        self.assertIn("--initialize-sql-file=/root-password/init.sql", arguments(made, "StatefulSet/tidb"))
        mounted = {volume["secret"]["secretName"] for name in made if "template" in made[name].get("spec", {})
                   for volume in pod(made, name)["volumes"] if "secret" in volume}
        self.assertLessEqual(mounted - {"tokens"} | {"user-ada-tls"},
                             set(made["Role/flotilla-secrets"]["rules"][1]["resourceNames"]))
        weights = [int(made[name]["metadata"]["annotations"].get("helm.sh/hook-weight", 0))
                   for name in ("Role/flotilla-secrets", "Job/flotilla-secrets", "Job/flotilla-post-change",
                                "Job/flotilla-user-secrets")]
        self.assertEqual(weights, sorted(set(weights)))

    def test_a_cluster_stays_as_it_is_unless_the_values_decide(self) -> None:
        plain, secured = (render({"tls": {"enabled": enabled}}) for enabled in (False, True))
        self.assertIn("--insecure", arguments(plain, "StatefulSet/pd"))
        self.assertNotIn("Job/flotilla-secrets", plain)
        for existing in plain, secured:
            self.assertEqual(render({}, existing), existing)
            # The manual has the StatefulSets deleted for another size of volumes.
            self.assertEqual(render({}, {name: one for name, one in existing.items() if "StatefulSet" not in name}), existing)
        self.assertEqual(render({"tls": {"enabled": True}}, plain), secured)

    def test_cert_manager_replaces_the_job(self) -> None:
        made = render({"tls": {"certManager": {"enabled": True}}})
        self.assertNotIn("Job/flotilla-secrets", made)
        self.assertEqual(made["Certificate/metrics"]["spec"]["commonName"], "flotilla-metrics")

    def test_a_plain_tidb_gets_a_password_unless_it_already_runs_without(self) -> None:
        values = {"tls": {"enabled": False}, "tidb": {"replicas": 1}}
        made = render(values)
        self.assertEqual(arguments(made, "Job/flotilla-secrets"), ["tidb"])
        self.assertEqual(render(values, made), made)
        pod(made, "StatefulSet/tidb")["volumes"] = []
        self.assertNotRegex(json.dumps(render(values, made)), "tidb-root|initialize-sql-file")

    def test_monitors_get_the_role_metrics_once_its_secret_exists(self) -> None:
        def secret_with(existing: Objects) -> str:
            endpoint, = render(values, existing)["PodMonitor/flotilla-region"]["spec"]["podMetricsEndpoints"]
            return endpoint["tlsConfig"]["keySecret"]["name"]

        values = {"monitoring": {"podMonitors": True}}
        self.assertEqual(secret_with({}), "metrics-tls")
        older = json.loads(json.dumps(render(values)).replace("metrics-tls", "client-tls"))
        self.assertEqual(secret_with(older), "client-tls")
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "metrics-tls"}}
        self.assertEqual(secret_with(older | {"Secret/metrics-tls": secret}), "metrics-tls")

    def test_monitoring_gets_no_port_through_which_it_could_write(self) -> None:
        policy = {"enabled": True, "monitoring": [PEER]}
        made = render({"networkPolicy": policy})
        self.assertEqual(made["NetworkPolicy/flotilla"]["spec"]["ingress"][-1],
                         {"from": [PEER], "ports": [{"port": port} for port in (2381, 20180, 8379)]})
        plain = {"tls": {"enabled": False}}
        self.assertRaisesRegex(AssertionError, "could change the cluster", render, plain | {"networkPolicy": policy})
        render(plain | {"networkPolicy": policy | {"clients": [PEER]}})
        render(plain | {"networkPolicy": policy}, made)

    def test_the_manifests_are_generated_from_the_chart(self) -> None:
        generated = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([ROOT / "deploy/helm/make-manifests", generated], check=True,
                       env=os.environ | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"})
        for path in generated.rglob("*.yaml"):
            committed = ROOT / "deploy/kubernetes" / path.relative_to(generated)
            self.assertTrue(filecmp.cmp(path, committed, shallow=False), f"run deploy/helm/make-manifests for {committed}")
