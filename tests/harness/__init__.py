"""Real clusters for the tests and benchmarks that are written in Python.

    sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))  # The folder tests/.
    import harness

    with harness.Cluster(stores=3) as cluster:
        cluster.cli("kv", "put", "k", "v")
        cluster.stores[0].kill()
        harness.await_that("the key is read", lambda: cluster.run("kv", "get", "k", code=None).returncode == 0)

The programs are those in $FLOTILLA_BIN, or else in build/bin.
"""
from .cluster import PROGRAMS, ROOT, Cluster, CommandError, Web
from .disk_model import DiskModel, compile_library
from .ports import Ports
from .program import Result, main, stop_on_sigterm
from .server import Server, http, metrics
from .waiting import PATIENCE, await_that

__all__ = ["PATIENCE", "PROGRAMS", "ROOT", "Cluster", "CommandError", "DiskModel", "Ports", "Result", "Server", "Web",
           "await_that", "compile_library", "http", "main", "metrics", "stop_on_sigterm"]
