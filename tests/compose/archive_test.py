"""Other systems than Debian 12: the relocatable archive, and the quickstart in a container."""
import http.server
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import tarfile
import tempfile
import threading
import unittest

import engine
from engine import harness, run
from harness import transcript

BARE = "flotilla-test:bare"


def make_bare_image(name):
    """It has nothing but the C library and a shell."""
    files = run("dpkg", "--listfiles", "libc6").split()
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(f"{folder}/root.tar", "w", dereference=True) as archive:
            for path in "/bin/sh", *(path for path in files if re.search(r"\.so\.\d+$", path)):
                archive.add(path)
            archive.add(folder, "/tmp", recursive=False)
        run("docker", "import", f"{folder}/root.tar", name)


class Refusal(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.send_error(403)

    do_POST = do_GET

    def log_message(self, *_):
        pass


class ArchiveTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        shutil.unpack_archive(run(engine.ROOT / "deploy/make-archive", engine.BUILD).splitlines()[-1], folder)
        cls.top, = folder.iterdir()
        make_bare_image(BARE)
        cls.addClassCleanup(run, "docker", "rmi", BARE)

    def follow_tutorial(self, image):
        """The page's `flotilla` runs in the container, and its other commands outside."""
        cluster = harness.Cluster()
        self.addCleanup(cluster.close)
        container = run("docker", "run", "--detach", "--init", "--interactive", "--network", "host", "--volume",
                        f"{self.top}:/some where:ro",
                        "--volume", f"{cluster.directory}:{cluster.directory}", image, "/bin/sh")
        self.addCleanup(run, "docker", "rm", "--force", container)
        command = cluster.directory / "flotilla"
        command.write_text(f'#!/bin/sh\nexec docker exec --interactive --env FLOTILLA_PD {container} '
                           '"/some where/bin/flotilla" "$@"\n')
        command.chmod(0o755)
        ours = {"/var/tmp/tutorial": cluster.data, "22379": cluster.base, "22479": cluster.base + 100}
        page = re.sub("|".join(ours), lambda theirs: str(ours[theirs[0]]), (transcript.DOCS / "using/tutorial.md").read_text())
        self.assertGreater(transcript.check(self, page, cluster.directory, PATH=f"{cluster.directory}:{os.environ['PATH']}"), 20)

    def test_the_tutorial_with_only_a_c_library_and_a_shell(self):
        self.follow_tutorial(BARE)

    def test_s3_and_vault_are_trusted_by_the_authorities_of_each_distribution(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        run(self.top / "bin/flotilla", "cert", "--dir", folder, "--host", "127.0.0.1")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / "web.pem", folder / "web-key.pem")
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Refusal))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        url, port = f"https://127.0.0.1:{server.server_port}", self.enterContext(harness.Ports()).base
        variables = f"AWS_ENDPOINT_URL={url}", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret"
        commands = ("flotilla backup list s3://bucket/daily",
                    f"flotilla-pd --data-dir /tmp/pd --listen 127.0.0.1:{port} --status-address 127.0.0.1:{port + 1} "
                    f"--encryption.vault-key {url}/v1/transit/keys/flotilla")
        for path in ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                     "/etc/ssl/ca-bundle.pem"):
            for command in commands:
                with self.subTest(path=path, command=command):
                    self.assertRegex(run("docker", "run", "--rm", "--network", "host", "--volume", f"{self.top}:/opt:ro",
                                         "--volume", f"{folder}/ca.pem:{path}:ro", *(f"--env={one}" for one in variables),
                                         BARE, "/bin/sh", "-c", f"! /opt/bin/{command}"), r" 403\b")

    def test_the_tutorial_on_debian_13_without_our_packages(self):
        run(engine.ROOT / "tests/compose/need-image", "debian:trixie-slim", "base-image")
        self.follow_tutorial("debian:trixie-slim")

    def test_it_needs_nothing_after_glibc_2_34(self):
        files = [*self.top.glob("bin/*"), *self.top.glob("lib/**/*.so*")]
        needs = "".join(run("readelf", "--version-info", file).partition("Version needs")[2] for file in files)
        self.assertEqual(max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs))), 34)
        self.assertNotIn("GLIBC_ABI", needs)
        # This glibc has the functions that the archive supplies, so they are put first. Asking for help throws an exception.
        traced = run(self.top / "bin/flotilla", "kv", "--help",
                     env={"LD_PRELOAD": self.top / "lib/libflotilla_older_glibc.so", "LD_DEBUG": "bindings"})
        self.assertRegex(traced, r"to \S*older_glibc.so \S* normal symbol `_dl_find_object")
        self.assertIn("Usage", traced)

    def test_the_client_library_serves_programs_and_plugins_on_debian_13(self):
        run(engine.ROOT / "tests/compose/need-image", "debian:trixie-slim", "base-image")
        cluster = self.enterContext(harness.Cluster(programs=self.top / "bin"))
        run("docker", "run", "--rm", "--network", "host", "--volume", f"{self.top}:/opt/flotilla:ro",
            "--volume", f"{engine.ROOT}/tests/client/package/installed:/source:ro", "debian:trixie-slim", "sh", "-ec",
            "apt-get update; apt-get install -y --no-install-recommends g++ cmake make; cd /tmp;"
            "cmake /source -DCMAKE_PREFIX_PATH=/opt/flotilla; make -j2 watch plugin host;"
            "./watch $0; ./host ./libplugin.so $0", cluster.pd)
        self.assertIn("LeaseLock", (self.top / "share/doc/flotilla/sdk/reference/annotated.html").read_text())

    def test_it_has_the_licences_and_an_extension_that_loads(self):
        licences = self.top / "share/doc/flotilla/licences"
        packages = {line.split()[0] for line in (licences / "SOURCES").read_text().splitlines()}
        self.assertLessEqual({"libssl3", "libgrpc29", "libreadline8", "libstdc++6", "libfarmhash-dev"}, packages)
        self.assertEqual([name for name in packages if not (licences / name).stat().st_size], [])
        self.assertFalse(list((self.top / "lib").glob("libc.so*")))
        run("sqlite3", ":memory:", f".load {self.top}/lib/libflotilla-sqlite")


