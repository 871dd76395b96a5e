"""A file transfer that runs in the background."""

from __future__ import annotations

import asyncio
import ctypes
import json
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any, Optional

from ._library import Handle, check, failure, lib, log, quick, take_text
from ._waiting import slices
from .errors import Code, Error, Timeout

Transfer = dict[str, Any]
OnProgress = Optional[Callable[[Transfer], object]]
INSTALLED_MAX = 1024
POLL_INTERVAL_S = 0.02


class Job:
    """Transfers are dictionaries with the fields of `canopy file --json`.

    Iterating over a receiver's job, with `for` or `async for`, yields each transfer that it
    installs, with its top-level `names`. Problems go to the log. Keep the job for as long as it
    should run, because dropping it cancels it.
    """

    def __init__(self, node: Handle, start: Callable[[Any], int]) -> None:
        """Use `Node.receive_files`."""
        self.progress: Transfer | None = None
        """The running transfer, as of the latest wait."""
        self._node = node
        self._advice = ""
        self._installed: deque[Transfer] = deque(maxlen=INSTALLED_MAX)
        self._handle = Handle(quick.canopy_job_free)
        check(start(self._handle.place))

    def __enter__(self) -> Job:
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()
        for wait_ms in slices(None):
            if lib.canopy_job_wait(self._handle.pointer, wait_ms, None) != Code.BUSY:
                return

    async def __aenter__(self) -> Job:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.cancel()
        while quick.canopy_job_wait(self._handle.pointer, 0, None) == Code.BUSY:
            await asyncio.sleep(POLL_INTERVAL_S)

    def __iter__(self) -> Iterator[Transfer]:
        for wait_ms in slices(None):
            outcome = self._poll(0 if self._installed else wait_ms)
            while self._installed:
                yield self._installed.popleft()
            if self._has_ended(outcome):
                return

    async def __aiter__(self) -> AsyncIterator[Transfer]:
        while True:
            outcome = self._poll(0)
            while self._installed:
                yield self._installed.popleft()
            if self._has_ended(outcome):
                return
            await asyncio.sleep(POLL_INTERVAL_S)

    def cancel(self) -> None:
        """Makes the job end soon. An installation that has begun is finished."""
        quick.canopy_job_cancel(self._handle.pointer)

    def wait(self, timeout: float | None = None, on_progress: OnProgress = None) -> Transfer:
        """Returns the job's result once it has ended. After `Timeout`, it is still running."""
        for wait_ms in slices(timeout):
            if (result := self._result(wait_ms, on_progress)) is not None:
                return result
        raise self._timeout()

    async def wait_async(self, timeout: float | None = None,
                         on_progress: OnProgress = None) -> Transfer:
        """Like `wait`."""
        for _ in slices(timeout):
            if (result := self._result(0, on_progress)) is not None:
                return result
            await asyncio.sleep(POLL_INTERVAL_S)
        raise self._timeout()

    def _timeout(self) -> Timeout:
        error = Timeout("the transfer has not ended in time", Code.TIMED_OUT)
        error.result = self.progress or {}
        if error.result.get("state") == "waiting" and error.result["label"]:
            error.args = (f"{error}: {len(error.result['receivers'])} receivers have answered",)
        if self._advice:
            error.args = (f"{error}. Note that {self._advice}",)
        return error

    def _result(self, wait_ms: int, on_progress: OnProgress) -> Transfer | None:
        outcome = self._poll(wait_ms)
        if isinstance(outcome, Error):
            raise outcome
        if outcome is None and on_progress and self.progress:
            on_progress(self.progress)
        return outcome

    def _has_ended(self, outcome: Transfer | Error | None) -> bool:
        usual = () if self._handle.is_inherited else (Code.CANCELLED, Code.SHUTTING_DOWN)
        if isinstance(outcome, Error) and outcome.code not in usual:
            raise outcome
        return outcome is not None

    def _poll(self, wait_ms: int) -> Transfer | Error | None:
        """Returns None while the job is running."""
        text = ctypes.c_void_p()
        code = lib.canopy_job_wait(self._handle.pointer, wait_ms, ctypes.byref(text))
        error = failure(code) if code not in (0, Code.BUSY) else None
        state = json.loads(take_text(text)) if text else {}
        self.progress = state.get("progress", self.progress)
        self._advice = state.get("advice", "")
        if state.get("dropped_events"):
            log.warning("%d events of a file receiver were dropped", state["dropped_events"])
        for event in state.get("events", ()):
            if "problem" in event:
                log.warning("%s: %s", event["label"] or "files", event["problem"])
            elif event["state"] == "complete":
                self._installed.append(event)
        if error:
            error.result = state.get("result", {})
        return error or state.get("result")
