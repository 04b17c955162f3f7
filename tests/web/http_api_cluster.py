"""A cluster with `flotilla web` for the tests of its APIs, whose responses are validated against the OpenAPI description."""
import gzip
import http.client
import json
import pathlib
import re
import sys
import time
import urllib.parse

import jsonschema

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, await_that  # noqa: E402


class Events:
    """A stream of server-sent events, each validated. `last_id` is what a browser would send as Last-Event-ID."""

    def __init__(self, cluster, connection, response):
        self.cluster, self.connection, self.response, self.last_id = cluster, connection, response, None

    def close(self):
        self.response.close()
        self.connection.close()

    def next(self):
        """The data of the next event, with its name as `type`, and its `id` if it has one. None: the stream has ended."""
        fields = {}
        while "data" not in fields:
            self.text, fields = "", {}
            while (line := self.response.readline().decode()) != "\n":
                if not line:
                    return None
                name, value = re.fullmatch(r"(retry|id|event|data): ([^\r]*)\n", line).groups()
                assert name not in fields, line
                self.text, fields[name] = self.text + line, value
        data = json.loads(fields["data"])
        is_error = fields["event"] in ("delay", "error")
        self.cluster.validate(data, {"$ref": f"#/components/schemas/{'Error' if is_error else 'Event'}"})
        assert data.setdefault("type", fields["event"]) == fields["event"], fields
        if "id" in fields:
            assert int(fields["id"]) >= int(self.last_id or 0), fields
            data["id"] = self.last_id = fields["id"]
        return data

    def take(self, count):
        """The next events, without those that only report progress."""
        events, deadline = [], time.monotonic() + 60
        while len(events) < count:
            event = self.next()
            assert event and time.monotonic() < deadline, f"only {len(events)} of {count} events: {str(events)[:1000]}"
            if event["type"] not in ("resolved", "delay"):
                events.append(event)
        return events

    def until_resolved(self):
        """The events before the next `resolved`."""
        events = []
        while (event := self.next())["type"] != "resolved":
            events.append(event)
        return events


class ApiCluster(Cluster):
    def prepare(self):
        self.serve_api()

    def serve_api(self, *options, port=0):
        """Starts the web server that gets all further requests, and returns it."""
        self.web = self.serve(*options, port=port)
        self.url = self.web.url.rstrip("/")
        self.description = json.loads(self.exchange("GET", "/openapi.json").body)
        self.validated = set()
        await_that("the web server is ready", lambda: self.exchange("GET", "/ready").status == 200)
        return self.web

    def connect(self):
        return http.client.HTTPConnection(urllib.parse.urlsplit(self.url).netloc, timeout=60)

    def exchange(self, method, target, body=None, headers=None):
        connection = self.connect()
        try:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            assert response.headers.get_content_type() != "text/event-stream", f"{target} has no end"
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
        operation = self.operation_of(method, target)
        if response.status < 300:
            self.note_success(operation, target)
            if isinstance(body, dict):
                self.validate(body, operation["requestBody"]["content"]["application/json"]["schema"])
        responses = operation["responses"]
        self.validate_response(response, self.resolve(responses.get(str(response.status), responses["default"])))
        return response

    def watch(self, add_cleanup, target, **headers):
        """Returns the Events once the feed has begun."""
        connection = self.connect()
        connection.request("GET", target, headers={name.replace("_", "-"): value for name, value in headers.items()})
        events = Events(self, connection, connection.getresponse())
        add_cleanup(events.close)
        assert events.response.status == 200, events.response.read()
        operation = self.operation_of("GET", target)
        self.note_success(operation, target)
        assert events.response.headers.get_content_type() in self.resolve(operation["responses"]["200"])["content"]
        return events

    def operation_of(self, method, target):
        path = re.sub(r"^/(raw|txn)/.*", r"/\1/{key}", urllib.parse.urlsplit(target).path)
        return self.description["paths"][path][method.lower()]

    def note_success(self, operation, target):
        known = {self.resolve(parameter)["name"] for parameter in operation["parameters"]}
        given = urllib.parse.parse_qsl(urllib.parse.urlsplit(target).query, keep_blank_values=True)
        assert {name for name, _ in given} <= known, target
        self.validated.add(operation["operationId"])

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
