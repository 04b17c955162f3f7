#!/usr/bin/python3
"""Starts and stops Flotilla clusters and TiDB servers for the tests of this folder, and talks SQL to them in bytes.

As a program, it runs a cluster with one TiDB until it is interrupted:

    tests/interop/tidb/harness.py --data DIR --port-base P [--nodes 3] [--store unistore]

A cluster and its TiDB servers take the 50 ports from its base. A directory that exists is used again, so TiDB
bootstraps only once; it must keep its port base and its number of nodes.
"""
from __future__ import annotations

import argparse
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from typing import Any, Callable, Iterator, Optional, Sequence, TypeVar

# Its types are not installed, and the versions of mypy have different codes for that.
import pymysql  # type: ignore

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
PORTS = 50
# Proxies of the environment must not see requests to this machine.
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))

Row = tuple[Optional[bytes], ...]
T = TypeVar("T")


@functools.cache
def built(name: str) -> pathlib.Path:
    """The path of a program or folder that the script `build` provides."""
    return pathlib.Path(subprocess.run([HERE / "build", name], stdout=subprocess.PIPE, text=True, check=True).stdout.strip())


def await_that(what: str, condition: Callable[[], Optional[T]], seconds: float = 120) -> T:
    """Returns the condition's first true result. A server that cannot be reached counts as false."""
    deadline, cause = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except (OSError, SqlError) as error:
            cause = f" ({error})"
        time.sleep(0.1)
    raise AssertionError(f"not within {seconds} s: {what}{cause}")


def http(port: int, path: str, body: object = None) -> str:
    """A GET, or with a body a POST of JSON."""
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", None if body is None else json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    with HTTP.open(request, timeout=10) as response:
        return str(response.read().decode())


class Server:
    """One process, which can be started again. Its output is appended to its log."""

    def __init__(self, name: str, command: Sequence[object], log: pathlib.Path, port: int, status_port: int) -> None:
        self.name, self.command, self.log = name, [str(word) for word in command], log
        self.port, self.status_port = port, status_port
        self.environment = dict(os.environ)
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def pid(self) -> int:
        assert self.process is not None, f"{self.name} is not running"
        return self.process.pid

    def launch(self) -> None:
        """Starts it without waiting. In a session of its own, so that Ctrl-C lets us stop the servers in order."""
        assert self.process is None, f"{self.name} is running"
        self.log.parent.mkdir(parents=True, exist_ok=True)
        # The kernel sends this signal when the starting thread ends, so only the main thread can ask for it.
        guard = ["setpriv", "--pdeathsig", "KILL"] if threading.current_thread() is threading.main_thread() else []
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(guard + self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.log.parent, env=self.environment, start_new_session=True)

    def check_alive(self) -> None:
        if self.process is not None and self.process.poll() is not None:
            last = [line[:400] for line in self.log.read_text(errors="replace").splitlines()[-8:]]
            raise AssertionError("\n".join([f"{self.name} ended with {self.process.returncode}; {self.log} ends with:", *last]))

    def kill(self) -> None:
        self.stop(0)

    def stop(self, patience: float = 30) -> None:
        if self.process is None:
            return
        if patience:
            self.process.send_signal(signal.SIGCONT)
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(patience)
        self.process.kill()
        self.process.wait()
        self.process = None

    def metric(self, prefix: str) -> float:
        """The sum of the series that begin with this text."""
        lines = http(self.status_port, "/metrics").splitlines()
        return sum(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(prefix))


