"""Server processes under measurement: what they used, from /proc."""
from __future__ import annotations

import collections
import dataclasses
import json
import os
import pathlib
import secrets
import subprocess
import sys
import time
from typing import Any, Iterable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Ports, Server, stop_on_sigterm  # noqa: E402

TICKS_A_SECOND = os.sysconf("SC_CLK_TCK")
BALANCE_SECONDS = 300
MOST_SPLIT_KEYS = 10_000


@dataclasses.dataclass
class Usage:
    """Sums over all processes of one system."""
    cpu_seconds: float = 0.0
    disk_bytes: int = 0
    resident_bytes: int = 0
    peak_bytes: int = 0
    read_bytes: int = 0

    def since(self, before: Usage) -> Usage:
        return Usage(self.cpu_seconds - before.cpu_seconds, self.disk_bytes - before.disk_bytes,
                     self.resident_bytes, self.peak_bytes, self.read_bytes - before.read_bytes)


def usage_of(pids: Iterable[int]) -> Usage:
    total = Usage()
    for pid in pids:
        proc = pathlib.Path("/proc", str(pid))
        # The name in parentheses may hold spaces: fields are counted after it.
        stat = (proc / "stat").read_text().rsplit(")", 1)[1].split()
        total.cpu_seconds += (int(stat[11]) + int(stat[12])) / TICKS_A_SECOND
        io = dict(line.split(": ") for line in (proc / "io").read_text().splitlines())
        total.disk_bytes += int(io["write_bytes"])
        total.read_bytes += int(io["read_bytes"])
        status = dict(line.split(":", 1) for line in (proc / "status").read_text().splitlines())
        total.resident_bytes += int(status["VmRSS"].split()[0]) * 1024
        total.peak_bytes += int(status["VmHWM"].split()[0]) * 1024
    return total


def threads_of(pid: int) -> dict[int, tuple[str, float]]:
    """The name and the CPU seconds of each thread, by its id."""
    threads = {}
    for task in pathlib.Path("/proc", str(pid), "task").iterdir():
        try:
            name, rest = (task / "stat").read_text().split("(", 1)[1].rsplit(")", 1)
        except (FileNotFoundError, ProcessLookupError):
            continue  # gRPC's own threads come and go.
        threads[int(task.name)] = name, sum(map(int, rest.split()[11:13])) / TICKS_A_SECOND
    return threads


def pids_of(program: str, data: pathlib.Path) -> list[int]:
    """The processes whose program has this name and whose command line names the data directory."""
    found = []
    for proc in pathlib.Path("/proc").iterdir():
        if not proc.name.isdigit():
            continue
        try:
            words = (proc / "cmdline").read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue
        if words and pathlib.Path(words[0]).name == program and any(str(data) in word for word in words):
            found.append(int(proc.name))
    return sorted(found)


def run_client(command: Iterable[object]) -> Any:
    """The client's line of JSON."""
    words = [str(word) for word in command]
    made = subprocess.run(words, capture_output=True, text=True, check=False)
    lines = [line for line in made.stdout.splitlines() if line.startswith("{")]
    if made.returncode != 0 or not lines:
        sys.exit(f"{' '.join(words)[:500]} ended with {made.returncode}:\n{made.stdout}{made.stderr}")
    return json.loads(lines[-1])


class Etcd:
    """Three members of etcd on this machine; every write is synced, as by default."""
    name = "etcd"
    clients = ("unary",)

    def __init__(self, options: Any, certs: pathlib.Path | None = None) -> None:
        """With `certs`, a folder that `flotilla cert` has filled, members and clients check each other's certificates."""
        self.work, self.certs = options.work, certs
        self.load = options.work / "etcd_load"
        self.server = options.work / "etcd_server"
        self.data = options.work / "etcd"
        self.members: list[Server] = []
        self.ports: Ports | None = None

    @property
    def endpoints(self) -> str:
        return ",".join(member.address for member in self.members)

    def build(self) -> None:
        """The server and the load generator, from Go's module proxy."""
        subprocess.run(["go", "build", "-o", f"{self.server.parent}/", "./..."],
                       cwd=pathlib.Path(__file__).with_name("versus_etcd"), check=True)

    def version(self) -> str:
        made = subprocess.run([self.server, "--version"], capture_output=True, text=True, check=True)
        return made.stdout.splitlines()[0].replace("etcd Version:", "etcd")

    def start(self) -> None:
        stop_on_sigterm()
        # The members keep their addresses in a restart, so the block stays reserved.
        self.ports = self.ports or Ports()
        ports = [self.ports.base + 10 * i for i in range(3)]
        scheme = "https" if self.certs else "http"
        cluster = ",".join(f"m{i}={scheme}://127.0.0.1:{port + 1}" for i, port in enumerate(ports))
        for i, port in enumerate(ports):
            client, peer = f"{scheme}://127.0.0.1:{port}", f"{scheme}://127.0.0.1:{port + 1}"
            command = [self.server.resolve(), "--name", f"m{i}", "--data-dir", self.data.resolve() / f"m{i}",
                       "--listen-client-urls", client, "--advertise-client-urls", client,
                       "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                       "--initial-cluster", cluster, "--initial-cluster-state", "new",
                       "--quota-backend-bytes", 8 << 30, "--logger", "zap", "--log-level", "error"]
            for side in ("--", "--peer-") if self.certs else ():
                command += [f"{side}client-cert-auth", f"{side}trusted-ca-file={self.certs}/ca.pem",
                            f"{side}cert-file={self.certs}/store.pem", f"{side}key-file={self.certs}/store-key.pem"]
            self.members.append(Server(f"m{i}", command, self.data / f"m{i}.log", port, port))
            self.members[-1].launch()
        subprocess.run([*self.client(), "--workload", "wait"], check=True)

    def client(self) -> list[str]:
        return [self.load, "--endpoints", self.endpoints, *(["--certs", str(self.certs)] if self.certs else [])]

    def stop(self) -> None:
        while self.members:
            self.members.pop().stop()

    def close(self) -> None:
        self.stop()
        if self.ports:
            self.ports.close()

    def restart(self) -> None:
        self.stop()
        self.start()

    def pids(self) -> list[int]:
        return [member.pid for member in self.members]

    def load_command(self, workload: str, point: Any, seconds: float, keys: int, client: str) -> list[str]:
        del client
        return [*self.client(), "--workload", workload,
                "--clients", str(point.clients), "--value-size", str(point.value_size),
                "--seconds", str(seconds), "--keys", str(keys)]


