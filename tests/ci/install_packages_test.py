"""What deploy/install-packages asks for on each system, with a package manager that has nothing installed."""
import os
import pathlib
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "deploy/install-packages"
DEBIAN = 'ID=debian\nVERSION_ID="12"\n'


class InstallPackagesTest(unittest.TestCase):
    def run_on(self, description, *arguments, apt="", policy=None):
        """Returns the exit code, the output, and the words of the calls of apt-get."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        calls = folder / "calls"
        calls.touch()
        if description:
            (folder / "os-release").write_text(description)
        self.policy = folder / "policy-rc.d"
        if policy:
            self.policy.write_text(policy)
        for name, body in (("dpkg-query", "exit 1"), ("apt-get", f'echo "$*" >>{calls}; cd {folder}\n{apt}'), ("sudo", '"$@"'),
                           ("sleep", ""), ("systemctl", 'echo "systemctl $*"')):
            (folder / name).write_text(f"#!/bin/sh\n{body}\n")
            (folder / name).chmod(0o755)
        environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "FLOTILLA_OS_RELEASE": str(folder / "os-release"),
                       "FLOTILLA_POLICY_RC": str(self.policy)}
        made = subprocess.run([SCRIPT, *arguments], env=environment, stdout=subprocess.PIPE, text=True, check=False)
        return made.returncode, made.stdout, set(calls.read_text().split())

    def test_each_debian_gets_its_own_names(self):
        only = {12: {"clang-14", "clang-format-14"}, 13: {"clang-19"}}
        for release, other in ((12, 13), (13, 12)):
            code, _, asked = self.run_on(f'ID=debian\nVERSION_ID="{release}"\n')
            self.assertEqual(code, 0)
            self.assertLessEqual({"install", "cmake"} | only[release], asked)
            self.assertFalse(asked & (only[other] | {"-"}))

    def test_it_waits_for_the_locks_of_another_apt(self):
        locked_thrice = """[ "$2" != --simulate ] || exit 100
                           echo >>$1; [ $(wc -l <$1) -gt 3 ] || { echo "E: Could not get lock of $1" >&2; exit 100; }"""
        code, output, _ = self.run_on(DEBIAN, apt=locked_thrice)
        self.assertEqual((code, output.count("waiting for another apt")), (0, 2), output)
        self.assertEqual(self.run_on(DEBIAN, apt="exit 100")[0], 100)

    def test_it_starts_no_service_and_leaves_no_policy_behind(self):
        _, output, _ = self.run_on(DEBIAN, apt='./policy-rc.d; echo "ours $?"; env -i ./policy-rc.d; echo "another $?"')
        self.assertIn("ours 101\nanother 0\nsystemctl --quiet disable prometheus\n", output)
        self.assertFalse(self.policy.exists())

    def test_the_policy_of_the_administrator_stays(self):
        self.run_on(DEBIAN, policy="theirs")
        self.assertEqual(self.policy.read_text(), "theirs")

    def test_other_systems_get_a_list_and_go_on(self):
        for description, name in (('ID=ubuntu\nVERSION_ID="24.04"\nPRETTY_NAME="Ubuntu 24.04"\n', "Ubuntu 24.04"),
                                  (None, "this system")):
            code, output, asked = self.run_on(description, "build")
            self.assertEqual((code, asked), (0, set()))
            self.assertIn(f"{name} is not Debian 12 or 13", output)
            self.assertIn("libgrpc++-dev", output)
            self.assertEqual(self.run_on(description, "--check")[0], 1)


if __name__ == "__main__":
    unittest.main()
