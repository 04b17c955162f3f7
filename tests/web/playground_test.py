#!/usr/bin/env python3
"""The playground's page, served by `flotilla web` without a cluster, and as a local file."""
import functools
import http.server
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import threading
import urllib.request

import browser

BIN = pathlib.Path(os.environ["FLOTILLA_BIN"]).resolve()
ASSETS = pathlib.Path(__file__).resolve().parents[2] / "client/web/assets"
# Paused, with n1 as the leader of five nodes, and no messages in flight.
ELECTED = "start:1:5:1:1,0:campaign:1,450"


def state_of(page):
    return page.eval("playground.then(page => page.run.state)")


def column(state, field):
    return [node[field] for node in state["nodes"]]


def logs(state):
    """Each log as text: the term and value of each entry."""
    return [" ".join(f"{e['term']}{e.get('value', '*')}" for e in node["log"]) for node in state["nodes"]]


def run_for(page, ms):
    """Advances virtual time without waiting for it."""
    page.eval("ms => playground.then(page => page.attempt(() => page.run.seek(page.run.state.now_ms + ms)))", ms)
    return state_of(page)


def select_node(page, number):
    page.click(f'.node[data-id="{number}"] .name')


class PlaygroundTest(browser.TestCase):
    @classmethod
    def setUpClass(cls):
        no_pd = cls.enterClassContext(socket.socket())
        no_pd.bind(("127.0.0.1", 0))
        server = cls.enterClassContext(subprocess.Popen(
            [BIN / "flotilla", "--json", "--pd", f"127.0.0.1:{no_pd.getsockname()[1]}", "web", "--listen", "127.0.0.1:0"],
            stdout=subprocess.PIPE))
        cls.addClassCleanup(server.terminate)
        cls.url = json.loads(server.stdout.readline())["url"] + "playground/"

    def open_run(self, fragment, url=None, **options):
        page = self.open(f"{url or self.url}#{fragment}", **options)
        page.wait_text("#summary", "majorit")
        return page

    def follow(self, guide):
        """The core's state at the end of each step. With reduced motion, Next jumps there."""
        page = self.open_run(ELECTED, reduced_motion=True)
        page.click("#guides button", guide)
        count = int(page.wait_text("#guide-progress", "Step 1 of").split()[-1])
        states, texts = [], set()
        for step in range(1, count + 1):
            page.wait_text("#guide-progress", f"Step {step} of")
            states.append(state_of(page))
            texts.add(page.text("#guide-text"))
            page.click("#guide-next")
        self.assertEqual(len(texts), count)
        self.assertTrue(page.eval("document.querySelector('#guide').hidden"))
        return states

    def test_split_vote(self):
        waiting, candidates, voted, tied, retry, elected = self.follow("Split vote")
        self.assertEqual(column(waiting, "role"), ["Follower"] * 4)
        self.assertTrue(all(400 <= timeout < 800 for timeout in column(waiting, "timeout_ms")))
        self.assertEqual(column(candidates, "role"), ["Candidate", "Follower"] * 2)
        self.assertEqual(column(candidates, "vote"), [1, 0, 3, 0])
        self.assertEqual(column(voted, "vote"), [1, 1, 3, 3])
        self.assertEqual((column(tied, "role"), column(tied, "term")), (["Follower"] * 4, [1] * 4))
        self.assertEqual(sorted(column(retry, "term")), [1, 1, 1, 2])
        winner = column(retry, "term").index(2)
        self.assertEqual(column(elected, "role")[winner], "Leader")
        self.assertEqual((column(elected, "vote"), logs(elected)), ([winner + 1] * 4, ["2"] * 4))

    def test_isolated_leader(self):
        elected, written, split, two, stepped_down, continued, healed = self.follow("Isolated leader")
        self.assertEqual(column(elected, "leader"), [1] * 5)
        self.assertEqual((logs(written), column(written, "commit")), (["1 1x=1"] * 5, [2] * 5))
        self.assertEqual((logs(split), column(split, "commit")), (["1 1x=1 1x=2"] * 2 + ["1 1x=1"] * 3, [2] * 5))
        self.assertEqual([(n["id"], n["term"]) for n in two["nodes"] if n["role"] == "Leader"], [(1, 1), (3, 2)])
        self.assertEqual(column(stepped_down, "role")[:3:2], ["Follower", "Leader"])
        self.assertEqual((column(continued, "commit"), column(continued, "term")), ([2, 2, 4, 4, 4], [1, 1, 2, 2, 2]))
        self.assertEqual((logs(healed), column(healed, "leader")), (["1 1x=1 2 2x=3"] * 5, [3] * 5))

    def test_log_repair(self):
        equal, crashed, term_2, diverged, term_3, rejected, resent, repaired = self.follow("Log repair")
        self.assertEqual((logs(equal), column(equal, "commit")), (["1"] * 3, [1] * 3))
        self.assertEqual((logs(crashed), column(crashed, "stopped")), (["1 1a 1b 1c", "1", "1"], [True, False, False]))
        self.assertEqual((logs(term_2)[1:], column(term_2, "role")[1]), (["1 2"] * 2, "Leader"))
        self.assertEqual(logs(diverged), ["1 1a 1b 1c", "1 2 2x 2y", "1 2 2x 2y"])
        self.assertEqual((term_3["nodes"][2]["term"], term_3["nodes"][2]["progress"][0]["next"]), (3, 5))
        self.assertIn("1->3 AppendRejection term=3 rejected=4 hint=1/4", [m["text"] for m in rejected["messages"]])
        self.assertRegex(next(m["text"] for m in resent["messages"] if m["entries"] == 4), "^3->1 .* prev=1/1 ")
        self.assertEqual((logs(repaired), column(repaired, "commit")), (["1 2 2x 2y 3"] * 3, [5] * 3))

    def test_joint_consensus(self):
        old, joint, caught_up, blocked, both, left, new = self.follow("Joint consensus")
        self.assertEqual((column(old, "voters"), column(old, "leader")), ([[1, 2, 3]] * 3, [1] * 3))
        self.assertEqual((joint["nodes"][0]["outgoing"], joint["nodes"][0]["voters"]), ([1, 2, 3], [1, 4, 5]))
        self.assertEqual(logs(joint)[3:], ["", ""])
        self.assertEqual(column(caught_up, "voters"), [[1, 4, 5]] * 5)
        self.assertEqual([peer["match"] for peer in blocked["nodes"][0]["progress"]], [3, 2, 2, 3, 3])
        self.assertEqual(column(blocked, "commit"), [2] * 5)
        self.assertEqual((logs(both), column(both, "commit")), (["1 1* 1x=1"] * 5, [3] * 5))
        self.assertEqual([peer["id"] for peer in left["nodes"][0]["progress"]], [1, 4, 5])
        self.assertEqual([(n["id"], n["commit"]) for n in new["nodes"] if not n["stopped"]], [(1, 5), (4, 5), (5, 5)])

    def test_a_scenario_plays_each_step_and_pauses(self):
        page = self.open_run("isolated-leader", height=860)
        page.choose("#speed", 1)
        for _ in range(3):
            page.click("#guide-next")
        page.wait_text("#play", "Play")
        self.assertEqual(page.text("#guide-heading"), "Two leaders, two terms")
        self.assertEqual(page.text("#summary"),
                         "n1 leads term 1, n3 leads term 2 · a majority is 3 of 5 · partitioned: n1 n2 | n3 n4 n5")
        self.assertEqual(page.texts(".node .term"), ["term 1"] * 2 + ["term 2"] * 3)
        self.assertEqual(page.texts(".entry.uncommitted bdi"), ["x=2", "x=2", "∅"])
        self.assertEqual(page.texts("td.progress")[3], "match 0, next 3, probing")
        self.assertEqual(len(page.texts(".packet")), len(state_of(page)["messages"]))
        page.wait("playground.then(page => !page.frameRequested)")
        page.screenshot("playground")
        page.prefer(dark=True)
        page.screenshot("playground-dark")
        for width in (900, 360):
            page.resize(width, 740)
            self.assertEqual(page.eval("document.documentElement.scrollWidth"), width)
            page.screenshot(f"playground-{width}", full_page=True)
        page.click("#guide-back")
        page.wait_text("#guide-heading", "The network splits")

    def test_controls_of_nodes(self):
        page = self.open_run(ELECTED)
        page.click("#propose")
        select_node(page, 2)
        page.click("#stop")
        self.assertEqual(page.texts(".node .label")[:3], ["Leader", "Stopped", "Follower"])
        self.assertEqual(column(run_for(page, 300), "commit"), [2, 1, 2, 2, 2])
        page.click("#stop", "Resume")
        page.click("#transfer")
        self.assertEqual(column(run_for(page, 600), "leader"), [2] * 5)
        page.click("#restart")
        page.click("#propose")
        page.wait_text("#notice", "there is no leader")
        page.click("#campaign")
        self.assertEqual(page.text("#node-title"), "n2 · Pre-candidate")
        page.wait_text("#events", "Restarted n2")

    def test_controls_of_the_network(self):
        page = self.open_run(ELECTED)
        page.click("#isolate")
        page.click("#cut-4")
        page.click("#cut-5")
        page.click("#partition")
        page.wait_text("#summary", "partitioned: n1 | n2 n3 | n4 n5")
        page.click("#isolate", "Reconnect")
        page.wait_text("#summary", "partitioned: n1 n2 n3 | n4 n5")
        page.click("#heal")
        self.assertEqual(column(state_of(page), "side"), [0] * 5)
        page.click("#propose")
        run_for(page, 20)
        for node, action in ((2, "drop"), (3, "delay"), (4, "deliver"), (5, "duplicate")):
            page.click("#messages button", f"n1→n{node} AppendRequest")
            page.wait_text("#message-text", f"1->{node} AppendRequest")
            page.click(f"#{action}")
        self.assertEqual([m["to"] for m in state_of(page)["messages"] if m["entries"]], [5, 5, 3])
        self.assertEqual(column(state_of(page), "last"), [2, 1, 1, 2, 1])
        page.click(".packet.append.response")
        page.wait_text("#message-text", "4->1 AppendResponse")
        for number in range(4):
            page.choose(f"#rate-{number}", 10 * (number + 1))
        self.assertEqual(state_of(page)["rates"], [10, 20, 30, 40])

    def test_membership_and_new_runs(self):
        page = self.open_run(ELECTED, reduced_motion=True)
        page.click("summary", "Membership")
        for number, role in ((5, "None"), (6, "Voter"), (7, "Learner")):
            page.choose(f"#member-{number}", role)
        page.click("#stay-joint")
        page.click("#change-members")
        run_for(page, 600)
        page.wait_text("#summary", "{n1 n2 n3 n4 n5} and {n1 n2 n3 n4 n6}")
        page.click("#leave")
        run_for(page, 300)
        self.assertEqual(page.texts(".node .label")[4:], ["Not a member", "Follower", "Learner"])
        page.screenshot("playground-members", full_page=True)
        page.click("summary", "New run")
        page.fill("#count", "1")
        page.fill("#seed", "42")
        page.click("#pre-vote")
        page.click("#start")
        self.assertEqual(column(run_for(page, 800), "role"), ["Leader"])
        page.click("#share")
        self.assertEqual(page.eval("location.hash"), "#start:42:1:0:1,800")

    def test_only_proposals_go_to_a_selected_stale_leader(self):
        page = self.open_run("start:1:5:1:0,0:campaign:1,450:partition:1,450:campaign:2,1000")
        page.wait_text("#summary", "n1 leads term 1, n2 leads term 2")
        page.click("summary", "Membership")
        page.choose("#member-5", "Learner")
        for button in ("#propose", "#change-members", "#transfer"):
            page.click(button)
        self.assertEqual(page.eval("playground.then(page => page.run.actions.slice(3).map(action => action.command))"),
                         ["propose:1:x=1", "members:2:1234:5:0", "transfer:2:1"])

    def test_a_removed_node_is_shown_campaigning(self):
        page = self.open_run("start:1:3:1:1,0:campaign:1,450:partition:3,450:members:1:12::0,800")
        self.assertEqual(state_of(page)["nodes"][0]["voters"], [1, 2])
        self.assertEqual(column(run_for(page, 1000), "role")[2], "PreCandidate")
        self.assertEqual(page.texts(".node .label")[2], "Pre-candidate")

    def test_the_address_never_names_another_run(self):
        page = self.open_run(ELECTED, reduced_motion=True)
        page.click("summary", "New run")
        for button in ("#stop", "#start", "#log-repair"):
            page.click("#share")
            self.assertIn("#start:", page.eval("location.href"))
            page.click(button)
            self.assertEqual(page.eval("location.href"), self.url, button)

    def test_a_crash_report_includes_the_action_or_the_time_that_crashed(self):
        for button, end in (("#restart", "450:restart:1,450"), ("#step", "1450")):
            page = self.open_run(ELECTED)
            page.allow("simulated trap")
            page.eval("playground.then(page => { page.run.core.call = () => { throw new Error('simulated trap'); }; })")
            page.click(button)
            self.assertEqual(page.wait_text("#failure", "#").split("#")[1], f"start:1:5:1:1,0:campaign:1,{end}")

    def test_scrolling_the_messages_keeps_the_selection_and_plays_on(self):
        page = self.open_run("start:1:3:1:1,0:campaign:1,0")
        # The run plays, but its messages stay in flight.
        page.eval("performance.now = () => 0, 0")
        page.click("#messages button", "n1→n2")
        page.click("#play")
        # Buttons are larger for fingers.
        page.call("Emulation.setTouchEmulationEnabled", enabled=True)
        page.wait("matchMedia('(pointer: coarse)').matches")
        x, y = page.center("#messages button", "n1→n3")
        for gesture in (lambda: page.click_at(x, y + 60), lambda: page.touch((x, y), (x, y + 30), (x, y + 60))):
            gesture()
            self.assertEqual((page.text("#play"), page.texts("#messages [aria-pressed=true] span")),
                             ("Pause", ["n1→n2 PreVoteRequest"]))
        page.touch(page.center("#messages button", "n1→n3"))
        page.wait_text("#message-text", "1->3")
        self.assertEqual(page.text("#play"), "Play")

    def test_a_phone_shows_the_progress_that_log_repair_explains(self):
        page = self.open_run("log-repair", width=360, reduced_motion=True)
        for _ in range(4):
            page.click("#guide-next")
        page.wait_text("#guide-text", "entry 5 next")
        self.assertIn("match 0, next 5", page.eval("document.querySelector('#logs-card').innerText"))
        page.screenshot("playground-log-repair-360", full_page=True)

    def test_space_plays_and_pauses_after_a_click_on_a_node(self):
        page = self.open_run(ELECTED)
        select_node(page, 2)
        for label in ("Pause", "Play"):
            page.press(" ")
            self.assertEqual(page.text("#play"), label)
        page.press("Tab")
        page.press(" ")
        self.assertEqual((page.text("#node-title"), page.text("#play")), ("n3 · Follower", "Play"))

    def test_keyboard_steps_and_plays(self):
        page = self.open_run("start:1:3:1:1,0")
        page.press(".")
        self.assertEqual([m["kind"] for m in state_of(page)["messages"]], ["PreVoteRequest"] * 2)
        page.press(".")
        self.assertEqual([m["kind"] for m in state_of(page)["messages"]], ["PreVoteRequest", "PreVoteResponse"])
        page.press(" ")
        page.wait_text("#summary", "leads term 1")
        page.press(" ")
        self.assertEqual(page.text("#play"), "Play")
        page.until(lambda: page.press("Tab") or page.eval("document.activeElement.matches('.node:nth-child(2)')"), "n2")
        page.press("Enter")
        page.wait_text("#node-title", "n2")

    def test_a_link_and_a_replay_reproduce_the_run(self):
        page = self.open_run(ELECTED)
        page.choose("#rate-0", 20)
        hostile = "<img src=x>,:%#é\"'"
        page.fill("#value", hostile)
        page.press("Enter")
        run_for(page, 100)
        page.click("#stop")
        shared = run_for(page, 2000)
        page.click("#share")
        other = self.open(page.eval("document.querySelector('#link').value"))
        other.wait_text(".entry bdi", hostile)
        self.assertEqual(state_of(other), shared)
        other.click("#replay")
        other.wait_text("#summary", "No leader")
        other.choose("#timeline", shared["now_ms"])
        self.assertEqual(state_of(other), shared)
        # An action in the past replaces the future.
        other.choose("#timeline", 500)
        other.click("#restart")
        self.assertEqual(column(run_for(other, 500), "stopped"), [False] * 5)

    def test_bad_links_are_refused_and_shown_as_text(self):
        page = self.open_run(ELECTED, reduced_motion=True)
        for fragment, error in (
                ("start:1:9:1:1,0", "from 1 to 7"), ("start:1:3:1:1,5:stop", "is it complete"),
                ("start:1:3:1:1,99999999999999999999999", "600000"), ("state,0", "begins with"),
                ("start:1:3:1:1,state,0", "is not TIME:ACTION"),
                ("start:1:3:1:1,9:heal,5:heal,9", "from 9 to"), ("start:1:3:1:1,0:<b>,0", "unknown action"),
                ("start:1:3:1:1," + "0:heal," * 1001 + "0", "at most 1000 actions"), ("x" * 260001, "260000 characters")):
            with self.subTest(fragment[:40]):
                page.goto(f"{self.url}#{fragment}")
                page.wait_text("#notice", error)
                self.assertEqual((len(page.texts(".node")), page.texts("#notice *")), (5, []))
        page.goto(f"{self.url}#start:1:1:1:1,0:campaign:1,0:propose:1:%ZZ,0:propose:1:%3Cb%3Ex,600000")
        page.wait_text("#clock", "600.000 s")
        self.assertEqual(page.text("#notice"), "")
        self.assertEqual(page.texts(".entry bdi"), ["∅", "%ZZ", "<b>x"])
        page.click("#play")
        page.wait_text("#notice", "ends after 10 minutes")

    def test_the_download_works_as_a_local_file(self):
        link = self.open_run(ELECTED).eval("document.querySelector('#download').href")
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "saved.html")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(link) as response:
            file.write_bytes(response.read())
        page = self.open_run(ELECTED, file.as_uri())
        page.click("#propose")
        self.assertEqual(logs(run_for(page, 100)), ["1 1x=1"] * 5)
        page.click("#share")
        self.assertEqual(page.eval("location.hash"), "#start:1:5:1:1,0:campaign:1,450:propose:1:x=1,550")
        self.assertEqual([url for url in page.requests if not url.startswith("data:")], [file.as_uri()])

    def test_a_build_without_the_toolchain_is_explained(self):
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=ASSETS)
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.shutdown)
        page = self.open(f"http://127.0.0.1:{server.server_port}/playground/")
        page.allow("status of 404.*core.wasm")
        page.wait_text("#failure", "deploy/install-packages build")


if __name__ == "__main__":
    browser.main()
