"""A delay between the stores of a cluster, which needs neither netem nor privileges.

The stores' connections to each other pass a relay, which is this file run as a program. Clients and PD connect directly.
"""
from __future__ import annotations

import collections
import dataclasses
import pathlib
import select
import socket
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, compile_library  # noqa: E402

# `flotilla up` gives the first store this offset in the block of ports.
FIRST_STORE = 101
CHUNK_BYTES = 256 << 10
# For each direction of a connection. Beyond it the relay stops reading.
MAX_CHUNKS = 256


def delay_links(cluster: Cluster, stores: int, seconds: float, work: pathlib.Path) -> int:
    """Delays each direction by `seconds`, and returns the relay's process id. Call it before the cluster starts."""
    ports = [cluster.base + FIRST_STORE, stores, cluster.base + Cluster.SPARE_PORTS[0]]
    relay = cluster.spawn_program(sys.executable, "-B", __file__, *ports, seconds, stdout=subprocess.PIPE)
    assert relay.stdout
    with relay.stdout:
        if not relay.stdout.readline():
            sys.exit("link_delay: the relay did not start")
    library = compile_library(pathlib.Path(__file__).with_suffix(".c"), work)
    cluster.environment |= {"LD_PRELOAD": f"{cluster.environment.get('LD_PRELOAD', '')} {library}",
                            "FLOTILLA_LINK_DELAY": " ".join(map(str, ports))}
    return relay.pid


def check_in_use(relay: int, stores: int) -> None:
    """Stores that bypass the relay would be measured without a delay."""
    sockets = sum(path.is_socket() for path in pathlib.Path(f"/proc/{relay}/fd").iterdir() if int(path.name) > 2)
    # It has a listener for each store, and two sockets for each connection.
    if sockets < stores + 2 * (stores - 1):
        sys.exit("link_delay: the stores are not connected through the relay")


@dataclasses.dataclass
class Direction:
    target: socket.socket
    # When each chunk is due. An empty one is the end of the stream.
    chunks: collections.deque[tuple[float, bytes]] = dataclasses.field(default_factory=collections.deque)
    is_blocked: bool = False

    def takes_more(self) -> bool:
        return not self.chunks or (len(self.chunks) < MAX_CHUNKS and bool(self.chunks[-1][1]))

    def send_due(self) -> bool:
        """Returns false if the connection has ended."""
        self.is_blocked = False
        while self.chunks and self.chunks[0][0] <= time.monotonic() and not self.is_blocked:
            due, chunk = self.chunks.popleft()
            if not chunk:
                return False
            try:
                sent = self.target.send(chunk)
            except BlockingIOError:
                sent = 0
            except OSError:
                return False
            if sent < len(chunk):
                self.chunks.appendleft((due, chunk[sent:]))
                self.is_blocked = True
        return True


class Relay:
    def __init__(self, first: int, count: int, own: int, delay: float) -> None:
        self.delay = delay
        self.listeners = {socket.create_server(("127.0.0.1", own + i)): first + i for i in range(count)}
        # By the socket that is read.
        self.directions: dict[socket.socket, Direction] = {}

    def accept(self, listener: socket.socket) -> None:
        caller = listener.accept()[0]
        try:
            store = socket.create_connection(("127.0.0.1", self.listeners[listener]))
        except OSError:
            caller.close()
            return
        for source, target in (caller, store), (store, caller):
            source.setblocking(False)
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.directions[source] = Direction(target)

    def receive(self, source: socket.socket) -> None:
        try:
            chunk = source.recv(CHUNK_BYTES)
        except BlockingIOError:
            return
        except OSError:
            chunk = b""
        self.directions[source].chunks.append((time.monotonic() + self.delay, chunk))

    def run_once(self) -> None:
        ways = self.directions
        dues = [way.chunks[0][0] for way in ways.values() if way.chunks and not way.is_blocked]
        # Unlike poll and epoll, select takes a timeout of less than a millisecond.
        readable, _, _ = select.select([*self.listeners, *(source for source, way in ways.items() if way.takes_more())],
                                       [way.target for way in ways.values() if way.is_blocked], [],
                                       max(0, min(dues) - time.monotonic()) if dues else None)
        for source in readable:
            (self.accept if source in self.listeners else self.receive)(source)
        for source, way in list(ways.items()):
            if way.chunks and source in ways and not way.send_due():
                for end in source, way.target:
                    del ways[end]
                    end.close()


def main() -> None:
    first, count, own = map(int, sys.argv[1:4])
    relay = Relay(first, count, own, float(sys.argv[4]))
    print("listening", flush=True)
    while True:
        relay.run_once()


if __name__ == "__main__":
    main()
