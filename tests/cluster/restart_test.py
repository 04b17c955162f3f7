#!/usr/bin/env python3
"""Restarts that cost nothing: readiness, `can-stop`, `upgrade check`, and PD members that all have the same options."""
from __future__ import annotations

import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402
from harness import PROGRAMS, Server, await_that  # noqa: E402

NO = 7


def readiness(server: Server) -> Any:
    try:
        return json.loads(harness.http(server.status_port, "/ready"))
    except OSError as error:
        return json.loads(error.read()) if hasattr(error, "read") else {"ready": False}


def await_ready(*servers: Server) -> None:
    for server in servers:
        await_that(f"{server.name} is ready", lambda: server.check_alive() or readiness(server)["ready"])


class StoresTest(unittest.TestCase):
    def test_an_address_names_the_store_that_has_taken_it(self):
        cluster = self.enterContext(harness.Cluster(stores=3))
        (_, silent), (mover_id, mover), _ = sorted(cluster.stores_by_id().items())
        cluster.cli("store", "can-stop", mover_id, "--wait", "60s")
        silent.kill()
        mover.stop()
        mover.command = [word.replace(mover.address, silent.address) for word in mover.command]
        mover.launch()
        await_that("it has moved", lambda: mover.check_alive() or any(
            (store["id"], store["address"]) == (mover_id, silent.address) for store in cluster.cli("store", "list")["stores"]))
        await_ready(mover)
        self.assertIn("1 of 3 voters", str(cluster.cli("store", "can-stop", silent.address, code=NO)))

    def test_a_store_is_ready_once_the_next_one_can_stop(self):
        cluster = self.enterContext(harness.Cluster(stores=3))
        (first_id, first), (_, second), (third_id, third) = cluster.stores_by_id().items()
        for store in cluster.stores:
            cluster.cli("store", "can-stop", first_id, "--wait", "60s")
            store.stop()
            store.command += ["--raft.max-log", "1MiB"]
            store.launch()
            await_ready(store)

        def objection(*stores: object) -> str:
            return str(cluster.cli("store", "can-stop", *stores, code=NO))

        self.assertIn("1 of 3 voters", objection(first_id, second.address))
        cluster.cli("config", "set", "store.snapshot.bytes-per-second=64KiB")
        third.stop()
        self.assertIn(f"store {third_id} does not answer", objection(first_id))
        self.assertIn(f"without store {first_id}", cluster.cli("upgrade", "check", "--wait", 0, code=NO))
        cluster.cli("store", "can-stop", third_id)
        cluster.cli("bench", "--workload", "write", "--keys", 10**6, "--value-size", "4KiB", "--count", 3000, "--concurrency", 4,
                    "--warm-up", "0s", "--keep")

        def is_log_gone() -> bool:
            regions = json.loads(harness.http(first.status_port, "/debug/regions"))
            details = [json.loads(harness.http(store.status_port, f"/debug/region/{region['id']}"))
                       for region in regions for store in (first, second)]
            return sum(detail["raft"]["truncated_index"] > 200 for detail in details) >= 2

        await_that("the logs no longer have what the third store lacks", is_log_gone)
        third.launch()
        await_that("it knows that it is behind", lambda: readiness(third).get("regions_behind"))
        self.assertIn("has not caught up", objection(first_id))
        self.assertFalse(readiness(third)["ready"])
        cluster.cli("config", "reset", "store.snapshot.bytes-per-second")
        await_ready(third)
        cluster.cli("store", "can-stop", first_id)
        check = json.loads(cluster.cli("upgrade", "check", code=NO))
        self.assertEqual(check["upgrade"]["reasons"],
                         ["without PD member pd-1, PD would have no majority: 0 of 1 voter would be left"])
        self.assertFalse(check["way_back"]["possible"])
        first.stop()
        cluster.cli("kv", "put", "bench/probe", "1", "--timeout", "30s")

        for server in cluster.servers.values():
            server.kill()
        for server in reversed(cluster.servers.values()):
            server.launch()
        await_ready(*cluster.servers.values())


