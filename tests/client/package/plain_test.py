"""The client library that shares the application's dependencies, each of which is in a prefix of its own.

usage: plain_test.py BUILD_DIR WORK_DIR [unittest's arguments]

It needs root, because it hides the system's copies of their headers. tests/compose/current-libraries runs it.
"""
import json
import pathlib
import shutil
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
import harness  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
BUILD, WORK = (pathlib.Path(word).resolve() for word in sys.argv[1:3])
# Debian's source packages, and their headers in /usr/include.
DEPENDENCIES = {"abseil": ["absl"], "protobuf": ["google"], "grpc": ["grpc", "grpcpp"], "spdlog": ["spdlog"], "fmtlib": ["fmt"],
                "prometheus-cpp": ["prometheus"], "xxhash": ["xxhash.h"], "sqlite3": ["sqlite3.h"], "openssl": ["openssl"]}
HIDE = """cd /usr/include
    for name in $0; do if [ -d $name ]; then mount -t tmpfs none $name; else mount --bind /dev/null $name; fi; done
    exec "$@" """


def run(*command, **options):
    made = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False, timeout=1800, **options)
    if made.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} ended with {made.returncode}:\n{made.stdout[-8000:]}")
    return made.stdout.strip()


def make_prefix(source):
    listed = run("dpkg-query", "--show", "--showformat", "${source:Package} ${binary:Package}\n").splitlines()
    for line in run("dpkg-query", "--listfiles", *(one.split()[1] for one in listed if one.split()[0] == source)).splitlines():
        path = pathlib.Path(line)
        if line.startswith(("/usr/include/", "/usr/lib/", "/usr/bin/")) and path.is_file():
            copy = WORK / source / path.relative_to("/usr")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, copy, follow_symlinks=False)


def build(source, name, *settings, prefixes=()):
    def cmake(*words):
        run("unshare", "--mount", "sh", "-ec", HIDE, " ".join(sum(DEPENDENCIES.values(), [])), "cmake", *words)
    path = ";".join(str(WORK / one) for one in (*DEPENDENCIES, *prefixes))
    cmake("-S", source, "-B", WORK / name, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={path}", *settings)
    cmake("--build", WORK / name, "--parallel", run("nproc"))
    return WORK / name


def setUpModule():
    shutil.rmtree(WORK, ignore_errors=True)
    for source in DEPENDENCIES:
        make_prefix(source)
    # Debian removes this from Protobuf's package.
    with next(WORK.glob("protobuf/lib/**/protobuf-config.cmake")).open("a") as config:
        config.write(f"target_include_directories(protobuf::libprotobuf INTERFACE {WORK}/protobuf/include)\n")


class PlainTest(unittest.TestCase):
    def check(self, programs):
        with harness.Cluster(programs=BUILD / "bin", tls=True) as cluster:
            variables = {**cluster.environment, "FLOTILLA_PD": cluster.pd}
            self.assertEqual(run(programs / "job_queue", 100, env=variables), "100 jobs are done")
            for scene in "before-main", "after-main", "fork", "signals", "exit", "exit-after-openssl", "leak":
                with self.subTest(scene):
                    run(programs / "guest", 2000, env={**variables, "SCENE": scene})
        with harness.Cluster(programs=BUILD / "bin") as cluster:
            self.assertIn("DE: 2 orders", run(programs / "query", cluster.pd))

    def test_fetch_content_from_git_compiles_no_server_code(self):
        origin = WORK / "origin"
        for folder in "client", "cmake", "common", "proto":
            shutil.copytree(ROOT / folder, origin / folder)
        shutil.copy(ROOT / "CMakeLists.txt", origin)
        run("sh", "-ec", "git init -q -b main; git add .; git -c user.name=test -c user.email=test@localhost commit -qm all",
            cwd=origin)
        programs = build(HERE / "plain", "fetched", f"-DURL=file://{origin}")
        units = [pathlib.Path(one["file"]) for one in json.loads((programs / "compile_commands.json").read_text())]
        compiled = "".join(unit.read_text() if unit.parent.name == "Unity" else str(unit) for unit in units)
        self.assertIn("common/rpc/channel.cc", compiled)
        self.assertNotRegex(compiled, r"common/(rpc/server|http|tcp|auth|raft)|/tidb/|flotilla/raft")
        self.check(programs)

    def test_installed_as_a_static_and_as_a_shared_library(self):
        for is_shared, name in ("OFF", "libflotilla_client.a"), ("ON", "libflotilla_client.so"):
            with self.subTest(name):
                prefix = f"flotilla-{is_shared}"
                library = build(ROOT, "library", "-DFLOTILLA_HIDE_DEPENDENCIES=OFF", "-DCMAKE_BUILD_TYPE=None",
                                f"-DBUILD_SHARED_LIBS={is_shared}")
                run("cmake", "--install", library, "--prefix", WORK / prefix)
                self.assertTrue(list((WORK / prefix).glob(f"lib/**/{name}")))
                self.check(build(HERE / "plain", f"with-{prefix}", prefixes=[prefix]))


if __name__ == "__main__":
    harness.main(sys.argv[3:])
