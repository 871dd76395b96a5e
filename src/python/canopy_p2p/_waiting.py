"""Waits for the library in ways that Ctrl-C and asyncio can interrupt."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Iterator

from ._library import milliseconds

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


class Readable:
    """A descriptor has only one reader in a loop. Its tasks share it, and the last removes it."""

    def __init__(self) -> None:
        self._waiting: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}

    async def wait(self, descriptor: int) -> None:
        loop = asyncio.get_running_loop()
        waiting = self._waiting.setdefault(loop, [])
        if not waiting:
            loop.add_reader(descriptor, self._wake, waiting)
        waiting.append(woken := loop.create_future())
        try:
            await woken
        finally:
            waiting.remove(woken)
            if not waiting:
                del self._waiting[loop]
                loop.remove_reader(descriptor)

    def wake_all(self) -> None:
        """Any thread may call it."""
        for loop, waiting in list(self._waiting.items()):
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self._wake, waiting)

    @staticmethod
    def _wake(waiting: list[asyncio.Future[None]]) -> None:
        for woken in waiting:
            if not woken.done():
                woken.set_result(None)
