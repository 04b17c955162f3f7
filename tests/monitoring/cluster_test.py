#!/usr/bin/env python3
"""Dashboards, alerts and status pages against a cluster that runs and is used.

usage: cluster_test.py BIN     the folder with flotilla, flotilla-pd and flotilla-store

Prometheus watches the cluster by deploy/monitoring's own configuration, every second and with static addresses.
"""
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
MONITORING = ROOT / "deploy" / "monitoring"
CONSOLE_LIBRARIES = "/usr/share/doc/prometheus/examples/console_libraries"  # Of Debian's package.
PATIENCE = 60
# That the machine has little room left, or is slow, is no fault of the cluster's.
NOT_OURS = {"FlotillaDiskFilling", "FlotillaDiskSlow", "FlotillaCommandsSlow"}


def free_ports():
    """The base of a block of ports, below those of outgoing connections."""
    for base in range(25_000, 32_000, 300):
        with contextlib.ExitStack() as stack:
            try:
                for offset in (0, 100, 101, 102, 103, 201, 202, 203, 251, 299):
                    taken = stack.enter_context(socket.socket())
                    taken.bind(("127.0.0.1", base + offset))
                return base
            except OSError:
                continue
    raise RuntimeError("no free block of ports")


def await_that(condition):
    """What `condition` says in the end."""
    deadline = time.monotonic() + PATIENCE
    while not (said := condition()) and time.monotonic() < deadline:
        time.sleep(0.2)
    return said


