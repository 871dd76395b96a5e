"""Waits for the library in ways that Ctrl-C and asyncio can interrupt."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from ._library import milliseconds

T = TypeVar("T")
SLICE_S = 0.1
TURN_S = 0.005


def slices(timeout: float | None) -> Iterator[int]:
    """Yields the timeouts, in milliseconds, for repeating a call until this one has passed."""
    end = None if timeout is None else time.monotonic() + timeout
    while end is None or (left := end - time.monotonic()) > SLICE_S:
        yield milliseconds(SLICE_S)
    yield milliseconds(left)


class Turn:
    """Lets other tasks and Ctrl-C in, while a coroutine finds that it never has to wait."""

    def __init__(self) -> None:
        self._end = 0.0

    def is_over(self) -> bool:
        return time.monotonic() > self._end

    async def renew(self) -> None:
        await asyncio.sleep(0)
        self._end = time.monotonic() + TURN_S


def _start(call: Callable[[], Any], done: Callable[[Any, BaseException | None], None]) -> None:
    def run() -> None:
        try:
            result = call()
        except BaseException as error:
            done(None, error)
        else:
            done(result, None)

    threading.Thread(target=run, name="canopy-call", daemon=True).start()


def interruptible(call: Callable[[], T]) -> T:
    """For a call that must not be repeated. After Ctrl-C, it ends on its own thread."""
    if threading.current_thread() is not threading.main_thread():
        return call()
    outcome: list[Any] = []
    ended = threading.Lock()
    ended.acquire()

    def done(result: T, error: BaseException | None) -> None:
        outcome.extend((result, error))
        ended.release()

    _start(call, done)
    # The signal may be delivered to another thread, and then does not end the wait.
    while not ended.acquire(timeout=SLICE_S):
        pass
    if outcome[1]:
        raise outcome.pop()
    return outcome.pop(0)


async def on_thread(call: Callable[[], T]) -> T:
    """Unlike with asyncio.to_thread(), a cancelled call does not hold up the program's exit."""
    loop = asyncio.get_running_loop()
    future = loop.create_future()

    def settle(result: T, error: BaseException | None) -> None:
        if not future.done():
            future.set_exception(error) if error else future.set_result(result)

    def done(result: T, error: BaseException | None) -> None:
        with contextlib.suppress(RuntimeError):  # the loop has been closed
            loop.call_soon_threadsafe(settle, result, error)

    _start(call, done)
    return await future
