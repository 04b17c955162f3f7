"""The Debian package: installed in a container that runs systemd, as on a machine."""
import re
import unittest

import engine
from cycle_test import SUBNET, documented
from engine import await_that, run

CONTAINER = "flotilla-test-package"


def inside(*command):
    return run("docker", "exec", CONTAINER, *command)


def curl(*arguments):
    """What it prints, also if it fails."""
    return inside("sh", "-c", 'curl --silent --show-error "$@" || true', "curl", *arguments)


def settings() -> str:
    return inside("sh", "-c", "find /etc/flotilla -type f | sort | xargs sha256sum")


def token_from(script):
    return re.search(r"flt_\S+", inside("bash", "-ec", script))[0]


def as_nobody(*command: str) -> str:
    """What it prints, also if it fails."""
    return inside("sh", "-c", 'setpriv --reuid nobody --regid nogroup --clear-groups "$@" 2>&1 || true', "sh", *command)


class MachineCase(unittest.TestCase):
    """The package is at /flotilla.deb, and the libraries that it needs are installed."""

    @classmethod
    def setUpClass(cls):
        package = engine.make_package()
        cls.addClassCleanup(run, "docker", "rm", "--force", "--volumes", CONTAINER)
        run("docker", "run", "--detach", "--name", CONTAINER, "--cap-add", "SYS_ADMIN", "--tmpfs", "/run",
            "--cgroupns", "host", "--volume", "/sys/fs/cgroup:/sys/fs/cgroup", "--env", "container=docker",
            "debian:bookworm-slim",
            "sh", "-c", "until [ -e /ready ]; do sleep 0.2; done; exec /lib/systemd/systemd")
        run("docker", "cp", package, f"{CONTAINER}:/flotilla.deb")
        # Unlike a machine, the image leaves out manuals.
        inside("rm", "-f", "/etc/dpkg/dpkg.cfg.d/docker")
        inside("sh", "-c", "apt-get update && apt-get install -y --no-install-recommends systemd curl man-db bash-completion"
               " /flotilla.deb")
        inside("touch", "/ready")
        await_that("systemd is up", lambda: inside("sh", "-c", "systemctl is-system-running || true") in ("running", "degraded"))


class PackageTest(MachineCase):
    def test_it_contains_the_patched_engine_and_its_licence(self):
        for program in ("flotilla-store", "flotilla-pd"):
            self.assertRegex(inside(program, "--version"), rf"^{program} [0-9.]+\nstorage engine: RocksDB [0-9.]+ \(built in, ")
        self.assertNotIn("rocksdb", inside("dpkg-query", "--show", "--showformat", "${Depends}", "flotilla"))
        licence = inside("cat", "/usr/share/doc/flotilla/rocksdb/copyright")
        for holder in ("Facebook", "The LevelDB Authors", "Yann Collet"):
            self.assertIn(holder, licence)

    def test_it_contains_the_manual_completions_and_monitoring(self):
        self.assertIn("--prefix", inside("man", "flotilla-kv-scan"))
        self.assertIn("--data-dir", inside("man", "flotilla-store"))
        self.assertIn("_flotilla", inside("bash", "-c", "source /usr/share/bash-completion/bash_completion;"
                                          " _completion_loader flotilla; complete -p flotilla"))
        for path in ("doc/flotilla/docs/operating/repair.md", "doc/flotilla/changelog.gz", "man/man8/flotilla-pd.8.gz",
                     "zsh/vendor-completions/_flotilla", "fish/vendor_completions.d/flotilla.fish",
                     "flotilla/monitoring/rules.yml", "flotilla/monitoring/grafana/dashboards/flotilla-overview.json"):
            self.assertEqual(inside("stat", "--format", "%U %a", f"/usr/share/{path}"), "root 644")

    def test_it_contains_the_sqlite_extension_where_programs_look_for_it(self):
        self.assertEqual(inside("sh", "-c", "LD_PRELOAD=libflotilla-sqlite.so env echo loaded 2>&1"), "loaded")

    def test_it_serves_restarts_and_goes(self):
        inside("systemctl", "enable", "--now", "flotilla-pd", "flotilla-store")
        put = ("flotilla", "kv", "put", "greeting", "hello")
        await_that("it takes a write", lambda: inside("sh", "-c", f"{' '.join(put)} || true") == "")
        self.assertEqual(inside("stat", "--format", "%U", "/var/lib/flotilla/store"), "flotilla")
        self.refuse_other_users()
        inside("systemctl", "reload", "flotilla-store")

        def log():
            return inside("journalctl", "--no-pager", "--unit", "flotilla-pd", "--unit", "flotilla-store")
        await_that("it says that it was reloaded", lambda: "SIGHUP: " in log())
        # Whether a container may have it is for the engine to say.
        limit = inside("systemctl", "show", "--property", "LimitNICE", "--value", "flotilla-store")
        self.assertNotIn(limit, ("", "0"), "its network's thread may go before the others")
        inside("systemctl", "kill", "--signal", "KILL", "flotilla-store")
        await_that("systemd starts it again", lambda: inside(
            "systemctl", "show", "--property", "NRestarts", "--value", "flotilla-store") == "1")
        inside("systemctl", "restart", "flotilla-pd")
        await_that("what was written is there", lambda: inside("sh", "-c", "flotilla kv get greeting || true") == "hello")
        self.serve_the_console()
        self.serve_the_console_with_tls()
        inside("apt-get", "remove", "-y", "flotilla")
        self.assertEqual(inside("sh", "-c", "systemctl is-active flotilla-pd flotilla-store flotilla-web; true").split(),
                         ["inactive"] * 3)
        self.assertIn("web-tokens", inside("ls", "/etc/flotilla"))
        inside("dpkg", "--purge", "flotilla")
        self.assertNotRegex(inside("ls", "/etc/flotilla"), "web-tokens|local-certs|toml|env")
        self.assertIn("store", inside("ls", "/var/lib/flotilla"))

    def refuse_other_users(self) -> None:
        self.assertIn("TLS", as_nobody("flotilla", "--timeout", "3s", "kv", "get", "greeting"))
        self.assertEqual(as_nobody("find", "/etc/flotilla", "-name", "*-key.pem", "-readable"), "")
        self.assertEqual(inside("stat", "--format", "%U %a", "/etc/flotilla/local-certs/ca-key.pem"), "root 600")
        # A cluster of `flotilla up` stays plain beside the package's.
        inside("bash", "-ec", """flotilla up --pds 1 --stores 1 --data /tmp/plain --port-base 12379 --detach
                                 flotilla --pd 127.0.0.1:12379 kv put greeting plain
                                 flotilla down --data /tmp/plain""")

    def serve_the_console(self):
        url = "http://127.0.0.1:8379/raw/greeting"
        token = token_from(documented("operating/deployment.md", "create alice --role admin --tokens /etc"))
        await_that("it accepts the token", lambda: curl("--oauth2-bearer", token, url) == "hello", 30)
        self.assertIn("UNAUTHENTICATED", curl(url))
        # As in an upgrade.
        before = settings()
        inside("dpkg", "--install", "/flotilla.deb")
        self.assertEqual(settings(), before)
        self.assertEqual(inside("systemctl", "is-active", "flotilla-web"), "active")
        inside("systemctl", "restart", "flotilla-web")
        await_that("the token is still valid", lambda: curl("--oauth2-bearer", token, url) == "hello", 30)

    def serve_the_console_with_tls(self):
        """By the example with three machines, all of which are this one."""
        inside("bash", "-ec", r"""
            systemctl stop flotilla-web flotilla-store flotilla-pd
            cd ~root
            flotilla cert --dir .
            install -o flotilla -g flotilla -m 0600 {ca,pd,pd-key,store,store-key}.pem /etc/flotilla/
            sed -i 's|local-certs/||' /etc/flotilla/{pd,store}.toml
            systemctl start flotilla-pd flotilla-store""")
        script = documented("operating/deployment.md", "cat > /etc/flotilla/web.env").replace(f"{SUBNET}.1", "127.0.0.")
        token = token_from(script)
        request = ("--cacert", "/etc/flotilla/ca.pem", "https://127.0.0.1:8379/raw/greeting")
        await_that("it accepts the token", lambda: curl("--oauth2-bearer", token, *request) == "hello", 60)
        self.assertIn("UNAUTHENTICATED", curl(*request))


