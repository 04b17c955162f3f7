#!/usr/bin/env python3
"""The job that makes the chart's secrets, with a script in place of Kubernetes."""
import base64
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import harness  # noqa: E402

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "deploy/helm/flotilla/scripts/make-secrets"
ROLES = "pd", "store", "admin", "client", "metrics", "web", "tidb"
# It keeps each secret in a file. With the file `down`, every request for a secret that the file names fails.
CURL = r"""#!/usr/bin/env bash
folder=$(dirname "$0")/secrets name=${*: -1} code=200
name=${name##*/}
while (($#)); do
  case $1 in --request) method=$2 ;; --output) output=$2 ;; --data-binary) body=${2#@} ;; esac
  shift
done
[[ $method != POST ]] || name=$(jq --raw-output .metadata.name "$body")
echo '{}' >"$output"
if grep -qsx "$name" "$folder/../down"; then code=503
elif [[ $method == POST && -e $folder/$name ]]; then code=409
elif [[ $method != POST && ! -e $folder/$name ]]; then code=404
elif [[ $method == GET ]]; then cp "$folder/$name" "$output"
else cp "$body" "$folder/$name"
fi
printf $code
"""


class SecretsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.kept = self.folder / "secrets"
        self.kept.mkdir()
        (self.folder / "curl").write_text(CURL)
        (self.folder / "curl").chmod(0o755)

    def make(self, *steps: str, code: int = 0, **variables: str) -> dict[str, dict[str, str]]:
        """Returns all secrets."""
        variables |= {"PATH": f"{self.folder}:{os.environ['FLOTILLA_BIN']}:{os.environ['PATH']}", "NAMESPACE": "shop",
                      "TMPDIR": str(self.folder)}
        done = subprocess.run(["bash", SCRIPT, *steps], env=variables, capture_output=True, text=True, timeout=harness.PATIENCE,
                              check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertNotIn("PRIVATE KEY", done.stdout + done.stderr)
        return {path.name: {key: base64.b64decode(value).decode() for key, value in json.loads(path.read_text())["data"].items()}
                for path in self.kept.iterdir()}

    def is_valid(self, secret: dict[str, str], authority: dict[str, str], host: str = "") -> bool:
        """Also in nine years."""
        (self.folder / "ca.pem").write_text(authority["tls.crt"])
        checks = (["verify", "-CAfile", self.folder / "ca.pem", *(["-verify_hostname", host] if host else [])],
                  ["x509", "-checkend", str(9 * 365 * 86_400)])
        certificate = secret["tls.crt"].encode()
        codes = {subprocess.run(["openssl", *check], input=certificate, capture_output=True, check=False).returncode
                 for check in checks}
        return codes == {0} and secret["ca.crt"] == authority["tls.crt"]

    def test_a_new_namespace_gets_all_secrets_and_keeps_them(self) -> None:
        made = self.make("certificates", "tidb")
        self.assertEqual(set(made), {"flotilla-authority", "tidb-root", *(f"{role}-tls" for role in ROLES)})
        for role, host in (("pd", "pd.shop.svc"), ("pd", "pd-4.shop.svc"), ("pd", "localhost"),
                           ("store", "store-9.store.shop.svc"), ("tidb", "tidb-0.tidb.shop.svc"),
                           ("web", "web.shop.svc"), ("client", ""), ("metrics", "")):
            self.assertTrue(self.is_valid(made[f"{role}-tls"], made["flotilla-authority"], host), (role, host))
        self.assertRegex(made["tidb-root"]["password"], r"\A[0-9a-f]{48}\Z")
        self.assertIn(f"IDENTIFIED BY '{made['tidb-root']['password']}'", made["tidb-root"]["init.sql"])
        self.assertEqual(self.make("certificates", "tidb"), made)

    def test_an_error_is_not_taken_for_a_missing_secret_and_the_next_run_goes_on(self) -> None:
        (self.folder / "down").write_text("flotilla-authority\n")
        self.assertEqual(self.make("certificates", code=1), {})
        (self.folder / "down").write_text("client-tls\n")
        first = self.make("certificates", "tidb", code=1)
        self.assertEqual(set(first), {"flotilla-authority", "pd-tls", "store-tls", "admin-tls"})
        (self.folder / "down").unlink()
        made = self.make("certificates")
        self.assertEqual(made | first, made)
        for role in ROLES:
            self.assertTrue(self.is_valid(made[f"{role}-tls"], first["flotilla-authority"]), role)

    def test_only_the_certificate_of_the_console_follows_its_public_names(self) -> None:
        before = self.make("certificates", WEB_HOSTS="old.example.com")
        self.assertFalse(self.is_valid(before["pd-tls"], before["flotilla-authority"], "old.example.com"))
        after = self.make("certificates", WEB_HOSTS="kv.example.com,*.example.org")
        self.assertEqual([name for name in after if after[name] != before[name]], ["web-tls"])
        self.assertEqual([self.is_valid(after["web-tls"], before["flotilla-authority"], host)
                          for host in ("kv.example.com", "a.example.org", "web.shop.svc", "old.example.com")],
                         [True, True, True, False])

    def test_secrets_of_another_authority_are_left_alone(self) -> None:
        self.make("certificates")
        for name in "flotilla-authority", "metrics-tls":
            (self.kept / name).unlink()
        theirs = self.make()
        made = self.make("certificates", "users", "tidb", USERS="ada", WEB_HOSTS="kv.example.com")
        self.assertEqual(made, theirs | {"tidb-root": made["tidb-root"]})

    def test_a_user_gets_a_certificate_that_the_cluster_knows(self) -> None:
        cluster = self.enterContext(harness.Cluster(stores=1, pds=1, tls=True))
        cluster.run("user", "create", "ada")
        files = {"tls.crt": "ca.pem", "tls.key": "ca-key.pem"}
        (self.kept / "flotilla-authority").write_text(json.dumps(
            {"data": {key: base64.b64encode((cluster.certs / name).read_bytes()).decode() for key, name in files.items()}}))
        variables = {name: value for name, value in cluster.environment.items() if name.startswith("FLOTILLA_")}
        variables |= {"FLOTILLA_PD": cluster.pds[0].address, "USERS": "ada"}
        made = self.make("users", **variables)
        self.assertTrue(self.is_valid(made["user-ada-tls"], made["flotilla-authority"]))
        self.assertEqual(self.make("users", **variables), made)
        self.assertEqual(len(cluster.cli("user", "show", "ada")["certificates"]), 1)


if __name__ == "__main__":
    unittest.main()
