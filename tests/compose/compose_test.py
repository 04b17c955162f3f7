"""A cluster of deploy/compose, of an image that is made of the programs in the build folder."""
import collections
import contextlib
import json
import os
import re
import signal
import subprocess
import threading
import time
import unittest
import urllib.error
import urllib.request

import engine
from engine import ROOT, await_that, inspect, run

FOLDER = ROOT / "deploy/compose"
PROJECT = "flotilla-test"
NETWORK = f"{PROJECT}_default"
PD = "127.0.0.1:12488"
SETTINGS = {"COMPOSE_PROJECT_NAME": PROJECT, "FLOTILLA_NET": "172.30.80", "FLOTILLA_PD_PORT": "12488",
            "FLOTILLA_WEB_PORT": "12489", "FLOTILLA_PROMETHEUS_PORT": "12490",
            "FLOTILLA_IMAGE": f"{PROJECT}:latest", "FLOTILLA_FROM": "package", "FLOTILLA_STORE_MEMORY": "1g"}
JOBS = {"flotilla-store": 3, "flotilla-region": 3, "flotilla-pd": 3, "flotilla-web": 1}

FILES = [FOLDER / "compose.yaml"]


def compose(*words):
    v2 = subprocess.run(["docker", "compose", "version"], capture_output=True, check=False).returncode == 0
    program = ["docker", "compose"] if v2 else ["docker-compose"]
    return run(*program, *(f"--file={file}" for file in FILES), *words)


def flotilla(*words):
    """From this machine, not from a container."""
    return run(engine.BUILD / "bin/flotilla", "--pd", PD, *words)


def containers(*services):
    return compose("ps", "-q", *services).split()


def are_healthy(*services):
    return all(inspect(one)["State"].get("Health", {}).get("Status") == "healthy" for one in containers(*services))


def problems():
    """What `flotilla status` says is wrong."""
    made = subprocess.run([engine.BUILD / "bin/flotilla", "--pd", PD, "--json", "status"], capture_output=True, text=True,
                          check=False)
    return json.loads(made.stdout)["problems"] if made.returncode in (0, 7) else [made.stderr]


def await_well(when):
    """Tells what is wrong when it does not become well."""
    try:
        await_that(f"the cluster is well {when}", lambda: are_healthy() and not problems())
    except AssertionError as error:
        raise AssertionError("\n".join([str(error), *problems(), compose("ps"), compose("logs", "--tail=60")])) from error


def stores():
    return json.loads(flotilla("--json", "store", "list"))["stores"]


def create_token(name, role):
    return re.search(r"flt_\S+", compose("exec", "-T", "web", "flotilla", "web", "token", "create", name, "--role", role))[0]


def ask_web(path, token=None, body=None, tls=None):
    """Status and body of a GET, or of a PUT of `body`."""
    request = urllib.request.Request(f"{'https' if tls else 'http'}://127.0.0.1:{SETTINGS['FLOTILLA_WEB_PORT']}{path}", body,
                                     {"Authorization": f"Bearer {token}"} if token else {}, method="PUT" if body else "GET")
    try:
        with urllib.request.urlopen(request, timeout=30, context=tls) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def ask_prometheus(path):
    with urllib.request.urlopen(f"http://127.0.0.1:{SETTINGS['FLOTILLA_PROMETHEUS_PORT']}{path}", timeout=10) as answer:
        return answer.read().decode()


def watched():
    """How many answer Prometheus, by what it asks them for."""
    with contextlib.suppress(OSError):  # It is about to start.
        targets = json.loads(ask_prometheus("/api/v1/targets?state=active"))["data"]["activeTargets"]
        return collections.Counter(target["labels"]["job"] for target in targets if target["health"] == "up")
    return None


