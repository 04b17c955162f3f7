"""A newcomer's ways in: the archive's client library, one container, and Compose through the published port alone."""
import json
import os
import pathlib
import shutil
import tempfile
import unittest

import engine
from compose_test import FOLDER, PD, SETTINGS, are_healthy, await_well, compose, flotilla
from engine import await_that, harness, inspect, run

IMAGE = SETTINGS["FLOTILLA_IMAGE"]
# It has the compiler of Ubuntu 22.04 and RHEL 9, and none of our libraries.
DESKTOP = "flotilla-test:desktop"
DESKTOP_FILE = """FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends g++-11 cmake make libssl3 socat procps
ENV CXX=g++-11 PATH=/opt/flotilla/bin:$PATH
"""


def setUpModule():
    global WORK
    os.environ.update(SETTINGS)
    WORK = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    shutil.unpack_archive(run(engine.ROOT / "deploy/make-archive", engine.BUILD).splitlines()[-1], WORK)
    next(WORK.iterdir()).rename(WORK / "flotilla")
    engine.make_package()
    compose("build")
    run("docker", "build", "--tag", DESKTOP, "-", input=DESKTOP_FILE)
    # With the static C++ runtime of GCC 11, a newer symbol would be missing.
    run("docker", "run", "--rm", "--volume", f"{WORK}:/opt", DESKTOP, "sh", "-ec",
        "cmake -S /opt/flotilla/share/doc/flotilla/sdk/examples -B /opt/examples -DCMAKE_EXE_LINKER_FLAGS=-static-libstdc++;"
        "cmake --build /opt/examples --target flotilla_job_queue")


class NewcomerTest(unittest.TestCase):
    def start(self, *words):
        container = run("docker", "run", "--detach", *words).splitlines()[-1]
        self.addCleanup(run, "docker", "rm", "--force", "--volumes", container)
        return container

    def desktop(self, published):
        """Returns a function that runs a command where only that port can be reached, as 127.0.0.1:7000."""
        relay = f"/opt/{self.id()}"
        volume = "--volume", f"{WORK}:/opt"
        self.start(*volume, "--network", "host", DESKTOP, "socat", f"UNIX-LISTEN:{relay},fork", f"TCP:{published}")
        container = self.start(*volume, "--network", "none", "--env", "FLOTILLA_PD=127.0.0.1:7000", DESKTOP,
                               "socat", "TCP-LISTEN:7000,fork,bind=127.0.0.1", f"UNIX:{relay}")
        return lambda *command: run("docker", "exec", container, *command)

    def test_one_container_is_a_healthy_cluster_on_any_port(self):
        port = self.enterContext(harness.Ports()).base
        container = self.start("--publish", f"127.0.0.1:{port}:2379", IMAGE)

        def await_healthy():
            await_that("it is healthy", lambda: inspect(container)["State"]["Health"]["Status"] == "healthy")
        await_healthy()
        self.assertIn("It has no TLS", run("docker", "logs", container))
        inside = self.desktop(f"127.0.0.1:{port}")
        self.assertEqual(inside("/opt/examples/flotilla_job_queue", 50).splitlines()[-1], "50 jobs are done")
        self.assertIn("all is well", inside("flotilla", "status"))
        inside("flotilla", "kv", "put", "kept", "yes")
        run("docker", "stop", container)
        self.assertEqual(inspect(container)["State"]["ExitCode"], 0)
        # Another container takes its address.
        self.start(DESKTOP, "sleep", "infinity")
        run("docker", "start", container)
        await_healthy()
        self.assertEqual(inside("flotilla", "kv", "get", "kept").splitlines()[-1], "yes")

    def start_compose(self):
        self.addCleanup(compose, "down", "--volumes", "--remove-orphans")
        compose("up", "-d")
        await_well("at first")

    def test_no_job_is_lost_or_done_twice_while_the_cluster_changes(self):
        self.start_compose()
        inside = self.desktop(PD)

        def ask(*words):
            return json.loads(inside("sh", "-c", 'flotilla --json "$@" 2>/dev/null', "flotilla", *words))

        def count(prefix):
            return ask("--transactional", "query", "--prefix", rf"\x02{prefix}", "--count")["rows"][0][0]

        def await_progress():
            before = count("done")
            await_that("jobs get done", lambda: count("done") > before + 20)
        inside("sh", "-c", "for _ in 1 2; do nice /opt/examples/flotilla_job_queue 1000000 >>/opt/jobs.log 2>&1 & done")
        await_progress()
        region, = ask("--transactional", "region", "list", "--prefix", r"\x02done")["regions"]
        half = ask("--transactional", "region", "split", "--id", region["id"])["regions"][-1]["id"]
        self.addCleanup((FOLDER / ".env").write_text, (FOLDER / ".env").read_text())
        run(FOLDER / "cluster", "scale", "5")
        await_that("there are five stores", lambda: len(ask("store", "list")["stores"]) == 5)

        def holders():
            return {peer["store"] for peer in ask("region", "show", half)["peers"]}
        target = max({store["id"] for store in ask("store", "list")["stores"]} - holders())
        inside("flotilla", "region", "move", half, "--from", min(holders()), "--to", target)
        self.assertIn(target, holders())
        await_progress()
        compose("down")
        compose("up", "-d")
        await_well("after the restart")
        await_progress()
        self.assertEqual(inside("pgrep", "--count", "flotilla_job"), "2", (WORK / "jobs.log").read_text())
        inside("pkill", "-9", "flotilla_job")
        inside("/opt/examples/flotilla_job_queue", 1)
        added = inside("sh", "-c", r"flotilla --transactional kv get '\x02queue\x00\x02added\x00' 2>/dev/null")
        self.assertEqual((count("done"), count("job")), (int(added), 0))

    def test_a_second_cluster_needs_a_name_and_ports(self):
        self.start_compose()
        port, settings = self.enterContext(harness.Ports()).base, FOLDER / "flotilla-second.env"
        variables = {name: value for name, value in os.environ.items() if name not in ("COMPOSE_PROJECT_NAME", "FLOTILLA_NET")}
        self.addCleanup(settings.unlink)
        self.addCleanup(run, "docker", "compose", "--file", FOLDER / "compose.yaml", "--env-file", settings, "down", "--volumes",
                        env=variables)
        run(FOLDER / "cluster", "new", "flotilla-second", port, port + 1)
        self.assertEqual(inspect("flotilla-second-store-3")["State"]["Health"]["Status"], "healthy")
        flotilla("kv", "put", "name", "first")
        second = engine.BUILD / "bin/flotilla", "--pd", f"127.0.0.1:{port}"
        run(*second, "kv", "put", "name", "second")
        self.assertEqual((flotilla("kv", "get", "name"), run(*second, "kv", "get", "name")), ("first", "second"))
        self.assertTrue(are_healthy())
        self.assertRaisesRegex(AssertionError, f"port {port} is in use", run, FOLDER / "cluster", "new", "third", port, port + 2)


if __name__ == "__main__":
    unittest.main()
