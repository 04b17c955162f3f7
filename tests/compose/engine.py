"""What the tests ask of the Docker engine, and the package that the images are made of."""
import json
import os
import pathlib
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("FLOTILLA_BUILD_DIR", ROOT / "build"))


def run(*command, **options):
    """What it prints; an error, with all that it printed, when it fails."""
    made = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False, **options)
    if made.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} ended with {made.returncode}:\n{made.stdout}")
    return made.stdout.strip()


def inspect(thing):
    return json.loads(run("docker", "inspect", thing))[0]


def await_that(what, condition, patience=harness.PATIENCE):
    """The seconds that it took."""
    began = time.monotonic()
    harness.await_that(what, condition, patience)
    return time.monotonic() - began


def make_package():
    """Where Dockerfile's target from-package finds it. Another one each time, as after a change of the source."""
    run("cpack", "--config", BUILD / "CPackConfig.cmake", "-B", ROOT / "build", cwd=BUILD)
    return next((ROOT / "build").glob("flotilla_*.deb"))
