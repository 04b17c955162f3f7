#!/usr/bin/env python3
"""Feeds, revisions and transactions on ranges over HTTP, against a real cluster. Responses and events are validated
against the OpenAPI description."""
import copy
import json
import os
import pathlib
import random
import re
import sys
import time
import unittest

import browser
from http_api_cluster import ApiCluster
from http_api_test import get, in_parallel, lines, put

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import await_that, metrics, transcript  # noqa: E402

PAGE = (transcript.DOCS / "using/http_api.md").read_text()
# The keyspace has history.
SPACES = (("txn", ""), ("raw", "keyspace=past"))


def brief(events, *members):
    return [tuple(event.get(name) for name in ("type", "key", "value", *members)) for event in events]


def delete(key):
    return {"op": "delete", "key": key}


def setUpModule():
    global CLUSTER
    CLUSTER = unittest.enterModuleContext(ApiCluster())
    CLUSTER.cli("keyspace", "create", "past", "--history")
    CLUSTER.cli("--transactional", "region", "split", "resume/5", "model/d", "phantom/4", "skew/b")
    CLUSTER.cli("--keyspace", "past", "region", "split", "resume/5")


class Case(browser.TestCase):
    def setUp(self):
        self.cluster = copy.copy(CLUSTER)

    def expect(self, status, method, target, body=None, **headers):
        response = self.cluster.send(method, target, body, **headers)
        self.assertEqual(response.status, status, f"{method} {target[:200]}: {response.body[:500]}")
        return response

    def transact(self, *operations, **more):
        return self.expect(200, "POST", "/txn", {"operations": list(operations), **more}).json

    def watch(self, target, **headers):
        return self.cluster.watch(self.addCleanup, target, **headers)

    def serve(self, *options, port=0):
        """Starts a web server for the rest of this case."""
        self.addCleanup(self.cluster.serve_api(*options, port=port).stop)

    def await_next_millisecond(self, timestamp: str) -> None:
        """The commits of one millisecond share an id."""
        await_that("the next millisecond", lambda: int(self.transact(get("any"))["timestamp"]) >> 18 > int(timestamp) >> 18)

    def wait_for_metric(self, name, condition, port=None):
        await_that(name, lambda: condition(metrics(port or self.cluster.web.port)[name]), 30)