class Load:
    """Reads and writes from this machine as long as it is entered; then `codes` are how each 10 s of it ended."""

    # A client that begins while one member is away needs another one's address.
    MEMBERS = ",".join(f"{SETTINGS['FLOTILLA_NET']}.{host}:2379" for host in (11, 12, 13))
    COMMAND = (engine.BUILD / "bin/flotilla", "--pd", MEMBERS, "bench", "--workload", "mixed", "--keys", "2000", "--rate", "300")

    def __init__(self):
        self.codes, self.output = set(), ""
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.work)

    def work(self):
        while not self.ends.is_set():
            made = subprocess.run([*self.COMMAND, "--duration", "10s"], capture_output=True, text=True, check=False)
            self.codes.add(made.returncode)
            self.output += made.stdout + made.stderr

    def __enter__(self):
        run(*self.COMMAND, "--duration", "1s")  # It writes the keys first.
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.thread.join()


class ComposeTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ.update(SETTINGS)
        cls.addClassCleanup(compose, "--profile", "monitoring", "down", "--volumes", "--remove-orphans")
        engine.make_package()
        compose("build")
        began = time.monotonic()
        compose("up", "-d", "--build")
        await_that("all containers are healthy", are_healthy, 60)
        await_that("status has nothing to say", lambda: not problems(), 60)
        cls.healthy_after = time.monotonic() - began
        print(f"healthy {cls.healthy_after:.0f} s after its image was built", flush=True)
        flotilla("region", "split", *(f"data/{i}" for i in range(1, 9)))
        for i in range(10, 100, 5):
            flotilla("kv", "put", f"data/{i}", "x" * 1000)
        cls.checksum = flotilla("kv", "checksum", "--prefix", "data/")

    def setUp(self):
        await_well("before the test")

    def tearDown(self):
        await_well("after the test")
        self.assertEqual(flotilla("kv", "checksum", "--prefix", "data/"), self.checksum)

    def test_the_image_holds_no_private_key(self) -> None:
        self.assertEqual(compose("exec", "-T", "--user", "root", "pd1", "find", "/etc/flotilla", "-name", "*.pem"), "")

    def test_it_is_healthy_within_a_minute(self):
        self.assertLess(self.healthy_after, 60)

    def test_the_image_is_small_and_its_user_is_not_root(self):
        self.assertLess(inspect(SETTINGS["FLOTILLA_IMAGE"])["Size"], 200e6)
        self.assertNotEqual(run("docker", "run", "--rm", SETTINGS["FLOTILLA_IMAGE"], "id", "-u"), "0")

    def test_containers_reach_it_too(self):
        client = ["docker", "run", "--rm", "--network", NETWORK, SETTINGS["FLOTILLA_IMAGE"], "flotilla", "--pd", "pd2:2379"]
        run(*client, "kv", "put", "from/container", "hello")
        self.assertEqual(flotilla("kv", "get", "from/container"), "hello")
        self.assertIn("all is well", compose("exec", "-T", "pd1", "flotilla", "status"))

    def test_the_console_requires_a_token_and_keeps_it(self):
        self.assertIn(b"<html", ask_web("/")[1])
        self.assertEqual(ask_web("/raw/data/10")[0], 401)
        published = inspect(containers("web")[0])["NetworkSettings"]["Ports"]["8379/tcp"]
        self.assertEqual([port["HostIp"] for port in published], ["127.0.0.1"])
        token = create_token("alice", "write")
        await_that("it accepts the token", lambda: ask_web("/raw/data/10", token) == (200, b"x" * 1000), 10)
        compose("up", "-d", "--no-deps", "--force-recreate", "web")
        await_that("it is ready", lambda: are_healthy("web"))
        self.assertLess(ask_web("/raw/from/web", token, b"hello")[0], 300)
        self.assertEqual(flotilla("kv", "get", "from/web"), "hello")

    def test_a_killed_container_comes_back(self):
        with Load() as load:
            victim = inspect(containers("store")[0])
            run("kill", "-9", victim["State"]["Pid"])
            await_that("the engine starts it again", lambda: inspect(victim["Id"])["RestartCount"] > 0)
            await_that("it is ready", are_healthy)
        # Writes that were under way may be undetermined (5); nothing may fail.
        self.assertLessEqual(load.codes, {0, 5}, load.output)

    def test_a_server_that_somebody_stops_goes_on_with_its_data(self):
        victim = inspect(containers("store")[0])
        before = stores()
        run("docker", "exec", victim["Id"], "bash", "-c", "kill $(grep -lz ^flotilla-store /proc/[0-9]*/cmdline | cut -d/ -f3)")
        await_that("the engine starts it again", lambda: inspect(victim["Id"])["RestartCount"] > 0)
        await_that("it is ready", are_healthy)
        self.assertEqual([store["id"] for store in stores()], [store["id"] for store in before])

    def test_a_store_that_was_cut_off_comes_back(self):
        victim = inspect(containers("store")[0])
        address = victim["NetworkSettings"]["Networks"][NETWORK]["IPAddress"]
        # Not by Docker, which would keep an address for a container that it connects again, and give it to another one as well.
        inside = ["nsenter", f"--net=/proc/{victim['State']['Pid']}/ns/net", "nft"]
        run(*inside, 'table inet cut { chain from { type filter hook input priority 0; iifname != "lo" drop; }; }')
        try:
            await_that("status says so", lambda: any(address in problem for problem in problems()))
            for i in range(1, 9):
                flotilla("kv", "put", f"cut-off/{i}", "written")
                flotilla("kv", "get", f"data/{i}0")
        finally:
            run(*inside, "delete table inet cut")

    def test_a_new_store_gets_regions_and_one_that_goes_is_emptied(self):
        before = {store["id"] for store in stores()}
        compose("up", "-d", "--scale", "store=4")
        await_that("there is a fourth store with regions",
                   lambda: any(store["peers"] > 0 for store in stores() if store["id"] not in before))
        run(FOLDER / "cluster", "scale", "3")
        self.assertEqual(len(containers("store")), 3)
        left = [store for store in stores() if store["state"] == "up"]
        self.assertEqual(len(left), 3, left)
        self.assertFalse([store for store in stores() if store["state"] != "up" and store["peers"] > 0])

    def test_an_interrupted_shrinking_removes_no_store_with_replicas_and_can_be_repeated(self):
        self.addCleanup((FOLDER / ".env").write_text, (FOLDER / ".env").read_text())
        for interruption in signal.SIGINT, signal.SIGKILL:
            run(FOLDER / "cluster", "scale", "4")
            await_that("four stores have regions", lambda: sum(store["peers"] > 0 for store in stores()) == 4)
            flotilla("scheduler", "pause", "replica-checker")
            script = subprocess.Popen([FOLDER / "cluster", "scale", "3"], start_new_session=True)
            await_that("a store leaves", lambda: any(store["state"] != "up" for store in stores()))
            os.killpg(script.pid, interruption)
            self.assertNotEqual(script.wait(), 0)
            self.assertEqual(len(containers("store")), 4)
            flotilla("scheduler", "resume", "replica-checker")
            await_that("it has left", lambda: len(stores()) == 3)
            run(FOLDER / "cluster", "scale", "3")
            self.assertEqual(len(containers("store")), 3)
        self.assertRaisesRegex(AssertionError, "from 1 to 50", run, FOLDER / "cluster", "scale", "1000")

    def test_prometheus_finds_the_cluster(self):
        compose("--profile", "monitoring", "up", "-d", "prometheus")
        try:
            await_that("it scrapes all servers and regions", lambda: watched() == JOBS)
            alerts = re.findall(r"- alert: (\w+)", (ROOT / "deploy/monitoring/rules.yml").read_text())
            group, = json.loads(ask_prometheus("/api/v1/rules"))["data"]["groups"]
            self.assertEqual([rule["name"] for rule in group["rules"]], alerts)
            self.assertIn("Regions without a majority", ask_prometheus("/consoles/index.html"))
        finally:
            compose("--profile", "monitoring", "rm", "--stop", "--force", "prometheus")

    def test_all_start_again_with_their_data(self):
        compose("restart")

    def test_an_upgrade_costs_no_request(self):
        engine.make_package()
        with Load() as load:
            run(FOLDER / "cluster", "upgrade")
        image = inspect(SETTINGS["FLOTILLA_IMAGE"])["Id"]
        self.assertEqual({inspect(one)["Image"] for one in containers()}, {image})
        self.assertEqual(load.codes, {0}, load.output)


if __name__ == "__main__":
    unittest.main()
