#!/usr/bin/env python3
"""The playground's simulation: what its actions do, Raft's safety in random runs, and that WebAssembly in Chromium
reaches the same states as native code, in those runs and in all scenario scripts."""
import base64
import functools
import hashlib
import itertools
import json
import os
import pathlib
import random
import re
import subprocess
import unittest

import browser

BIN = pathlib.Path(os.environ["FLOTILLA_BIN"]).resolve()
SINGLE_FILE = BIN / "raft-playground.html"
SCRIPTS = sorted((pathlib.Path(__file__).resolve().parents[1] / "raft/testdata").glob("*.txt"))
SEEDS = range(28)
ROUNDS = 120


class Session:
    """The native simulation."""

    def __init__(self, start):
        self.process = subprocess.Popen([BIN / "playground-session"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        encoding="utf-8")
        self.transcript = []
        assert self.execute(start) == {}
        self.state = self.execute("state")

    def close(self):
        self.process.communicate()
        assert self.process.returncode == 0

    def execute(self, command):
        print(command, file=self.process.stdin, flush=True)
        reply = self.process.stdout.readline().rstrip("\n")
        assert reply, f"crashed in {[command for command, _ in self.transcript if command != 'state'] + [command]}"
        self.transcript.append((command, reply))
        return json.loads(reply)

    def change(self, command):
        """Returns the error, if any."""
        error = self.execute(command).get("error")
        self.state = self.execute("state")
        return error

    def attempt(self, action):
        return self.change(f"{self.state['now_ms']}:{action}")

    def act(self, *actions):
        for action in actions:
            error = self.attempt(action)
            assert error is None, f"{action}: {error}"

    def run(self, ms):
        assert self.change(str(self.state["now_ms"] + ms)) is None

    def step(self):
        assert self.change(f"step:{self.state['now_ms'] + 1000}") is None

    def node(self, number):
        return next(node for node in self.state["nodes"] if node["id"] == number)

    def column(self, field):
        return [node[field] for node in self.state["nodes"]]


def random_action(rng, state):
    ids = [node["id"] for node in state["nodes"]]
    node = rng.choice(ids)
    leader = rng.choice([n["id"] for n in state["nodes"] if n["role"] == "Leader"] or ids)
    message = rng.choice([m["id"] for m in state["messages"]] or [1])

    def some(population, most):
        return "".join(map(str, rng.sample(population, rng.randint(1, min(most, len(population))))))

    return rng.choice([
        *[f"propose:{leader}:v{state['now_ms']}"] * 6, f"stop:{node}", f"resume:{node}", f"restart:{node}",
        f"restart:{node}", f"campaign:{node}", f"transfer:{leader}:{node}", f"partition:{some(ids, 3)}",
        f"partition:{leader}", "heal", "heal", "heal", f"drop:{message}", f"delay:{message}", f"deliver:{message}",
        f"duplicate:{message}", f"leave:{leader}", f"leave:{leader}",
        f"members:{leader}:{some(range(1, 8), 5)}:{some(range(1, 8), 1)}:{rng.randint(0, 1)}",
        "rates:" + ":".join(str(rng.choice([0, 0, 10, 30])) for _ in range(4))])


@functools.cache
def random_run(seed):
    """The commands and replies of a run with 1 to 7 nodes and each combination of pre-vote and check quorum."""
    rng = random.Random(seed)
    session = Session(f"start:{seed}:{1 + seed % 7}:{seed % 2}:{seed // 2 % 2}")
    for _ in range(ROUNDS):
        if rng.random() < 0.3:
            session.step()
        else:
            session.run(rng.randint(1, 250))
        session.attempt(random_action(rng, session.state))
    session.close()
    return session.transcript


def states_of(transcript):
    return [json.loads(reply) for command, reply in transcript if command == "state"]


def safety_violations(states):
    """Figure 3.2 of the Raft thesis."""
    leaders, votes, contents, committed, before = {}, {}, {}, {}, {}
    for state in states:
        for node in state["nodes"]:
            log = {entry["index"]: entry for entry in node["log"]}
            first = min(log, default=1)
            old = before.get(node["id"], node)
            before[node["id"]] = node
            if node["term"] < old["term"] or node["commit"] < old["commit"]:
                yield "monotonic term and commit"
            if node["vote"] and votes.setdefault((node["id"], node["term"]), node["vote"]) != node["vote"]:
                yield "one vote per term"
            for index, entry in log.items():
                linked = (entry, log.get(index - 1))
                if index > first and contents.setdefault((index, entry["term"]), linked) != linked:
                    yield "log matching"
                if index <= node["commit"] and committed.setdefault(index, (entry, node["term"]))[0] != entry:
                    yield "state machine safety"
            if node["role"] != "Leader":
                continue
            if leaders.setdefault(node["term"], node["id"]) != node["id"]:
                yield "election safety"
            if any(index >= first and term < node["term"] and log.get(index) != entry
                   for index, (entry, term) in committed.items()):
                yield "leader completeness"
            if (old["role"], old["term"]) == ("Leader", node["term"]) and any(
                    entry["index"] >= first and log.get(entry["index"]) != entry for entry in old["log"]):
                yield "leader append-only"


class WebAssemblyTest(browser.TestCase):
    def test_the_core_is_below_1_mb(self):
        module = base64.b64decode(re.search(r'id="module"[^>]*>([^<]*)', SINGLE_FILE.read_text("utf-8"))[1])
        self.assertEqual(module[:4], b"\0asm")
        self.assertLess(len(module), 1_000_000)

    def test_all_scenario_scripts_reach_the_native_states(self):
        self.assertGreaterEqual(len(SCRIPTS), 26)
        page = self.open(SINGLE_FILE.as_uri(), reduced_motion=True)
        page.eval("async text => { window.runner = await Core.load(Uint8Array.from(atob(text), c => c.charCodeAt(0))); }",
                  base64.b64encode((BIN / "raft-scenario.wasm").read_bytes()).decode())
        for script in SCRIPTS:
            with self.subTest(script.name):
                text = script.read_text("utf-8")
                native = "".join(subprocess.check_output([BIN / "raft-scenario", *flags], input=text, encoding="utf-8")
                                 for flags in ([], ["--human"]))
                self.assertIn('"nodes"', native)
                self.assertEqual(page.eval("text => runner.call('scenario_run', [], text)", text), native)

    def test_random_runs_reach_the_native_states(self):
        page = self.open(SINGLE_FILE.as_uri(), reduced_motion=True)
        for seed in SEEDS:
            with self.subTest(seed=seed):
                commands, replies = zip(*random_run(seed))
                digest = page.eval("""async commands => {
                    const {core, session} = (await playground).run;
                    const replies = commands.map(command => core.call('session_execute', [session], command));
                    const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(replies.join('')));
                    return [...new Uint8Array(hash)];
                }""", commands)
                self.assertEqual(bytes(digest), hashlib.sha256("".join(replies).encode()).digest())


class SimulationTest(unittest.TestCase):
    def start(self, command):
        session = Session(command)
        self.addCleanup(session.close)
        return session

    def led_by_1(self, nodes=3):
        session = self.start(f"start:1:{nodes}:1:1")
        session.act("campaign:1")
        session.run(450)
        self.assertEqual(session.column("commit"), [1] * nodes)
        self.assertEqual(session.state["messages"], [])
        return session

    def test_random_runs_are_safe(self):
        events = ""
        for seed in SEEDS:
            with self.subTest(seed=seed):
                states = states_of(random_run(seed))
                self.assertEqual(set(safety_violations(states)), set())
                events += json.dumps([state["events"] for state in states[::20]])
        for reached in ("discarded conflicting", "rejected an append", "} and {", "committed entry 20", "leader of term 5"):
            self.assertTrue(reached in events, f"no run reached: {reached}")

    def test_the_safety_check_finds_violations(self):
        def node(number, term, value):
            log = [{"index": 1, "term": 1, "value": ""}, {"index": 2, "term": 1, "value": value}]
            return {"id": number, "role": "Leader", "term": term, "vote": number, "commit": 2, "log": log}
        self.assertEqual(set(safety_violations([{"nodes": [node(1, 1, "a"), node(2, 1, "a"), node(3, 2, "b")]}])),
                         {"election safety", "log matching", "state machine safety", "leader completeness"})

    def test_a_run_depends_only_on_its_seed_and_accepted_actions(self):
        for seed in SEEDS:
            transcript = random_run(seed)
            replay = self.start(transcript[0][0])
            for command, reply in transcript:
                if re.match(r"\d+:", command) and reply == "{}":
                    replay.execute(command)
            final = json.loads(transcript[-1][1])
            replay.change(str(final["now_ms"]))
            self.assertEqual(replay.state, final, f"seed {seed}")
        self.assertNotEqual(self.start("start:1:5:1:1").state, self.start("start:2:5:1:1").state)

    def test_the_displayed_timer_predicts_each_election(self):
        timeouts = 0
        for pre_vote in (0, 1):
            session = self.start(f"start:3:5:{pre_vote}:1")
            session.act("rates:45:10:10:10")
            for _ in range(600):
                before = session.state
                session.run(10)
                for old, new in zip(before["nodes"], session.state["nodes"]):
                    name = f"n{old['id']} " + ("started a pre-vote" if pre_vote else "became a candidate")
                    campaigned = any(e["at_ms"] > before["now_ms"] and e["text"].startswith(name)
                                     for e in session.state["events"])
                    if campaigned:
                        timeouts += 1
                        self.assertEqual(old["elapsed_ms"] + 10, old["timeout_ms"], new)
        self.assertGreater(timeouts, 10)

    def test_a_stopped_leader_keeps_its_role_and_a_restarted_one_only_its_durable_state(self):
        session = self.led_by_1()
        session.act("stop:1")
        stopped = session.node(1)
        session.run(3000)
        self.assertEqual(session.node(1), stopped)
        session.act("resume:1")
        self.assertEqual(session.column("role").count("Leader"), 2)
        session.act("restart:1")
        self.assertEqual(session.node(1)["role"], "Follower")
        for field in ("term", "vote", "log", "commit"):
            self.assertEqual(session.node(1)[field], stopped[field])

    def test_single_messages_are_dropped_delayed_reordered_and_duplicated(self):
        session = self.led_by_1(5)
        session.act("propose:1:a", "propose:1:b")
        a, b = ({m["to"]: m["id"] for m in session.state["messages"] if f'"{value}"' in m["text"]} for value in "ab")
        session.act(f"drop:{b[2]}", f"delay:{b[3]}", f"deliver:{b[4]}", f"duplicate:{b[5]}")
        self.assertEqual([m["kind"] for m in session.state["messages"] if m["from"] == 4], ["AppendRejection"])
        self.assertEqual(len([m for m in session.state["messages"] if m["to"] == 5]), 3)
        session.run(75)
        self.assertEqual(session.column("last"), [3, 2, 2, 2, 3])
        self.assertEqual([m["id"] for m in session.state["messages"] if m["id"] <= max(b.values())], [b[3]])
        self.assertIn("not in flight", session.attempt(f"drop:{a[2]}"))
        session.run(600)
        self.assertEqual(session.column("commit"), [3] * 5)

    def test_each_rate_has_its_own_effect(self):
        def burst(rates):
            session = self.led_by_1(2)
            session.act(f"rates:{rates}", *(f"propose:1:{value}" for value in "abcdefgh"))
            sent = session.state["messages"]
            return {"count": len(sent), "lost": sum(m["lost"] for m in sent),
                    "late": sent[0]["arrival_ms"] > session.state["now_ms"] + 50,
                    "ordered": all(a["id"] < b["id"] for a, b in itertools.pairwise(sent))}
        normal = {"count": 8, "lost": 0, "late": False, "ordered": True}
        self.assertEqual(burst("0:0:0:0"), normal)
        self.assertEqual(burst("100:0:0:0"), {**normal, "lost": 8})
        self.assertEqual(burst("0:100:0:0"), {**normal, "late": True})
        self.assertEqual(burst("0:0:100:0"), {**normal, "late": True, "ordered": False})
        self.assertEqual(burst("0:0:0:100"), {**normal, "count": 16, "ordered": False})

    def test_a_group_grows_from_one_node_to_seven_and_shrinks(self):
        session = self.led_by_1(1)
        session.act("members:1:123456:7:0")
        session.run(1500)
        self.assertEqual(session.column("voters"), [[1, 2, 3, 4, 5, 6]] * 7)
        self.assertEqual((session.node(7)["learners"], session.node(7)["outgoing"]), ([7], []))
        session.act("members:1:23::0")
        session.run(5000)
        self.assertIn([node["id"] for node in session.state["nodes"] if node["role"] == "Leader"], ([2], [3]))

    def test_bad_commands_name_the_problem_and_change_nothing(self):
        session = self.led_by_1()
        before = session.state
        for command, error in (
                ("start:1:8:1:1", 'node count must be a number from 1 to 7, not "8"'), ("start:1", "expected start:SEED"),
                ("start:4294967296:3:1:1", "0 to 4294967295"), ("449", "450 to 600000"), ("600001", "450 to 600000"),
                ("", "must be a number"), ("450:fly", 'unknown action "fly"'), ("450:stop", "expected stop:NODE"),
                ("450:stop:4", "n4 does not exist"), ("450:stop:-1", "1 to 7"), ("450:propose:2:a", "n2 is not the leader"),
                ("450:propose:1:", "must not be empty"), ("450:propose:1:é", "printable ASCII"),
                ("450:propose:1:" + "a" * 250, "256 bytes"), ("450:campaign:1", "leader already"),
                ("450:transfer:1:1", "another voter"), ("450:members:1::1:0", "at least one voter"),
                ("450:members:1:123::0", "members already"), ("450:leave:1", "not in joint state"),
                ("450:partition:1-", "at least one node"), ("450:partition:17", "n7 does not exist"),
                ("450:rates:0:101:0:0", "delay rate must be a number from 0 to 100")):
            with self.subTest(command):
                self.assertIn(error, session.change(command))
                self.assertEqual(session.state, before)

    def test_actions_messages_and_the_state_are_bounded(self):
        session = self.led_by_1(7)
        session.act("rates:0:0:100:100")
        for _ in range(998):
            self.assertEqual(session.execute("450:propose:1:value"), {})
        self.assertIn("at most 1000 actions", session.attempt("heal"))
        session.run(1000)
        self.assertGreater(session.state["overflowed"], 0)
        self.assertLessEqual(len(session.state["messages"]), 200)
        self.assertEqual((session.node(1)["last"], len(session.node(1)["log"]), len(session.state["events"])), (999, 60, 50))


if __name__ == "__main__":
    browser.main()
