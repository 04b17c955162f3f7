"""The chart and the manifests on a real node, under a load whose history is checked."""
import base64
import contextlib
import json
import os
import pathlib
import re
import secrets
import tarfile
import tempfile
import time
import unittest

import yaml
from node import BUILD, ROOT, Node, await_that, build_image, build_images, run

CHART = "/deploy/helm/flotilla"
PREVIOUS, PREVIOUS_COMMIT, _ = (ROOT / "tests/upgrade/releases.tsv").read_text().splitlines()[-1].split()
CURRENT = yaml.safe_load((ROOT / "deploy/helm/flotilla/Chart.yaml").read_text())["appVersion"]
COMPONENTS = yaml.safe_load((ROOT / "deploy/kubernetes/kustomization.yaml").read_text())["components"]
PROGRAMS = pathlib.Path(os.environ["FLOTILLA_KUBERNETES"])
LONGEST_DELAY_SECONDS = 2
# The delay depends on how the restarts of PD and the stores overlap, so a single round proves little.
RESTARTS = 12
PATIENCE = 600
# All pods together must fit a node of two cores.
SMALL = {"requests": {"cpu": "150m", "memory": "64Mi"}, "limits": {"memory": "1Gi"}}
VALUES = {"image": {"repository": "flotilla-test", "tag": "new"}, "pd": {"resources": SMALL}, "store": {"resources": SMALL}}

node = files = None


def setUpModule():
    global node, files
    files = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    node = Node(PROGRAMS, build_images(PROGRAMS), files)
    unittest.addModuleCleanup(node.close)
    node.await_ready()