class FirstStartTest(unittest.TestCase):
    def test_a_client_waits_for_the_first_election(self) -> None:
        base = self.enterContext(harness.Ports()).base
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        addresses = [f"127.0.0.1:{base + i}" for i in range(3)]
        founders = ",".join(f"p{i}={address}" for i, address in enumerate(addresses))

        def launch(i: int) -> Server:
            member = Server(f"p{i}", [PROGRAMS / "flotilla-pd", f"--name=p{i}", f"--listen={addresses[i]}", f"--data-dir=p{i}",
                                      f"--status-address=127.0.0.1:{base + 10 + i}", f"--initial-cluster={founders}"],
                            work / f"p{i}.log", base + i, base + 10 + i)
            member.launch()
            self.addCleanup(member.kill)
            return member

        first, last = launch(0), launch(1)
        await_that("two members serve", lambda: all("serves at" in member.log.read_text() for member in (first, last)))
        client = self.enterContext(subprocess.Popen([PROGRAMS / "flotilla", "--pd", ",".join(addresses), "keyspace", "list"],
                                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        await_that("the client has been refused", lambda: first.metric("flotilla_rpc_errors_total"))
        launch(2)
        self.assertIn("DEFAULT", client.communicate()[0])


class MembersTest(unittest.TestCase):
    def test_all_members_have_the_same_options(self):
        ports = self.enterContext(harness.Ports())
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        addresses = [f"127.0.0.1:{ports.base + i}" for i in range(5)]
        common = ["--initial-cluster", ",".join(f"pd-{i}={addresses[i]}" for i in range(3)), "--join", ",".join(addresses[:3])]
        members = [Server(f"pd-{i}", [PROGRAMS / "flotilla-pd", "--name", f"pd-{i}", "--listen", address, "--status-address",
                                      f"127.0.0.1:{ports.base + 10 + i}", "--data-dir", folder / f"pd-{i}", *common],
                          folder / f"pd-{i}.log", ports.base + i, ports.base + 10 + i) for i, address in enumerate(addresses)]
        for member in members:
            self.addCleanup(member.kill)

        def cli(*words: object) -> Any:
            command = [PROGRAMS / "flotilla", "--json", "--pd", ",".join(addresses), *words]
            return json.loads(subprocess.run([str(word) for word in command], capture_output=True).stdout)

        def voters() -> dict[str, int]:
            return {one["name"]: one["id"] for one in cli("pd", "member", "list").get("members", []) if one["role"] != "learner"}

        for member in members[:3]:
            member.launch()
        await_ready(*members[:3])
        before = voters()
        for lost in members[:2]:
            self.assertTrue(cli("pd", "member", "can-stop", lost.name, "--wait", "60s")["can_stop"])
            lost.kill()
            self.assertFalse(cli("pd", "member", "can-stop", "pd-2", "--wait", 0).get("can_stop"))
            await_that("the others must stay",
                       lambda: cli("pd", "member", "can-stop", "pd-2", "--wait", 0).get("can_stop") is False)
            shutil.rmtree(folder / lost.name)
            lost.launch()
            await_ready(lost)
            await_that("it votes under a new id", lambda: voters().get(lost.name, before[lost.name]) != before[lost.name])
        self.assertEqual(len(voters()), 3)
        for member in members[3:]:
            member.launch()
        await_that("five members vote", lambda: len(voters()) == 5)
        for member in members:
            member.kill()
        for member in members:
            member.launch()
        await_ready(*members)

    def test_status_reports_a_member_that_runs_on_the_data_of_another_cluster(self):
        own, other = (self.enterContext(harness.Cluster(pds=3)) for _ in range(2))
        member = own.pds[2]
        for server in member, other.pds[2]:
            server.stop()
        shutil.rmtree(own.data / member.name)
        shutil.copytree(other.data / member.name, own.data / member.name)
        member.launch()
        await_that("it is reported", lambda: "it runs, but does not answer the leader" in
                   (member.check_alive() or own.run("status", code=None).stdout))


if __name__ == "__main__":
    harness.main()
