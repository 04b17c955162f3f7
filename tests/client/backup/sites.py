"""What the tests of logs and mirrors share. tests/ must be on the path."""
import json
import signal
import subprocess
import threading

from harness import PATIENCE, Cluster, await_that

TXN, EVENTS, PLAIN = ["--transactional"], ["--keyspace", "events"], ["--api-version", 1, "--transactional"]


class Site(Cluster):
    def begin(self, *words):
        return self.spawn("--json", *words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def checksum(self, *keys):
        result = self.cli(*keys, "kv", "checksum", "--no-hints")
        return result["keys"], result["checksum"]

    def load(self, keys, prefix, value):
        self.cli(*keys, "kv", "load", "-", stdin="".join(f"{prefix}{i}\t{value}\n" for i in range(300)))

    def now(self):
        """A timestamp after all writes so far. All later ones are in a later millisecond."""
        def timestamp():
            return int(self.cli(*TXN, "watch", "--prefix", "none", "--until", "now")["revision"])
        first = timestamp()
        await_that("the next millisecond", lambda: timestamp() >> 18 > first >> 18)
        return first | (1 << 18) - 1

    def feeds(self):
        return {one["name"]: int(one["revision"]) for one in self.cli("feed", "list")["feeds"]}


class Job:
    """A command that runs until it is ended, and reports its position in lines."""

    def __init__(self, site, cleanup, *words):
        self.process, self.lines = site.begin(*words), []
        self.reader = threading.Thread(target=lambda: self.lines.extend(map(json.loads, self.process.stdout)))
        self.reader.start()
        cleanup(self.end, signal.SIGKILL)

    def reach(self, timestamp):
        def has_reached():
            assert self.process.poll() is None, (self.process.returncode, self.lines[-1:], self.process.stderr.read())
            last = self.lines[-1] if self.lines else {}
            return int(last.get("timestamp", last.get("revision", 0))) >= timestamp and last
        return await_that(f"the job reaches {timestamp}", has_reached)

    def end(self, number=None):
        """Returns the exit code and the errors."""
        if number:
            self.process.send_signal(number)
        if not self.process.stderr.closed:
            self.process.wait(PATIENCE)
            self.reader.join()
            with self.process:
                self.errors = self.process.stderr.read()
        return self.process.returncode, self.errors
