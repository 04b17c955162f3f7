"""Where tests/upgrade/programs gets a release from, in a repository whose release builds in a moment."""
import os
import pathlib
import re
import shutil
import subprocess
import tarfile
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = """project(Released NONE)
foreach(name flotilla flotilla-pd flotilla-store)
  add_custom_target(${name} COMMAND mkdir -p bin COMMAND echo released >bin/${name})
endforeach()
"""


class ReleasesTest(unittest.TestCase):
    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.origin = self.scratch / "origin"
        shutil.copytree(ROOT / "tests/upgrade", self.origin / "tests/upgrade")
        (self.origin / "deploy").mkdir()
        shutil.copy(shutil.which("true"), self.origin / "deploy/install-packages")
        self.git("init")
        self.commit(PROJECT)
        (self.origin / "tests/upgrade/releases.tsv").write_text(f"0.1.0\t{self.git('rev-parse', 'HEAD')}\t1\n")
        self.commit("not the release")
        self.git("clone", "--depth", "1", self.origin.as_uri(), "../shallow")

    def git(self, *words):
        return subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words], cwd=self.origin,
                              check=True, capture_output=True, text=True).stdout.strip()

    def commit(self, project):
        (self.origin / "CMakeLists.txt").write_text(project)
        self.git("add", "-A")
        self.git("commit", "-m", "change")

    def programs(self, clone, *words, code=0):
        done = subprocess.run([self.scratch / clone / "tests/upgrade/programs", *words], capture_output=True, text=True,
                              env=os.environ | {"XDG_CACHE_HOME": str(self.scratch / f"cache-{clone}")}, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout.strip()

    def test_a_missing_release_is_built_once_from_its_commit(self):
        for clone in "origin", "shallow":
            self.programs(clone, "--no-build", "0.1.0", code=77)
            built = self.programs(clone, "0.1.0")
            with tarfile.open(built) as archive:
                self.assertEqual(archive.extractfile("bin/flotilla-store").read(), b"released\n")
            self.assertEqual(self.programs(clone, "--no-build", "0.1.0"), built)

    def test_without_the_commit_only_published_programs_serve(self):
        shutil.rmtree(self.origin)
        self.programs("shallow", "0.1.0", code=77)
        self.programs("shallow", "0.9.0", code=2)
        published = self.scratch / "shared/releases/0.1.0/programs.tar.xz"
        published.parent.mkdir(parents=True)
        published.touch()
        self.assertEqual(self.programs("shallow", "0.1.0"), str(published))

    def test_the_list_has_each_earlier_release_of_the_changelog(self):
        def found(pattern, name):
            return set(re.findall(pattern, (ROOT / name).read_text(), re.M))

        current = found(r"^set\(FLOTILLA_VERSION ([\d.]+)\)$", "CMakeLists.txt")
        self.assertEqual(len(current), 1, "CMakeLists.txt names the version in another way")
        self.assertEqual(found(r"^([\d.]+)\t[0-9a-f]{40}\t\d+$", "tests/upgrade/releases.tsv"),
                         found(r"^## ([\d.]+)$", "CHANGELOG.md") - current)


if __name__ == "__main__":
    unittest.main()
