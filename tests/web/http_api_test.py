#!/usr/bin/env python3
"""The HTTP API for data against a real cluster. Every response is validated against the OpenAPI description that the
server serves, and the examples of docs/using/http_api.md are run. tests/client/web/data has the races and failures,
and watch_test.py the feeds and revisions."""
import base64
import concurrent.futures
import copy
import ctypes
import gzip
import json
import pathlib
import sys
import unittest
import urllib.parse
import zlib

from http_api_cluster import ApiCluster

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import await_that, main, transcript  # noqa: E402

SPACES = ("raw", "txn")


def put(key, value, **more):
    return {"op": "put", "key": key, "value": value, **more}


def get(key):
    return {"op": "get", "key": key}


def lines(records):
    return "".join(json.dumps(record) + "\n" for record in records).encode()


def shifted(cursor, steps):
    """The cursor with the highest byte of its timestamp changed, by nine years a step, and a valid checksum."""
    body = bytearray(base64.urlsafe_b64decode(cursor + "=="))[:-8]
    body[2 + 16 + 8] += steps
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.restype = ctypes.c_uint64
    return base64.urlsafe_b64encode(body + xxh3(bytes(body), ctypes.c_size_t(len(body))).to_bytes(8, "big")).decode()


def in_parallel(count, function):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


class HttpApiTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ApiCluster())
        cls.cluster.cli("keyspace", "create", "ring", "--partitioning", "hash", "--arcs", "4")
        cls.cluster.cli("keyspace", "create", "copy")
        cls.cluster.cli("keyspace", "create", "past", "--history")
        cls.cluster.cli("region", "split", "scan/3")
        cls.cluster.cli("--transactional", "region", "split", "account/2", "scan/3")

    def expect(self, status, method, target, body=None, **headers):
        response = self.cluster.send(method, target, body, **headers)
        self.assertEqual(response.status, status, f"{method} {target[:200]}: {response.body[:500]}")
        return response

    def expect_error(self, status, part, *request, **headers):
        error = self.expect(status, *request, **headers).json["error"]
        self.assertIn(part, error["message"])
        return error

    def scan(self, target):
        """The pages of a scan."""
        pages = [self.expect(200, "GET", target).json]
        while "cursor" in pages[-1]:
            pages.append(self.expect(200, "GET", f"{target}&cursor={pages[-1]['cursor']}").json)
        return [page["items"] for page in pages]

    def test_examples_of_the_docs(self):
        page = (transcript.DOCS / "using/http_api.md").read_text()
        self.assertGreater(transcript.check(self, page, self.cluster.directory, URL=self.cluster.url), 20)

    def test_every_described_operation_has_a_valid_response(self):
        self.cluster.validated.clear()
        for space in SPACES:
            self.expect(204, "PUT", f"/{space}/all/a", b"\xff")
            self.expect(200, "GET", f"/{space}/all/a?format=json")
            self.expect(200, "POST", f"/{space}", {"operations": [get("all/a"), put("all/b", ""), get("all/c")]})
            self.expect(200, "GET", f"/{space}?prefix=all/&limit=1")
            self.expect(200, "POST", f"/import/{space}", self.expect(200, "GET", f"/export/{space}?prefix=all/").body)
            self.expect(204, "DELETE", f"/{space}/all/a")
            self.cluster.watch(self.addCleanup, f"/watch/{space}?keyspace=past&prefix=all/").until_resolved()
        self.expect(200, "POST", "/query", {"prefix": "all/", "count": True})
        paths = self.cluster.description["paths"].values()
        described = {operation["operationId"] for path in paths for operation in path.values()
                     if operation["tags"] != ["sql"]}
        self.assertEqual(self.cluster.validated, described)

    def test_keys_and_values_are_any_bytes(self):
        value = bytes(range(256))
        for space in SPACES:
            for key in (b"odd//a/", b"odd a+b", b"odd/../.", b"odd%41?#&", "odd\u00e9".encode(), b"odd" + value, b"o" * 8188):
                path = f"/{space}/{urllib.parse.quote(key, safe='/+')}"
                self.expect(204, "PUT", path, value, Content_Type="multipart/form-data")
                self.assertEqual(self.expect(200, "GET", path).body, value)
                record = self.expect(200, "GET", f"/{space}/{key.hex()}?hex=true&format=json").json
                self.assertEqual((record["key_hex"], record["value_hex"]), (key.hex(), value.hex()))
                self.expect(204, "PUT", path, b"")
                self.assertEqual(self.expect(200, "GET", path).body, b"")
                self.expect(204, "DELETE", path)
                self.assertEqual(self.expect(404, "GET", f"/{space}/{key.hex()}?hex").json["error"]["key_hex"], key.hex())

    def test_spaces_and_keyspaces_are_separate(self):
        targets = ("/raw/where", "/txn/where", "/raw/where?keyspace=ring", "/txn/where?keyspace=copy")
        for target in targets:
            self.expect(204, "PUT", target, target.encode())
        self.assertEqual(tuple(self.expect(200, "GET", target).body.decode() for target in targets), targets)
        self.assertEqual(self.cluster.run("--keyspace", "ring", "kv", "get", "where").stdout.strip(), "/raw/where?keyspace=ring")
        self.assertNotIn("key", self.expect_error(404, "nowhere", "GET", "/raw/where?keyspace=nowhere"))
        self.expect_error(409, "partitioned by hash", "GET", "/txn/where?keyspace=ring")

    def test_preconditions(self):
        for path in ("/raw/tagged", "/txn/tagged", "/raw/tagged?keyspace=ring"):
            self.expect(412, "PUT", path, b"1", If_Match="*")
            self.expect(412, "DELETE", path, If_Match="*")
            self.expect(204, "DELETE", path, If_None_Match="*")
            self.expect(404, "GET", path, If_Match="*")
            tag = self.expect(204, "PUT", path, b"1", If_None_Match="*").headers["ETag"]
            self.assertEqual(self.expect(412, "PUT", path, b"2", If_None_Match="*").headers["ETag"], tag)
            self.expect(412, "PUT", path, b"2", If_None_Match=f'"other", {tag}')
            self.expect_error(412, "if a proxy has added W/", "PUT", path, b"2", If_Match=f"W/{tag}")
            self.expect(204, "PUT", path, b"1", If_Match=f"W/{tag}", X_Forwarded_For="127.0.0.1")
            self.expect(412, "PUT", path, b"2", If_Match=tag, If_None_Match=tag)
            self.expect(304, "GET", path, If_None_Match=f'"other", W/{tag}')
            self.expect(412, "GET", path, If_Match='"other"', If_None_Match=tag)
            self.assertEqual(self.expect(200, "GET", path, If_Match=tag, If_None_Match='"other"').body, b"1")
            second = self.expect(204, "PUT", path, b"2", If_Match=f'"other", {tag}').headers["ETag"]
            self.expect(412, "DELETE", path, If_Match=tag)
            self.expect(204, "PUT", path, b"2", If_None_Match=tag)
            self.expect(204, "DELETE", path, If_Match=second.strip('"'))
            self.expect(404, "GET", path)

    def test_ttls(self):
        def ttl():
            return self.expect(200, "GET", "/raw/lease?format=json").json.get("ttl_seconds")
        tag = self.expect(204, "PUT", "/raw/lease?ttl=1h", b"1").headers["ETag"]
        self.expect(412, "PUT", "/raw/lease?ttl=5", b"2", If_None_Match="*")
        self.assertIn(ttl(), range(3500, 3602))
        self.expect(204, "PUT", "/raw/lease?ttl=7200", b"1", If_Match=tag)
        self.assertIn(ttl(), range(7100, 7202))
        self.expect(204, "PUT", "/raw/lease", b"1", If_Match=tag)
        self.assertIsNone(ttl())
        self.expect(204, "PUT", "/raw/lease?ttl=1", b"1")
        await_that("the key expires", lambda: self.cluster.send("GET", "/raw/lease").status != 200, 30)
        self.expect(412, "PUT", "/raw/lease", b"2", If_Match=tag)
        self.expect(204, "PUT", "/raw/lease", b"2", If_None_Match="*")

    def test_operations_see_earlier_ones(self):
        body = (b'\xef\xbb\xbf{"operations": [{"op": "get", "key": "seq"},'
                b'{"value": [1.10, {"a": "]"}], "op": "put", "key": "seq"},'
                b'{"op": "get", "key": "seq"}, {"op": "delete", "key": "seq"}, {"op": "get", "key": "seq"}]}\r\n')
        for space in SPACES:
            self.expect(204, "PUT", f"/{space}/seq", b"old")
            results = self.expect(200, "POST", f"/{space}", body).json["results"]
            self.assertEqual([result.get("value") for result in results], ["old", None, '[1.10, {"a": "]"}]', None, None])
            self.expect(404, "GET", f"/{space}/seq")

    def test_the_largest_batch(self):
        keys = [f"many/{i}" for i in range(1000)]
        for space in SPACES:
            self.expect(200, "POST", f"/{space}", json.dumps({"operations": [put(key, key) for key in keys]}))
            read = self.expect(200, "POST", f"/{space}", json.dumps({"operations": [get(key) for key in keys]}))
            self.assertEqual([result["value"] for result in read.json["results"]], keys)
            pages = self.scan(f"/{space}?prefix=many/&limit=400&reverse&keys_only")
            self.assertEqual([len(page) for page in pages], [400, 400, 200])
            self.assertEqual([item["key"] for item in sum(pages, [])], sorted(keys, reverse=True))

    def test_scans(self):
        keys = [f"scan/{i}" for i in range(6)]
        for path in ("/raw?", "/txn?", "/raw?keyspace=ring&"):
            self.expect(200, "POST", path.rstrip("?&"), {"operations": [put(key, "v") for key in keys + ["scan", "scan0"]]})
            for query, expected in (("limit=3", [keys[:3], keys[3:]]), ("limit=4&reverse", [keys[:1:-1], keys[1::-1]]),
                                    ("start=scan/2&end=scan/4&limit=1", [[keys[2]], [keys[3]]]), ("start=t", [[]])):
                pages = self.scan(f"{path}prefix=scan/&{query}")
                self.assertEqual([[item["key"] for item in page] for page in pages], expected, path + query)
            self.assertEqual(self.scan(f"{path}hex&prefix={b'scan/0'.hex()}&keys_only"), [[{"key_hex": b"scan/0".hex()}]])

    def test_cursors_are_validated_and_keep_their_snapshot(self):
        self.expect(200, "POST", "/txn", {"operations": [put("page/a", "1"), put("page/b", "1")]})
        cursor = self.expect(200, "GET", "/txn?prefix=page/&limit=1").json["cursor"]
        self.expect(200, "POST", "/txn", {"operations": [put("page/b", "2"), put("page/c", "2")]})
        self.assertEqual(self.expect(200, "GET", f"/txn?cursor={cursor}").json, {"items": [{"key": "page/b", "value": "1"}]})
        self.expect_error(400, "cursor is invalid", "GET", f"/txn?cursor={cursor[:-4]}")
        self.expect_error(400, "another keyspace", "GET", f"/txn?cursor={cursor}&keyspace=copy")
        self.expect_error(400, "/raw and /txn", "GET", f"/raw?cursor={cursor}")
        self.expect_error(400, "another scan", "GET", f"/txn?cursor={cursor}&prefix=other")
        self.expect_error(400, "another scan", "GET", f"/txn?cursor={cursor}&reverse")
        self.expect_error(400, "in the future", "GET", f"/txn?cursor={shifted(cursor, 1)}")
        self.cluster.cli("config", "set", "gc.notice=0s")
        self.cluster.cli("gc", "run")
        error = self.expect_error(410, "below the GC safe point", "GET", f"/txn?cursor={shifted(cursor, -1)}")
        self.assertEqual(error["code"], "OUT_OF_RANGE")

    def test_refusals_and_outages_match_the_description(self):
        tokens = self.cluster.directory / "tokens"
        created = {role: self.cluster.cli("web", "token", "create", role, "--role", role, "--tokens", tokens)
                   for role in ("read", "write")}
        reader, writer = ({"Authorization": "Bearer " + output["token"]} for output in created.values())
        self.cluster = copy.copy(self.cluster)
        self.addCleanup(self.cluster.serve_api("--tokens", tokens, "--timeout", "2s").stop)
        self.expect_error(401, "requires a token", "GET", "/raw/guarded")
        self.expect_error(403, "requires the role write", "PUT", "/raw/guarded", b"1", **reader)
        # A write is undetermined only if it was sent, which takes an open connection.
        await_that("a write succeeds", lambda: self.cluster.send("PUT", "/raw/guarded", b"1", **writer).status == 204)
        self.addCleanup(self.cluster.stores[0].thaw)
        self.cluster.stores[0].freeze()
        self.assertEqual(self.expect(504, "PUT", "/raw/guarded", b"2", **writer).json["error"]["code"], "UNDETERMINED")
        self.expect(503, "GET", "/raw/guarded", **reader)

    def test_large_values_are_limited_by_bytes(self):
        value = "v" * (3 << 20)
        for space in SPACES:
            for i in range(3):
                self.expect(204, "PUT", f"/{space}/large/{i}", value)
            self.assertEqual([len(page) for page in self.scan(f"/{space}?prefix=large/")], [2, 1])
            operations = [put("large/new", "")] + [get("large/0")] * 11
            self.expect_error(400, "33554432", "POST", f"/{space}", {"operations": operations})
            self.expect(404, "GET", f"/{space}/large/new")
            self.expect_error(400, "8388608", "PUT", f"/{space}/large/new", value * 3)
        self.expect_error(400, "old and the new value", "PUT", "/raw/large/0", value * 2, If_Match="*")

    def test_invalid_requests_name_the_problem(self):
        for part, method, target, body in (
                ("unknown parameter 'tll'; this request takes: keyspace, hex, ttl", "PUT", "/raw/bad?tll=5", b""),
                ("ttl is given twice", "PUT", "/raw/bad?ttl=5&ttl=6", b""),
                ("from 0 (none) to 31622400000", "PUT", f"/raw/bad?ttl={10 ** 30}", b""),
                ("whole seconds", "PUT", "/raw/bad?ttl=500ms", b""),
                ("whole seconds", "PUT", "/raw/bad?ttl=-1", b""),
                ("only raw keys expire", "PUT", "/txn/bad?ttl=5", b""),
                ("only raw keys expire", "POST", "/txn", {"operations": [put("bad", "", ttl_seconds=5)]}),
                ("the key is empty", "GET", "/raw/", None),
                ("8189 bytes, the limit is 8188", "PUT", "/txn/" + "k" * 8189, b""),
                ("8187 bytes, the limit is 8186", "PUT", "/raw/" + "k" * 8187 + "?keyspace=ring", b""),
                ("the key: 'zz' are not two hex digits", "GET", "/raw/zz?hex", None),
                ("start is greater than end", "GET", "/raw?start=b&end=a", None),
                ("true or false", "GET", "/raw?reverse=maybe", None),
                ("unknown parameter 'limit'", "GET", "/export/raw?limit=1", None),
                ("JSON, at byte 0", "POST", "/txn", b""),
                ("nested deeper than 256", "POST", "/txn", b"[" * 1000000),
                ("must be an object", "POST", "/txn", b"[]"),
                ('unknown member "condition"', "POST", "/txn", {"condition": [], "operations": [put("bad", "")]}),
                ('"operations" is given twice', "POST", "/txn", b'{"operations": [], "operations": []}'),
                ("takes no conditions", "POST", "/raw", {"conditions": [{"key": "bad", "exists": False}]}),
                ("conditions[0]: a condition has exactly one", "POST", "/txn", {"conditions": [{"key": "bad"}]}),
                ('operations[1]: "op" must be', "POST", "/raw", {"operations": [put("bad", ""), {"op": "set"}]}),
                ('operations[1]: unknown member "ttl"', "POST", "/raw", {"operations": [put("bad", ""), put("b", "", ttl=1)]}),
                ('"value" is null', "POST", "/raw", {"operations": [put("bad", None)]}),
                ("0 to 31622400000", "POST", "/raw",
                 b'{"operations": [{"op": "put", "key": "bad", "value": "", "ttl_seconds": 1e999}]}'),
                ("1001 operations, the limit is 1000", "POST", "/raw", {"operations": [put("bad", "")] * 1001}),
                ('line 2: unknown member "ttl"', "POST", "/import/raw", lines([{"key": "bad", "value": ""}, {"ttl": 1}])),
                ("--data-binary", "POST", "/import/raw", b'{"key": "bad", "value": ""}' * 2)):
            self.expect_error(400, part, method, target, body)
        self.expect_error(400, "list of ETags", "PUT", "/raw/bad", b"", If_None_Match="")
        self.expect_error(400, "conditions", "POST", "/txn", {"operations": [put("bad", "")]}, If_Match="*")
        self.expect_error(400, "Content-Range", "PUT", "/raw/bad", b"1", Content_Range="bytes 5-5/6")
        self.expect_error(415, "compressed", "PUT", "/raw/bad", b"", Content_Encoding="br")
        self.expect_error(413, "4194304", "POST", "/raw", None, Content_Length=str(5 << 20))
        for space in SPACES:
            self.expect(404, "GET", f"/{space}/bad")

    def test_a_write_never_reaches_another_key_or_ignores_a_part_of_the_request(self):
        date = "Sun, 06 Nov 1994 08:49:37 GMT"
        for space in SPACES:
            path = f"/{space}/kept"
            self.expect(204, "PUT", path, b"1")
            for method in ("PUT", "DELETE"):
                for rest, part in (("#1", "%23"), ("#", "%23"), ("?#", "%23"), ("?", "%3F"), ("?&", "%3F"), ("?1", "unknown")):
                    self.expect_error(400, part, method, path + rest)
                for name, value in (("If-Unmodified-Since", date), ("If-Range", date), ("Range", "bytes=0-0"),
                                    ("Content-Range", "bytes 0-0/2"), ("X-HTTP-Method-Override", "GET")):
                    self.expect_error(400, name, method, path, **{name: value})
            self.expect_error(400, "takes no body", "DELETE", path, b'{"value": "2"}')
            self.expect_error(400, "takes no body", "GET", f"/{space}", b'{"prefix": "a"}')
            self.expect_error(400, "one key", "GET", f"/export/{space}", If_Match='"a"')
            self.expect_error(400, "%23", "GET", f"/{space}?prefix=kept#1")
            self.expect(204, "DELETE", f"{path}/../kept")
            self.assertEqual(self.expect(200, "GET", path).body, b"1")

    def test_compressed_requests(self):
        records = [{"key": f"packed/{i:03}", "value": "v" * 1000} for i in range(200)]
        for space in SPACES:
            path = f"/{space}/packed"
            for value in (b"", b"small", b"large" * 100000):
                for coding, pack in (("gzip", gzip.compress), ("deflate", zlib.compress)):
                    self.expect(204, "PUT", path, pack(value), Content_Encoding=coding)
                    self.assertEqual(self.expect(200, "GET", path).body, value)
            batch = gzip.compress(json.dumps({"operations": [put("packed", "batch")]}).encode())
            self.expect(200, "POST", f"/{space}", batch, Content_Encoding="gzip")
            for body in (b"", b"plain", gzip.compress(b"cut")[:-1]):
                self.expect_error(400, "compressed", "PUT", path, body, Content_Encoding="gzip")
            self.expect_error(413, "16777216", "PUT", path, gzip.compress(bytes(17 << 20)), Content_Encoding="gzip")
            self.assertEqual(self.expect(200, "GET", path).body, b"batch")
            members = gzip.compress(lines(records[:100])) + gzip.compress(lines(records[100:]))
            self.expect_error(400, "truncated; nothing was written", "POST", f"/import/{space}", members[:-1],
                              Content_Encoding="gzip")
            self.expect_error(400, "Content-Encoding: gzip", "POST", f"/import/{space}", members)
            self.expect(200, "POST", f"/import/{space}", members, Content_Encoding="gzip")
            self.assertEqual(self.expect(200, "GET", f"/export/{space}?prefix=packed/").json, records)

    def test_compressed_responses(self):
        for space in SPACES:
            tag = self.expect(204, "PUT", f"/{space}/squeezed", b"v" * 5000).headers["ETag"]
            for target in (f"/{space}?prefix=squeezed", f"/export/{space}?prefix=squeezed"):
                plain, packed = (self.expect(200, "GET", target, Accept_Encoding=f"gzip;q={q}") for q in (0, 0.5))
                self.assertEqual(plain.json, packed.json)
                self.assertEqual([(one.headers["Content-Encoding"], one.headers["Vary"]) for one in (plain, packed)],
                                 [(None, "Accept-Encoding"), ("gzip", "Accept-Encoding")])
            tagged = self.expect(200, "GET", f"/{space}/squeezed?format=json", Accept_Encoding="gzip")
            self.assertEqual((tagged.headers["ETag"], tagged.headers["Content-Encoding"]), (tag, None))

    def test_files_are_those_of_the_command_line(self):
        records = [{"key": "file/a", "value": "line\nbreak \u00e9"}, {"key_hex": b"file/\xff".hex(), "value_hex": "00ff"}]
        self.cluster.cli("kv", "load", "-", "--format", "jsonl", stdin=lines(records).decode())
        exported = self.expect(200, "GET", "/export/raw?prefix=file/")
        self.assertEqual(exported.json, records)
        self.cluster.cli("--keyspace", "copy", "kv", "load", "-", "--format", "jsonl", stdin=exported.body.decode())
        dumped = self.cluster.run("--keyspace", "copy", "kv", "dump", "--format", "jsonl", "--prefix", "file/").stdout.encode()
        self.assertEqual(dumped, exported.body)
        for path in ("txn?", "raw?keyspace=ring"):
            self.assertEqual(self.expect(200, "POST", f"/import/{path}", dumped + b" \t\n").json, {"written": 2})
            self.assertEqual(self.expect(200, "GET", f"/export/{path}&prefix=file/").body, dumped)

    def test_an_import_accepts_a_byte_order_mark_and_crlf(self):
        records = [{"key": "saved/a", "value": "1\r\n"}, {"key": "saved/b", "value": "2"}]
        body = b"\xef\xbb\xbf" + lines(records).replace(b"\n", b"\r\n") + b"\r\n"
        # The second time in chunks of one byte, which split the mark and each line break.
        for space, sent in zip(SPACES, (body, (bytes([byte]) for byte in body))):
            self.assertEqual(self.expect(200, "POST", f"/import/{space}", sent).json, {"written": 2})
            self.assertEqual(self.expect(200, "GET", f"/export/{space}?prefix=saved/").json, records)

    def test_an_import_that_fails_halfway_can_be_resumed(self):
        records = [{"key": f"resume/{i:03}", "value": "v" * 100000} for i in range(120)]
        for space in SPACES:
            body = lines(records[:100]) + b"oops\n" + lines(records[100:])
            error = self.expect_error(400, "line 101", "POST", f"/import/{space}", body)
            self.assertEqual((error["line"], error["written"], error["next_line"]), (101, 100, 101))
            self.assertEqual(len(self.scan(f"/{space}?prefix=resume/&keys_only&limit=1000")[0]), 100)
            # An iterator is sent in chunks.
            self.expect(200, "POST", f"/import/{space}", iter(lines(records[100:]).splitlines(keepends=True)))
            self.assertTrue(self.expect(200, "GET", f"/export/{space}?prefix=resume/").json == records)

    def test_a_transactional_export_is_one_snapshot(self):
        # The export is larger than the socket's buffers, so its end is read after the put.
        records = [{"key": f"snapshot/{i:03}", "value": "v" * 100000} for i in range(300)]
        self.expect(200, "POST", "/import/txn", lines(records))
        connection = self.cluster.connect()
        self.addCleanup(connection.close)
        connection.request("GET", "/export/txn?prefix=snapshot/")
        response = connection.getresponse()
        commit = self.expect(200, "POST", "/txn", {"operations": [put("snapshot/299", "new"), put("snapshot/300", "new")]})
        self.assertLess(int(response.headers["Flotilla-Timestamp"]), int(commit.json["timestamp"]))
        self.assertTrue([json.loads(line) for line in response.read().splitlines()] == records)

    def test_concurrent_conditional_puts_lose_no_increment(self):
        def increment(path):
            for _ in range(10):
                status = 412
                while status == 412:
                    read = self.expect(200, "GET", path)
                    status = self.cluster.send("PUT", path, str(int(read.body) + 1), If_Match=read.headers["ETag"]).status
                self.assertEqual(status, 204)
        for space in SPACES:
            self.expect(204, "PUT", f"/{space}/counter", b"0")
            in_parallel(6, lambda _: increment(f"/{space}/counter"))
            self.assertEqual(self.expect(200, "GET", f"/{space}/counter").body, b"60")

    def test_concurrent_transfers_keep_the_sum(self):
        accounts = [f"account/{i}" for i in range(4)]

        def read():
            results = self.expect(200, "POST", "/txn", {"operations": [get(key) for key in accounts]}).json["results"]
            self.assertEqual(sum(int(result["value"]) for result in results), 400)
            return results

        def transfer(worker):
            status = 412
            while status == 412:
                balances = read()
                source, target = balances[0], balances[1 + worker % 3]
                conditions = [{"key": source["key"], "etag": source["etag"]}, {"key": target["key"], "value": target["value"]}]
                operations = [put(source["key"], int(source["value"]) - 1), put(target["key"], int(target["value"]) + 1)]
                status = self.cluster.send("POST", "/txn", {"conditions": conditions, "operations": operations}).status
            self.assertEqual(status, 200)
        self.expect(200, "POST", "/txn", {"operations": [put(key, 100) for key in accounts]})
        in_parallel(6, lambda worker: [transfer(worker) for _ in range(5)])
        self.assertEqual([result["value"] for result in read()], ["70", "110", "110", "110"])

    def test_api_v1(self):
        self.cluster = self.enterContext(ApiCluster(options=["--api-version", 1]))
        tag = self.expect(204, "PUT", "/raw/" + "k" * 8192, b"1").headers["ETag"]
        self.expect(204, "DELETE", "/raw/" + "k" * 8192, If_Match=tag)
        self.expect(200, "POST", "/import/raw", lines([{"key": "a", "value": "1"}, {"key": "b", "value": "2"}]))
        self.assertEqual(sum(self.scan("/raw?limit=1"), []), self.expect(200, "GET", "/export/raw").json)
        self.assertEqual(self.cluster.run("kv", "get", "b").stdout.strip(), "2")
        self.expect_error(409, "--transactional", "PUT", "/txn/a", b"1")


if __name__ == "__main__":
    main()
