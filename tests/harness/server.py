"""One server process, and its status pages."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import select
import signal
import ssl
import subprocess
import threading
import urllib.request
from typing import Any, Mapping, Sequence

from .waiting import PATIENCE, await_that

# Proxies of the environment must not see requests to this machine.
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def http(port: int, path: str, body: object = None, certs: pathlib.Path | None = None) -> str:
    """Sends a GET, or with a body a POST of JSON. With a folder of `certs` it uses TLS, as the administrator."""
    opener, scheme = OPENER, "http"
    if certs:
        context = ssl.create_default_context(cafile=certs / "ca.pem")
        context.load_cert_chain(certs / "admin.pem", certs / "admin-key.pem")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        scheme = "https"
    request = urllib.request.Request(f"{scheme}://127.0.0.1:{port}{path}", None if body is None else json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    with opener.open(request, timeout=30) as response:
        return str(response.read().decode())


def metrics(port: int, certs: pathlib.Path | None = None) -> dict[str, float]:
    """Returns the series by their names, with labels as the server writes them."""
    page = http(port, "/metrics", certs=certs)
    lines = (line.rsplit(" ", 1) for line in page.splitlines() if line and not line.startswith("#"))
    return {name: float(value) for name, value in lines}


def start_child(command: Sequence[object], **options: Any) -> subprocess.Popen[Any]:
    """Starts a process that the kernel kills if this program dies. The options are those of Popen."""
    # The kernel sends the signal when the starting thread ends, so only the main thread can ask for it.
    guard = ["setpriv", "--pdeathsig", "KILL"] if threading.current_thread() is threading.main_thread() else []
    return subprocess.Popen([*guard, *map(str, command)], **options)


class Server:
    """A process that can be stopped and launched again. Its output is appended to its log."""

    def __init__(self, name: str, command: Sequence[object], log: pathlib.Path, port: int, status_port: int,
                 environment: Mapping[str, str] = os.environ) -> None:
        self.name, self.command, self.log = name, [str(word) for word in command], log
        self.port, self.status_port = port, status_port
        self.environment = dict(environment)
        self._pid = 0
        # Unlike a process id, the descriptor never names another process, and it can be awaited without being the parent.
        self._pidfd = -1
        self._child: subprocess.Popen[bytes] | None = None

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def is_launched(self) -> bool:
        """This stays true if the process ends by itself, which check_alive() reports."""
        return self._pid != 0

    @property
    def pid(self) -> int:
        assert self.is_launched, f"{self.name} is not running"
        return self._pid

    def launch(self) -> None:
        """Starts it without waiting. It gets a session of its own, so that servers can be stopped in order after Ctrl-C."""
        assert not self.is_launched, f"{self.name} is running"
        self.log.parent.mkdir(parents=True, exist_ok=True)
        with self.log.open("ab") as log:
            self._child = start_child(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.log.parent,
                                      env=self.environment, start_new_session=True)
        self._pid, self._pidfd = self._child.pid, os.pidfd_open(self._child.pid)

    def adopt(self, pid: int) -> None:
        """Takes over a process that `flotilla up` has started, and its command line for launch()."""
        if pid != self._pid:
            self.forget()
            self._pid, self._pidfd = pid, os.pidfd_open(pid)
            self.command = pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]

    def forget(self) -> None:
        """Releases a process that has ended, or that `flotilla down` will stop."""
        if self._child:
            self._child.poll()
        if self.is_launched:
            os.close(self._pidfd)
        self._pid, self._pidfd, self._child = 0, -1, None

    def _ends_within(self, seconds: float) -> bool:
        """When it has ended, all its threads have, so its ports and files are free."""
        poll = select.poll()
        poll.register(self._pidfd, select.POLLIN)
        return bool(poll.poll(1000 * seconds))

    def _signal(self, number: int) -> None:
        if self.is_launched:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(self._pidfd, number)

    def check_alive(self) -> None:
        if self.is_launched and self._ends_within(0):
            code = f" with {self._child.wait()}" if self._child else ""
            last = [line[:400] for line in self.log.read_text(errors="replace").splitlines()[-8:]]
            raise AssertionError("\n".join([f"{self.name} ended{code}; {self.log} ends with:", *last]))

    def kill(self) -> None:
        """Returns when the process has ended."""
        if self.is_launched:
            self._signal(signal.SIGKILL)
            assert self._ends_within(PATIENCE), f"{self.name} has not ended {PATIENCE} s after SIGKILL"
            self.forget()

    def stop(self, patience: float = 30) -> None:
        """Stops it gracefully, and kills it if that takes more than `patience` seconds."""
        if self.is_launched:
            self.thaw()
            self._signal(signal.SIGTERM)
            self._ends_within(patience)
            self.kill()

    def freeze(self) -> None:
        """Returns when all threads have stopped, which SIGSTOP does one after the other."""
        threads = pathlib.Path(f"/proc/{self.pid}/task")
        self._signal(signal.SIGSTOP)
        # A thread may end while its state is read.
        await_that(f"{self.name} is frozen", lambda: all("(stopped)" in path.read_text() for path in threads.glob("*/status")),
                   despite=(FileNotFoundError, ProcessLookupError))

    def thaw(self) -> None:
        self._signal(signal.SIGCONT)

    def metric(self, prefix: str) -> float:
        """Returns the sum of the series that begin with this text."""
        return sum(value for name, value in metrics(self.status_port).items() if name.startswith(prefix))
