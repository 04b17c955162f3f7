"""A cluster of deploy/compose with mutual TLS."""
import os
import socket
import ssl
import subprocess
import tempfile
import unittest

import compose_test
import engine
from compose_test import (FOLDER, JOBS, PD, SETTINGS, are_healthy, ask_web, compose, containers, create_token, flotilla, problems,
                          stores, watched)
from engine import await_that, inspect, run

SERVERS = "pd1", "pd2", "pd3", "store", "web"
VARIABLES = {"FLOTILLA_CA": "ca.pem", "FLOTILLA_CERT": "admin.pem", "FLOTILLA_KEY": "admin-key.pem"}
HOST, PORT = PD.split(":")


class TlsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ.update(SETTINGS)
        compose_test.FILES.append(FOLDER / "tls.yaml")
        cls.addClassCleanup(compose_test.FILES.pop)
        cls.addClassCleanup(compose, "--profile", "monitoring", "down", "--volumes", "--remove-orphans")
        engine.make_package()
        compose("build")
        compose("--profile", "monitoring", "up", "-d", *SERVERS, "prometheus")
        certs = cls.enterClassContext(tempfile.TemporaryDirectory())
        run(FOLDER / "cluster", "certs", certs)
        for variable, name in VARIABLES.items():
            os.environ[variable] = f"{certs}/{name}"
            cls.addClassCleanup(os.environ.pop, variable)
        await_that("the servers are healthy", lambda: are_healthy(*SERVERS), 60)

    def setUp(self):
        await_that("status has nothing to say", lambda: not problems())

    def connect(self, with_certificate):
        """PD's certificate, and what it says first: nothing to somebody whom it refuses."""
        context = ssl.create_default_context(cafile=os.environ["FLOTILLA_CA"])
        context.set_alpn_protocols(["h2"])
        if with_certificate:
            context.load_cert_chain(os.environ["FLOTILLA_CERT"], os.environ["FLOTILLA_KEY"])
        with socket.create_connection((HOST, PORT), timeout=10) as plain, \
                context.wrap_socket(plain, server_hostname=HOST) as connection:
            certificate = connection.getpeercert()
            try:
                return certificate, connection.recv(9)
            except OSError:
                return certificate, b""

    def test_it_is_well_as_a_container_sees_it(self):
        self.assertIn("all is well", compose("exec", "-T", "pd1", "flotilla", "status"))

    def test_prometheus_has_a_certificate(self):
        await_that("it scrapes all servers and regions", lambda: watched() == JOBS)
        self.assertEqual(compose("exec", "-T", "pd1", "find", "/certs", "-name", "*-key.pem", "-perm", "/g+r,o+r"),
                         "/certs/metrics-key.pem")

    def test_the_console_has_https_and_requires_a_token(self):
        tls = ssl.create_default_context(cafile=os.environ["FLOTILLA_CA"])
        flotilla("kv", "put", "greeting", "hello")
        self.assertEqual(ask_web("/raw/greeting", tls=tls)[0], 401)
        token = create_token("alice", "read")
        await_that("it accepts the token", lambda: ask_web("/raw/greeting", token, tls=tls) == (200, b"hello"), 10)

    def test_who_has_no_certificate_is_refused(self):
        self.assertNotEqual(self.connect(with_certificate=True)[1], b"")
        self.assertEqual(self.connect(with_certificate=False)[1], b"")
        without_tls = {name: value for name, value in os.environ.items() if name not in VARIABLES}
        refused = subprocess.run([engine.BUILD / "bin/flotilla", "--pd", PD, "--timeout", "3", "kv", "get", "key"],
                                 env=without_tls, capture_output=True, check=False)
        self.assertEqual(refused.returncode, 4, refused)

    def test_no_server_can_read_the_key_of_the_authority(self):
        with self.assertRaisesRegex(AssertionError, "Permission denied"):
            compose("exec", "-T", "store", "cat", "/certs/ca-key.pem")

    def test_new_certificates_are_taken_while_servers_run(self):
        def serial_number():
            return self.connect(with_certificate=True)[0]["serialNumber"]

        def starts():
            return [inspect(one)["State"]["StartedAt"] for one in containers(*SERVERS)]

        before, began = serial_number(), starts()
        compose("up", "-d", "certs")
        await_that("PD shows the new one", lambda: serial_number() != before, 10)
        self.assertEqual(starts(), began)

    def test_it_grows_and_shrinks(self):
        flotilla("region", "split", *"abcdefgh")
        compose("up", "-d", "--scale", "store=4")
        await_that("there is a fourth store with regions", lambda: [store["peers"] > 0 for store in stores()] == [True] * 4)
        run(FOLDER / "cluster", "scale", "3")
        self.assertEqual(len(containers("store")), 3)


if __name__ == "__main__":
    unittest.main()