class Cluster:
    """PD members and stores with default options, as `flotilla up` starts them. Tests can kill and launch each one."""

    def __init__(self, data: pathlib.Path, port_base: int, build_dir: pathlib.Path = ROOT / "build", *, pds: int = 1,
                 stores: int = 1, pd_flags: Sequence[str] = (), store_flags: Sequence[str] = ()) -> None:
        self.data, self.port_base, self.programs = data.resolve(), port_base, build_dir.resolve() / "bin"
        self.addresses = ",".join(f"127.0.0.1:{port_base + i}" for i in range(pds))
        members = ",".join(f"pd-{i + 1}={address}" for i, address in enumerate(self.addresses.split(",")))
        self.pds = [self.server("pd", i, port_base + i, ["--name", f"pd-{i + 1}", "--initial-cluster", members, *pd_flags])
                    for i in range(pds)]
        self.stores = [self.server("store", i, port_base + 10 + i, ["--pd", self.addresses, *store_flags]) for i in range(stores)]

    def server(self, kind: str, index: int, port: int, flags: Sequence[str]) -> Server:
        name = f"{kind}-{index + 1}"
        command = [self.programs / f"flotilla-{kind}", "--data-dir", self.data / name, "--listen", f"127.0.0.1:{port}",
                   "--status-address", f"127.0.0.1:{port + 5}", *flags]
        return Server(name, command, self.data / f"{name}.log", port, port + 5)

    def __enter__(self) -> Cluster:
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        """Launches the servers that are not running, and waits until all regions have their replicas and a leader."""
        for server in self.pds + self.stores:
            if server.process is None:
                server.launch()
        await_that("the cluster is ready", self.is_ready)

    def is_ready(self) -> bool:
        self.check_alive()
        for server in self.pds + self.stores:
            http(server.status_port, "/metrics")
        regions = self.pd("regions")["regions"]
        return bool(regions) and all(region.get("leader", {}).get("store_id") and len(region["peers"]) >= min(3, len(self.stores))
                                     for region in regions)

    def check_alive(self) -> None:
        for server in self.pds + self.stores:
            server.check_alive()

    def stop(self) -> None:
        for server in self.stores + self.pds:
            server.stop(10)

    def pd(self, path: str, body: object = None) -> Any:
        """Calls a route of PD's HTTP API. Members redirect only a GET to the leader."""
        member = next(pd for pd in self.pds if pd.process) if body is None else self.pd_leader()
        return json.loads(http(member.port, f"/pd/api/v1/{path}", body))

    def pd_leader(self) -> Server:
        def serving() -> list[Server]:
            # Any member names the last leader that it knew, but only a leader lists the stores.
            self.pd("stores")
            name = self.pd("leader").get("name")
            return [pd for pd in self.pds if pd.name == name and pd.process]

        return await_that("PD has a leader", serving)[0]

    def cli(self, *words: object) -> str:
        """Runs `flotilla`, which must succeed, and returns its output."""
        command = [str(word) for word in (self.programs / "flotilla", "--pd", self.addresses, *words)]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{' '.join(command)} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def tidb(self, index: int = 0, config: str = "") -> TiDB:
        """One of up to five servers on this cluster, not yet started."""
        return TiDB(self.data / f"tidb-{index + 1}", self.port_base + 20 + 2 * index, self, config)


class TiDB(Server):
    """A server on a cluster, or without one on the embedded store. It takes two ports. `config` is TOML."""

    def __init__(self, data: pathlib.Path, port: int, cluster: Cluster | None = None, config: str = "") -> None:
        self.data, self.cluster = data.resolve(), cluster
        (self.data / "tmp").mkdir(parents=True, exist_ok=True)
        # Without a socket, because the path of one is limited to 107 bytes.
        (self.data / "config.toml").write_text(f'enable-telemetry = false\nsocket = ""\n{config}')
        store = ["tikv", "--path", cluster.addresses] if cluster else ["unistore", "--path", str(self.data / "data")]
        command = [built("tidb-server"), "--store", *store, "--host", "127.0.0.1", "--advertise-address", "127.0.0.1", "-P", port,
                   "--status-host", "127.0.0.1", "--status", port + 1, "--temp-dir", self.data / "tmp",
                   "--log-slow-query", self.data / "slow.log", "--config", self.data / "config.toml"]
        super().__init__(self.data.name, command, self.data / "tidb.log", port, port + 1)
        self.environment["TMPDIR"] = str(self.data / "tmp")
        # Built with a newer Go than its own, TiDB can crash when its mutex profiler follows frame pointers.
        self.environment["GODEBUG"] = "tracefpunwindoff=1"

    def __enter__(self) -> TiDB:
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        def answers() -> bool:
            self.check_alive()
            with self.connect():
                return True

        self.launch()
        await_that(f"TiDB accepts connections; see {self.log}", answers, 300)

    def check_alive(self) -> None:
        if self.cluster:
            self.cluster.check_alive()
        super().check_alive()

    def connect(self, database: str = "test", user: str = "root", password: str = "", timeout: float = 900) -> Connection:
        """A statement that takes longer than `timeout` seconds loses the connection."""
        return Connection(self.port, database, user, password, timeout)


class SqlError(Exception):
    def __init__(self, code: int, text: str) -> None:
        super().__init__(f"error {code}: {text}")
        self.code, self.text = code, text

    @property
    def is_lost_connection(self) -> bool:
        return self.code in (0, 2003, 2006, 2013)


@dataclasses.dataclass
class Result:
    columns: list[bytes]
    rows: list[Row]
    affected: int
    warning_count: int


