#!/usr/bin/env python3
"""Diagnosis: the bundle, stacks, profiles and slow requests, and the options that change while a store runs."""
from __future__ import annotations

import json
import pathlib
import re
import ssl
import sys
import tarfile
import tempfile
import unittest
import urllib.error
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402
from harness import await_that  # noqa: E402

INCOMPLETE = 7
MARKER = "Zq7xWv"


def bundle(cluster, *options, code=0):
    """Its files by their names."""
    path = cluster.directory / "bundle.tar.gz"
    cluster.run("debug", "bundle", path, *options, code=code)
    with tarfile.open(path) as archive:
        return {member.name.split("/", 1)[1]: archive.extractfile(member).read() for member in archive}


class NamesTest(unittest.TestCase):
    def test_names_stay_on_their_line_in_output_and_logs(self):
        cluster = self.enterContext(harness.Cluster(stores=1))
        name = "east\r\nSECOND\x1b[2J"
        texts = []
        for command in (("store", "label", 1, f"room={name}"),
                        ("placement", "rule", "set", name, "--role", "learner", "--on", "room!=a"),
                        ("placement", "rule", "list"), ("store", "list"), ("store", "show", 1), ("audit",), ("status",),
                        ("placement", "rule", "delete", name)):
            result = cluster.run(*command, code=None)
            texts += result.stdout, result.stderr
        log = cluster.pds[0].log.read_text()
        for text in *texts, log:
            self.assertNotRegex(text, "(?m)\x1b|^SECOND")
        for text in "".join(texts), log:
            self.assertIn(r"east\r\nSECOND\x1b[2J", text)


