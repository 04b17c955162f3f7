"""The steps of continuous integration: those of the gate, and the long ones with their inputs."""
import dataclasses
import fnmatch
import os
import pathlib

from record import Files, digest

ROOT = pathlib.Path(__file__).resolve().parents[1]

# Inputs are lists of files, folders and wildcards. A leading ! leaves files out, and the last match decides.
PRODUCT = "* !.ci !.github !tests !docs !*.md"
# The pages run in a browser, so sanitizers, simulations and other clients do not see them.
CODE = "CMakeLists.txt cmake proto common pd store client !client/web/assets"
TESTED_CODE = f"{CODE} tests/run tests/CMakeLists.txt tests/*.supp " + " ".join(
    f"tests/{folder}"
    for folder in "check client cluster common damage fuzz harness memory pd raft sim store support workload".split())
TOOLCHAIN = "CMakeLists.txt cmake deploy/packages deploy/install-packages"
DOCKER = "tests/compose !tests/compose/*_test.py"
TIDB = "proto/tidb proto/etcd store/tidb store/coprocessor store/import pd/etcd tests/interop/tidb"


def select(files: Files, inputs: str) -> Files:
    chosen: set[str] = set()
    for word in inputs.split():
        pattern = word.removeprefix("!")
        matches = {*fnmatch.filter(files, pattern), *fnmatch.filter(files, f"{pattern}/*")}
        chosen = chosen | matches if word == pattern else chosen - matches
    return {path: files[path] for path in chosen}


def source_folders(files: Files) -> dict[str, Files]:
    """The C++ files that are directly in each folder."""
    folders: dict[str, Files] = {}
    for path, content in select(files, "*.cc *.h *.inc").items():
        folders.setdefault(os.path.dirname(path) or ".", {})[path] = content
    return folders


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    summary: str
    command: str
    # A long step is stale once one of these files, or its command, has changed.
    inputs: str = ""
    # It runs the programs in build/.
    needs_build: bool = False
    # It asserts times, so it runs only while the processors are idle.
    is_alone: bool = False

    def digest(self, files: Files) -> str:
        return digest(select(files, self.inputs) | {"": self.command})


BUILD = Step("build", "the programs and the client library", "tests/run --build-programs")
ANALYSIS = Step("clang-tidy", "static analysis of the folders that have changed", "tests/analyze/run --if-compiled")

GATE = [
    Step("tests", "the README's test command, with the linters of Python, Bash and JavaScript", "tests/run", needs_build=True),
    Step("wire", "the public protocol against its reference", "../shared/wire/check proto"),
    Step("gofmt", "the formatting of Go code", "tests/tidy/lint --go"),
    Step("upgrade", "a rolling upgrade from the previous release, under load", "tests/upgrade/run --previous --no-build",
         needs_build=True),
    ANALYSIS,
]