@contextlib.contextmanager
def sql_errors() -> Iterator[None]:
    try:
        yield
    except pymysql.MySQLError as error:
        code, text = error.args if len(error.args) == 2 else (0, error)
        raise SqlError(int(code), str(text)) from None


class Connection:
    """Values are the bytes that the server sent, or None. Statements commit by themselves, and failures raise SqlError."""

    def __init__(self, port: int, database: str, user: str, password: str, timeout: float) -> None:
        with sql_errors():
            self.link = pymysql.connect(host="127.0.0.1", port=port, user=user, password=password, database=database or None,
                                        charset="utf8mb4", use_unicode=False, conv={}, autocommit=None, local_infile=True,
                                        read_timeout=timeout)
        # The driver decodes the names of columns, and this encoding keeps any bytes.
        self.link.encoding = "latin1"

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if self.link.open:
            self.link.close()

    def results(self, sql: str | bytes) -> list[Result]:
        """One result for each statement of the text."""
        results = []
        with sql_errors():
            cursor = self.link.cursor()
            cursor.execute(sql.encode() if isinstance(sql, str) else sql)
            while True:
                columns = [column[0].encode("latin1") for column in cursor.description or ()]
                results.append(Result(columns, list(cursor.fetchall()), cursor.rowcount, cursor._result.warning_count))
                if not cursor.nextset():
                    return results

    def rows(self, sql: str | bytes) -> list[Row]:
        return self.results(sql)[-1].rows

    def run(self, *statements: str) -> None:
        for statement in statements:
            self.results(statement)

    def texts(self, sql: str) -> list[tuple[str, ...]]:
        return [tuple(text_of(value) for value in row) for row in self.rows(sql)]

    def value(self, sql: str) -> str:
        """The text of the only value of the only row."""
        (value,), = self.texts(sql)
        return value


def text_of(value: bytes | None) -> str:
    return "NULL" if value is None else value.decode(errors="backslashreplace")


def parser_for(description: str | None, port_base: int) -> argparse.ArgumentParser:
    """The options that all programs of this folder have."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=ROOT / "build", help="where bin/flotilla-store is")
    parser.add_argument("--port-base", type=int, default=port_base, help=f"the first of {2 * PORTS} ports")
    parser.add_argument("--data", type=pathlib.Path, help="keep the servers' data and logs here, and use them again")
    parser.add_argument("--store", choices=["flotilla", "unistore"], default="flotilla",
                        help="the store under test; unistore, the embedded one, checks the test itself")
    return parser


@contextlib.contextmanager
def workspace(options: argparse.Namespace) -> Iterator[pathlib.Path]:
    """The folder of --data, or a temporary one, which stays after a failure. SIGTERM unwinds the stack like Ctrl-C."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    folder = options.data or pathlib.Path(tempfile.mkdtemp(prefix="flotilla-tidb."))
    folder.mkdir(parents=True, exist_ok=True)
    try:
        yield folder.resolve()
    except BaseException:
        print(f"data and logs are in {folder}", file=sys.stderr)
        raise
    if not options.data:
        shutil.rmtree(folder)


def embedded(options: argparse.Namespace, folder: pathlib.Path, config: str = "") -> TiDB:
    """The reference, not yet started."""
    return TiDB(folder / "embedded", options.port_base + 40, None, config)


@contextlib.contextmanager
def under_test(options: argparse.Namespace, folder: pathlib.Path, *, pds: int = 1, stores: int = 1,
               config: str = "") -> Iterator[TiDB]:
    """A running TiDB on the store that --store names. Its `cluster` is None on the embedded one."""
    if options.store == "unistore":
        with TiDB(folder / "unistore", options.port_base + 20, None, config) as tidb:
            yield tidb
        return
    with Cluster(folder / f"flotilla-{pds}-{stores}", options.port_base, options.build_dir, pds=pds, stores=stores) as cluster:
        with cluster.tidb(config=config) as tidb:
            yield tidb
            tidb.check_alive()


def main() -> None:
    parser = parser_for(__doc__, 27000)
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=1, help="PD members, and stores")
    options = parser.parse_args()
    with workspace(options) as folder, under_test(options, folder, pds=options.nodes, stores=options.nodes) as tidb:
        print(f"ready: mysql -h 127.0.0.1 -P {tidb.port} -u root test", flush=True)
        with contextlib.suppress(KeyboardInterrupt):
            signal.pause()


if __name__ == "__main__":
    main()
