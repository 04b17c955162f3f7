"""Three zones, each with a PD member and a store. Every host is a network namespace that has nothing but a link to the others."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import subprocess
import sys
from typing import Any, Iterable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import PROGRAMS, await_that  # noqa: E402
from harness.server import start_child  # noqa: E402

MEMBERS, STORES = ["p1", "p2", "p3"], ["s1", "s2", "s3"]
# It makes the first zone uneven.
FOURTH = "s4"
HOSTS = [*MEMBERS, *STORES, FOURTH, "client"]
RANGES = 12


def ip(host: str) -> str:
    return f"192.0.2.{HOSTS.index(host) + 1}"


def address(host: str, port: int = 2000) -> str:
    return f"{ip(host)}:{port}"


class Site(contextlib.ExitStack):
    """`tools` has the programs rig and etcd. Logs and data go to `directory`."""

    def __init__(self, directory: pathlib.Path, tools: pathlib.Path) -> None:
        super().__init__()
        self.directory, self.tools = directory, tools
        self.environment = {"PATH": os.environ["PATH"], "GOMAXPROCS": "1", "FLOTILLA_PD": ",".join(map(address, MEMBERS))}
        self.spaces: dict[str, int] = {}
        self.servers: dict[str, subprocess.Popen[Any]] = {}
        self.etcd: dict[str, subprocess.Popen[Any]] = {}
        self.stores: list[str] = []
        self.flags: dict[str, list[str]] = {}
        # These copy the servers' standard error to files.
        self.collectors: dict[str, subprocess.Popen[Any]] = {}

    def spawn(self, name: str, *command: object, **options: Any) -> subprocess.Popen[Any]:
        with (self.directory / f"{name}.log").open("a") as log:
            process = start_child(command, **{"env": self.environment, "stdout": log, "stderr": log, **options})
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def on(self, host: str, *command: object) -> list[str]:
        return ["nsenter", "--net", f"--target={self.spaces[host]}", *map(str, command)]

    def _isolate(self, name: str, *command: object) -> subprocess.Popen[Any]:
        process = self.spawn("network", "unshare", "--net", *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert process.stdout and process.stdout.readline(), "network namespaces and tun devices need root"
        self.spaces[name] = process.pid
        return process

    def start_network(self) -> None:
        self.network = self._isolate("network", self.tools / "rig", "network", len(HOSTS))
        for i, host in enumerate(HOSTS):
            self._isolate(host, "sh", "-c", "echo; read -r _")
            subprocess.run(self.on("network", "ip", "link", "set", f"tun{i}", "netns", self.spaces[host]), check=True)
            for step in "link set lo up", f"address add {ip(host)}/24 dev tun{i}", f"link set tun{i} up qlen 8192":
                subprocess.run(self.on(host, "ip", *step.split()), check=True)

    def link(self, near: Iterable[str], far: Iterable[str] = HOSTS, one_way: bool = False, **setting: float) -> None:
        """The `setting` has a delay in seconds, a share of loss, or an mtu. Without one the links are well again."""
        pairs = [(HOSTS.index(a), HOSTS.index(b)) for a in near for b in far if b not in near]
        for source, target in pairs + ([] if one_way else [(b, a) for a, b in pairs]):
            print(json.dumps({"from": source, "to": target, **setting}), file=self.network.stdin, flush=True)

    def run(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.on("client", PROGRAMS / "flotilla", *words), env=self.environment, capture_output=True,
                              text=True, check=False)

    def do(self, *words: object) -> None:
        await_that(lambda: self.run(*words).stderr, lambda: self.run(*words).returncode == 0)

    def status(self) -> Any:
        return json.loads(self.run("--json", "status").stdout or "{}")

    def _serve(self, name: str, host: str, *command: object) -> subprocess.Popen[Any]:
        self.collectors[name] = self.spawn(name, "cat", stdin=subprocess.PIPE)
        return self.spawn(name, *self.on(host, *command), "--data-dir", self.directory / name, stderr=self.collectors[name].stdin)

    def start_server(self, name: str, host: str) -> None:
        program = PROGRAMS / ("flotilla-pd" if name in MEMBERS else "flotilla-store")
        self.servers[name] = self._serve(name, host, program, f"--listen={address(host)}",
                                         f"--status-address={address(host, 2001)}", "--storage.reserve=0", *self.flags[name])

    def start_cluster(self, regions: int = 0, tls: bool = False, store_flags: Iterable[str] = (),
                      is_uneven: bool = False) -> None:
        """PD's leader is p1, and the stores lead equal shares."""
        certs = self.directory / "certs"
        if tls:
            self.do("cert", "--dir", certs, *(f"--host={ip(host)}" for host in HOSTS))
        self.stores = STORES + [FOURTH] * is_uneven
        for host in MEMBERS + self.stores:
            kind = "pd" if host in MEMBERS else "store"
            founders = ",".join(f"{one}={address(one)}" for one in MEMBERS)
            flags = ([f"--name={host}", f"--initial-cluster={founders}"] if kind == "pd" else
                     [f"--pd={self.environment['FLOTILLA_PD']}",
                      f"--labels=zone=z{1 if host == FOURTH else host[1]}", *store_flags])
            files = {"ca": "ca", "cert": kind, "key": f"{kind}-key"}
            flags += [f"--security.{name}={certs}/{file}.pem" for name, file in files.items()] if tls else ["--insecure"]
            self.flags[host] = flags
            self.start_server(host, host)
        if tls:
            self.environment |= {"FLOTILLA_CA": f"{certs}/ca.pem", "FLOTILLA_CERT": f"{certs}/admin.pem",
                                 "FLOTILLA_KEY": f"{certs}/admin-key.pem"}
        self._await_health(0)
        for mode in [], ["--transactional"]:
            self.do(*mode, "region", "split", *(f"k{i:02}" for i in range(RANGES)))
        self._await_health(2 * RANGES // len(self.stores) - 1 - is_uneven)
        # The load leaves these regions idle.
        for i in range(RANGES if regions else 0):
            self.do("region", "split", *(f"k{i:02}z{n:04}" for n in range(regions // RANGES)))
        self._await_health(regions // 4)
        self.do("pd", "member", "transfer-leader", "p1")

    def _await_health(self, leaders: int) -> None:
        await_that(self.status, lambda: (status := self.status()).get("healthy") and
                   sum(store["leaders"] >= leaders for store in status["stores"]) == len(self.stores), 300)

    def start_etcd(self, hosts: list[str]) -> None:
        """The first host leads."""
        founders = ",".join(f"{host}=http://{address(host, 3001)}" for host in hosts)
        for host in hosts:
            urls = {"listen-client": 3000, "advertise-client": 3000, "listen-peer": 3001, "initial-advertise-peer": 3001}
            self.etcd[host] = self._serve(f"etcd-{host}", host, self.tools / "etcd", "--name", host,
                                          "--initial-cluster", founders,
                                          *(f"--{name}-urls=http://{address(host, port)}" for name, port in urls.items()))
        move = self.on("client", self.tools / "rig", "etcd-leader", ",".join(address(host, 3000) for host in hosts), hosts[0])
        await_that("etcd has its leader", lambda: subprocess.run(move, env=self.environment, check=False).returncode == 0)

    def signal(self, host: str, number: int) -> None:
        for servers in self.servers, self.etcd:
            if host in servers:
                servers[host].send_signal(number)

    def hold(self, host: str, threads: str, calls: str, seconds: float) -> subprocess.Popen[Any]:
        """Delays system calls of the threads whose names begin so. Delays of the log also hit etcd's syncs."""
        tasks = [f"-p{task.name}" for task in pathlib.Path(f"/proc/{self.servers[host].pid}/task").iterdir()
                 if (task / "comm").read_text().startswith(threads)]
        assert tasks, f"no thread is called {threads}"
        strace = ["strace", "-o/dev/null", f"--trace={calls}", f"--inject={calls}:delay_enter={seconds}s"]
        if threads == "log-writer" and host in self.etcd:
            self.spawn("strace", *strace, "-f", f"-p{self.etcd[host].pid}")
        return self.spawn("strace", *strace, *tasks)
