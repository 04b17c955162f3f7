"""The client library outside of the checkout: programs that find it by CMake, by pkg-config or as a sub-directory,
with other versions of its dependencies beside it, against a cluster of real processes.

usage: package_test.py BUILD_DIR WORK_DIR [CXX_FLAGS] [unittest's arguments]
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
import harness  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
BUILD, WORK = (pathlib.Path(word).resolve() for word in sys.argv[1:3])
FLAGS = sys.argv[3] if len(sys.argv) > 3 and not sys.argv[3].startswith("-v") else ""
PREFIX = WORK / "prefix"


def run(*command, fails=False, timeout=120, **options):
    """What it prints; an error, with all that it printed, when it does not end as expected."""
    made = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False, timeout=timeout, **options)
    if (made.returncode != 0) != fails:
        raise AssertionError(f"{' '.join(map(str, command))} ended with {made.returncode}:\n{made.stdout[-8000:]}")
    return made.stdout.strip()


def setUpModule():
    global CLUSTER
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir(parents=True)
    run("cmake", "--install", BUILD, "--prefix", PREFIX, "--component", "sdk")
    CLUSTER = unittest.enterModuleContext(harness.Cluster(programs=BUILD / "bin"))


def build(source, *settings, generator="Ninja", environment=None):
    """Configures and builds a project; returns its build folder."""
    directory = WORK / f"build-{source.name}-{len(list(WORK.iterdir()))}"
    run("cmake", "-S", source, "-B", directory, "-G", generator, f"-DCMAKE_CXX_FLAGS={FLAGS}",
        f"-DCMAKE_PREFIX_PATH={PREFIX}", *settings, env=environment)
    run("cmake", "--build", directory, env=environment, timeout=1500)
    return directory


def make_other_abseil(directory):
    """Another abseil: Debian's by another inline namespace, in which a callback has another size."""
    (directory / "lib").mkdir(parents=True)
    shutil.copytree("/usr/include/absl", directory / "include" / "absl")
    options = directory / "include/absl/base/options.h"
    text = options.read_text()
    name = re.search(r"define ABSL_OPTION_INLINE_NAMESPACE_NAME (\w+)", text).group(1)
    other = "another"
    options.write_text(text.replace(f"INLINE_NAMESPACE_NAME {name}", f"INLINE_NAMESPACE_NAME {other}"))
    callback = directory / "include/absl/functional/internal/any_invocable.h"
    text, changed = re.subn(r"(\n  ManagerType\* manager_;)", r"\n  char other_[64];\1", callback.read_text())
    assert changed == 1
    callback.write_text(text)
    before, after = (f"{len(word)}{word}" for word in (name, other))
    archives = sorted(pathlib.Path(run("pkg-config", "--variable=libdir", "absl_status")).glob("libabsl_*.a"))
    # C functions carry the version at their end. Left alone, they would replace those of the abseil that gRPC uses.
    renamed = {word: re.sub(f"_{name}$", f"_{other}", word.replace(f"4absl{before}", f"4absl{after}"))
               for word in run("nm", "--format=just-symbols", *archives).split()}
    (directory / "symbols").write_text("".join(f"{word} {to}\n" for word, to in sorted(renamed.items()) if word != to))
    for archive in archives:
        run("objcopy", f"--redefine-syms={directory / 'symbols'}", archive, directory / "lib" / archive.name)


class InstalledTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.build = build(HERE / "installed")
        cls.example = build(ROOT / "client/example")

    def test_the_example_works(self):
        self.assertRegex(run(self.example / "flotilla_example", CLUSTER.pd), r"swapped\nvisits: \d+\nusers: 1000$")

    def test_the_example_of_transactions_works(self):
        self.assertRegex(run(self.example / "flotilla_bank", CLUSTER.pd), r"10 accounts hold 1000$")

    def test_the_example_of_queries_works(self):
        self.assertEqual(run(self.example / "flotilla_query", CLUSTER.pd).splitlines(),
                         ["DE: 2 orders, on average 25.5", "FR: 1 orders, on average 12",
                          "1 of 4 values are not JSON, such as order/4", "FR: 1 orders, on average 12"])

    def test_a_program_watches_keys(self):
        self.assertEqual(run(self.build / "watch", CLUSTER.pd).splitlines(), ["watched: - 1", "watched: 1 2"])

    def test_a_keyspace_partitioned_by_hash_has_no_transactions(self):
        CLUSTER.run("keyspace", "create", "hashed", "--partitioning", "hash")
        self.assertIn("partitioned by hash", run(self.example / "flotilla_bank", CLUSTER.pd, "hashed", fails=True))

    def test_a_program_with_its_own_raw_client_and_library_works(self):
        self.assertIn("wrote 1000 keys at once", run(self.build / "mock", CLUSTER.pd))

    def test_the_job_queue_does_each_job_once_although_workers_are_killed(self):
        CLUSTER.run("keyspace", "create", "queue")
        command = self.example / "flotilla_job_queue", 1500, f"flotilla://{CLUSTER.pd}/queue"

        def count(prefix):
            keys = CLUSTER.cli("--keyspace", "queue", "--transactional", "query", "--prefix", prefix, "--count")
            return keys["rows"][0][0]
        doomed = [CLUSTER.spawn_program(*command, stdout=subprocess.DEVNULL) for _ in range(3)]
        harness.await_that("some jobs are done", lambda: count(r"\x02done") > 0)
        for worker in doomed:
            worker.kill()
        self.assertEqual(run(*command), "1500 jobs are done")
        self.assertEqual((count(r"\x02done"), count(r"\x02job")), (1500, 0))

    def guest(self, cluster, scene, *arguments, program="guest", fails=False):
        return run(self.build / program, *arguments, fails=fails,
                   env={**cluster.environment, "FLOTILLA_PD": cluster.pd, "SCENE": scene})

    def test_it_is_a_good_guest_from_before_main_until_after_it(self):
        with harness.Cluster(programs=BUILD / "bin", tls=True) as secured:
            for cluster in CLUSTER, secured:
                for scene in "before-main", "after-main", "fork", "signals":
                    with self.subTest(scene=scene, tls=cluster is secured):
                        self.guest(cluster, scene)
            self.guest(secured, "after-openssl")
            for number in range(1002):
                self.guest(secured, ("exit", "exit-after-openssl", "leak")[number % 3], number % 25 * 250)

    def test_an_applications_thread_sanitizer_sees_only_its_own_races(self):
        program = "guest" if FLAGS else "sanitized_guest"
        self.assertEqual(self.guest(CLUSTER, "callback", program=program), "")
        if not FLAGS:
            self.assertIn("data race", self.guest(CLUSTER, "race", program=program, fails=True))

    def test_a_plugin_works(self):
        plugin = next(self.build.glob("libplugin.so"))
        run(self.build / "host", plugin, CLUSTER.pd)

    def test_without_a_cluster_it_says_so(self):
        error = run(self.example / "flotilla_example", "127.0.0.1:1", fails=True)
        self.assertEqual(error.count("cannot reach PD at 127.0.0.1:1"), 1, error)

    def test_pkg_config_knows_it(self):
        environment = {**os.environ, "PKG_CONFIG_PATH": str(next(PREFIX.glob("lib/**/pkgconfig")))}
        flags = run("pkg-config", "--cflags", "--libs", "flotilla", env=environment).split()
        program = WORK / "by-pkg-config"
        run("g++", "-std=c++20", ROOT / "client/example/example.cc", "-o", program, *FLAGS.split(), *flags)
        self.assertIn("visits: ", run(program, CLUSTER.pd))

    def test_gcc_compiles_all_headers(self):
        headers = sorted((PREFIX / "include").glob("flotilla/client/**/*.h"))
        self.assertGreater(len(headers), 30)
        run("g++", "-std=c++20", "-fsyntax-only", "-Wall", "-Werror", "-I", PREFIX / "include", "-x", "c++", "-",
            input="".join(f'#include "{header}"\n' for header in headers))

    def test_only_its_own_functions_are_visible(self):
        library = next(PREFIX.glob("lib/**/libflotilla_client.so"))
        archive = next(PREFIX.glob("lib/**/libflotilla_client.a"))
        shown = {line.split()[-1] for line in run("nm", "--dynamic", "--defined-only", library).splitlines()}
        self.assertEqual({name for name in shown if not name.startswith("flotilla_client_v")}, set())
        self.assertGreater(len(shown), 3)
        for name in "v1_watch", "v3_connect", "v2_query":
            self.assertIn("flotilla_client_" + name, shown)
        lines = [line.split() for line in run("nm", "--extern-only", "--defined-only", archive).splitlines()]
        names = {line[2] for line in lines if len(line) == 3 and line[1] != "u"}
        self.assertEqual(names, shown)


class ReleasesTest(unittest.TestCase):
    def test_the_examples_of_the_previous_release_work_when_compiled_again_and_with_their_headers(self):
        library = next(PREFIX.glob("lib/**/libflotilla_client.so"))
        absl = run("pkg-config", "--libs", "absl_statusor", "absl_cord").split()
        release, commit, _ = (ROOT / "tests/upgrade/releases.tsv").read_text().splitlines()[-1].split()
        source = WORK / release
        source.mkdir()
        run("sh", "-ec", 'git -C "$0" archive "$1" client | tar -x', ROOT, commit, cwd=source)
        self.assertIn("swapped", run(build(source / "client/example") / "flotilla_example", CLUSTER.pd))
        headers = source / "client/sdk/include"
        for example in "example", "bank", "query":
            run("g++", "-std=c++20", "-I", headers, source / f"client/example/{example}.cc", "-o",
                source / example, *FLAGS.split(), library, f"-Wl,-rpath,{library.parent}", *absl)
            self.assertIn("libflotilla_client.so.1]", run("readelf", "--dynamic", source / example))
            run(source / example, CLUSTER.pd)


class OwnLibrariesTest(unittest.TestCase):
    def test_other_versions_beside_it(self):
        make_other_abseil(WORK / "abseil")
        directory = build(HERE / "own", f"-DABSL_DIR={WORK}/abseil", f"-DPROTO_DIR={ROOT}/proto")
        for program in ("own_shared", "own_static"):
            self.assertEqual(run(directory / program, CLUSTER.pd), "message 42 in kvrpcpb.RawPutRequest")


class SubdirectoryTest(unittest.TestCase):
    def check(self, *settings):
        # Beside the source and with the same compiler, so that ccache knows what the main build has compiled.
        compiler = os.environ.get("FLOTILLA_CXX", "c++")
        directory = build(HERE / "parent", f"-DFLOTILLA_DIR={ROOT}", f"-DCMAKE_CXX_COMPILER={compiler}",
                          f"-DFLOTILLA_SDK_BUILD_DIR={ROOT}/build-sdk-{pathlib.Path(compiler).name}", *settings)
        self.assertIn("visitor = parent", run(directory / "programs" / "program", CLUSTER.pd))
        self.assertEqual({path.name for path in (directory / "programs").iterdir()}, {"program", "liblibrary.so"})
        self.assertIn("Total Tests: 1", run("ctest", "--test-dir", directory, "--show-only"))

    def test_add_subdirectory_leaves_the_project_as_it_is(self):
        self.check()

    def test_fetch_content(self):
        self.check("-DWITH_FETCH_CONTENT=ON")


if __name__ == "__main__":
    harness.main([word for word in sys.argv[3:] if word != FLAGS])