class WatchTest(Case):
    def test_contents_come_first_and_then_the_changes_of_the_range(self):
        for space, keyspace in SPACES:
            self.expect(200, "POST", f"/{space}?{keyspace}", {"operations": [put("c/a", "1"), put("c/b", "2"), put("c0", "")]})
            full = self.watch(f"/watch/{space}?{keyspace}&prefix=c/&contents&old_values")
            contents = full.until_resolved()
            self.assertEqual(brief(contents, "id"),
                             [("reset", None, None, None), ("current", "c/a", "1", None), ("current", "c/b", "2", None)])
            plain = self.watch(f"/watch/{space}?{keyspace}&start=c/a&end=c0&order=key")
            for method, key, value in (("PUT", "c/a", b"3"), ("PUT", "c0", b"4"), ("DELETE", "c/b", None), ("PUT", "c/c", b"")):
                self.expect(204, method, f"/{space}/{key}?{keyspace or 'hex=0'}", value)
            changes = full.take(3)
            self.assertEqual(brief(changes, "old_value"),
                             [("put", "c/a", "3", "1"), ("delete", "c/b", None, "2"), ("put", "c/c", "", None)])
            for event in changes:
                self.assertGreaterEqual(int(event.get("id", event["revision"])), int(event["revision"]))
            self.assertCountEqual(brief(plain.take(3), "old_value", "id"), [(*event, None, None) for event in brief(changes)])
            then = self.watch(f"/watch/{space}?{keyspace}&prefix=c/&contents&after={changes[0]['revision']}")
            self.assertEqual(brief(then.take(5)[1:]), [("current", "c/a", "3"), ("current", "c/b", "2"), *brief(changes[1:])])

    def test_a_commit_has_one_revision_and_its_last_event_the_id(self):
        start = self.transact(get("any"))["timestamp"]
        first = self.transact(put("resume/0x", "1"), put("resume/9x", "1"))["timestamp"]
        self.await_next_millisecond(first)
        second = self.transact(put("resume/0x", "1"))["timestamp"]
        self.await_next_millisecond(second)
        events = self.watch(f"/watch/txn?prefix=resume/&after={start}").take(3)
        self.assertEqual([(event["revision"], "id" in event) for event in events],
                         [(first, False), (first, True), (second, True)])
        self.assertTrue(int(first) <= int(events[1]["id"]) < int(second) <= int(events[2]["id"]), events)
        self.assertEqual(self.watch("/watch/txn?prefix=resume/", Last_Event_ID=events[1]["id"]).take(1), events[2:])

    def test_a_client_that_always_reconnects_gets_each_change_once(self):
        for space, keyspace in SPACES:
            target = f"/watch/{space}?{keyspace}&prefix=resume/&contents"
            events = self.watch(target)
            events.until_resolved()
            written, received = [], []
            for turn in range(6):
                events.close()
                for i in range(3):
                    written.append(("put", f"resume/{(turn + 4 * i) % 10}", f"{turn}.{i}"))
                    self.expect(200, "POST", f"/{space}?{keyspace}", {"operations": [put(*written[-1][1:])]})
                    self.await_next_millisecond(self.transact(get("any"))["timestamp"])
                events = self.watch(target, Last_Event_ID=events.last_id)
                received += events.take(2)
            self.assertEqual(brief(received + events.take(6)), written)

    def test_range_deletions_are_events(self):
        events = self.watch("/watch/raw?keyspace=past&prefix=range/")
        self.expect(204, "PUT", "/raw/range/a/1?keyspace=past", b"1")
        events.take(1)
        self.cluster.cli("--keyspace", "past", "kv", "delete", "--start", "range/a", "--end", "range1")
        self.assertEqual(brief(events.take(1), "start", "end"), [("delete_range", None, None, "range/a", "range0")])
        events = self.watch("/watch/txn?prefix=range/")
        self.transact(put("range/b", "1"))
        self.transact({"op": "delete_range", "prefix": "range/"})
        self.assertEqual(brief(events.take(2)), [("put", "range/b", "1"), ("delete", "range/b", None)])

    def test_keys_and_values_stay_data(self):
        forged = '\n\nid: 1\r\nevent: reset\rdata: {"type":"reset"}\n\n\u2028\0'
        for space, keyspace in SPACES:
            text, binary = (self.watch(f"/watch/{space}?{keyspace}&{query}") for query in ("prefix=odd", "hex&prefix=6f6464"))
            pairs = [(("odd" + forged).encode(), forged.encode()), (b"odd\xff\n", bytes(range(256)))]
            for key, value in pairs:
                self.expect(204, "PUT", f"/{space}/{key.hex()}?hex&{keyspace}", value)
            self.assertEqual(brief(text.take(2), "key_hex"),
                             [("put", "odd" + forged, forged, None), ("put", None, None, "6f6464ff0a")])
            self.assertEqual([(bytes.fromhex(one["key_hex"]), bytes.fromhex(one["value_hex"])) for one in binary.take(2)], pairs)

    def test_a_raw_key_has_its_expiry(self):
        events = self.watch("/watch/raw?keyspace=past&prefix=lease")
        before = time.time()
        self.expect(204, "PUT", "/raw/lease?keyspace=past&ttl=1h", b"1")
        self.assertGreater(events.take(1)[0]["expires_at_ms"] / 1000, before + 3590)

    def test_a_backlog_waits_for_a_slow_client_and_is_freed(self):
        # Control characters take six bytes each, so the text is larger than the socket's buffers.
        records = [{"key": f"backlog/{i:02}", "value": "\1" * 100000} for i in range(30)]
        start = self.transact(get("any"))["timestamp"]
        self.expect(200, "POST", "/import/txn", lines(records))
        patient, leaver = (self.watch(f"/watch/txn?prefix=backlog/&after={start}") for _ in range(2))
        self.assertTrue(patient.take(1)[0]["value"] == leaver.take(1)[0]["value"] == records[0]["value"])
        self.wait_for_metric("flotilla_web_feed_bytes", lambda held: held > 0)
        leaver.close()
        self.assertTrue([{"key": one["key"], "value": one["value"]} for one in patient.take(29)] == records[1:])
        patient.close()
        self.wait_for_metric("flotilla_web_streams", lambda count: count == 0)
        self.wait_for_metric("flotilla_web_feed_bytes", lambda held: held == 0)

    def test_more_watchers_than_a_connection_to_a_store_has_calls(self):
        watchers = [self.watch(f"/watch/txn?prefix=crowd/{i}/") for i in range(600)]
        self.transact(put("crowd/599/a", "1"))
        self.assertEqual(brief(watchers[-1].take(1)), [("put", "crowd/599/a", "1")])
        # Calls that queued in the client would not be waiting at the store.
        self.wait_for_metric("flotilla_store_feed_waiters", lambda count: count >= 600, self.cluster.stores[0].status_port)

    def test_refusals_name_the_problem(self):
        self.cluster.cli("config", "set", "gc.notice=0s")
        self.cluster.cli("gc", "run")
        for status, part, target, headers in (
                (409, "--history", "raw", {}),
                (404, "nowhere", "txn?keyspace=nowhere", {}),
                (400, "unknown parameter 'limit'", "txn?limit=1", {}),
                (400, "commit or key", "txn?order=time", {}),
                (400, "true or false", "txn?contents=maybe", {}),
                (400, "after is '0'", "txn?after=0", {}),
                (400, "after is '5m'", "txn?after=5m", {}),
                (400, "Last-Event-ID is '-1'", "txn", {"Last_Event_ID": "-1"}),
                (400, "in the future", f"txn?after={2 ** 64 - 1}", {}),
                (400, "in the future", f"txn?after={2 ** 64 - 2}", {}),
                (400, "start is greater than end", "txn?start=b&end=a", {}),
                (400, "no keys to watch", "txn?prefix=a&start=b", {}),
                (410, "lost changes", "txn?after=1", {}),
                (410, "lost changes", "txn?after=1&contents", {}),
                (410, "lost changes", "raw?keyspace=past&contents", {"Last_Event_ID": "1"})):
            self.assertIn(part, self.expect(status, "GET", f"/watch/{target}", **headers).json["error"]["message"])

    def test_the_role_read_watches_until_its_token_is_revoked(self):
        tokens = self.cluster.directory / "tokens"
        created = self.cluster.cli("web", "token", "create", "reader", "--role", "read", "--tokens", tokens)
        reader = {"Authorization": "Bearer " + created["token"]}
        self.serve("--tokens", tokens)
        self.expect(401, "GET", "/watch/txn")
        scan, holds = {"op": "scan", "prefix": "role/"}, [{"key": "role/a", "exists": False}]
        self.expect(200, "POST", "/txn", {"conditions": holds, "operations": [scan], "else": [scan]}, **reader)
        self.expect(403, "POST", "/txn", {"operations": [{**scan, "op": "delete_range"}]}, **reader)
        self.expect(403, "POST", "/txn", {"conditions": holds, "else": [put("role/a", "")]}, **reader)
        events = self.watch("/watch/txn?prefix=role/", **reader)
        self.cluster.cli("--transactional", "kv", "put", "role/a", "1")
        self.assertEqual(brief(events.take(1)), [("put", "role/a", "1")])
        self.cluster.cli("web", "token", "revoke", "reader", "--tokens", tokens)
        with self.assertRaisesRegex(Exception, "only 0 of 1 events|IncompleteRead|reset"):
            events.take(1)
        self.expect(401, "GET", "/watch/txn", **reader)

    def test_a_feed_reports_an_outage_and_goes_on(self):
        self.serve("--timeout", "1s")
        # On a busy machine the feed may take longer than that to begin.
        events = await_that("the feed begins", lambda: self.watch("/watch/txn?prefix=outage/"), despite=(AssertionError,))
        self.cluster.stores[0].kill()
        try:
            while (event := events.next())["type"] != "delay":
                self.assertEqual(event["type"], "resolved")
            self.expect(503, "GET", "/watch/txn")
        finally:
            self.cluster.start()
        self.cluster.cli("--transactional", "kv", "put", "outage/a", "1")
        self.assertEqual(brief(events.take(1)), [("put", "outage/a", "1")])
        self.cluster.web.process.terminate()
        self.assertEqual(self.cluster.web.process.wait(30), 0)

    def test_the_event_of_the_docs(self):
        target, printed = re.search(r'`curl -N "\$URL(.*)"` prints:\s*```text\n([^`]*)```', PAGE).groups()
        events = self.watch(target)
        self.transact(put("config/color", "red"))
        events.take(1)
        self.assertRegex(events.text, rf"\A{transcript.pattern_of(printed)}\Z")
        self.transact(delete("config/color"))

    def test_the_cache_of_the_docs_follows_its_prefix(self):
        def write(*operations):
            for space, keyspace in SPACES:
                self.assertEqual(CLUSTER.send("POST", f"/{space}?{keyspace}", {"operations": list(operations)}).status, 200)

        def wait_for(expected):
            for page in pages:
                page.until(lambda: page.eval("Object.fromEntries(cache)") == expected, str(expected))

        def restart(operation, *options):
            self.cluster.web.stop()
            write(operation)
            self.serve(*options, port=port)
        write(put("config/a", "1"), put("config/b", "2"), put("config/c", "3"), put("config0", ""))
        port = self.cluster.base + self.cluster.SPARE_PORTS[0]
        self.serve(port=port)
        recipe = re.search(r"```js\n([^`]*)```", PAGE)[1]
        # Only for raw keys does a command delete a range as a whole.
        pages = [self.open(self.cluster.url + "/#/settings") for _ in SPACES]
        for page, (space, keyspace) in zip(pages, SPACES):
            page.allow(r"net::ERR_(CONNECTION_|SOCKET_NOT_CONNECTED|INCOMPLETE_CHUNKED|EMPTY_RESPONSE)|status of (401|503)")
            page.eval(recipe.replace("/watch/txn?", f"/watch/{space}?{keyspace}&"))
        wait_for({"config/a": "1", "config/b": "2", "config/c": "3"})
        write(put("config/a", "4"), delete("config/b"))
        wait_for({"config/a": "4", "config/c": "3"})
        # This entry stays until the contents are loaded again.
        for page in pages:
            page.eval("cache.set('mark', ''), 0")
        restart(put("config/d", "5"))
        wait_for({"config/a": "4", "config/c": "3", "config/d": "5", "mark": ""})
        # A browser gives up after any refusal. A 410 would take ten seconds, the shortest retention.
        (self.cluster.directory / "no-tokens").touch()
        restart(put("config/e", "6"), "--tokens", self.cluster.directory / "no-tokens")
        for page in pages:
            page.until(lambda: any(re.search("status of 401.*/watch/", one) for one in page.problems), "a refusal")
        restart(delete("config/d"))
        wait_for({"config/a": "4", "config/c": "3", "config/e": "6"})
        for options in (("--transactional",), ("--keyspace", "past")):
            self.cluster.cli(*options, "kv", "delete", "--prefix", "config/", "--no-hints")
        wait_for({})


