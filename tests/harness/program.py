"""How a test program runs its cases, and how it ends."""
from __future__ import annotations

import signal
import sys
import time
import unittest
from typing import NoReturn, Sequence

from .cluster import close_all


class Terminated(KeyboardInterrupt):
    """After any other exception, SystemExit included, unittest would go on with the next case."""


def stop_on_sigterm() -> None:
    """Makes SIGTERM close all clusters and then unwind the stack, as Ctrl-C does."""
    def stop(*_: object) -> None:
        try:
            # The clusters come first, because unwinding may wait for threads that only end with their requests.
            close_all()
        finally:
            raise Terminated()
    signal.signal(signal.SIGTERM, stop)


class Result(unittest.TextTestResult):
    """Records how long each case takes."""

    def startTestRun(self) -> None:
        self.seconds: dict[str, float] = {}

    def startTest(self, test: unittest.TestCase) -> None:
        self._began = time.monotonic()
        super().startTest(test)

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        self.seconds[test.id().removeprefix("__main__.")] = time.monotonic() - self._began


def main(arguments: Sequence[str] | None = None, result_class: type[Result] = Result) -> NoReturn:
    """Runs the program's cases, and prints their count in GoogleTest's form, which tests/count_cases.py reads."""
    stop_on_sigterm()
    runner = unittest.TextTestRunner(sys.stdout, verbosity=2, resultclass=result_class)
    result = unittest.main(argv=None if arguments is None else [sys.argv[0], *arguments], exit=False, testRunner=runner).result
    assert isinstance(result, Result)
    for name, seconds in sorted(result.seconds.items(), key=lambda case: -case[1])[:5]:
        print(f"{seconds:6.1f} s  {name}")
    failed = {getattr(test, "test_case", test).id() for test, _ in result.failures + result.errors}
    print(f"[==========] Running {result.testsRun} tests")
    print(f"[  PASSED  ] {max(0, result.testsRun - len(failed) - len(result.skipped))} tests")
    for label, count in ("  FAILED  ", len(failed)), ("  SKIPPED ", len(result.skipped)):
        if count:
            print(f"[{label}] {count} tests")
    sys.exit(0 if result.wasSuccessful() and result.testsRun else 1)
