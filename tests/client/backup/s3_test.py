#!/usr/bin/env python3
"""Backups in S3 as services and operators really have it. The bucket and the token service are mocks on loopback."""
import datetime
import itertools
import json
import pathlib
import signal
import subprocess
import sys
import threading
import unittest

from fake_s3 import FakeS3

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from harness import PATIENCE, Cluster, await_that, main  # noqa: E402

LOCATION, SECRET, TOKEN = "s3://bucket/prod", "se/cr:et", "to/ken+="


def expiry(**time):
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**time)).isoformat()


class S3Test(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.cluster.cli("kv", "put", "precious", "yes")
        cls.homes = (cls.cluster.directory / f"home{number}" for number in itertools.count())

    def setUp(self):
        self.s3 = FakeS3()
        self.addCleanup(self.s3.close)
        self.home = next(self.homes)
        (self.home / ".aws").mkdir(parents=True)
        # No setting of the machine's own user may take part.
        self.variables = {name: "" for name in self.cluster.environment if name.startswith("AWS_")}
        self.variables |= {**self.s3.variables, "HOME": str(self.home), "no_proxy": "*"}

    def cli(self, *words, code=0):
        return self.cluster.cli(*words, code=code, variables=self.variables)

    def start(self, *words):
        process = self.cluster.spawn_program("env", *map("=".join, self.variables.items()), *self.cluster.command(*words),
                                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def without_keys(self, **variables):
        self.variables |= {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", **variables}

    def back_up(self):
        made = self.cli("backup", "create", LOCATION)
        self.assertEqual(self.cli("backup", "verify", LOCATION)["keys"], 1)
        return made

    def expire_keys_at_the_first_rows(self, then=lambda: None):
        def expire(method, path):
            if path.endswith(".rows") and not self.s3.expired_keys:
                self.s3.expired_keys.update(self.s3.used_keys)
                then()
        self.s3.fault = expire

    def test_a_backup_that_was_deleted_in_a_versioned_bucket_is_not_listed(self):
        self.cli("backup", "delete", LOCATION, self.back_up()["id"], "--yes")
        self.assertEqual(self.cli("backup", "list", LOCATION)["backups"], [])

    def test_a_service_may_refuse_conditional_writes(self):
        self.s3.conditions = "refused"
        self.back_up()

    def test_a_log_refuses_a_service_without_conditional_writes(self):
        for self.s3.conditions in "ignored", "refused":
            for command in ["log", LOCATION], ["schedule", "set", LOCATION, "--log"]:
                self.assertIn("conditional writes", self.cli("backup", *command, code=1))
        self.assertEqual(self.cli("backup", "schedule", "list")["schedules"], [])
        self.assertEqual(self.cli("backup", "list", LOCATION), {"backups": [], "logs": []})

    def test_a_log_overwrites_no_segment(self):
        taken = []

        def write_first(method, path):
            if path.endswith(".changes") and not taken:
                taken.append(path.removeprefix("/bucket/"))
                self.s3.files[taken[0]] = b"of another process"
        self.s3.fault = write_first
        self.assertIn("another process continues", self.cli("backup", "log", LOCATION, code=1))
        self.assertEqual(self.s3.files[taken[0]], b"of another process")

    def test_of_two_logs_that_write_the_same_segment_the_overwritten_one_ends(self):
        arrived, is_overwritten = threading.Event(), threading.Event()

        def overwrite(method, path):
            if method != "PUT" or "/0000000001-" not in path or arrived.is_set():
                return None
            arrived.set()
            is_overwritten.wait(PATIENCE)
            return 200
        self.s3.fault = overwrite
        first = self.start("backup", "log", LOCATION)
        self.assertTrue(arrived.wait(PATIENCE))
        second = self.start("backup", "log", LOCATION)
        await_that("the second log has written", lambda: any("/0000000001-" in name for name in list(self.s3.files)))
        second.kill()
        is_overwritten.set()
        self.assertEqual(first.wait(PATIENCE), 1)
        self.assertIn("another process continues", first.stderr.read())

    def test_a_backup_waits_while_the_service_asks_it_to_slow_down(self):
        refusals = iter([503] * 8)
        self.s3.fault = lambda method, path: next(refusals, None) if path.endswith(".rows") else None
        done = self.cluster.run("backup", "create", LOCATION, variables=self.variables)
        self.assertIn("waiting for up to 15 minutes: PUT s3://bucket/prod/", done.stderr)
        self.assertEqual(list(refusals), [])

    def test_a_signal_ends_a_stall_and_a_wait(self):
        for fault in "stall", 503:
            arrived = threading.Event()
            self.s3.fault = lambda method, path, fault=fault, arrived=arrived: (
                (arrived.set() or fault) if path.endswith(".rows") else None)
            process = self.start("backup", "create", LOCATION)
            self.assertTrue(arrived.wait(PATIENCE))
            process.send_signal(signal.SIGTERM)
            self.assertNotEqual(process.wait(PATIENCE), 0)
            self.assertRegex(process.stderr.read(), "interrupted.*--resume")
        self.s3.heal()
        self.assertEqual(self.cli("backup", "create", LOCATION, "--resume")["keys"], 1)

    def test_the_bucket_may_be_part_of_the_name_of_the_host(self):
        self.s3.is_virtual_hosted = True
        # Libcurl takes all names below localhost for the loopback address.
        self.variables["AWS_ENDPOINT_URL"] = f"http://localhost:{self.s3.server_port}"
        self.assertIn("NoSuchBucket", self.cli("backup", "list", LOCATION, code=1))
        self.variables["AWS_S3_ADDRESSING_STYLE"] = "virtual"
        self.back_up()
        self.variables["AWS_S3_ADDRESSING_STYLE"] = "dns"
        self.assertIn("use virtual, path or auto", self.cli("backup", "list", LOCATION, code=1))

    def test_a_file_of_credentials_is_read_again_when_its_keys_have_expired(self):
        def write(key):
            (self.home / ".aws/credentials").write_text(
                f"[default]\naws_access_key_id = wrong\n[ops]\naws_access_key_id = {key}\naws_secret_access_key={SECRET}\n")
        (self.home / ".aws/config").write_text(f"[profile ops]\nendpoint_url = {self.variables.pop('AWS_ENDPOINT_URL')}\n")
        self.without_keys(AWS_PROFILE="ops")
        write("access1")
        self.expire_keys_at_the_first_rows()
        process = self.start("backup", "create", LOCATION)
        # The program that renews the file is late.
        await_that("the keys are refused", lambda: self.s3.expired_keys)
        before = len(self.s3.used_keys)
        await_that("the command tries again", lambda: len(self.s3.used_keys) > before + 2)
        write("access2")
        self.assertEqual(process.wait(PATIENCE), 0, process.stderr.read())
        self.variables["AWS_PROFILE"] = "other"
        self.assertIn("AWS_PROFILE is other", self.cli("backup", "list", LOCATION, code=1))

    def use_process(self, command):
        (self.home / ".aws/config").write_text(f"[default]\ncredential_process = {command}\n")
        self.without_keys()

    def test_a_credential_process_runs_again_when_its_keys_expire(self):
        def write(key, until):
            output.write_text(json.dumps({"Version": 1, "AccessKeyId": key, "SecretAccessKey": SECRET, "SessionToken": TOKEN,
                                          "Expiration": until}))
        output, runs = self.home / "my keys.json", self.home / "runs"
        self.use_process(f'echo >>{runs}; cat "{output}"')
        write("access1", expiry(hours=1))
        self.expire_keys_at_the_first_rows(lambda: write("access2", expiry(hours=1)))
        self.cli("backup", "create", LOCATION)
        self.assertEqual(runs.read_text(), "\n\n")
        write("access2", expiry(seconds=-1))
        self.cli("backup", "verify", LOCATION)
        self.assertGreater(len(runs.read_text()), 3, "keys at the end of their time are renewed without a refusal")

    def test_a_bad_credential_process_is_named_without_its_output(self):
        for command, problem in [(f"echo {SECRET}; exit 3", "has failed"), (f"echo {SECRET}", '"Version": 1'),
                                 ("echo '{\"Version\": 1}'", "lacks a usable access key"), (f"yes {SECRET}", "65536 bytes")]:
            self.use_process(command)
            said = self.cluster.run("backup", "list", LOCATION, code=1, variables=self.variables).stderr
            self.assertIn(problem, said)
            self.assertNotIn(SECRET, said)
        self.use_process(f"touch {self.home}/began; sleep 600")
        process = self.start("backup", "create", LOCATION)
        await_that("the process runs", (self.home / "began").exists)
        process.send_signal(signal.SIGTERM)
        self.assertIn("interrupted", process.stderr.read())

    def test_a_web_identity_token_is_exchanged_and_read_again(self):
        forms, token, role = [], self.home / "token", "arn:aws:iam::123456789012:role/backups"

        def assume_role(form):
            forms.append(form)
            if not form["WebIdentityToken"].startswith("good+"):
                return 400, b"<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>"
            return 200, f"""<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
                <AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>access{len(forms)}</AccessKeyId>
                <SecretAccessKey>{SECRET}</SecretAccessKey><SessionToken>{TOKEN}</SessionToken>
                <Expiration>{expiry(hours=1)}</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
                </AssumeRoleWithWebIdentityResponse>""".encode()
        self.s3.assume_role = assume_role
        self.without_keys(AWS_WEB_IDENTITY_TOKEN_FILE=str(token), AWS_ROLE_ARN=role)
        token.write_text("good+1\n")
        self.expire_keys_at_the_first_rows(lambda: token.write_text("good+2"))
        self.cli("backup", "create", LOCATION)
        self.assertEqual([(form["Action"], form["RoleArn"], form["WebIdentityToken"]) for form in forms],
                         [("AssumeRoleWithWebIdentity", role, text) for text in ("good+1", "good+2")])
        token.write_text("bad")
        self.assertIn("InvalidIdentityToken", self.cli("backup", "list", LOCATION, code=1))

    def test_a_profile_that_assumes_a_role_is_refused_and_not_taken_for_its_keys(self):
        (self.home / ".aws/config").write_text(
            "[default]\nrole_arn = arn\nsource_profile = default\n"
            f"aws_access_key_id = access\naws_secret_access_key = {SECRET}\n")
        self.without_keys()
        self.assertIn("has role_arn, which is not supported", self.cli("backup", "list", LOCATION, code=1))


if __name__ == "__main__":
    main()
