#!/usr/bin/env python3
"""Runs a command with a reserved block of ports, for the tests that are shell scripts.

usage: tests/harness/with_ports.py COMMAND [ARGUMENT ...]

The command gets the further arguments `--port-base P`.
"""
import os
import pathlib
import signal
import sys

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Ports  # noqa: E402

if len(sys.argv) < 2:
    sys.exit(__doc__)
ports = Ports()
# The command replaces this process, so that signals reach it. It holds the reservation by inheriting the socket.
ports.owner.set_inheritable(True)
# Python ignores SIGPIPE, and the command would inherit that.
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
os.execvp(sys.argv[1], [*sys.argv[1:], "--port-base", str(ports.base)])