class ClusterCase(unittest.TestCase):
    """Each test has a namespace of its own."""

    def use_namespace(self, name):
        self.namespace = name
        node.apply({"apiVersion": "v1", "kind": "Namespace",
                    "metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.addCleanup(node.run, "kubectl", "delete", "namespace", name)

    def kubectl(self, *words):
        return node.run("kubectl", "--namespace", self.namespace, *words)

    def helm(self, *words):
        return node.run("helm", "--namespace", self.namespace, *words, "--timeout", f"{PATIENCE}s")

    def install(self, values, *options, chart=CHART):
        (files / "values.json").write_text(json.dumps(VALUES | values))
        self.helm("install", "flotilla", chart, "--values", "/files/values.json", "--wait", *options)

    def upgrade(self, settings, *options):
        self.helm("upgrade", "flotilla", CHART, "--reuse-values", "--set", settings, *options)

    def cli(self, *words, pod="deploy/admin"):
        """The answer, also if it says that the cluster is not healthy."""
        done = node.attempt("kubectl", "--namespace", self.namespace, "exec", pod, "--", "flotilla", "--json", *words)
        self.assertIn(done.returncode, (0, 7), done.stdout + done.stderr)
        return json.loads(done.stdout)

    def await_health(self, members, stores):
        def is_healthy():
            status = self.cli("status")
            return status["healthy"] and (len(status["members"]), len(status["stores"])) == (members, stores)

        await_that(f"{members} members and {stores} stores are healthy", is_healthy, PATIENCE)

    def await_rollout(self, *workloads):
        for workload in workloads:
            self.kubectl("rollout", "status", workload, "--timeout", f"{PATIENCE}s")

    def create_tokens(self) -> None:
        name = f"{self.namespace}-tokens"
        run(BUILD / "bin" / "flotilla", "web", "token", "create", "alice", "--role", "admin", "--tokens", files / name)
        self.kubectl("create", "secret", "generic", "web-tokens", f"--from-file=tokens=/files/{name}")

    def secret(self, name: str, key: str) -> str:
        return base64.b64decode(json.loads(self.kubectl("get", "secret", name, "--output", "json"))["data"][key]).decode()

    def create_tls_secrets(self):
        """As the manual does."""
        folder = files / self.namespace
        hosts = (f"{name}.{self.namespace}.svc" for name in ("*", "*.pd", "*.store"))
        run(BUILD / "bin" / "flotilla", "cert", "--dir", folder, *(f"--host={host}" for host in hosts))
        there = f"/files/{self.namespace}"
        for role in "pd", "store", "admin", "web", "client":
            self.kubectl("create", "secret", "generic", f"{role}-tls", f"--from-file=ca.crt={there}/ca.pem",
                         f"--from-file=tls.crt={there}/{role}.pem", f"--from-file=tls.key={there}/{role}-key.pem")

    def render(self, kind, values):
        (files / "rendered.json").write_text(json.dumps(values))
        text = self.helm("template", CHART, "--kube-version", "1.37.0", "--values", "/files/rendered.json")
        return [one["spec"] for one in yaml.safe_load_all(text) if one and one["kind"] == kind]

    def issue(self, certificates):
        """Makes the secrets in the place of cert-manager, with only the names and usages that the chart asks for."""
        folder = files / self.namespace
        folder.mkdir()
        for spec in sorted(certificates, key=lambda spec: "isCA" not in spec):
            name = spec["secretName"]
            extensions, signer = ["basicConstraints=critical,CA:TRUE"], []
            if "isCA" not in spec:
                usages = [usage.replace(" auth", "Auth") for usage in spec["usages"] if usage.endswith(" auth")]
                hosts = [f"DNS:{one}" for one in spec.get("dnsNames", [])] + [f"IP:{one}" for one in spec.get("ipAddresses", [])]
                extensions = ["keyUsage=critical,digitalSignature", f"extendedKeyUsage={','.join(usages)}",
                              *([f"subjectAltName={','.join(hosts)}"] if hosts else [])]
                signer = ["-CA", "flotilla-ca.crt", "-CAkey", "flotilla-ca.key"]
            run("openssl", "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", f"{name}.key", cwd=folder)
            run("openssl", "req", "-x509", "-config", os.devnull, "-days", 90, "-key", f"{name}.key", "-out", f"{name}.crt",
                "-subj", f"/CN={spec['commonName']}", *signer, *(f"-addext={one}" for one in extensions), cwd=folder)
            there = f"/files/{self.namespace}"
            self.kubectl("create", "secret", "generic", name, f"--from-file=ca.crt={there}/flotilla-ca.crt",
                         f"--from-file=tls.crt={there}/{name}.crt", f"--from-file=tls.key={there}/{name}.key")

    def pod(self, name):
        return json.loads(self.kubectl("get", "pod", name, "--output", "json"))

    def start_load(self, tls):
        container = {"name": "load", "image": "flotilla-test:load",
                     "command": ["load", f"pd.{self.namespace}.svc:2379", *["/certs"] * tls],
                     "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
                     "volumeMounts": [{"name": "tls", "mountPath": "/certs"}]}
        node.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "load", "namespace": self.namespace},
                    "spec": {"restartPolicy": "Never", "containers": [container],
                             "volumes": [{"name": "tls", "secret": {"secretName": "client-tls", "optional": True}}],
                             "securityContext": {"runAsNonRoot": True, "runAsUser": 10001,
                                                 "seccompProfile": {"type": "RuntimeDefault"}}}})
        self.kubectl("wait", "pod/load", "--for", "condition=Ready", "--timeout", f"{PATIENCE}s")

    def load_lines(self):
        return [json.loads(line) for line in self.kubectl("logs", "load").splitlines() if line.startswith("{")]

    @contextlib.contextmanager
    def change(self, name, is_planned=True):
        """A planned change must cost the load no error, and little time."""
        began = time.time()
        yield
        ended = time.time()
        # A request that was delayed at the end is reported later.
        await_that("the load goes on",
                   lambda: any(line["at_ms"] / 1000 > ended + LONGEST_DELAY_SECONDS for line in self.load_lines()))
        lines = [line for line in self.load_lines() if line["at_ms"] / 1000 >= began]
        counts = [line["operations"] for line in lines if "operations" in line]
        failed = [line for line in lines if line.get("error")]
        slowest = max((line.get("seconds", 0) for line in lines), default=0)
        print(f"\n  {name}: {ended - began:.0f} s, {counts[-1] - counts[0]} operations, {len(failed)} failed, the slowest "
              f"{f'{slowest:.1f} s' if slowest else 'below 0.3 s'}", end=" ", flush=True)
        with self.subTest(name):
            self.assertGreater(counts[-1], counts[0])
            if is_planned:
                self.assertEqual(failed, [])
                self.assertLessEqual(slowest, LONGEST_DELAY_SECONDS, [line for line in lines if "seconds" in line])

    def check_history(self):
        self.kubectl("exec", "load", "--", "bash", "-c", "kill 1")
        await_that("the load has checked its history", lambda: "violations" in self.load_lines()[-1], PATIENCE)
        self.assertEqual(self.load_lines()[-1]["violations"], [])
        self.assertEqual(self.cli("region", "check", "--all")["differ"], 0)

    def add_regions(self):
        self.cli("config", "set", "schedule.merge-regions=false")
        self.cli("region", "split", *(f"history/{digit}" for digit in range(1, 10)))

    def delete_volume(self, pod):
        self.kubectl("delete", "pvc", f"data-{pod}", "--wait=false")
        self.kubectl("delete", "pod", pod, "--now")


