"""Blocks of ports that are reserved against all other tests on this machine, whatever their checkout or language.

The protocol is that of ProcessCluster::ReservePorts in tests/cluster/process_cluster.cc. A block belongs to the process that
has bound an abstract Unix socket with the block's name. The kernel frees the name with the socket, so a test that crashes
leaves nothing behind.
"""
from __future__ import annotations

import os
import socket

BLOCK = 300
# ProcessCluster has only the 13 blocks from 13000, so these follow them. From 32768 on, the kernel gives ports to outgoing
# connections, which could take the port of a server that is down.
BASES = range(13_000 + 13 * BLOCK, 32_768 - BLOCK + 1, BLOCK)
SUN_PATH_BYTES = 108


def take_name(base: int) -> socket.socket | None:
    """Returns None if another socket owns the block."""
    owner = socket.socket(socket.AF_UNIX)
    try:
        # ProcessCluster binds the whole address, so the padding is a part of the name.
        owner.bind(f"\0flotilla-test-ports-{base}".ljust(SUN_PATH_BYTES, "\0"))
    except OSError:
        owner.close()
        return None
    return owner


def is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


class Ports:
    """The BLOCK ports from `base`. They stay reserved while their servers are down, until close()."""

    def __init__(self, base: int | None = None) -> None:
        """Reserves the block at `base`, or any block. Blocks in which another program listens are skipped."""
        first = os.getpid() % len(BASES)
        for candidate in [base] if base else [*BASES[first:], *BASES[:first]]:
            if owner := take_name(candidate):
                if all(map(is_free, range(candidate, candidate + BLOCK))):
                    self.base, self.owner = candidate, owner
                    return
                owner.close()
        raise RuntimeError(f"the {BLOCK} ports from {base} are in use" if base else
                           f"all {len(BASES)} blocks of ports from {BASES[0]} are in use")

    def __enter__(self) -> Ports:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.owner.close()