class BundleTest(unittest.TestCase):
    def test_it_names_a_slow_disk_and_a_hot_key_and_hides_keys_by_default(self):
        disk = harness.DiskModel(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), covers_log=True)
        cluster = self.enterContext(harness.Cluster(stores=3, flags=["--store-flag=--split.hot-requests=2000"]))
        slow_id, slow = next(iter(cluster.stores_by_id().items()))
        slow.stop()
        slow.environment = {**slow.environment, **disk.variables}
        slow.launch()
        self.enterContext(disk.slow(read_us=0, sync_us=300_000))
        cluster.cli("region", "split", f"{MARKER}/", f"{MARKER}0")
        for workload, keys, prefix, rate in ("read", 1, f"{MARKER}/", 8000), ("write", 100, "other/", 50):
            cluster.spawn("bench", "--workload", workload, "--keys", keys, "--key-prefix", prefix, "--rate", rate, "--duration",
                          "1h")
        await_that("the key is hot", lambda: json.loads(cluster.run("--json", "status", code=None).stdout)["hot_keys"], 120)
        await_that("it is only read", lambda: "whose load is 100% reads" in cluster.run("status", code=None).stdout, 120)

        finding = rf"store {slow_id} at \S+ takes \d+ ms to sync its Raft log"
        await_that("PD finds the slow disk", lambda: re.search(finding, cluster.run("status", code=None).stdout), 120)
        self.assertRegex(cluster.run("debug", "servers").stdout, finding)

        files = bundle(cluster, "--with-keys", "--profile", "2s")
        self.assertRegex(files["summary.txt"].decode(),
                         rf"(?s){finding}.*the key \S*{MARKER}/.* is hot.*Store \d+ leads that region")
        self.assertIn(f'flotilla_pd_health_findings{{cause="slow_disk",server="store {slow_id}"}} 1',
                      files["servers/pd-member-pd-1/metrics.txt"].decode())
        for name in "status", "stores", "members", "options", "regions", "operators", "operator-history", "rules", "gc":
            json.loads(files[f"cluster/{name}.json"])
        for server in "pd-member-pd-1", f"store-{slow_id}":
            self.assertIn(b"flotilla_raftlog_write_seconds", files[f"servers/{server}/metrics.txt"])
            self.assertIn(b"flotilla::", files[f"servers/{server}/stacks.txt"])
            self.assertRegex(files[f"servers/{server}/log.txt"], rb"^\d{4}-\d\d-\d\dT\S+Z I ")
            self.assertIn(b"data-dir", files[f"servers/{server}/options.json"])
        for file in "cpu.pprof", "heap.pprof":
            self.assertIn(b"flotilla::", b"".join(content for name, content in files.items() if name.endswith(file)))

        redacted = bundle(cluster, "--profile", 0)
        self.assertRegex(redacted["summary.txt"].decode(), r"is hot: .* region \d+")
        self.assertEqual(len(json.loads(redacted["cluster/regions.json"])["regions"]),
                         len(json.loads(files["cluster/regions.json"])["regions"]))
        # Region boundaries are cut into groups of eight bytes.
        for form in MARKER[:4].lower(), MARKER[:4].encode().hex():
            self.assertTrue(any(form.encode() in content.lower() for content in files.values()))
            self.assertEqual([name for name, content in redacted.items() if form.encode() in content.lower()], [])

    def test_no_log_has_keys_by_default(self):
        cluster = self.enterContext(harness.Cluster(flags=["--store-flag=--log.level=debug", "--pd-flag=--log.level=debug"]))
        cluster.cli("kv", "put", f"{MARKER}/a", MARKER)
        cluster.cli("region", "split", f"{MARKER}/", f"{MARKER}0")
        # The database in the folder `log` is always empty.
        self.assertEqual([*cluster.data.glob("*/data/LOG*"), *cluster.data.glob("*/meta/LOG*")], [])
        texts = bundle(cluster, "--profile", 0) | {name: server.log.read_bytes() for name, server in cluster.servers.items()}
        self.assertIn(b"split", texts["store-1"])
        for form in MARKER[:4].lower(), MARKER[:4].encode().hex():
            self.assertEqual([name for name, content in texts.items() if form.encode() in content.lower()], [])

    def test_it_hides_the_details_of_audit_entries_and_the_errors_of_backups(self):
        cluster = self.enterContext(harness.Cluster(stores=3, flags=["--pd-flag=--log.redact=off"]))
        pd, = cluster.pds
        boundary = (b"r\0\0\0" + MARKER[:4].encode() + b"\xff" + bytes(8) + b"\xf7").hex()
        harness.http(pd.port, "/pd/api/v1/regions/split", {"split_keys": [boundary]})
        # The path stands for any text in the error.
        link, file = cluster.directory / MARKER, cluster.directory / "file"
        link.symlink_to(cluster.directory)
        cluster.cli("backup", "schedule", "set", link / "nightly", "--every", "2s")
        file.touch()
        file.replace(link)
        await_that("the backup has failed", lambda: re.search(f"has failed.*{MARKER}", cluster.run("status", code=None).stdout))
        log = "servers/pd-member-pd-1/log.txt"
        files, redacted = bundle(cluster, "--profile", 0, "--with-keys"), bundle(cluster, "--profile", 0, "--redact")
        for name, event, secret in ((log, "split regions", boundary), (log, "has failed", MARKER),
                                    ("summary.txt", "has failed", MARKER)):
            with self.subTest(name=name, event=event):
                self.assertRegex(files[name].decode(), f"{event}.*{secret}")
                self.assertIn(event, redacted[name].decode())
                self.assertNotIn(secret, redacted[name].decode())

    def test_it_has_the_servers_that_run_while_pd_has_no_majority(self):
        cluster = self.enterContext(harness.Cluster(stores=2, pds=3, options=["--timeout", "2s"],
                                                    flags=["--pd-flag=--schedule.max-replicas=1"]))
        # A follower may not have applied the registration of the last store yet.
        await_that("the first member leads", lambda: cluster.run("pd", "member", "transfer-leader", "pd-1", code=None) and
                   json.loads(harness.http(cluster.pds[0].status_port, "/status"))["is_leader"])
        for server in *cluster.pds[1:], cluster.stores[0]:
            server.kill()
        await_that("PD has no leader", lambda: not json.loads(harness.http(cluster.pds[0].status_port, "/status"))["is_leader"])
        files = bundle(cluster, "--profile", 0, code=INCOMPLETE)
        self.assertEqual({name for name in files if name.endswith("log.txt")},
                         {f"servers/127.0.0.1-{server.port}/log.txt" for server in (cluster.pds[0], cluster.stores[1])})
        self.assertRegex(files["summary.txt"].decode(),
                         rf"(?s)The bundle lacks:\n  cluster/.*{cluster.stores[0].port}/: it is not")