class ChartTest(ClusterCase):
    def test_day_two_with_tls_users_encryption_and_backups(self):
        self.use_namespace("shop")
        self.create_tokens()
        self.kubectl("create", "secret", "generic", "master-key", f"--from-literal=key={secrets.token_hex(32)}")
        node.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups", "namespace": "shop"},
                    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        grant = {"right": "write", "keyspace": "orders", "prefix": "a $(NAME) $$ '/"}
        self.install({"zones": {"enabled": True}, "encryption": {"keySecret": "master-key"},
                      "web": {"tokensSecret": "web-tokens", "replicas": 1}, "networkPolicy": {"enabled": True},
                      "store": {"resources": SMALL, "options": {"region-split-keys": 2_000_000}},
                      "keyspaces": [{"name": "orders"}], "users": [{"name": "shop", "grants": [grant]}],
                      "backup": {"location": "/backups/daily", "claim": "backups", "keySecret": "master-key"}})
        self.await_health(3, 3)
        status = self.cli("status")
        self.assertEqual(status["stores"][0]["labels"], {"zone": "east", "host": "node"})
        self.assertRegex(" ".join(status["notes"]), r"share one host \(node\).*share one zone \(east\)")
        self.assertEqual({server["state"] for server in self.cli("encryption", "status")["servers"]}, {"on"})
        self.assertIn(json.dumps(grant["prefix"]), json.dumps(self.cli("user", "show", "shop")))
        self.assertIn("BEGIN CERTIFICATE", self.secret("user-shop-tls", "tls.crt"))
        self.assertIn("--memory.budget=512MiB", self.kubectl("get", "pod", "store-0", "--output", "yaml"))
        self.cli("backup", "schedule", "run", "helm")
        self.add_regions()
        self.start_load(tls=True)

        with self.change("grow"):
            self.upgrade("store.replicas=5,pd.replicas=5")
            self.await_health(5, 5)
            await_that("all stores have replicas", lambda: all(store["peers"] for store in self.cli("status")["stores"]),
                       PATIENCE)
        self.assertRaisesRegex(AssertionError, "these values would remove store-4", self.upgrade, "store.replicas=3")
        self.assertRaisesRegex(AssertionError, "this rollback would remove store-4", self.helm, "rollback", "flotilla", "1")
        self.kubectl("delete", "secret", "--selector", "owner=helm,status=pending-rollback")
        with self.change("shrink"):
            self.upgrade("store.replicas=3,pd.replicas=3,backup.location=,deleteVolumes={store-3,store-4,pd-3,pd-4}")
            self.await_health(3, 3)
        await_that("the claims are gone", lambda: not re.search(r"data-\w+-[34]", self.kubectl("get", "pvc")))
        self.assertEqual(self.cli("backup", "schedule", "list")["schedules"], [])
        for number in range(1, RESTARTS + 1):
            with self.change(f"restart everything, round {number}"):
                self.kubectl("rollout", "restart", "statefulset")
                self.await_rollout("statefulset/pd", "statefulset/store")
                self.await_health(3, 3)
        with self.change("lose a member's volume", is_planned=False):
            before = {member["id"] for member in self.cli("status")["members"]}
            self.delete_volume("pd-1")
            await_that("it has joined again", lambda: {member["id"] for member in self.cli("status")["members"]} - before,
                       PATIENCE)
            self.await_health(3, 3)
        with self.change("lose a store's volume", is_planned=False):
            lost = next(store["id"] for store in self.cli("status")["stores"] if store["address"].startswith("store-1."))
            self.delete_volume("store-1")
            declare = f"kubectl --namespace shop exec deploy/admin -- flotilla store declare-lost {lost} --yes".split()
            await_that("it has been silent for long enough", lambda: node.attempt(*declare).returncode == 0)
            self.await_health(3, 3)
        with self.change("grow again"):
            self.upgrade("store.replicas=4,pd.replicas=5", "--set-json", "deleteVolumes=[]")
            self.await_health(5, 4)
        self.check_history()

    def test_tidb_and_the_monitors_work_with_the_certificates_that_the_chart_asks_for(self):
        self.use_namespace("sql")
        values = {"tls": {"enabled": True}, "tidb": {"replicas": 2, "image": "flotilla-test:tidb", "resources": SMALL}}
        self.issue(self.render("Certificate", values | {"tls": {"enabled": True, "certManager": {"enabled": True}}}))
        self.install(values)
        self.await_health(3, 3)

        def sql(pod, statements):
            return node.run("mariadb", "--host", self.pod(pod)["status"]["podIP"], "--port", 4000, "--user", "root", "--ssl",
                            f"--password={self.secret('tidb-root', 'password')}",
                            "--skip-column-names", "--show-warnings", "test", "--execute", statements)

        self.assertRaisesRegex(AssertionError, "Access denied", node.run, "mariadb", "--host",
                               self.pod("tidb-0")["status"]["podIP"], "--port", 4000, "--user", "root", "--execute", "select 1")
        # For such a table, TiDB's servers get the numbers from one of them over its status port.
        sql("tidb-0", "create table t (n int primary key auto_increment, s char) auto_id_cache 1; insert t (s) values ('a')")
        sql("tidb-1", "insert t (s) values ('b'); alter table t add unique index (s); admin check table t")
        self.assertEqual(sql("tidb-0", "select max(n), max(s) from t"), "2\tb")
        self.assertEqual(sql("tidb-1", "select count(distinct instance) from information_schema.cluster_config"), "8")

        monitors = self.render("PodMonitor", values | {"monitoring": {"podMonitors": True}})
        self.assertEqual(len(monitors), 3)
        for monitor in monitors:
            endpoint, = monitor["podMetricsEndpoints"]
            pod = self.pod(monitor["selector"]["matchLabels"]["app"].removeprefix("flotilla-") + "-1")
            port, = (one["containerPort"] for one in pod["spec"]["containers"][0]["ports"] if one["name"] == endpoint["port"])
            address = f"{endpoint['tlsConfig']['serverName']}:{port}"
            secret = f"/files/sql/{endpoint['tlsConfig']['keySecret']['name']}"
            self.assertIn("# TYPE flotilla_", node.run(
                "curl", "--silent", "--fail", "--cacert", "/files/sql/flotilla-ca.crt", "--cert", f"{secret}.crt",
                "--key", f"{secret}.key", "--resolve", f"{address}:{pod['status']['podIP']}",
                f"{endpoint['scheme']}://{address}{endpoint['path']}"))

    def test_mistakes_are_refused_and_the_data_outlive_the_release(self):
        self.use_namespace("kept")
        four = {"store": {"replicas": 4, "storage": "50Gi", "resources": SMALL}}
        self.install(four)
        self.await_health(3, 4)
        self.cli("kv", "put", "greeting", "hello")
        certificate = self.secret("pd-tls", "tls.crt")
        self.assertRaisesRegex(AssertionError, "TLS", self.kubectl, "exec", "deploy/admin", "--", "env", "--unset=FLOTILLA_CA",
                               "--unset=FLOTILLA_CERT", "--unset=FLOTILLA_KEY", "flotilla", "kv", "get", "greeting")
        self.assertRaisesRegex(AssertionError, "would switch TLS", self.upgrade, "tls.enabled=false")
        pod = self.pod("store-3")["metadata"]["uid"]
        self.assertRaisesRegex(AssertionError, "correct store.options", self.upgrade, "store.options.mistyped=1")
        # A release stays pending if Helm is killed.
        pending = "secret", "--selector", "owner=helm,status=pending-upgrade"
        node.run("bash", "-c", f"helm --namespace kept upgrade flotilla {CHART} --reuse-values --set image.tag=missing,"
                               "image.pullPolicy=Never >/dev/null 2>&1 & echo $! >/state/helm.pid")
        await_that("the upgrade has begun", lambda: self.kubectl("get", *pending, "--output", "name"))
        node.run("pkill", "-KILL", "--pidfile", "/state/helm.pid")
        self.kubectl("delete", *pending)
        # The manual's way to another size of volumes restarts no pod.
        self.kubectl("delete", "statefulset", "store", "--cascade=orphan")
        self.upgrade("store.storage=60Gi")
        self.assertEqual(self.pod("store-3")["metadata"]["uid"], pod)

        self.helm("uninstall", "flotilla", "--wait", "--cascade", "foreground")
        self.assertRaisesRegex(AssertionError, "no pod would use the claim data-store-3", self.install, {})
        self.install(four)
        self.await_health(3, 4)
        self.assertEqual(self.cli("kv", "get", "greeting")["value"], "hello")
        self.assertEqual(self.secret("pd-tls", "tls.crt"), certificate)

    def test_an_upgrade_from_the_previous_chart_holds_the_version_until_it_is_told(self):
        with tarfile.open(run(ROOT / "tests/upgrade/programs", PREVIOUS).splitlines()[-1]) as archive:
            archive.extractall(files / "released")
        build_image("flotilla-test:old", "FROM flotilla-test:new\nCOPY flotilla* /usr/bin/\n",
                    {path.name: path for path in (files / "released" / "bin").iterdir()})
        node.load_images("flotilla-test:old")
        run("git", "archive", "--output", files / "previous.tgz", f"{PREVIOUS_COMMIT}:deploy/helm", "flotilla", cwd=ROOT)
        self.use_namespace("flotilla")
        self.install({"image": VALUES["image"] | {"tag": "old"}}, chart="/files/previous.tgz")
        await_that("it has the version of its release", lambda: self.cli("status")["cluster_version"] == PREVIOUS)
        self.add_regions()
        self.start_load(tls=False)
        with self.change("upgrade"):
            # The new chart's defaults apply, and the cluster stays without TLS.
            self.helm("upgrade", "flotilla", CHART, "--reset-then-reuse-values", "--set", "image.tag=new", "--wait")
            self.await_health(3, 3)
        status = self.cli("status")
        self.assertEqual({server["release"] for server in status["members"] + status["stores"]}, {CURRENT})
        self.assertEqual(self.cli("upgrade", "check")["way_back"], {"possible": True, "reasons": [], "release": PREVIOUS})
        with self.change("raise the version"):
            self.upgrade(f"clusterVersion={CURRENT}")
        self.assertEqual(self.cli("status")["cluster_version"], CURRENT)
        self.check_history()


