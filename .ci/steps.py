"""The steps of continuous integration, and which changes make the gate run each."""
import dataclasses
import pathlib
import re
from collections.abc import Callable

from changes import test_folders

ROOT = pathlib.Path(__file__).resolve().parents[1]

Command = list[str]
# Takes the changed files, and returns nothing if the step need not run for them.
Selector = Callable[[list[str]], Command | None]

SANITIZE = ["tests/run", "--sanitize", "address", "--debug", "--quick"]


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    summary: str
    # What the full tier runs.
    command: Command
    # What the gate runs. Without a selector, the step belongs to the full tier only.
    gate: Selector | None = None
    # It runs the programs in build/.
    needs_build: bool = False
    # It mostly waits for processes, so later steps may use the idle processors meanwhile.
    mostly_waits: bool = False
    # With these further arguments the command only fills caches, which it can do in the background.
    warm_up: Command | None = None


def always(command: str) -> Selector:
    return lambda _: command.split()


def if_changed(pattern: str, command: str) -> Selector:
    return lambda paths: command.split() if any(re.match(pattern, path) for path in paths) else None


def sources(paths: list[str]) -> list[str]:
    return [path for path in paths if path.endswith((".h", ".cc"))]


def analyze_changed(paths: list[str]) -> Command | None:
    if ".clang-tidy" in paths:
        return ["tests/analyze/run"]
    existing = [path for path in sources(paths) if (ROOT / path).exists()]
    return ["tests/analyze/run", "--if-compiled", *existing] if existing else None


def sanitize_changed(paths: list[str]) -> Command | None:
    folders = test_folders(ROOT, sources(paths))
    return [*SANITIZE, *(f"--folder={folder}" for folder in folders)] if folders else None


def step(name: str, summary: str, command: str, *, when: str | None = None, needs_build: bool = False,
         mostly_waits: bool = False) -> Step:
    """A step that is the same in both tiers. The gate runs it if the path of a changed file begins with `when`."""
    return Step(name, summary, command.split(), None if when is None else if_changed(when, command), needs_build, mostly_waits)


PROTOCOL = r"proto/tikv/|proto/etcd/|store/service/|pd/(service|http)/|common/errors/|client/web/sql/|tests/interop/(?!tidb/)"
PACKAGING = r"CMakeLists\.txt|cmake/|\.dockerignore|tests/compose/|deploy/(packages|install-packages)"
CONTAINERS = PACKAGING + r"|deploy/(compose|debian|systemd)/|deploy/monitoring/prometheus"

STEPS = [
    Step("build", "the programs and all tests", ["tests/run", "--build-only"], always("tests/run --build-only")),
    Step("tests", "the README's test command; in the full tier with all seeds and the long tests",
         ["tests/run", "--full"], always("tests/run"), needs_build=True, mostly_waits=True),
    Step("wire", "the public protocol against its reference", ["../shared/wire/check", "proto"],
         always("../shared/wire/check proto")),
    Step("upgrade", "a rolling upgrade from each release, under load", ["tests/upgrade/run"], always("tests/upgrade/run"),
         needs_build=True, mostly_waits=True),
    step("releases", "the data and commands of each release", "../shared/releases/check build/bin",
         needs_build=True, mostly_waits=True),
    step("gofmt", "the formatting of Go code", "tests/tidy/lint --go", when=r".*\.go$"),
    step("interop", "client-go, PD's Go client, go-ycsb and gorqlite", "tests/interop/run", when=PROTOCOL,
         needs_build=True, mostly_waits=True),
    step("tidb", "TiDB: its test files, random expressions, failures, TPC-C and TPC-H", "tests/interop/tidb/run",
         needs_build=True),
    step("tidb-compose", "the Compose profile with TiDB, with and without TLS", "tests/compose/run tidb_test",
         needs_build=True, mostly_waits=True),
    step("kubernetes", "the manifests", "go -C tests/kubernetes test -count=1 .", when=r"(deploy|tests)/kubernetes/",
         needs_build=True),
    step("containers", "Compose, the Debian packages and a cluster of machines", "tests/compose/run", when=CONTAINERS,
         needs_build=True, mostly_waits=True),
    # Of the tests, it runs those that need the most packages; the step "tests" has run them all.
    step("fresh-machine", "the README's two commands where only git is installed",
         "tests/compose/fresh-machine --filter tidy|monitoring_files", when=PACKAGING + r"|deploy/quickstart|tests/run",
         needs_build=True, mostly_waits=True),
    step("debian-13", "the README's two commands, the package and the image on Debian 13; data move to and from Debian 12",
         "tests/compose/run debian13_test", needs_build=True),
    Step("clang-tidy", "static analysis; in the gate, of the changed files", ["tests/analyze/run"], analyze_changed,
         warm_up=[]),
    Step("asan", "AddressSanitizer and UBSan; in the gate, on the fast tests of the changed folders",
         SANITIZE, sanitize_changed, warm_up=["--build-only"]),
    step("asan-faults", "AddressSanitizer and UBSan with optimization, on simulations, crashes and hostile input",
         "tests/run --sanitize address --chosen"),
    step("tsan", "ThreadSanitizer on the tests with threads", "tests/run --sanitize thread --chosen"),
    step("gcc", "the build and the fast tests with GCC", "env CXX=g++ tests/run --quick --build-dir build-gcc"),
    step("planted", "the simulators find each planted bug", "tests/planted/run"),
    step("fuzz", "a minute of libFuzzer for each target", "tests/fuzz/run"),
]
