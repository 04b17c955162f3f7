"""A cluster of real processes, as `flotilla up` starts it, and the commands that are run against it."""
from __future__ import annotations

import atexit
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import urllib.parse
from typing import Any, Mapping, Sequence, TypeVar

from .ports import Ports
from .server import Server, start_child
from .waiting import PATIENCE

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = pathlib.Path(os.environ.get("FLOTILLA_BIN", ROOT / "build" / "bin")).resolve()

# The servers of `flotilla up` are detached, so they would outlive a test that is killed. This script stops them when its
# input ends, which happens however the test ends. It leaves the tree of processes, because ctest kills that at a timeout.
KEEPER = 'read -r _; "$1" down --data "$2" --kill-after "$3" >/dev/null 2>&1; [ -z "$4" ] || rm -rf "$4"'

OPEN_CLUSTERS: list[Cluster] = []

C = TypeVar("C", bound="Cluster")


class CommandError(AssertionError):
    """A command has ended with another exit code than expected."""


@atexit.register
def close_all() -> None:
    with contextlib.ExitStack() as stack:
        for cluster in OPEN_CLUSTERS:
            stack.callback(cluster.close)


class Cluster:
    """PD members and stores on a reserved block of ports. `with` starts them, and closes the cluster in the end.

    `options` are global options of every command, `flags` are for the `flotilla up` that creates the cluster, and all programs
    get the `variables`. With `web`, `flotilla up` runs its own web server. A `directory` is kept and can be used again;
    without one the cluster has a temporary one. Tests may put their own files there, and the servers' files are in `data`.
    """

    # These offsets in the block are not used by `flotilla up`.
    SPARE_PORTS = range(10, 100)

    def __init__(self, *, stores: int = 1, pds: int = 1, options: Sequence[object] = (), flags: Sequence[object] = (),
                 variables: Mapping[str, str] | None = None, tls: bool = False, web: bool = False,
                 directory: pathlib.Path | None = None, programs: pathlib.Path = PROGRAMS) -> None:
        self.program = programs.resolve() / "flotilla"
        self.options = options
        # The user's account at S3 and the user's proxies must not get the requests of a test.
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith("AWS_") and not name.lower().endswith("_proxy")} | dict(variables or {})
        self.servers: dict[str, Server] = {}
        self._cleanups = contextlib.ExitStack()
        # A cluster keeps the ports with which it was created.
        known = directory and directory / "data" / "cluster.json"
        ports = Ports(json.loads(known.read_text())["port_base"] if known and known.exists() else None)
        self._cleanups.callback(ports.close)
        self.base = ports.base
        self.pd = ",".join(f"127.0.0.1:{self.base + i}" for i in range(pds))
        self.directory = (directory or pathlib.Path(tempfile.mkdtemp(prefix="flotilla-cluster."))).resolve()
        self.data = self.directory / "data"
        self.certs = self.directory / "certs" if tls else None
        self._creation = ["--stores", stores, "--pds", pds, "--port-base", self.base, *([] if web else ["--no-web"]),
                          *(["--certs", self.certs] if tls else []), *flags]
        self._start_keeper(ports, is_temporary=directory is None)
        OPEN_CLUSTERS.append(self)
        self._cleanups.callback(OPEN_CLUSTERS.remove, self)

    def _start_keeper(self, ports: Ports, is_temporary: bool) -> None:
        # A graceful stop takes seconds. It only matters to data that are kept, and to LeakSanitizer, which reports at the exit.
        kill_after = "1ms" if is_temporary and "LSAN_OPTIONS" not in os.environ else "30s"
        # The keeper inherits the reservation, so that the ports are not given away while servers still use them.
        keeper = subprocess.Popen(
            ["setsid", "--fork", "sh", "-c", KEEPER, "keeper", self.program, self.data, kill_after,
             self.directory if is_temporary else ""],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, pass_fds=[ports.owner.fileno()])
        self._cleanups.callback(self._forget_servers)
        self._cleanups.callback(keeper.communicate)
        self._cleanups.callback(self._thaw_servers)

    def _thaw_servers(self) -> None:
        for server in self.servers.values():
            server.thaw()

    def _forget_servers(self) -> None:
        for server in self.servers.values():
            server.forget()

    def __enter__(self: C) -> C:
        try:
            self.start()
            self.prepare()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def prepare(self) -> None:
        """Subclasses set their cluster up here. `with` calls it after the start, and closes the cluster if it fails."""

    def close(self) -> None:
        """Ends all its processes, removes a temporary directory, and frees the ports."""
        self._cleanups.close()

    # --- Servers -----------------------------------------------------------------------------------------------------------

    @property
    def pds(self) -> list[Server]:
        return [server for name, server in self.servers.items() if name.startswith("pd-")]

    @property
    def stores(self) -> list[Server]:
        return [server for name, server in self.servers.items() if name.startswith("store-")]

    def stores_by_id(self) -> dict[int, Server]:
        by_address = {store.address: store for store in self.stores}
        return {store["id"]: by_address[store["address"]] for store in self.cli("store", "list")["stores"]}

    def start(self, *flags: object, patience: float = PATIENCE, code: int | None = 0) -> None:
        """Creates the cluster, or starts the servers that are not running. Returns when the cluster is healthy.

        `flotilla up` fails if all servers are running.
        """
        state = self.data / "cluster.json"
        if self.certs and "FLOTILLA_CA" not in self.environment:
            self.run("cert", "--dir", self.certs)
            files = {"FLOTILLA_CA": "ca.pem", "FLOTILLA_CERT": "admin.pem", "FLOTILLA_KEY": "admin-key.pem"}
            self.environment |= {name: str(self.certs / file) for name, file in files.items()}
        self.run("up", "--data", self.data, "--detach", "--healthy-within", patience,
                 *([] if state.exists() else self._creation), *flags, code=code, timeout=patience + PATIENCE)
        for process in json.loads(state.read_text())["processes"]:
            name = process["name"]
            port, status_port = (int(process[member].split(":")[1]) for member in ("address", "status_address"))
            server = self.servers.setdefault(name, Server(name, [], pathlib.Path(process["log"]), port, status_port,
                                                          self.environment))
            if process["pid"]:
                server.adopt(process["pid"])

    def stop(self) -> None:
        """Stops the servers gracefully. start() starts them again."""
        self._thaw_servers()
        if (self.data / "cluster.json").exists():
            self.run("down", "--data", self.data)
        self._forget_servers()

    def check_alive(self) -> None:
        for server in self.servers.values():
            server.check_alive()

    def serve(self, *options: object, port: int = 0) -> Web:
        """Starts a web server. One that is to be started again needs a `port` of the block, so that it stays free."""
        web = Web(self, options, port)
        self._cleanups.callback(web.stop)
        return web

    # --- Commands ----------------------------------------------------------------------------------------------------------

    def command(self, *words: object) -> list[str]:
        """Returns a command line of `flotilla` for this cluster."""
        return [str(word) for word in (self.program, "--pd", self.pd, *self.options, *words)]

    def shell_variables(self) -> dict[str, str]:
        """With these, `flotilla` in a shell is the program under test, and connects to this cluster."""
        return {"PATH": f"{self.program.parent}:{os.environ['PATH']}", "FLOTILLA_PD": self.pd}

    def run(self, *words: object, code: int | None = 0, stdin: str = "", variables: Mapping[str, str] | None = None,
            timeout: float | None = None) -> subprocess.CompletedProcess[str]:
        """Runs `flotilla`, which must end with `code` unless that is None."""
        done = subprocess.run(self.command(*words), input=stdin, capture_output=True, encoding="utf-8", timeout=timeout,
                              env={**self.environment, **(variables or {})}, check=False)
        if code is not None and done.returncode != code:
            raise CommandError(f"flotilla {' '.join(map(str, words))[:500]} ended with {done.returncode}, not {code}:\n"
                               f"{done.stdout[-4000:]}{done.stderr[-4000:]}")
        return done

    def cli(self, *words: object, code: int = 0, stdin: str = "", variables: Mapping[str, str] | None = None) -> Any:
        """Runs `flotilla --json` and returns its last line. If it is expected to fail, returns all that it prints."""
        done = self.run("--json", *words, code=code, stdin=stdin, variables=variables)
        if code:
            return done.stdout + done.stderr
        # Unlike splitlines(), this leaves the line separators of Unicode in a value alone.
        return json.loads(done.stdout.rstrip("\n").rsplit("\n", 1)[-1]) if done.stdout else None

    def spawn(self, *words: object, **options: Any) -> subprocess.Popen[Any]:
        """Starts `flotilla` in the background, like spawn_program()."""
        return self.spawn_program(*self.command(*words), **options)

    def spawn_program(self, *command: object, **options: Any) -> subprocess.Popen[Any]:
        """Starts a process that is killed when the cluster is closed. The options are those of Popen."""
        process = start_child(command, **{"env": self.environment, **options})
        self._cleanups.callback(process.wait)
        self._cleanups.callback(process.kill)
        return process


class Web:
    """A process of `flotilla web`. It keeps its port when it is started again."""

    def __init__(self, cluster: Cluster, options: Sequence[object], port: int) -> None:
        self.cluster, self.options, self.port = cluster, options, port
        self.start()

    def start(self) -> None:
        """Returns when it listens."""
        self.process = start_child(
            self.cluster.command("--json", "web", "--listen", f"127.0.0.1:{self.port}", "--log-level", "error", *self.options),
            stdout=subprocess.PIPE, env=self.cluster.environment)
        assert self.process.stdout
        if not (line := self.process.stdout.readline()):
            self.process.communicate()
            raise CommandError(f"flotilla web ended with {self.process.returncode} before it listened")
        self.url: str = json.loads(line)["url"]
        self.port = urllib.parse.urlsplit(self.url).port or 0

    def stop(self) -> None:
        """A server that is still running must exit with 0."""
        if self.process.poll() is None:
            self.process.terminate()
            try:
                assert self.process.wait(PATIENCE) == 0, f"flotilla web ended with {self.process.returncode} after SIGTERM"
            finally:
                self.kill()

    def kill(self) -> None:
        with self.process:
            self.process.kill()
