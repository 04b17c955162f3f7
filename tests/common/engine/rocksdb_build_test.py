"""How RocksDB is fetched, built and chosen: with an apt repository in a folder, and a compiler that only records its calls."""
import hashlib
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
RECIPE = ROOT / "cmake/rocksdb"
PATCHES = sorted((RECIPE / "patches").glob("*.patch"))
# Configuring the project has put it into the cache.
ARCHIVE = pathlib.Path(subprocess.run([RECIPE / "fetch"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip())
COMPILER = """#!/bin/sh
[ "$1" = --version ] && exec echo recorder
echo "$*" >>"$CALLS"
[ -z "$KILL_BUILD" ] || kill -s KILL -- "-$(cat "$KILL_BUILD")"
while [ "$1" != -o ]; do shift; done
: >"$2"
"""


class FolderTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cache = self.folder / "cache/flotilla"
        self.environment = {**os.environ, "XDG_CACHE_HOME": str(self.cache.parent)}

    def write(self, name, text):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def start(self, *command, **variables):
        return subprocess.Popen(command, env={**self.environment, **variables}, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def expect(self, code, process):
        """Returns its output, with whitespace normalized."""
        output = process.communicate()[0]
        self.assertEqual(process.returncode, code, output)
        return " ".join(output.split())


class FetchTest(FolderTest):
    def setUp(self):
        super().setUp()
        self.environment["APT_CONFIG"] = str(self.write("apt.conf", f"""
            Dir::Etc::sourcelist "{self.folder}/sources.list";
            Dir::Etc::sourceparts "{self.folder}/parts";
            APT::Update::Post-Invoke {{ "touch {self.folder}/hook"; }};
            """))
        self.one_line = f"# A comment.\ndeb [trusted=yes] copy:{self.folder}/mirror ./\n"

    def publish(self, content, version="9.10.0-1"):
        self.write("mirror/Sources", f"Package: rocksdb\nBinary: librocksdb-dev\nVersion: {version}\nDirectory: .\n"
                   f"Checksums-Sha256:\n {hashlib.sha256(content).hexdigest()} {len(content)} {ARCHIVE.name}\n")
        (self.folder / "mirror" / ARCHIVE.name).write_bytes(content)

    def expect_download(self):
        self.publish(ARCHIVE.read_bytes())
        self.assertIn(str(self.cache / ARCHIVE.name), self.expect(0, self.start(RECIPE / "fetch")))
        self.assertTrue((self.cache / ARCHIVE.name).read_bytes() == ARCHIVE.read_bytes())

    def test_one_line_sources_stay_as_they_are_and_are_needed_once(self):
        sources = self.write("sources.list", self.one_line)
        self.expect_download()
        self.assertEqual(sources.read_text(), self.one_line)
        self.assertFalse((self.folder / "hook").exists())
        shutil.rmtree(self.folder / "mirror")
        self.expect(0, self.start(RECIPE / "fetch"))

    def test_deb822_sources_beside_a_repository_without_source_packages(self):
        self.write("parts/debian.sources", f"Types: deb\nURIs: copy:{self.folder}/mirror\nSuites: ./\nTrusted: yes\n")
        self.write("parts/vendor.list", f"deb [trusted=yes] copy:{self.folder}/vendor ./\n")
        self.expect_download()

    def test_debian_12_and_13_take_the_source_of_debian_13(self):
        self.publish(ARCHIVE.read_bytes())
        self.write("mirror/dists/trixie/main/source/Sources", (self.folder / "mirror/Sources").read_text())
        mirror = f"copy:{self.folder}/mirror"
        for name, text in (("sources.list", f"deb [trusted=yes] {mirror} bookworm main\n"),
                           ("parts/13.list", f"deb [trusted=yes] {mirror} trixie main\n"),
                           ("parts/12.sources",
                            f"Types: deb\nURIs: {mirror}\nSuites: bookworm bookworm-updates\nComponents: main\nTrusted: yes\n"),
                           ("parts/debian.sources",
                            f"Types: deb\nURIs: {mirror}\nSuites: stable stable-updates\nComponents: main\nTrusted: yes\n")):
            with self.subTest(name):
                sources = self.write(name, text)
                self.expect_download()
                sources.unlink()
                shutil.rmtree(self.cache)

    def test_a_damaged_archive_in_the_cache_is_replaced(self):
        self.write("sources.list", self.one_line)
        self.write(self.cache / ARCHIVE.name, "damaged")
        self.expect_download()

    def test_another_archive_is_refused(self):
        self.write("sources.list", self.one_line)
        self.publish(b"something else")
        self.assertIn("has another checksum", self.expect(1, self.start(RECIPE / "fetch")))
        self.assertFalse((self.cache / ARCHIVE.name).exists())

    def test_without_the_release_the_error_names_the_remedies(self):
        self.write("sources.list", self.one_line)
        self.publish(b"an earlier release", "7.8.3-2")
        output = self.expect(1, self.start(RECIPE / "fetch"))
        for part in ("none of apt's sources offers it", str(self.cache), "FLOTILLA_SYSTEM_ROCKSDB"):
            self.assertIn(part, output)


class BuildTest(FolderTest):
    def setUp(self):
        super().setUp()
        self.cache.mkdir(parents=True)
        (self.cache / ARCHIVE.name).symlink_to(ARCHIVE)
        self.write("bin/clang++-14", COMPILER).chmod(0o755)
        self.calls = self.write("calls", "")
        self.environment.update(PATH=f"{self.folder}/bin:{os.environ['PATH']}", CALLS=str(self.calls), CCACHE_DISABLE="1")

    def build(self, output="out", patches=PATCHES):
        return self.start(RECIPE / "build", self.folder / output, *patches)

    def links(self):
        return self.calls.read_text().count("-shared")

    def test_it_is_built_once_for_each_set_of_patches(self):
        for process in [self.build("first"), self.build("second")]:
            self.expect(0, process)
        self.expect(0, self.build("third", [shutil.copy(patch, self.folder) for patch in PATCHES]))
        self.assertEqual(self.links(), 1)
        for output in ("first", "second", "third"):
            self.assertEqual(sorted(os.listdir(self.folder / output)), ["libflotilla_rocksdb.so", "librocksdb.a"])
        self.expect(0, self.build(patches=PATCHES[1:]))
        self.assertEqual(self.links(), 2)

    def test_a_killed_build_leaves_no_result_and_blocks_no_other(self):
        self.expect(-9, self.start("sh", "-c", 'echo $$ >"$KILL_BUILD"; exec "$@"', "sh", RECIPE / "build", self.folder / "out",
                                   *PATCHES, KILL_BUILD=str(self.folder / "pid")))
        self.assertEqual(list(self.cache.glob("rocksdb-*")), [])
        self.expect(0, self.build())
        self.assertTrue((self.folder / "out/librocksdb.a").exists())

    def test_a_patch_that_does_not_apply_is_an_error(self):
        patch = self.write("stale.patch", "--- a/db/builder.cc\n+++ b/db/builder.cc\n@@ -1 +1 @@\n-absent\n+new\n")
        self.assertIn("stale.patch does not apply", self.expect(1, self.build(patches=[patch])))
        self.assertEqual(list(self.cache.glob("rocksdb-*")), [])


class SystemLibraryTest(FolderTest):
    def configure(self, version, option):
        self.write("CMakeLists.txt", "cmake_minimum_required(VERSION 3.25)\nproject(Sample NONE)\n"
                   f'include("{ROOT}/cmake/FlotillaRocksDb.cmake")\n')
        self.write("rocksdb/RocksDBConfig.cmake", "add_library(RocksDB::rocksdb INTERFACE IMPORTED)\n")
        self.write("rocksdb/RocksDBConfigVersion.cmake", f"set(PACKAGE_VERSION {version})\n")
        return self.start("cmake", "--fresh", "-G", "Ninja", "-S", self.folder, "-B", self.folder / "out",
                          f"-DRocksDB_DIR={self.folder}/rocksdb", f"-D{option}=ON")

    def test_it_is_allowed_from_9_10_on(self):
        for version in ("9.10.0", "9.11.2", "10.1.3"):
            self.expect(0, self.configure(version, "FLOTILLA_SYSTEM_ROCKSDB"))
        self.assertFalse(self.cache.exists())
        for version in ("7.8.3", "9.9.3"):
            self.assertIn("9.10 or later is needed", self.expect(1, self.configure(version, "FLOTILLA_SYSTEM_ROCKSDB")))

    def test_the_unsafe_option_warns(self):
        self.assertIn("Do not store data", self.expect(0, self.configure("7.8.3", "FLOTILLA_UNSAFE_ROCKSDB")))


if __name__ == "__main__":
    unittest.main()
