"""The life of a cluster on machines of its own, by the commands of docs/operating/deployment.md and
docs/operating/operations.md: it grows, loses a disk and a member of PD, gets new certificates and logs, is restarted as a
whole, and shrinks. No client sees an error.

A machine is a container that runs systemd and gets the Debian package."""
import contextlib
import json
import pathlib
import re
import shutil
import ssl
import subprocess
import tempfile
import threading
import time
import unittest

import engine
from engine import ROOT, await_that, run

IMAGE = NETWORK = "flotilla-test-cycle"
SUBNET = "172.30.90"
FOUNDERS = (1, 2, 3)
ADDED = (4, 5)
MACHINES = FOUNDERS + ADDED
# What the docs' commands call on the operator's machine.
OPERATOR = f"""set -euo pipefail
flotilla() {{ '{engine.BUILD}/bin/flotilla' "$@"; }}
scp() {{
  local file ip=${{!#}}
  for file in "${{@:1:$#-1}}"; do docker cp "$file" "{NETWORK}-$(tail -c 2 <<<"${{ip%:*}}"):${{ip#*:}}"; done
}}
ssh() {{ docker exec "{NETWORK}-${{1: -1}}" bash -c "$2"; }}
"""


def documented(page, part):
    """The one block of commands on a page that has `part`, with this network's addresses."""
    blocks = re.findall(r"^```\n(.*?)^```$", (ROOT / "docs" / page).read_text(), re.DOTALL | re.MULTILINE)
    block, = [block for block in blocks if part in block]
    return block.replace("10.0.0.", f"{SUBNET}.1")


def changed(text, *changes):
    for old, new in changes:
        assert old in text, f"the docs no longer have {old!r}:\n{text}"
        text = text.replace(old, new)
    return text


def address(machine):
    return f"{SUBNET}.1{machine}"


def addresses(machines, separator=" "):
    return separator.join(address(machine) for machine in machines)


def name(machine):
    return f"{NETWORK}-{machine}"


def on(machine, script):
    return run("docker", "exec", name(machine), "bash", "-euc", script)


def start_machine(machine, image, *command):
    run("docker", "run", "--detach", "--name", name(machine), "--hostname", f"machine-{machine}", "--network", NETWORK,
        "--ip", address(machine), "--cap-add", "SYS_ADMIN", "--tmpfs", "/run", "--cgroupns", "host", "--volume",
        "/sys/fs/cgroup:/sys/fs/cgroup", "--volume", "/var/lib/flotilla", "--env", "container=docker", image, *command)


def set_up(machine, *changes):
    """Step 2 of the example with three machines, with changes, and with logs in files."""
    script = changed(documented("operating/deployment.md", "cat > /etc/flotilla/pd.toml"),
                     (f"n=1 ip={address(1)}", f"n={machine} ip={address(machine)}"), *changes)
    for server in ("pd", "store"):
        log = f"printf '[log]\\nfile = \"/var/log/flotilla/{server}.log\"\\n' >>/etc/flotilla/{server}.toml"
        script = script.replace(f"\nflotilla-{server} --config", f"\n{log}\nflotilla-{server} --config")
    on(machine, script)


def set_up_store(machine):
    """Of a machine without a member of PD."""
    script = documented("operating/deployment.md", "cat > /etc/flotilla/pd.toml")
    for_pd = re.findall("(?ms)^cat > /etc/flotilla/pd.toml.*?^END\n|^flotilla-pd.*?\n", script)
    set_up(machine, *((part, "") for part in for_pd), ("--now flotilla-pd", "--now"))


class Load:
    """Reads and writes from this machine as long as it is entered."""

    def __init__(self, client):
        self.command = (*client, "bench", "--workload", "mixed", "--keys", "2000", "--rate", "200", "--duration")
        self.errors = []
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.work)

    def work(self):
        while not self.ends.is_set():
            made = subprocess.run([*self.command, "5s"], capture_output=True, text=True, check=False)
            if made.returncode != 0:
                self.errors.append(f"ended with {made.returncode}:\n{made.stdout}{made.stderr}")

    def __enter__(self):
        run(*self.command, "1s")  # It writes the keys first.
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.thread.join()


class CycleTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.addClassCleanup(cls.remove_all)
        cls.remove_all()
        run("docker", "network", "create", "--subnet", f"{SUBNET}.0/24", NETWORK)
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.make_image(shutil.copy(engine.make_package(), cls.folder))
        cls.client = (engine.BUILD / "bin/flotilla", "--pd", ",".join(f"{address(machine)}:2379" for machine in FOUNDERS), *(
            f"--tls-{option}={cls.folder}/certs/{file}"
            for option, file in (("ca", "ca.pem"), ("cert", "admin.pem"), ("key", "admin-key.pem"))))
        for machine in MACHINES:
            start_machine(machine, IMAGE, "/lib/systemd/systemd")
        for machine in MACHINES:
            await_that("systemd is up", lambda m=machine: on(m, "systemctl is-system-running || true") in ("running", "degraded"))

    @staticmethod
    def make_image(package):
        """Debian with what the package depends on, so that not every machine fetches it."""
        start_machine(1, "debian:bookworm-slim", "sleep", "infinity")
        run("docker", "cp", package, f"{name(1)}:/flotilla.deb")
        on(1, """apt-get update
                 apt-get install -y --no-install-recommends systemd procps logrotate /flotilla.deb
                 dpkg --purge flotilla""")
        run("docker", "commit", name(1), IMAGE)
        run("docker", "rm", "--force", "--volumes", name(1))

    @staticmethod
    def remove_all():
        """What an earlier run may have left as well."""
        for command in (*(("rm", "--force", "--volumes", name(machine)) for machine in MACHINES), ("network", "rm", NETWORK),
                        ("rmi", "--force", IMAGE)):
            subprocess.run(["docker", *command], capture_output=True, check=False)

    def operate(self, script):
        run("bash", "-c", OPERATOR + script, cwd=self.folder)

    def flotilla(self, *words):
        return run(*self.client, *words)

    def ask(self, *words):
        made = subprocess.run([*self.client, "--json", *words], capture_output=True, text=True, check=False)
        return json.loads(made.stdout) if made.returncode in (0, 7) else {}

    def stores(self):
        return {store["address"].split(":")[0]: store for store in self.ask("store", "list").get("stores", [])}

    def members(self):
        return {member["name"]: member["address"].split(":")[0] for member in self.ask("pd", "member", "list").get("members", [])}

    def await_well(self, when):
        with contextlib.suppress(AssertionError):
            return await_that(f"the cluster is well {when}", lambda: self.ask("status").get("problems") == [])
        return self.fail(f"the cluster is not well {when}: {self.ask('status')}")

    def test_a_year_of_a_cluster(self):
        self.operate(documented("operating/deployment.md", "scp flotilla"))
        for machine in FOUNDERS:
            set_up(machine)
        self.await_well("at first")
        self.flotilla("region", "split", *(f"data/{i}" for i in range(1, 9)))
        for i in range(1, 9):
            self.flotilla("kv", "put", f"data/{i}0", "x" * 1000)
        checksum = self.flotilla("kv", "checksum", "--prefix", "data/")
        with Load(self.client) as load:
            for step in (self.grow, self.replace_a_disk, self.replace_a_member_of_pd, self.renew_certificates,
                         self.rotate_logs, self.restart_all, self.shrink):
                began = time.monotonic()
                step()
                self.await_well(f"after {step.__name__}")
                print(f"{step.__name__}: {time.monotonic() - began:.0f} s", flush=True)
                self.assertEqual(load.errors, [], step.__name__)
        self.assertEqual(load.errors, [])
        self.assertEqual(self.flotilla("kv", "checksum", "--prefix", "data/"), checksum)

    def grow(self):
        renewal = documented("operating/deployment.md", "--renew")
        self.operate(changed(renewal, (f"--host {address(4)}", "--host " + addresses(ADDED, " --host "))))
        copying = documented("operating/deployment.md", "scp flotilla")
        self.operate(changed(copying[copying.index("for ip"):], (addresses(FOUNDERS), addresses(ADDED))))
        for machine in ADDED:
            set_up_store(machine)
        await_that("both have regions", lambda: all(
            self.stores().get(address(machine), {}).get("peers", 0) > 0 for machine in ADDED))

    def replace_a_disk(self):
        lost = self.stores()[address(2)]["id"]
        on(2, "systemctl stop flotilla-store; rm -r /var/lib/flotilla/store")

        def is_declared_lost():
            made = subprocess.run([*self.client, "store", "declare-lost", str(lost), "--yes"], capture_output=True, check=False)
            return made.returncode == 0
        await_that("PD accepts that the store is lost", is_declared_lost)
        on(2, "systemctl start flotilla-store")
        await_that("a new store is there in its place, with regions",
                   lambda: self.stores().get(address(2), {"id": lost})["id"] != lost and self.stores()[address(2)]["peers"] > 0)

    def move_member_of_pd(self, old, new):
        """From a machine to another one."""
        copying = documented("operating/deployment.md", "scp flotilla")
        self.operate(changed(copying[copying.index("for ip"):], (addresses(FOUNDERS), address(new))))
        founders = json.dumps([f"pd-{machine}={address(machine)}:2379" for machine in FOUNDERS])
        set_up(new, (f"initial-cluster = {founders}", f'join = ["{address(1)}:2379"]'), (" flotilla-store\n", "\n"))
        await_that("it has joined", lambda: f"pd-{new}" in self.members())
        self.flotilla("pd", "member", "remove", f"pd-{old}", "--yes")
        self.assertNotIn(f"pd-{old}", self.members())
        await_that("the old one ends", lambda: on(old, "systemctl is-active flotilla-pd || true") != "active")
        on(old, "systemctl disable flotilla-pd; rm -r /var/lib/flotilla/pd")

    def replace_a_member_of_pd(self):
        self.move_member_of_pd(3, 4)

    def renew_certificates(self):
        def served():
            return {ssl.get_server_certificate((address(machine), 20180)) for machine in MACHINES}
        before = served()
        self.operate(changed(documented("operating/deployment.md", "--renew"), (f" --host {address(4)}", ""),
                             (addresses(FOUNDERS), addresses(MACHINES))))
        await_that("all stores have new ones", lambda: not served() & before)

    def rotate_logs(self):
        rotation = documented("operating/monitoring.md", "postrotate")
        for machine in MACHINES:
            on(machine, f"cat >/etc/logrotate.d/flotilla <<'END'\n{rotation}END\nlogrotate --force /etc/logrotate.d/flotilla")
            await_that("the store has begun another log", lambda m=machine: on(
                m, "cd /var/log/flotilla; ls store.log store.log.1 2>&1 || true") == "store.log\nstore.log.1")
            self.assertEqual(on(machine, "systemctl is-active flotilla-store"), "active")

    def restart_all(self):
        for machine in MACHINES:
            for unit, port in (("flotilla-pd", 2381), ("flotilla-store", 20180)):
                if on(machine, f"systemctl is-enabled {unit} || true") != "enabled":
                    continue
                on(machine, f"systemctl restart {unit}")
                self.await_ready(f"https://{address(machine)}:{port}/ready")

    def await_ready(self, page):
        answers = [""]

        def is_ready():
            made = subprocess.run(
                ["curl", "--silent", "--show-error", "--max-time", "10", "--write-out", "%{http_code}",
                 "--cacert", self.folder / "certs/ca.pem", page], capture_output=True, text=True, check=False)
            answers.append(made.stdout + made.stderr)
            return made.stdout.endswith("200")
        try:
            await_that("it is ready", is_ready)
        except AssertionError as error:
            raise AssertionError(f"{page}: {answers[-1]}") from error

    def shrink(self):
        self.move_member_of_pd(4, 3)
        for machine in ADDED:
            self.flotilla("store", "remove", str(self.stores()[address(machine)]["id"]), "--yes")
            run("docker", "stop", name(machine))
        founders = {address(machine) for machine in FOUNDERS}
        self.assertEqual(set(self.stores()), founders)
        self.assertEqual(set(self.members().values()), founders)


if __name__ == "__main__":
    unittest.main()
