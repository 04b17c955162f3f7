#!/usr/bin/env python3
"""What deploy/monitoring holds, by itself: Prometheus takes it, alerts fire as they should, and each is explained."""
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
MONITORING = ROOT / "deploy" / "monitoring"
RULES_TEST = ROOT / "tests" / "monitoring" / "rules_test.yml"


def alerts():
    return re.findall(r"- alert: (\w+)", (MONITORING / "rules.yml").read_text())


class FilesTest(unittest.TestCase):
    def run_well(self, *command):
        made = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(made.returncode, 0, made.stdout + made.stderr)

    def test_dashboards_are_what_their_source_says(self):
        self.run_well(sys.executable, MONITORING / "make-dashboards", "--check")

    def test_prometheus_takes_configuration_and_rules(self):
        with tempfile.TemporaryDirectory() as folder:
            copy = pathlib.Path(shutil.copytree(MONITORING, folder, dirs_exist_ok=True))
            # In Compose, the service web creates the token.
            (copy / "prometheus-token").touch()
            (copy / "prometheus.yml").write_text((MONITORING / "prometheus.yml").read_text().replace(" /web/", " "))
            self.run_well("promtool", "check", "config", copy / "prometheus.yml")

    def test_grafana_finds_what_it_is_told_to_load(self):
        """By the paths in its container, where deploy/compose mounts this folder."""
        compose = yaml.safe_load((ROOT / "deploy" / "compose" / "compose.yaml").read_text())["services"]["grafana"]
        mounted = next(volume.split(":")[1] for volume in compose["volumes"] if volume.startswith("../monitoring:"))

        def here(path):
            return MONITORING / pathlib.PurePath(path).relative_to(mounted)

        provisioning = here(compose["environment"]["GF_PATHS_PROVISIONING"])
        source, = yaml.safe_load((provisioning / "datasources" / "prometheus.yml").read_text())["datasources"]
        self.assertEqual((source["type"], source["url"]), ("prometheus", "http://prometheus:9090"))
        provider, = yaml.safe_load((provisioning / "dashboards" / "flotilla.yml").read_text())["providers"]
        self.assertEqual(here(provider["options"]["path"]), MONITORING / "grafana" / "dashboards")

    def test_alerts_fire_when_they_should(self):
        self.run_well("promtool", "test", "rules", RULES_TEST)

    def test_every_alert_is_tested(self):
        tested = set(re.findall(r"alertname: (\w+)", RULES_TEST.read_text()))
        self.assertEqual(sorted(alerts()), sorted(tested))

    def test_prometheus_asks_the_same_over_tls(self):
        self.run_well("promtool", "check", "config", "--syntax-only", MONITORING / "prometheus-tls.yml")
        plain, tls = (re.sub(r"^#.*\n", "", (MONITORING / name).read_text(), flags=re.MULTILINE)
                      for name in ("prometheus.yml", "prometheus-tls.yml"))
        each_job = r"(- job_name: .*\n)    scheme: https\n    tls_config: .*\n"
        self.assertEqual(re.sub(each_job, r"\1", tls), plain)

    def test_every_alert_has_a_remedy(self):
        page = (ROOT / "docs" / "operating/alerts.md").read_text()
        explained = re.findall(r"^### (Flotilla\w+)$", page, re.MULTILINE)
        self.assertEqual(explained, alerts(), "docs/operating/alerts.md, in the order of rules.yml")


if __name__ == "__main__":
    unittest.main()