class Cluster:
    """Three stores, a PD member and the web server, with TLS, a client that writes and reads, and Prometheus."""

    def __init__(self, programs):
        self.flotilla = str(programs / "flotilla")
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="flotilla-monitoring-"))
        base = free_ports()
        self.pd, self.prometheus = f"127.0.0.1:{base}", f"127.0.0.1:{base + 299}"
        self.pd_status = f"127.0.0.1:{base + 251}"
        self.stores = [f"127.0.0.1:{base + 200 + i}" for i in (1, 2, 3)]
        self.web = f"127.0.0.1:{base + 100}"
        self.port_base = base
        self.certs = self.folder / "certs"
        self.environment = None
        self.tls = None
        self.running = []

    def start(self):
        self.run("cert", "--dir", str(self.certs))
        ca, cert, key = (str(self.certs / name) for name in ("ca.pem", "admin.pem", "admin-key.pem"))
        self.environment = os.environ | {"FLOTILLA_CA": ca, "FLOTILLA_CERT": cert, "FLOTILLA_KEY": key}
        self.tls = ssl.create_default_context(cafile=ca)
        self.tls.load_cert_chain(cert, key)
        # So low that some requests are slow.
        self.run("up", "--data", str(self.folder / "data"), "--stores", "3", "--pds", "1", "--port-base",
                 str(self.port_base), "--certs", str(self.certs), "--detach", "--store-flag=--log.slow-requests=1ms")
        self.run("region", "split", "bench", "m")
        self.run("feed", "create", "indexer")
        self.run("backup", "schedule", "set", str(self.folder / "backups"))
        self.spawn(self.flotilla, "--pd", self.pd, "bench", "--workload", "mixed", "--keys", "5000", "--rate", "400",
                   "--duration", "10m")
        self.watch()
        if not await_that(self.is_watched):
            raise RuntimeError((self.folder / "prometheus.log").read_text())

    def run(self, *arguments):
        made = subprocess.run([self.flotilla, "--pd", self.pd, *arguments], capture_output=True, text=True, check=False,
                              env=self.environment)
        if made.returncode != 0:
            raise RuntimeError(f"flotilla {' '.join(arguments)}: {made.stdout}{made.stderr}")
        return made.stdout

    def spawn(self, *command):
        with open(self.folder / f"{pathlib.Path(command[0]).name}.log", "wb") as log:
            self.running.append(subprocess.Popen(command, stdout=log, stderr=log, env=self.environment))

    def watch(self):
        shutil.copy(MONITORING / "rules.yml", self.folder)
        token = self.run("web", "token", "create", "prometheus", "--role", "read", f"--tokens={self.folder}/data/web/tokens")
        (self.folder / "prometheus-token").write_text(token)
        addresses = {"20180": self.stores, "2381": [self.pd_status], "8379": [self.web]}
        files = {"ca_file": "ca.pem", "cert_file": "client.pem", "key_file": "client-key.pem"}
        tls = json.dumps({option: str(self.certs / name) for option, name in files.items()})
        text = re.sub(r"dns_sd_configs:\n +- names: .*\n +type: A\n +port: (\d+)",
                      lambda port: f"static_configs: [{{targets: {json.dumps(addresses[port.group(1)])}}}]\n"
                                   f"    scheme: {'http' if port.group(1) == '8379' else 'https'}\n    tls_config: {tls}",
                      (MONITORING / "prometheus.yml").read_text().replace(" /web/", f" {self.folder}/"))
        (self.folder / "prometheus.yml").write_text(re.sub(r"interval: \d+s", "interval: 1s", text))
        self.spawn("prometheus", f"--config.file={self.folder}/prometheus.yml",
                   f"--storage.tsdb.path={self.folder}/tsdb", f"--web.listen-address={self.prometheus}",
                   f"--web.console.templates={MONITORING}/consoles", f"--web.console.libraries={CONSOLE_LIBRARIES}",
                   "--log.level=warn")

    def ask(self, address, path, body=None, method=None):
        """(status, text)"""
        scheme = "http" if address == self.prometheus else "https"
        request = urllib.request.Request(f"{scheme}://{address}{path}", data=body, method=method)
        try:
            with urllib.request.urlopen(request, timeout=10, context=self.tls) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def is_watched(self):
        """Three stores, asked for themselves and for their regions, PD and the web server."""
        with contextlib.suppress(OSError):  # Prometheus is about to start; it listens before it answers queries.
            return self.ask(self.prometheus, "/-/ready")[0] == 200 and len(self.query("up == 1")) == 8
        return False

    def query(self, expression):
        """The values, without those that are none."""
        status, text = self.ask(self.prometheus, "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        if status != 200:
            raise RuntimeError(f"{expression}: {text}")
        return [sample["value"][1] for sample in json.loads(text)["data"]["result"] if sample["value"][1] != "NaN"]

    def stop(self):
        for process in self.running:
            process.kill()
            process.wait()
        subprocess.run([self.flotilla, "down", "--data", str(self.folder / "data")], capture_output=True, check=False)
        shutil.rmtree(self.folder)


class ClusterTest(unittest.TestCase):
    programs = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(cls.programs)
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()

    def ask(self, *request):
        return self.cluster.ask(*request)

    def get_json(self, address, path):
        status, text = self.ask(address, path)
        self.assertEqual(status, 200, f"{address}{path}: {text}")
        return json.loads(text)

    def led_region(self):
        """The page of a region, from the store that leads it; of one that clients write to."""
        for store in self.cluster.stores:
            for region in self.get_json(store, "/debug/regions"):
                if region["leader_peer_id"] == region["peer_id"]:
                    shown = self.get_json(store, f"/debug/region/{region['id']}")
                    if shown["traffic"]["written_keys"] > 0:
                        return shown
        return None

    def await_led_region(self):
        shown = await_that(self.led_region)
        self.assertIsNotNone(shown)
        return shown

    # --- Dashboards and alerts ------------------------------------------------------------------------------------

    def queries(self, region):
        """(dashboard, panel, expression) of each, with a value for every variable."""
        for path in sorted(MONITORING.glob("grafana/dashboards/*.json")):
            for panel in json.loads(path.read_text())["panels"]:
                for target in panel.get("targets", []):
                    expression = target["expr"].replace("$__rate_interval", "10s").replace("$instance", ".*")
                    yield path.stem, panel["title"], expression.replace("$region", region)

    def await_data(self, queries):
        """Of each; an expression is the last thing in its query."""
        empty = list(queries)

        def all_have_data():
            empty[:] = [query for query in empty if not self.cluster.query(query[-1])]
            return not empty

        self.assertTrue(await_that(all_have_data), "\n".join(map(str, empty)))

    def test_every_panel_has_data(self):
        self.await_data(self.queries(str(self.await_led_region()["id"])))

    def test_prometheus_shows_the_overview_without_grafana(self):
        status, page = self.ask(self.cluster.prometheus, "/consoles/index.html")
        self.assertEqual(status, 200, page)
        for script in ("rickshaw/rickshaw.min.js", "js/prom_console.js"):
            self.assertIn(f'src="/classic/static/{script}"', page)
            self.assertEqual(self.ask(self.cluster.prometheus, f"/classic/static/{script}")[0], 200, script)
        rows = json.loads(re.search(r"^const rows = (.*?);$", page, re.DOTALL | re.MULTILINE)[1])
        shown = [panel for row in rows for panel in row["panel"]]
        grafana = json.loads((MONITORING / "grafana/dashboards/flotilla-overview.json").read_text())["panels"]
        self.assertEqual([panel["title"] for panel in shown],
                         [panel["title"] for panel in grafana if panel["type"] != "row"])
        self.await_data((panel["title"], query) for panel in shown for _, query in panel["queries"])

    def test_every_metric_that_is_named_is_exported(self):
        texts = [path.read_text() for path in MONITORING.glob("grafana/dashboards/*.json")]
        texts.append((MONITORING / "rules.yml").read_text())
        named = {name for text in texts for name in re.findall(r"\b(?:flotilla|process)_\w+", text)}
        exported = set()
        for address in (*self.cluster.stores, self.cluster.pd_status):
            exported.update(re.findall(r"^(\w+)", self.ask(address, "/metrics")[1], re.MULTILINE))
        for store in self.cluster.stores:
            exported.update(re.findall(r"^(\w+)", self.ask(store, "/metrics/regions")[1], re.MULTILINE))
        exported.update(name for name in named if self.cluster.query(f'{name}{{job="flotilla-web"}}'))
        self.assertGreater(len(named), 50)
        self.assertEqual(named - exported, set())

    def test_pd_makes_a_scheduled_backup_with_its_own_certificate(self):
        def last_run():
            return json.loads(self.cluster.run("backup", "schedule", "list", "--json"))["schedules"][0]["last_run"]

        self.assertEqual(await_that(last_run)["error"], "")
        self.assertTrue(await_that(lambda: self.cluster.query("flotilla_pd_backup_age_seconds")))
        self.assertIn("last backup", self.cluster.run("status"))

    def test_no_alert_is_pending_on_a_healthy_cluster(self):
        def alerts():
            found = json.loads(self.ask(self.cluster.prometheus, "/api/v1/alerts")[1])["data"]["alerts"]
            return {alert["labels"]["alertname"] for alert in found} - NOT_OURS

        # What the start has left goes by.
        self.assertTrue(await_that(lambda: not alerts()), alerts())

    # --- Status pages of stores -----------------------------------------------------------------------------------

    def test_a_store_is_healthy_and_ready(self):
        for store in self.cluster.stores:
            self.assertEqual(self.get_json(store, "/health"), {"health": "serving"})
            self.assertTrue(await_that(lambda address=store: self.ask(address, "/ready")[0] == 200),
                            self.ask(store, "/ready"))
            self.assertTrue(self.get_json(store, "/status")["serving"])
            self.assertEqual(self.get_json(store, "/config")["storage"]["api-version"], 2)

    def test_a_region_shows_its_raft_group(self):
        shown = self.await_led_region()
        self.assertEqual(shown["raft"]["role"], "leader")
        self.assertGreaterEqual(len(shown["raft"]["progress"]), 3)
        self.assertGreaterEqual(shown["raft"]["last_index"], shown["raft"]["applied_index"])
        self.assertIn("pending_proposals", shown["queues"])
        self.assertEqual(self.ask(self.cluster.stores[0], "/debug/region/987654")[0], 404)

    def test_the_log_level_changes_at_run_time(self):
        for address, path in ((self.cluster.stores[0], "/log-level"), (self.cluster.pd_status, "/pd/api/v1/admin/log")):
            self.assertEqual(self.get_json(address, path), {"log_level": "info"})
            status, text = self.ask(address, path, b'"debug"', "POST")
            self.assertEqual((status, json.loads(text)), (200, {"log_level": "debug"}))
            status, text = self.ask(address, path, b'{"log_level": "loud"}', "PUT")
            self.assertEqual(status, 400)
            self.assertIn("unknown log level 'loud'", text)
            self.assertEqual(self.ask(address, path, b"info", "PUT")[0], 200)

    def test_slow_writes_are_logged_with_their_time_by_stage(self):
        line = re.compile(r"slow: region \d+: a write took [\d.]+ s: [\d.]+ s until it was proposed, "
                          r"[\d.]+ s until it was committed, [\d.]+ s until it was applied")
        logs = [self.cluster.folder / "data" / "logs" / f"store-{i}.log" for i in (1, 2, 3)]
        self.assertTrue(await_that(lambda: any(line.search(log.read_text()) for log in logs)))

    # --- PD's API, in the forms of its tools ----------------------------------------------------------------------

    def test_pd_shows_members_and_stores(self):
        pd = self.cluster.pd_status
        members = self.get_json(pd, "/pd/api/v1/members")
        self.assertEqual(members["leader"], members["members"][0])
        self.assertEqual(members["leader"]["client_urls"], [f"https://{self.cluster.pd}"])
        self.assertEqual([one["health"] for one in self.get_json(pd, "/pd/api/v1/health")], [True])
        self.assertTrue(self.get_json(pd, "/ready")["ready"])
        stores = self.get_json(pd, "/pd/api/v1/stores")
        self.assertEqual(stores["count"], 3)
        for store in stores["stores"]:
            self.assertEqual(store["store"]["state_name"], "Up")
            self.assertRegex(store["status"]["capacity"], r"^[\d.]+[KMGTP]iB$")
            self.assertRegex(store["status"]["last_heartbeat_ts"], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$")
            self.assertRegex(store["status"]["uptime"], r"^\d+h\d+m\d+s$")
            self.assertEqual(self.get_json(pd, f"/pd/api/v1/store/{store['store']['id']}")["store"]["id"],
                             store["store"]["id"])

    def test_pd_finds_regions_by_id_and_key(self):
        pd = self.cluster.pd_status
        regions = self.get_json(pd, "/pd/api/v1/regions")
        self.assertEqual(regions["count"], len(regions["regions"]))
        self.assertEqual(self.get_json(pd, "/pd/api/v1/regions/count")["count"], regions["count"])
        for region in regions["regions"]:
            self.assertEqual(self.get_json(pd, f"/pd/api/v1/region/id/{region['id']}")["id"], region["id"])
            key = bytes.fromhex(region["start_key"])
            quoted = urllib.parse.quote_plus(key)
            self.assertEqual(self.get_json(pd, f"/pd/api/v1/region/key/{quoted}")["id"], region["id"], quoted)
            self.assertEqual(self.get_json(pd, f"/pd/api/v1/region/key/{key.hex()}?format=hex")["id"], region["id"])
            first = self.get_json(pd, f"/pd/api/v1/regions/key?key={quoted}&limit=1")
            self.assertEqual([one["id"] for one in first["regions"]], [region["id"]])
        self.assertIsNone(self.get_json(pd, "/pd/api/v1/region/id/987654"))

    def test_pd_shows_what_it_schedules(self):
        pd = self.cluster.pd_status
        self.assertIn("balance-leader-scheduler", self.get_json(pd, "/pd/api/v1/schedulers"))
        config = self.get_json(pd, "/pd/api/v1/config")
        self.assertEqual(config["replication"]["max-replicas"], 3)
        self.assertEqual(config["schedule"], self.get_json(pd, "/pd/api/v1/config/schedule"))
        self.assertIsInstance(self.get_json(pd, "/pd/api/v1/operators"), list)
        records = self.get_json(pd, "/pd/api/v1/operators/records")
        self.assertIn("SUCCESS", [record["status"] for record in records])
        self.assertTrue(all(record["purpose"] for record in records))


if __name__ == "__main__":
    ClusterTest.programs = pathlib.Path(sys.argv.pop(1))
    unittest.main()