LONG = [
    # Any change to the code affects these.
    Step("seeds", "the simulations with all their seeds", "tests/run --full --label seeds", TESTED_CODE),
    Step("processes", "the longest tests with real servers: repairs, full disks, mirrors and credentials",
         "tests/run --full --label full --label processes", TESTED_CODE),
    Step("upgrade-all", "upgrades from each release, also with kills and full disks", "tests/upgrade/run",
         f"{CODE} tests/upgrade tests/harness", needs_build=True),
    Step("releases", "the data and commands of each release", "../shared/releases/check build/bin",
         f"{CODE} tests/upgrade/releases.tsv", needs_build=True),
    Step("cases", "the reported faults that have been fixed", "tests/cases/run",
         f"{CODE} tests/cases tests/harness", needs_build=True),
    Step("interop", "client-go, PD's Go client, go-ycsb and gorqlite", "tests/interop/run",
         f"{CODE} tests/harness tests/interop !tests/interop/tidb", needs_build=True),
    Step("alone", "the tests that assert times, one after the other", "tests/run --alone",
         f"{TESTED_CODE} tests/web client/web/assets", is_alone=True),
    Step("cpu", "the servers' CPU for an operation against the previous release, in pairs",
         "tests/bench/pairs.py previous build --regions 1 256 --max-loss 5", f"{CODE} tests/bench/pairs.py", needs_build=True,
         is_alone=True),
    Step("counts", "instructions, misses, allocations and messages for an operation against their record",
         "tests/bench/counts/counts.py", f"{CODE} tests/bench/counts tests/sim tests/support tests/memory", needs_build=True),
    Step("asan", "AddressSanitizer and UBSan on the fast tests that asan-faults does not run",
         "tests/run --sanitize address --quick --without asan", TESTED_CODE),
    Step("asan-alone", "AddressSanitizer and UBSan on the fast tests that assert times",
         "tests/run --sanitize address --quick --alone", TESTED_CODE, is_alone=True),
    Step("asan-faults", "AddressSanitizer and UBSan on simulations, crashes and hostile input",
         "tests/run --sanitize address --chosen", TESTED_CODE),
    Step("tsan", "ThreadSanitizer on the tests with threads", "tests/run --sanitize thread --chosen", TESTED_CODE),
    Step("tsan-alone", "ThreadSanitizer on those that assert times", "tests/run --sanitize thread --chosen --alone",
         TESTED_CODE, is_alone=True),

    # These run when their own files change, and for a release.
    Step("clang-tidy-all", "static analysis of all files", "tests/analyze/run", ".clang-tidy tests/analyze"),
    Step("planted", "the simulators find each planted bug", "tests/planted/run", "tests/planted"),
    Step("fuzz", "a minute of libFuzzer for each target", "tests/fuzz/run", "tests/fuzz"),
    Step("tidb-queries", "TiDB's test files, known traps and random expressions", "tests/interop/tidb/run queries",
         TIDB, needs_build=True),
    Step("tidb-failures", "TiDB under restarts, failures and GC", "tests/interop/tidb/run failures", TIDB, needs_build=True),
    Step("tidb-workloads", "TPC-C under kills, TPC-H and sysbench", "tests/interop/tidb/run workloads", TIDB, needs_build=True),
    Step("tidb-compose", "the Compose profile with TiDB, with and without TLS", "tests/compose/run tidb_test",
         f"{DOCKER} tests/compose/tidb_test.py deploy/compose", needs_build=True),
    Step("containers", "Compose, the Debian packages and a cluster of machines", "tests/compose/run",
         "tests/compose deploy/compose deploy/debian deploy/systemd deploy/packages cmake/FlotillaPackage.cmake",
         needs_build=True),
    Step("kubernetes", "the Helm chart and the manifests on a real node, under load", "tests/kubernetes/run",
         "tests/kubernetes deploy/helm deploy/kubernetes deploy/compose/Dockerfile", needs_build=True, is_alone=True),
    # Of the tests, it runs those that need the most packages; the gate has run them all.
    Step("fresh-machine", "the README's two commands where only git is installed",
         "tests/compose/fresh-machine --filter tidy|monitoring_files", f"{TOOLCHAIN} {DOCKER} deploy/quickstart tests/run",
         needs_build=True),
    Step("toolchains", "the fast tests with GCC; the README's commands, the package and moved data on Debian 13",
         "tests/compose/toolchains", f"{TOOLCHAIN} {DOCKER} tests/compose/debian13_test.py", needs_build=True),
    Step("current-libraries", "the fast tests with a current gRPC and Protobuf; applications with their own dependencies",
         "tests/compose/current-libraries", f"{TOOLCHAIN} {DOCKER} common/rpc tests/client/package"),
    Step("other-systems", "the archive on a bare system and on Debian 13; the README's commands in a container",
         "tests/compose/run archive_test", f"{TOOLCHAIN} {DOCKER} tests/compose/archive_test.py deploy/make-archive "
         "deploy/archive deploy/quickstart deploy/export-programs deploy/in-container deploy/build.Dockerfile", needs_build=True),
    Step("release-build", "the optimized packages and archive, and an upgrade to their programs",
         "tests/compose/release-build", f"{TOOLCHAIN} deploy/make-release tests/bench/training.py tests/compose/release-build"),
    Step("arm64", "cross-compiled unit tests and a cluster under qemu; data and backups move between architectures",
         "tests/arm64/run", f"{TOOLCHAIN} tests/arm64 deploy/in-container deploy/build.Dockerfile", needs_build=True),
]
