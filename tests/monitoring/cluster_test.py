#!/usr/bin/env python3
"""Dashboards, alerts and status pages against a cluster that runs and is used.

usage: cluster_test.py BIN     the folder with flotilla, flotilla-pd and flotilla-store

Prometheus watches the cluster by deploy/monitoring's own configuration, every second and with static addresses.
"""
import json
import pathlib
import re
import shutil
import ssl
import subprocess
import sys
import unittest
import urllib.error
import urllib.parse
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import ROOT, Cluster, CommandError, await_that, main  # noqa: E402

MONITORING = ROOT / "deploy" / "monitoring"
CONSOLE_LIBRARIES = "/usr/share/doc/prometheus/examples/console_libraries"  # Of Debian's package.
# That the machine has little room left, or is slow, is no fault of the cluster's.
NOT_OURS = {"FlotillaDiskFilling", "FlotillaDiskSlow", "FlotillaCommandsSlow"}


class WatchedCluster(Cluster):
    """Three stores, a PD member and the web server, with TLS, a client that writes and reads, and Prometheus."""

    def __init__(self, programs):
        # The limit is so low that some requests are slow.
        super().__init__(stores=3, tls=True, web=True, flags=["--store-flag=--log.slow-requests=1ms"], programs=programs)

    def prepare(self):
        self.pd_status, *self.store_statuses = (f"127.0.0.1:{server.status_port}" for server in self.pds + self.stores)
        self.web, self.prometheus = f"127.0.0.1:{self.base + 100}", f"127.0.0.1:{self.base + self.SPARE_PORTS[0]}"
        self.tls = ssl.create_default_context(cafile=self.certs / "ca.pem")
        self.tls.load_cert_chain(self.certs / "admin.pem", self.certs / "admin-key.pem")
        # Tests compare several answers about the same region, so it must not merge in between.
        self.run("config", "set", "schedule.merge-regions=false")
        self.run("region", "split", "bench", "m")
        self.run("feed", "create", "indexer")
        self.run("backup", "schedule", "set", self.directory / "backups")
        self.spawn("bench", "--workload", "mixed", "--keys", "5000", "--rate", "400", "--duration", "10m",
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.watch()
        await_that(lambda: f"Prometheus watches all servers:\n{(self.directory / 'prometheus.log').read_text()}",
                   self.is_watched, despite=(OSError,))

    def watch(self):
        shutil.copy(MONITORING / "rules.yml", self.directory)
        token = self.run("web", "token", "create", "prometheus", "--role", "metrics", "--tokens", self.data / "web/tokens")
        (self.directory / "prometheus-token").write_text(token.stdout)
        addresses = {"20180": self.store_statuses, "2381": [self.pd_status], "8379": [self.web]}
        files = {"ca_file": "ca.pem", "cert_file": "metrics.pem", "key_file": "metrics-key.pem"}
        tls = json.dumps({option: str(self.certs / name) for option, name in files.items()})
        text = re.sub(r"dns_sd_configs:\n +- names: .*\n +type: A\n +port: (\d+)",
                      lambda port: f"static_configs: [{{targets: {json.dumps(addresses[port.group(1)])}}}]\n"
                                   f"    scheme: {'http' if port.group(1) == '8379' else 'https'}\n    tls_config: {tls}",
                      (MONITORING / "prometheus.yml").read_text().replace(" /web/", f" {self.directory}/"))
        (self.directory / "prometheus.yml").write_text(re.sub(r"interval: \d+s", "interval: 1s", text))
        with (self.directory / "prometheus.log").open("wb") as log:
            self.spawn_program("prometheus", f"--config.file={self.directory}/prometheus.yml",
                               f"--storage.tsdb.path={self.directory}/tsdb", f"--web.listen-address={self.prometheus}",
                               f"--web.console.templates={MONITORING}/consoles", f"--web.console.libraries={CONSOLE_LIBRARIES}",
                               "--log.level=warn", stdout=log, stderr=log)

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
        # Prometheus listens before it answers queries.
        return self.ask(self.prometheus, "/-/ready")[0] == 200 and len(self.query("up == 1")) == 8

    def query(self, expression):
        """The values, without those that are none."""
        status, text = self.ask(self.prometheus, "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        if status != 200:
            raise RuntimeError(f"{expression}: {text}")
        return [sample["value"][1] for sample in json.loads(text)["data"]["result"] if sample["value"][1] != "NaN"]


class ClusterTest(unittest.TestCase):
    programs = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(WatchedCluster(cls.programs))

    def ask(self, *request):
        return self.cluster.ask(*request)

    def get_json(self, address, path):
        status, text = self.ask(address, path)
        self.assertEqual(status, 200, f"{address}{path}: {text}")
        return json.loads(text)

    def led_region(self):
        """The page of a region, from the store that leads it; of one that clients write to."""
        for store in self.cluster.store_statuses:
            for region in self.get_json(store, "/debug/regions"):
                if region["leader_peer_id"] == region["peer_id"]:
                    shown = self.get_json(store, f"/debug/region/{region['id']}")
                    # The leadership may have moved since the list was made.
                    if shown["raft"]["role"] == "leader" and shown["traffic"]["written_keys"] > 0:
                        return shown
        return None

    def await_led_region(self):
        return await_that("a leader reports writes", self.led_region)

    def test_the_certificate_of_prometheus_reaches_no_keys(self):
        certs = self.cluster.certs
        for words in ("kv", "get", "bench"), ("kv", "put", "bench", "changed"), ("region", "list"):
            refused = self.cluster.run("--tls-cert", certs / "metrics.pem", "--tls-key", certs / "metrics-key.pem", *words,
                                       code=None)
            self.assertIn('which the certificate of "flotilla-metrics" does not have', refused.stderr)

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

        await_that(lambda: "\n".join(["these have data:", *map(str, empty)]), all_have_data)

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
        for address in (*self.cluster.store_statuses, self.cluster.pd_status):
            exported.update(re.findall(r"^(\w+)", self.ask(address, "/metrics")[1], re.MULTILINE))
        for store in self.cluster.store_statuses:
            exported.update(re.findall(r"^(\w+)", self.ask(store, "/metrics/regions")[1], re.MULTILINE))
        exported.update(name for name in named if self.cluster.query(f'{name}{{job="flotilla-web"}}'))
        self.assertGreater(len(named), 50)
        self.assertEqual(named - exported, set())

    def test_pd_makes_a_scheduled_backup_with_its_own_certificate(self):
        def last_run():
            return self.cluster.cli("backup", "schedule", "list")["schedules"][0]["last_run"]

        self.assertEqual(await_that("the schedule runs", last_run)["error"], "")
        await_that("PD exports the age of the backup", lambda: self.cluster.query("flotilla_pd_backup_age_seconds"))
        # On a busy machine, the cluster can be unhealthy for a moment.
        status = await_that("the cluster is healthy", lambda: self.cluster.run("status"), despite=(CommandError,))
        self.assertIn("last backup", status.stdout)

    def test_no_alert_is_pending_on_a_healthy_cluster(self):
        def alerts():
            found = json.loads(self.ask(self.cluster.prometheus, "/api/v1/alerts")[1])["data"]["alerts"]
            return {alert["labels"]["alertname"] for alert in found} - NOT_OURS

        # What the start has left goes by.
        await_that(lambda: f"the end of {alerts()}", lambda: not alerts())

    # --- Status pages of stores -----------------------------------------------------------------------------------

    def test_a_store_is_healthy_and_ready(self):
        for store in self.cluster.store_statuses:
            self.assertEqual(self.get_json(store, "/health"), {"health": "serving"})
            await_that(lambda: f"it is ready: {self.ask(store, '/ready')}", lambda: self.ask(store, "/ready")[0] == 200)
            self.assertTrue(self.get_json(store, "/status")["serving"])
            self.assertEqual(self.get_json(store, "/config")["storage"]["api-version"], 2)

    def test_a_region_shows_its_raft_group(self):
        shown = self.await_led_region()
        self.assertEqual(shown["raft"]["role"], "leader")
        self.assertGreaterEqual(len(shown["raft"]["progress"]), 3)
        self.assertGreaterEqual(shown["raft"]["last_index"], shown["raft"]["applied_index"])
        self.assertIn("pending_proposals", shown["queues"])
        self.assertEqual(self.ask(self.cluster.store_statuses[0], "/debug/region/987654")[0], 404)

    def test_the_log_level_changes_at_run_time(self):
        for address, path in ((self.cluster.store_statuses[0], "/log-level"), (self.cluster.pd_status, "/pd/api/v1/admin/log")):
            self.assertEqual(self.get_json(address, path), {"log_level": "info"})
            status, text = self.ask(address, path, b'"debug"', "POST")
            self.assertEqual((status, json.loads(text)), (200, {"log_level": "debug"}))
            status, text = self.ask(address, path, b'{"log_level": "loud"}', "PUT")
            self.assertEqual(status, 400)
            self.assertIn("unknown log level 'loud'", text)
            self.assertEqual(self.ask(address, path, b"info", "PUT")[0], 200)

    def test_slow_writes_are_logged_with_their_time_by_stage(self):
        line = re.compile(r"slow: tikvpb.Tikv/\w+ of 127.0.0.1:\d+ took [\d.]+ s, in keyspace .+, for [\w-]+, region \d+: "
                          r".*[\d.]+ s until it was proposed, "
                          r"[\d.]+ s until it was committed, [\d.]+ s until it was applied")
        await_that("a slow write is logged", lambda: any(line.search(store.log.read_text()) for store in self.cluster.stores))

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
    main()