class RevisionTest(Case):
    def test_an_equal_value_has_a_new_revision_in_every_response(self):
        first, second = (self.expect(204, "PUT", "/txn/equal", b"1").headers for _ in range(2))
        old, new = first["Flotilla-Revision"], second["Flotilla-Revision"]
        self.assertEqual(first["ETag"], second["ETag"])
        self.assertLess(int(old), int(new))
        refused = self.expect(412, "POST", "/txn",
                              {"conditions": [{"key": "equal", "revision": old}], "operations": [delete("equal")]})
        got, scanned = self.transact(get("equal"), {"op": "scan", "prefix": "equal"})["results"]
        self.assertEqual({new}, {
            self.expect(200, "GET", "/txn/equal").headers["Flotilla-Revision"],
            self.expect(304, "GET", "/txn/equal", If_None_Match=first["ETag"]).headers["Flotilla-Revision"],
            self.expect(200, "GET", "/txn/equal?format=json").json["revision"],
            self.expect(200, "GET", "/txn?prefix=equal&revisions").json["items"][0]["revision"],
            self.watch("/watch/txn?prefix=equal&contents").take(2)[1]["revision"],
            refused.json["error"]["failed"][0]["revision"], got["revision"], scanned["items"][0]["revision"]})
        self.transact(delete("equal"), conditions=[{"key": "equal", "revision": new}])
        self.expect(404, "GET", "/txn/equal")
        self.assertNotIn("Flotilla-Revision", self.expect(204, "PUT", "/raw/equal", b"1").headers)
        self.assertIn("only transactional", self.expect(400, "GET", "/raw?revisions").json["error"]["message"])

    def test_the_pages_of_a_scan_have_the_revisions_of_its_snapshot(self):
        keys = [f"page/{i:03}" for i in range(300)]
        revision = self.expect(200, "POST", "/txn", json.dumps({"operations": [put(key, "") for key in keys]})).json["timestamp"]
        first = self.expect(200, "GET", "/txn?prefix=page/&limit=270&revisions").json
        self.transact(put(keys[-1], ""))
        second = self.expect(200, "GET", f"/txn?cursor={first['cursor']}&revisions&keys_only").json
        self.assertEqual([(item["key"], item["revision"]) for item in first["items"] + second["items"]],
                         [(key, revision) for key in keys])

    def test_revisions_of_keys_that_are_only_read_exclude_write_skew(self):
        keys = ("skew/a", "skew/b")
        for _ in range(15):
            revision = self.transact(*(put(key, "same") for key in keys))["timestamp"]
            replies = in_parallel(2, lambda i: self.cluster.exchange("POST", "/txn", json.dumps(
                {"conditions": [{"key": keys[i], "revision": revision}], "operations": [put(keys[1 - i], "same")]})))
            self.assertCountEqual([reply.status for reply in replies], [200, 412])

    def test_range_reads_have_no_phantoms(self):
        def count_and_insert(worker):
            operations = [{"op": "scan", "prefix": "phantom/"}, put(f"phantom/{worker}", "")]
            reply = self.cluster.exchange("POST", "/txn", json.dumps({"operations": operations}))
            self.assertEqual(reply.status, 200, reply.body)
            return len(json.loads(reply.body)["results"][0]["items"])
        for _ in range(3):
            self.assertCountEqual(in_parallel(8, count_and_insert), range(8))
            self.assertEqual(self.transact({"op": "delete_range", "prefix": "phantom/"})["results"], [{"deleted": 8}])

    def test_random_transactions_match_a_model(self):
        seed = int(os.environ.get("FLOTILLA_SEED", random.randrange(2 ** 32)))
        print("seed", seed)
        choose, model, keys = random.Random(seed), {}, [f"model/{letter}" for letter in "abcdefgh"]

        def operation():
            key, (start, end) = choose.choice(keys), sorted(choose.choices(keys, k=2))
            return choose.choice([*[put(key, "v")] * 5, get(key), delete(key), {"op": "delete_range", "start": start, "end": end},
                                  *[{"op": "scan", "prefix": "model/", "start": start, "limit": choose.randint(1, 3)}] * 2])

        def apply(one, result, timestamp):
            if one["op"] == "put":
                model[one["key"]] = timestamp
            elif one["op"] == "delete":
                model.pop(one["key"], None)
            elif one["op"] == "get":
                self.assertEqual(result.get("revision"), model.get(one["key"]))
            elif one["op"] == "scan":
                found = sorted(pair for pair in model.items() if pair[0] >= one["start"])
                self.assertEqual(([(item["key"], item["revision"]) for item in result["items"]], result["more"]),
                                 (found[:one["limit"]], len(found) > one["limit"]))
            else:
                deleted = [model.pop(key) for key in list(model) if one["start"] <= key < one["end"]]
                self.assertEqual(result["deleted"], len(deleted))
        for _ in range(60):
            key, other = choose.choices(keys, k=2)
            revision, branches = model.get(choose.choice((key, other)), "1"), [[operation() for _ in range(6)] for _ in range(2)]
            reply = self.transact(*branches[True], conditions=[{"key": key, "revision": revision}], **{"else": branches[False]})
            self.assertEqual(reply["succeeded"], model.get(key) == revision)
            for one, result in zip(branches[reply["succeeded"]], reply["results"], strict=True):
                apply(one, result, reply["timestamp"])

    def test_ranges_have_limits(self):
        self.expect(200, "POST", "/import/txn", lines({"key": f"wide/{i:05}", "value": ""} for i in range(10001)))
        error = self.expect(400, "POST", "/txn", {"operations": [{"op": "delete_range", "prefix": "wide/"}]}).json["error"]
        self.assertIn("more than 10000 keys", error["message"])
        self.assertEqual(self.transact({"op": "delete_range", "prefix": "wide/0"})["results"], [{"deleted": 10000}])
        longest = "wide/" + "k" * 8183
        self.transact(put(longest, ""))
        scans = ({"op": "scan", "start": "wide/", "end": longest + "\0"}, {"op": "scan", "prefix": longest + "\0"})
        self.assertEqual([len(one["items"]) for one in self.transact(*scans, put("wide", ""))["results"][:2]], [2, 0])


if __name__ == "__main__":
    browser.main()