class OtherSystemTest(unittest.TestCase):
    def test_the_readmes_commands_work_in_a_container_where_the_system_is_ubuntu(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "os-release").write_text('ID=ubuntu\nVERSION_ID="24.04"\nPRETTY_NAME="Ubuntu 24.04 LTS"\n')
        clone = folder / "flotilla"
        run("git", "clone", "--quiet", engine.ROOT, clone)
        ports = harness.Ports()
        self.addCleanup(ports.close)
        variables = {name: value for name, value in os.environ.items() if not name.startswith("FLOTILLA_")}
        variables |= {"FLOTILLA_OS_RELEASE": str(folder / "os-release"), "FLOTILLA_PD": f"127.0.0.1:{ports.base}"}
        options = {"cwd": clone, "env": variables, "stdin": subprocess.DEVNULL}
        self.addCleanup(run, "deploy/in-container", "--stop", **options)
        (clone / "build").mkdir()
        (clone / "build/CMakeCache.txt").touch()
        refused = subprocess.run(["deploy/quickstart"], capture_output=True, text=True, check=False, **options)
        self.assertIn("FLOTILLA_ENGINE=none", refused.stderr, "a native build is not overwritten")
        self.assertIn("nothing of it is running", run("deploy/quickstart", "--stop", **options))
        shutil.rmtree(clone / "build")
        self.assertIn("Open the console", run("deploy/quickstart", "--port-base", ports.base, **options))
        self.assertTrue((clone / "build-container/bin/flotilla-store").exists())
        run("build/bin/flotilla", "kv", "put", "greeting", "hello", **options)
        self.assertEqual(harness.http(ports.base + 100, "/raw/greeting"), "hello")
        run("bash", "-ec", 'seq 3 | while read -r key; do "$0" kv put "loop$key" value; done; "$0" cert --dir certs',
            clone / "build/bin/flotilla", **options | {"cwd": folder})
        self.assertEqual(harness.http(ports.base + 100, "/raw/loop3"), "value", "the command leaves the loop's input alone")
        self.assertTrue((folder / "certs/ca.pem").exists())
        # The command needs nothing of the system, not even its C library.
        run("docker", "import", "-", "flotilla-test:empty", input="\0" * 1024)
        self.addCleanup(run, "docker", "rmi", "flotilla-test:empty")
        self.assertEqual(run("docker", "run", "--rm", "--network", "host", "--env", "FLOTILLA_PD", "--volume", f"{clone}:{clone}",
                             "flotilla-test:empty", clone / "build/bin/flotilla", "kv", "get", "greeting", **options), "hello")
        run("deploy/quickstart", "--stop", **options)
        self.assertRaises(OSError, harness.http, ports.base + 100, "/health")
        self.assertIn(" 0 failed", run("tests/run", "--filter", "^common_base_test$", **options))


if __name__ == "__main__":
    unittest.main()