class Flotilla(Cluster):
    """One PD member and three stores on this machine, by `flotilla up`, with default options."""
    name = "flotilla"
    clients = ("batch", "unary")

    def __init__(self, options: Any, *flags: str, web: bool = True, tls: bool = False) -> None:
        stop_on_sigterm()
        super().__init__(stores=3, web=web, tls=tls, flags=flags, directory=options.work / "flotilla",
                         programs=options.build_dir / "bin")
        self.work = options.work

    def restart(self) -> None:
        self.stop()
        self.start()

    def pids(self) -> list[int]:
        """Those of the servers that are running, without the web server."""
        return pids_of("flotilla-pd", self.data) + pids_of("flotilla-store", self.data)

    def load_command(self, workload: str, point: Any, seconds: float, keys: int, client: str) -> list[str]:
        command = self.command("--json")
        command += ["--unary"] if client == "unary" else []
        command += ["bench", "--concurrency", str(point.clients), "--value-size", str(point.value_size),
                    "--keys", str(keys)]
        if workload == "fill-bank":
            return command + ["--workload", "bank", "--count", "1", "--keep"]
        if workload == "fill":
            return command + ["--workload", "load"]
        if workload == "one-phase put":
            workload, command = "write", command + ["--transactional"]
        return command + ["--workload", workload, "--duration", f"{seconds}s", "--no-load"]


class SecureFlotilla(Flotilla):
    """With TLS and encryption at rest. The load comes from a user whose grants are enforced."""

    def __init__(self, options: Any) -> None:
        key = options.work / "master.key"
        key.touch(mode=0o600)
        key.write_text(secrets.token_hex(32))
        super().__init__(options, *(f"--{server}-flag=--encryption.key-file={key}" for server in ("pd", "store")), tls=True)
        self.user = self.directory / "user"

    def create_user(self) -> None:
        self.cli("user", "create", "bench", "--cert-out", self.user)
        self.cli("grant", "bench", "write", "--keyspace", "DEFAULT")
        self.cli("access", "set", "--mode", "enforce")

    def load_command(self, workload: str, point: Any, seconds: float, keys: int, client: str) -> list[str]:
        program, *words = super().load_command(workload, point, seconds, keys, client)
        return [program, f"--tls-ca={self.user}/ca.pem", f"--tls-cert={self.user}/bench.pem",
                f"--tls-key={self.user}/bench-key.pem", *words]


def split_evenly(cluster: Cluster, keys: int, regions: int, is_transactional: bool) -> None:
    """Divides the keys of `flotilla bench`, and waits until each of three stores leads about a third of the regions."""
    kind = ["--transactional"] if is_transactional else []
    starts = [f"bench/{keys * i // regions:012}" for i in range(1, regions)]
    for first in range(0, len(starts), MOST_SPLIT_KEYS):
        cluster.cli(*kind, "--timeout", "60s", "region", "split", *starts[first:first + MOST_SPLIT_KEYS])
    deadline = time.monotonic() + BALANCE_SECONDS
    while time.monotonic() < deadline:
        led = collections.Counter(region["leader_store"] for region in cluster.cli(*kind, "region", "list")["regions"])
        # PD tolerates a difference of a few leaders.
        if regions < 10 or (len(led) == 3 and min(led.values()) > 0.28 * regions):
            return
        time.sleep(2)
    sys.exit(f"the leaders of {regions} regions were not balanced in {BALANCE_SECONDS} s")


def wait_until_quiet(pids: list[int], seconds: float = 2.0) -> bool:
    """Compactions and elections after a start or a fill shall not count for what comes next. Gives up after 30 s."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        before = usage_of(pids)
        time.sleep(seconds)
        used = usage_of(pids).since(before)
        if used.cpu_seconds < 0.1 * seconds * len(pids):
            return True
    return False
