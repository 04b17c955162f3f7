"""What we ship does not say where it was built. The argument is the build directory."""
import pathlib
import re
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(sys.argv.pop(1))
SHIPPED = ["bin/flotilla", "bin/flotilla-pd", "bin/flotilla-store", "lib/libflotilla_client.so", "lib/libflotilla_client.a"]


class BuildPathsTest(unittest.TestCase):
    def test_no_file_names_the_checkout_or_the_build_directory(self):
        for name in SHIPPED:
            content = (BUILD / name).read_bytes()
            for folder in BUILD, *(ROOT / source for source in ("client", "common", "pd", "store")):
                # A short path, such as /src/common, can be the end of an unrelated one.
                found = re.findall(rb"[\0 ]" + re.escape(bytes(folder)) + rb"[ -~]*", content)
                self.assertEqual(found[:3], [], name)


if __name__ == "__main__":
    unittest.main()
