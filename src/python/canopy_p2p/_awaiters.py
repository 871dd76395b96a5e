"""Finds the tasks that await a future, also through `gather`, `wait_for` and their like.

Python has no public way to do that before 3.14, so this follows the future's callbacks. It finds
nobody if they are not as expected.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from typing import Any

# The variables in which asyncio's callbacks keep the future that they complete.
NEXT_FUTURES = ("outer", "waiter", "destination")


def awaiters(future: Any) -> list[Any]:
    """The task that awaits it, the one that awaits that task, and so on while there is just one."""
    chain = [future]
    while len(following := set(_woken_by(chain[-1])).difference(chain)) == 1:
        chain += following
    return [each for each in chain[1:] if isinstance(each, asyncio.Task)]


def _woken_by(future: Any) -> Iterator[Any]:
    callbacks = [entry[0] for entry in getattr(future, "_callbacks", None) or ()]
    for callback in callbacks or getattr(future, "_done_callbacks", []):
        yield from filter(asyncio.isfuture, _targets(callback))


def _targets(callback: Any) -> Iterator[Any]:
    if (owner := getattr(callback, "__self__", None)) is not None:
        yield getattr(owner, "_parent_task", owner)  # of a TaskGroup
    elif str(getattr(getattr(callback, "func", callback), "__module__", "")).startswith("asyncio."):
        yield from getattr(callback, "args", ())
        for index, cell in enumerate(getattr(callback, "__closure__", None) or ()):
            if callback.__code__.co_freevars[index] in NEXT_FUTURES:
                with contextlib.suppress(ValueError):  # its loop has not assigned it yet
                    yield cell.cell_contents
