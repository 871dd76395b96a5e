"""Waits for conditions, with a deadline that is long enough for a busy machine."""

from harness.waiting import poll_gently

DEADLINE_S = 60


def eventually(condition, seconds=DEADLINE_S):
    """Returns whether the condition came true in time."""
    return bool(poll_gently(condition, seconds, 0.01))


def until(condition, what="a condition"):
    """Returns the first true result, or fails the test. `what` is a text, or returns one."""
    if result := poll_gently(condition, DEADLINE_S, 0.02):
        return result
    raise AssertionError(f"waited {DEADLINE_S} s for: {what() if callable(what) else what}")
