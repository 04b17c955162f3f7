"""Installs the component `manual` of the Debian package into a temporary folder, and checks its files.

usage: install_test.py CMAKE BUILD_DIR
"""
import gzip
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
CMAKE, BUILD = sys.argv[1], pathlib.Path(sys.argv[2])
SERVERS = ("flotilla-pd", "flotilla-store")


def run(*command, **environment):
    """Returns the output. A warning is a failure."""
    done = subprocess.run(command, capture_output=True, text=True, env={**os.environ, **environment}, check=False)
    if done.returncode or done.stderr:
        raise AssertionError(f"{command} exited with {done.returncode}: {done.stderr}")
    return done.stdout


def words(text):
    return set(re.findall(r"[^\s,]+", text))


def links(page):
    text = re.sub(r"^```.*?^```", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)
    return [(page.parent / link).resolve() for link in re.findall(r'(?:\]\(|src=")([\w./-]+)[#)"]', text)]


class InstallTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve()
        run(CMAKE, "--install", BUILD, "--prefix", "/usr", "--component", "manual", DESTDIR=str(folder))
        cls.share = folder / "usr/share"
        cls.doc = cls.share / "doc/flotilla"

    def man(self, name):
        return run("man", "--warnings=w", name, MANPATH=str(self.share / "man"), MANWIDTH="80", LC_ALL="C.UTF-8")

    def assert_has_all_words(self, name, help_text):
        self.assertEqual(words(help_text) - words(self.man(name)) - {"Usage:", "usage:"}, set(), name)

    def test_every_command_has_a_page_with_its_help(self):
        helps = re.findall(r"^(.*\nUsage: (flotilla(?: [a-z-]+)*) \[OPTIONS\].*(?:\n\n?(?: .*|[A-Z]\w+:$))*)",
                           run(BUILD / "bin/flotilla", "--help-all"), re.MULTILINE)
        texts = {command.replace(" ", "-"): text for text, command in helps}
        self.assertIn("flotilla-web-token-create", texts)
        self.assertEqual({page.name.split(".")[0] for page in self.share.glob("man/man*/*")}, set(texts))
        for name, text in texts.items():
            if name not in SERVERS:
                self.assert_has_all_words(name, re.sub(r"^\w+:$", "", text, flags=re.MULTILINE))

    def test_the_page_of_a_server_has_its_options_and_the_commands_of_its_name(self):
        for server in SERVERS:
            self.assert_has_all_words(server, run(BUILD / "bin" / server, "--help-all").split("\n", 1)[1])
        self.assertRegex(self.man("flotilla-store"), r"(?s)\AFLOTILLA-STORE\(8\).*\n +flotilla store declare-lost\n")

    def test_a_page_has_terms_examples_escapes_and_exit_codes(self):
        page = self.man("flotilla-cert")
        self.assertRegex(page, r"\n +--renew Excludes: --replace --user\n +Create new certificates")
        self.assertRegex(page, r"\n +--days \S.*(=365|\[365\])\n +Validity")
        self.assertRegex(page, r"\nEXAMPLES\n +flotilla cert --dir certs --host .*\n +flotilla cert --dir certs --renew\n")
        self.assertIn(r"\xHH", page)
        self.assertRegex(page, r"(?s)\nEXIT STATUS\n +0 +success\n.*\n +9 +conflict")

    def test_every_page_that_is_referred_to_exists(self):
        for page in self.share.glob("man/man*/*"):
            roff = gzip.decompress(page.read_bytes()).decode().replace(r"\-", "-")
            for name, section in re.findall(r"(flotilla[\w-]*)\((\d)\)", roff):
                self.assertTrue((self.share / f"man/man{section}/{name}.{section}.gz").exists(), f"{page.name}: {name}")

    def test_the_index_leads_to_every_page_and_no_link_is_broken(self):
        pages = {self.doc / page.relative_to(ROOT) for page in ROOT.glob("docs/*/*.md")}
        self.assertEqual(pages - set(links(self.doc / "docs/README.md")), set())
        for page in self.doc.rglob("*.md"):
            self.assertEqual([link for link in links(page) if not link.exists()], [], page)
        self.assertEqual(gzip.decompress((self.doc / "changelog.gz").read_bytes()), (ROOT / "CHANGELOG.md").read_bytes())

    def test_completions(self):
        script = 'source "$0"; COMP_WORDS=(flotilla kv lo); COMP_CWORD=2; _flotilla; echo "$COMPREPLY"'
        self.assertEqual(run("bash", "-c", script, self.share / "bash-completion/completions/flotilla"), "load\n")
        self.assertRegex((self.share / "zsh/vendor-completions/_flotilla").read_text(),
                         r"(?s)\A#compdef flotilla\n.*\n_bash_complete -F _flotilla\n\Z")
        self.assertIn("complete -c flotilla ", (self.share / "fish/vendor_completions.d/flotilla.fish").read_text())

    def test_alert_rules_and_dashboards(self):
        source = ROOT / "deploy/monitoring"
        for file in (source / "rules.yml", source / "consoles/index.html", *source.glob("grafana/dashboards/*")):
            self.assertEqual((self.share / "flotilla/monitoring" / file.relative_to(source)).read_bytes(), file.read_bytes())
        self.assertEqual(sorted(os.listdir(self.doc / "examples")), ["prometheus-tls.yml", "prometheus.yml"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