class PagesTest(unittest.TestCase):
    def test_profiles_and_slow_requests_are_for_administrators(self):
        cluster = self.enterContext(harness.Cluster(tls=True))

        def get(server, role, path):
            context = ssl.create_default_context(cafile=cluster.certs / "ca.pem")
            context.load_cert_chain(cluster.certs / f"{role}.pem", cluster.certs / f"{role}-key.pem")
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
            try:
                with opener.open(f"https://127.0.0.1:{server.status_port}{path}") as response:
                    return response.status
            except urllib.error.HTTPError as error:
                with error:
                    return error.code

        for server in cluster.servers.values():
            for path in "/debug/pprof/profile?seconds=1", "/debug/pprof/heap", "/debug/%70prof/stacks", "/debug/slow":
                self.assertEqual((get(server, "client", path), get(server, "admin", path)), (403, 200), path)
            for path in "profile?seconds=301", "profile?seconds=x", "heap?seconds=1", "heap?debug=1":
                self.assertEqual(get(server, "admin", f"/debug/pprof/{path}"), 400, path)

    def test_a_slow_write_is_listed_with_its_stages_and_a_profile_does_not_delay_a_stop(self):
        disk = harness.DiskModel(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), covers_log=True)
        cluster = self.enterContext(harness.Cluster(variables=disk.variables))
        with disk.slow(read_us=0, sync_us=400_000):
            cluster.cli("kv", "put", "k", "v")
        store, = cluster.stores
        await_that("it is listed", lambda: any(one["seconds"] >= 0.4 and "until it was committed" in one["text"]
                                               for one in json.loads(harness.http(store.status_port, "/debug/slow"))))
        self.assertIn("RawPut", cluster.run("debug", "servers").stdout)

        cluster.spawn("debug", "bundle", cluster.directory / "late.tar.gz", "--profile", "300s")
        await_that("the profile runs", lambda: "CpuProfile" in harness.http(store.status_port, "/debug/pprof/stacks"))
        store.stop()
        self.assertIn(": stopped", store.log.read_text().splitlines()[-1])


class LiveOptionsTest(unittest.TestCase):
    def test_sizes_scrubs_queries_and_the_slow_log_change_without_a_restart(self):
        cluster = self.enterContext(harness.Cluster(flags=["--store-flag=--scrub.interval=0s",
                                                           "--store-flag=--raft.rest-after=0s"]))
        store, = cluster.stores
        cluster.cli("bench", "--workload", "load", "--keys", 1000)
        cluster.cli("query", "--count")
        regions = len(cluster.cli("region", "list")["regions"])
        cluster.cli("config", "set", "schedule.merge-regions=false", "store.region-split-keys=200", "store.query.enabled=false",
                    "store.scrub.interval=1s", "store.log.slow-requests=1ms")
        await_that("the region is split", lambda: len(cluster.cli("region", "list")["regions"]) >= regions + 4)
        await_that("a scrub has ended", lambda: store.metric("flotilla_scrub_passes_total") > 0)
        self.assertIn("query.enabled", cluster.cli("query", "--count", code=1))
        await_that("a request is logged",
                   lambda: cluster.cli("bench", "--workload", "load", "--value-size", "64KiB", "--keys", 64)
                   and "slow: " in store.log.read_text())

    def test_leaders_report_at_a_new_interval_at_once(self):
        cluster = self.enterContext(harness.Cluster(flags=["--store-flag=--region-heartbeat-interval=10m",
                                                           "--store-flag=--raft.rest-after=0s"]))
        cluster.cli("config", "set", "store.region-heartbeat-interval=100ms", "store.region-merge-timeout=5s",
                    "store.raft.max-log=2MiB", "store.snapshot.max-bytes=1GiB", "store.consistency-check.timeout=1m")
        await_that("the store shows them", lambda: json.loads(harness.http(cluster.stores[0].status_port, "/config"))
                   ["consistency-check"]["timeout"] == "1m")
        before = cluster.pds[0].metric("flotilla_pd_region_heartbeats_total")

        # Only a region that is used reports in each interval.
        def reports_after_a_write():
            cluster.cli("kv", "put", "k", "v")
            return cluster.pds[0].metric("flotilla_pd_region_heartbeats_total")
        await_that("PD gets heartbeats", lambda: reports_after_a_write() > before + 20)
        self.assertIn("at least 1 MiB", cluster.run("config", "set", "store.raft.max-log=1KiB", code=None).stderr)


if __name__ == "__main__":
    unittest.main()
