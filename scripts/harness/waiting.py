"""Waits for a condition with a deadline."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import TypeVar

from harness.errors import Failure

TIMEOUT_S = 120

T = TypeVar("T")


def poll(condition: Callable[[], T | None], timeout_s: float, interval_s: float | None = None,
         ignoring: tuple[type[Exception], ...] = ()) -> T | None:
    """Returns the condition's first true result, or None after the timeout.

    Without an interval, the pauses grow with the time waited, from 20 ms to 500 ms. An exception
    that is listed in `ignoring` counts as a false result.
    """
    started = time.monotonic()
    while True:
        with contextlib.suppress(*ignoring):
            if result := condition():
                return result
        waited_s = time.monotonic() - started
        if waited_s > timeout_s:
            return None
        time.sleep(min(0.5, 0.02 + waited_s / 10) if interval_s is None else interval_s)


def poll_gently(condition: Callable[[], T | None], timeout_s: float, interval_s: float) -> T | None:
    """Like poll(), but pauses longer after a costly condition, such as one that starts a program.

    Tests that wait side by side would otherwise keep the machine busy. The added pause is at most
    250 ms, and at most a fifth of the time waited.
    """
    started = time.monotonic()

    def check_and_pause() -> T | None:
        before = time.monotonic()
        if not (result := condition()):
            time.sleep(min(0.25, 15 * (time.monotonic() - before), (before - started) / 5))
        return result

    return poll(check_and_pause, timeout_s, interval_s)


def wait_until(condition: Callable[[], T | None], what: str, timeout_s: float = TIMEOUT_S,
               interval_s: float | None = None, ignoring: tuple[type[Exception], ...] = ()) -> T:
    """Like poll(), but raises Failure after the timeout."""
    if result := poll(condition, timeout_s, interval_s, ignoring):
        return result
    raise Failure(f"waited {timeout_s:g} s for {what}")
