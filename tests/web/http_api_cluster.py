"""A cluster with `flotilla web` for the tests of its APIs, whose responses are validated against the OpenAPI description."""
import gzip
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import time
import urllib.parse

import jsonschema

ROOT = pathlib.Path(__file__).resolve().parents[2]
FLOTILLA = pathlib.Path(os.environ.get("FLOTILLA_BIN", ROOT / "build" / "bin")).resolve() / "flotilla"


def free_port_base(stores):
    """For `flotilla up`; below the ports that the system hands out."""
    first = int(os.environ.get("FLOTILLA_PORT_BASE", 26000))
    for base in range(first, first + 100, 2):
        try:
            for port in (base, *(base + offset + store for offset in (101, 201, 251) for store in range(stores))):
                with socket.create_server(("127.0.0.1", port)):
                    pass
            return base
        except OSError:
            continue
    raise RuntimeError("no free ports")


class Cluster:
    """One PD member, stores and `flotilla web`."""

    def __init__(self, add_cleanup, *options, stores=1):
        directory = tempfile.TemporaryDirectory(prefix="flotilla-http-api.")
        add_cleanup(directory.cleanup)
        self.directory = pathlib.Path(directory.name)
        base = free_port_base(stores)
        self.command = [FLOTILLA, "--pd", f"127.0.0.1:{base}", *options]
        add_cleanup(subprocess.run, [FLOTILLA, "down", "--data", self.directory / "data"], capture_output=True)
        self.starter = [FLOTILLA, *options, "--json", "up", "--stores", str(stores), "--pds", "1", "--no-web",
                        "--data", self.directory / "data", "--port-base", str(base), "--detach"]
        self.up()
        self.serve(add_cleanup)

    def up(self):
        """Starts the servers that are not running."""
        processes = json.loads(subprocess.check_output(self.starter))["processes"]
        self.store_pids = [one["pid"] for one in processes if one["address"] != self.command[2]]

    def serve(self, add_cleanup, *options):
        """Starts the web server that gets all further requests."""
        self.web = subprocess.Popen([*self.command, "--json", "web", "--listen", "127.0.0.1:0", "--log-level", "error",
                                     *options], stdout=subprocess.PIPE)
        add_cleanup(self.web.communicate)
        add_cleanup(self.web.terminate)
        self.url = json.loads(self.web.stdout.readline())["url"].rstrip("/")
        self.description = json.loads(self.exchange("GET", "/openapi.json").body)
        self.validated = set()
        deadline = time.monotonic() + 30
        while self.exchange("GET", "/ready").status != 200:
            assert time.monotonic() < deadline, "the web server is not ready"

    def cli(self, *words, stdin=None):
        return subprocess.run([*self.command, *words], input=stdin, check=True, stdout=subprocess.PIPE).stdout

    def connect(self):
        return http.client.HTTPConnection(urllib.parse.urlsplit(self.url).netloc, timeout=60)

    def exchange(self, method, target, body=None, headers=None):
        connection = self.connect()
        try:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            response.body = response.read()
            if response.headers["Content-Encoding"] == "gzip":
                response.body = gzip.decompress(response.body)
            return response
        finally:
            connection.close()

    def send(self, method, target, body=None, **headers):
        """The response, with `body` and perhaps `json`, after validating it. A dict as `body` is sent as JSON."""
        response = self.exchange(method, target, json.dumps(body).encode() if isinstance(body, dict) else body,
                                 {name.replace("_", "-"): value for name, value in headers.items()})
        url = urllib.parse.urlsplit(target)
        operation = self.description["paths"][re.sub(r"^/(raw|txn)/.*", r"/\1/{key}", url.path)][method.lower()]
        if response.status < 300:
            known = {self.resolve(parameter)["name"] for parameter in operation["parameters"]}
            assert {name for name, _ in urllib.parse.parse_qsl(url.query, keep_blank_values=True)} <= known, target
            if isinstance(body, dict):
                self.validate(body, operation["requestBody"]["content"]["application/json"]["schema"])
            self.validated.add(operation["operationId"])
        responses = operation["responses"]
        self.validate_response(response, self.resolve(responses.get(str(response.status), responses["default"])))
        return response

    def validate_response(self, response, described):
        for name, header in described.get("headers", {}).items():
            self.validate(response.headers[name], self.resolve(header)["schema"])
        if "content" not in described:
            assert response.body == b"", response.body
            return
        content_type = response.headers.get_content_type()
        schema = described["content"][content_type]["schema"]
        if content_type == "application/json":
            response.json = json.loads(response.body)
            self.validate(response.json, schema)
        elif content_type == "application/jsonl":
            response.json = [json.loads(line) for line in response.body.splitlines()]
            self.validate(response.json, {"type": "array", "items": {"$ref": "#/components/schemas/Record"}})

    def resolve(self, node):
        if "$ref" not in node:
            return node
        _, _, kind, name = node["$ref"].split("/")
        return self.description["components"][kind][name]

    def validate(self, value, schema):
        jsonschema.Draft4Validator({"allOf": [schema], "components": self.description["components"]}).validate(value)
