"""Waiting for a condition."""
from __future__ import annotations

import time
from typing import Callable, TypeVar

# The seconds after which a test gives up. They are meant to suffice on a busy machine, and say nothing about speed.
PATIENCE = 120
FIRST_PAUSE = 0.01
LONGEST_PAUSE = 0.25

T = TypeVar("T")


def await_that(what: str | Callable[[], object], condition: Callable[[], T | None], seconds: float = PATIENCE, *,
               despite: tuple[type[Exception], ...] = ()) -> T:
    """Returns the condition's first true result. The exceptions in `despite` count as false.

    `what` names the condition in the error. As a function it can describe the state at the deadline.
    """
    deadline, pause = time.monotonic() + seconds, FIRST_PAUSE
    while True:
        cause = None
        try:
            if result := condition():
                return result
        except despite as error:
            cause = error
        if time.monotonic() >= deadline:
            raise AssertionError(f"not within {seconds} s: {what() if callable(what) else what}") from cause
        # Many conditions start a process, so a long wait must not ask as often as a short one.
        time.sleep(pause)
        pause = min(1.5 * pause, LONGEST_PAUSE)