class ManifestsTest(ClusterCase):
    def apply(self, *components: str) -> None:
        small = [{"op": "replace", "path": "/spec/template/spec/containers/0/resources/requests", "value": SMALL["requests"]}]
        (files / self.namespace).mkdir(exist_ok=True)
        (files / self.namespace / "kustomization.yaml").write_text(json.dumps({
            "namespace": self.namespace,
            "resources": [f"../../deploy/kubernetes/{name}.yaml" for name in ("admin", "pd", "store", "web")],
            "components": [f"../../deploy/kubernetes/{name}" for name in components],
            "images": [{"name": "flotilla", "newName": "flotilla-test", "newTag": "new"}],
            "patches": [{"target": {"kind": "StatefulSet"}, "patch": json.dumps(small)}]}))
        node.run("kubectl", "apply", "--filename", "-",
                 stdin=node.run("kubectl", "kustomize", "--load-restrictor", "LoadRestrictionsNone", f"/files/{self.namespace}"))

    def test_they_make_their_own_certificates(self) -> None:
        self.use_namespace("own")
        self.apply(*COMPONENTS)
        self.await_rollout("statefulset/pd", "statefulset/store", "deploy/admin")
        self.await_health(3, 3)
        self.assertNotIn("--insecure", self.kubectl("get", "statefulset", "--output", "yaml"))

    def test_a_cluster_without_tls_refuses_them(self) -> None:
        self.use_namespace("older")
        self.apply()
        self.assertRaisesRegex(AssertionError, "field is immutable", self.apply, *COMPONENTS)
        self.assertNotIn("FLOTILLA_CA", self.kubectl("get", "statefulset,deployment", "--output", "yaml"))

    def test_they_run_with_given_certificates_in_another_namespace(self):
        self.use_namespace("plain")
        self.create_tokens()
        self.create_tls_secrets()
        self.apply("tls")
        self.await_rollout("statefulset/pd", "statefulset/store", "deploy/web", "deploy/admin")
        self.await_health(3, 3)
        self.assertTrue(self.cli("status", pod="pd-0")["healthy"])
        self.assertIn("ok", self.kubectl("exec", "deploy/admin", "--", "curl", "--silent", "--cacert", "/certs/ca.crt",
                                         "https://web.plain.svc:8379/health"))

    def test_the_parts_that_need_other_software_render_and_wrong_values_are_refused(self):
        self.use_namespace("parts")
        settings = ("tls.enabled=true,tls.certManager.enabled=true,tidb.replicas=1,monitoring.podMonitors=true,"
                    "users[0].name=shop,spread=required")
        objects = [one for one in yaml.safe_load_all(self.helm("template", CHART, "--kube-version", "1.37.0", "--set", settings,
                                                               "--set-file", "monitoring.rules=/deploy/monitoring/rules.yml"))
                   if one]
        custom = [one for one in objects if one["apiVersion"].split("/")[0] in ("cert-manager.io", "monitoring.coreos.com")]
        built_in = {"apiVersion": "v1", "kind": "List", "items": [one for one in objects if one not in custom]}
        node.run("kubectl", "--namespace", "parts", "create", "--dry-run=server", "--warnings-as-errors", "--filename", "-",
                 stdin=json.dumps(built_in))
        pods = [one["spec"]["template"]["spec"] for one in objects if "template" in one.get("spec", {})]
        mounted = {volume["secret"]["secretName"] for pod in pods for volume in pod["volumes"] if "secret" in volume}
        issued = {one["spec"]["secretName"] for one in custom if one["kind"] == "Certificate"}
        self.assertEqual(issued, mounted - {"tidb-root"} | {"flotilla-ca", "client-tls", "metrics-tls", "user-shop-tls"})
        self.assertEqual([one["spec"] for one in custom if one["kind"] == "PrometheusRule"],
                         [yaml.safe_load((ROOT / "deploy/monitoring/rules.yml").read_text())])
        for wrong, message in (("pd.replicas=4", "one of 3, 5"), ("stores.replicas=4", "stores"),
                               ("users[0].name=a,tls.enabled=false", "need tls.enabled"),
                               ("store.resources.limits.memory=1.5Gi", "whole number"),
                               ("deleteVolumes={store-2}", "store.replicas keeps"),
                               ("backup.location=/tmp/x", "backup.claim")):
            self.assertIn(message, node.attempt("helm", "template", CHART, "--kube-version", "1.37.0", "--set", wrong).stderr)
