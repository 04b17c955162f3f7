"""Debian 13: the README's two commands, the package in its image, and data that move between Debian 12 and 13."""
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import engine
from engine import run

VOLUME = "flotilla-test-moved-data"
# Starts the cluster in the volume, prints the checksums of what it holds, adds rows and blobs, and prints them again.
VISIT = r"""
    export FLOTILLA_PD=127.0.0.1:12379
    flotilla up --stores 3 --pds 3 --data cluster --port-base 12379 --detach >/dev/null
    checksums() {
        echo "$(flotilla kv checksum --prefix row/); $(flotilla kv --transactional checksum --prefix row/)"
    } 2>/dev/null
    checksums
    seq 5000 | sed "s|.*|row/$1/&\tvalue &|" >/tmp/rows.tsv
    printf 'row/%s/large\t%s\n' "$1" "$(seq -s ' ' 50000)" >>/tmp/rows.tsv
    flotilla kv load /tmp/rows.tsv --verify >/dev/null 2>&1
    flotilla kv --transactional load /tmp/rows.tsv --verify >/dev/null 2>&1
    checksums
    flotilla down --data cluster >/dev/null
    find cluster -name '*.sst' | wc -l
"""


def make_image(codename, package):
    image = f"flotilla-test:{codename}"
    with tempfile.TemporaryDirectory() as folder:
        context = pathlib.Path(folder)
        shutil.copytree(engine.ROOT / "deploy", context / "deploy")
        (context / "build").mkdir()
        shutil.copy(package, context / "build")
        run("docker", "build", "--file", context / "deploy/compose/Dockerfile", "--target", "from-package",
            "--build-arg", f"DEBIAN={codename}", "--tag", image, context)
    return image


class Debian13Test(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        packages = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run([engine.ROOT / "tests/compose/fresh-machine", "--debian", "trixie", "--packages", packages], check=True)
        cls.images = {12: make_image("bookworm", engine.make_package()),
                      13: make_image("trixie", next(packages.glob("flotilla_*.deb")))}
        cls.addClassCleanup(run, "docker", "rmi", *cls.images.values())

    def test_data_directories_move_in_both_directions(self):
        for releases in ((12, 13, 12), (13, 12, 13)):
            with self.subTest(releases):
                try:
                    self.visit_in_turn(releases)
                finally:
                    run("docker", "volume", "rm", "--force", VOLUME)

    def visit_in_turn(self, releases):
        left = None
        for number, release in enumerate(releases):
            self.assertIn(f'VERSION_ID="{release}"', run("docker", "run", "--rm", self.images[release], "cat", "/etc/os-release"))
            found, written, tables = run("docker", "run", "--rm", "--volume", f"{VOLUME}:/var/lib/flotilla",
                                         self.images[release], "bash", "-ec", VISIT, "bash", number).splitlines()[-3:]
            if left:
                self.assertEqual(found, left)
            self.assertEqual(written.count(f"{5001 * (number + 1):,} keys"), 2, written)
            self.assertGreater(int(tables), 0)
            left = written


if __name__ == "__main__":
    unittest.main()
