"""A real cluster with `flotilla web` in front of it, for the console's tests and its benchmark."""
from __future__ import annotations

import json
import os
import pathlib
import socket
import subprocess
import tempfile
from typing import Any, Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
FLOTILLA = pathlib.Path(os.environ.get("FLOTILLA_BIN", ROOT / "build" / "bin")).resolve() / "flotilla"


def free_port_base(stores: int, pds: int = 1) -> int:
    """For `flotilla up` and the web server; below the ports that the system hands out."""
    first = int(os.environ.get("FLOTILLA_PORT_BASE", 27000))
    offsets = [*range(pds), *range(251, 251 + pds), *range(100, 101 + stores), *range(201, 201 + stores)]
    for base in range(first, first + 700, 7):
        try:
            for offset in offsets:
                socket.create_server(("127.0.0.1", base + offset)).close()
            return base
        except OSError:
            continue
    raise RuntimeError("no free ports")


class Web:
    """A process of `flotilla web`. It keeps its port when it is started again."""

    def __init__(self, command: list[str], port: int) -> None:
        self.command = command
        self.port = port
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen([*self.command, "--listen", f"127.0.0.1:{self.port}", "--log-level", "error"],
                                        stdout=subprocess.PIPE)
        assert self.process.stdout
        self.url: str = json.loads(self.process.stdout.readline())["url"]
        self.port = int(self.url.rstrip("/").rsplit(":", 1)[1])

    def stop(self) -> None:
        if self.process.poll() is None:
            self.process.terminate()
            self.process.communicate(timeout=30)
            assert self.process.returncode == 0


class Cluster:
    """One PD member and some stores. It merges no regions by itself."""

    def __init__(self, stores: int, *options: str) -> None:
        self._directory = tempfile.TemporaryDirectory(prefix="flotilla-console.")
        self.directory = pathlib.Path(self._directory.name)
        self.base = free_port_base(stores)
        self.command = [str(FLOTILLA), "--pd", f"127.0.0.1:{self.base}", "--json"]
        self.webs: list[Web] = []
        try:
            self.up("--pds", "1", "--stores", str(stores), "--port-base", str(self.base), "--no-web", *options)
            self.cli("config", "set", "schedule.merge-regions=false")
            self.web = self.serve(port=self.base + 100)
        except BaseException:
            self.close()
            raise

    def up(self, *options: str) -> None:
        """Also starts the servers that were killed."""
        started = subprocess.run([FLOTILLA, "--json", "up", "--data", self.directory / "data", "--detach", *options],
                                 check=True, stdout=subprocess.PIPE)
        self.pids: dict[str, int] = {one["address"]: one["pid"] for one in json.loads(started.stdout)["processes"]}

    def close(self) -> None:
        try:
            for web in self.webs:
                web.stop()
        finally:
            subprocess.run([FLOTILLA, "down", "--data", self.directory / "data"], capture_output=True)
            self._directory.cleanup()

    def serve(self, *options: str, port: int = 0) -> Web:
        self.webs.append(Web([*self.command, "web", *options], port))
        return self.webs[-1]

    def cli(self, *words: object) -> Any:
        output = subprocess.run([*self.command, *map(str, words)], check=True, stdout=subprocess.PIPE).stdout
        return json.loads(output.splitlines()[-1]) if output else None

    def stores(self) -> dict[int, int]:
        """Process ids by store id."""
        return {store["id"]: self.pids[store["address"]] for store in self.cli("store", "list")["stores"]}

    def load(self, *options: str) -> Callable[[], object]:
        """Reads and writes in the background, until the result is called."""
        bench = subprocess.Popen([*self.command, "bench", "--workload", "a", "--duration", "600s", *options],
                                 stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

        def stop() -> int:
            bench.kill()
            return bench.wait()
        return stop

    def split(self, count: int) -> None:
        """Adds so many regions to the default keyspace."""
        self.cli("region", "split", *(f"many/{i:05}" for i in range(count)))