class UpgradeTest(MachineCase):
    def test_a_plain_installation_whose_options_were_conffiles_stays_as_it_is(self) -> None:
        # It is made of this package, so that the previous release need not be compiled.
        inside("bash", "-ec", r"""
            dpkg --purge flotilla
            dpkg-deb --raw-extract /flotilla.deb /old
            cd /old
            mkdir -p etc/flotilla
            for file in pd.toml store.toml web.env; do
              grep -Ev '^\[security|local-certs' usr/share/flotilla/systemd/$file >etc/flotilla/$file
              echo /etc/flotilla/$file >>DEBIAN/conffiles
            done
            rm DEBIAN/postinst
            sed -i 's/^Version: .*/Version: 0.5.0/' DEBIAN/control
            dpkg-deb -Znone --build /old /old.deb
            dpkg --install /old.deb
            echo '# The other files were never edited.' >>/etc/flotilla/store.toml
            touch /etc/flotilla/web-tokens
            systemctl daemon-reload
            systemctl enable --now flotilla-pd flotilla-store""")
        await_that("it takes a write", lambda: as_nobody("flotilla", "kv", "put", "greeting", "hello") == "")
        before = settings()
        inside("dpkg", "--install", "/flotilla.deb")
        self.assertEqual(settings(), before)
        inside("systemctl", "restart", "flotilla-pd", "flotilla-store")
        await_that("its clients go on", lambda: as_nobody("flotilla", "kv", "get", "greeting") == "hello")
        self.assertEqual(inside("flotilla", "kv", "get", "greeting"), "hello")


class ClientPackageTest(unittest.TestCase):
    """The client library's packages, on a machine that has nothing else of Flotilla."""
    NAME = "flotilla-test-client-package"

    def test_a_program_is_built_and_runs(self):
        engine.make_package()
        self.addCleanup(run, "docker", "rm", "--force", "--volumes", self.NAME)
        run("docker", "run", "--detach", "--name", self.NAME, "debian:bookworm-slim", "sleep", "infinity")
        for package in ("libflotilla1", "libflotilla-dev"):
            run("docker", "cp", next((engine.ROOT / "build").glob(f"{package}_*.deb")), f"{self.NAME}:/{package}.deb")
        run("docker", "cp", engine.ROOT / "client/example", f"{self.NAME}:/example")

        def shell(script):
            return run("docker", "exec", self.NAME, "sh", "-ec", script)

        shell("apt-get update && apt-get install -y --no-install-recommends /libflotilla1.deb /libflotilla-dev.deb g++ cmake make"
              " pkg-config")
        shell("cmake -S /example -B /build && cmake --build /build")
        shell("g++ -std=c++20 /example/quickstart.cc -o /quickstart $(pkg-config --cflags --libs flotilla)")
        for program in ("/build/flotilla_example 127.0.0.1:1", "/build/flotilla_quickstart", "/quickstart"):
            self.assertIn("cannot reach PD at 127.0.0.1:", shell(f"{program} 2>&1 || true"))


if __name__ == "__main__":
    unittest.main()
