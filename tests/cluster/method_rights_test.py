#!/usr/bin/env python3
"""Calls every method of a store and of PD as each kind of caller, and compares who gets in with method_rights.tsv."""
import pathlib
import re
import ssl
import sys
import unittest
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import PATIENCE, Cluster, main  # noqa: E402
from harness.grpc import Connection  # noqa: E402

TABLE = pathlib.Path(__file__).with_name("method_rights.tsv")


def methods_of(cluster, server):
    context = ssl.create_default_context(cafile=cluster.certs / "ca.pem")
    context.load_cert_chain(cluster.certs / "admin.pem", cluster.certs / "admin-key.pem")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with opener.open(f"https://127.0.0.1:{server.status_port}/metrics", timeout=PATIENCE) as page:
        return sorted(re.findall(r'^flotilla_rpc_requests_total{method="(.*?)"', page.read().decode(), re.MULTILINE))


def rights_in(cluster):
    cluster.cli("user", "create", "user")
    cluster.cli("cert", "--dir", cluster.certs, "--user", "user", "--out", cluster.directory)
    cluster.cli("grant", "user", "owner", "--keyspace", "DEFAULT")
    for kind, server in ("pd", cluster.pds[0]), ("store", cluster.stores[0]):
        callers = {method: [] for method in methods_of(cluster, server)}
        for name in "client", "store", "pd", "admin", "user":
            path = (cluster.directory if name == "user" else cluster.certs) / name
            variables = cluster.environment | {"FLOTILLA_CERT": f"{path}.pem", "FLOTILLA_KEY": f"{path}-key.pem"}
            with Connection(server.port, variables) as connection:
                for method, admitted in callers.items():
                    # A request that cannot be parsed has no effect. A user's keys are checked only after parsing.
                    request = b"" if name == "user" and method.startswith("tikvpb.") else b"\xff"
                    if not re.search(b"requires the role|may not", connection.call(method, request)):
                        admitted.append(name)
        yield from (f"{kind}\t{method}\t{' '.join(admitted)}" for method, admitted in callers.items())


class MethodRightsTest(unittest.TestCase):
    def test_released_methods_keep_their_callers(self):
        with Cluster(tls=True) as cluster:
            found = set(rights_in(cluster))
        self.assertEqual([line for line in TABLE.read_text().splitlines()[1:] if line not in found], [])


if __name__ == "__main__":
    main()
