"""Finds the asyncio task that awaits the function which a pool's thread is running.

Python has no public way to do that, so this follows the callbacks from the pool's future to the
task. If they are not as expected, the function counts as its thread.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import inspect
import os
import sys
import threading
import time
import weakref
from collections.abc import Iterator
from concurrent.futures import Future
from types import FrameType
from typing import Any, Union

from ._callers import Caller, calling_task

Publisher = Union[Caller, "Future[Any]"]

# The function can start before its task has begun to await it.
SUBMISSION_WAIT_S = 1
SUBMISSION_POLL_S = 0.0002
SUBMITTING_FUNCTIONS = ("to_thread", "run_in_executor", "wrap_future")


class _PoolCall(threading.local):
    may_exist = True
    future: weakref.ref[Any] | None = None
    task: weakref.ref[Any] | None = None


_current = _PoolCall()
_collector_lock = threading.RLock()
os.register_at_fork(before=_collector_lock.acquire, after_in_parent=_collector_lock.release,
                    after_in_child=_collector_lock.release)


def publishing_task() -> Publisher:
    """The running task, or the one that awaits this thread's function. A function that is awaited
    indirectly, as in `gather`, counts as a task of its own."""
    task: Publisher
    if (task := calling_task()) or not _current.may_exist:
        return task
    future = _current.future() if _current.future else None
    if not future or future.done():
        if not (future := _pool_future()):
            return None
        task = _awaiting_task(future)
        _current.future, _current.task = weakref.ref(future), weakref.ref(task) if task else None
    task = _current.task() if _current.task else None
    return task if task and not task.done() else None


def other_pool_calls() -> list[Any]:
    """The futures of the functions that other threads are running for pools."""
    with _other_stacks() as tops:
        return [future for top in tops for future in _futures_in(_pool_frames(top))]


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def _pool_frames(top: FrameType) -> list[FrameType]:
    return [frame for frame in _stack(top)
            if frame.f_globals.get("__name__") == "concurrent.futures.thread"]


def _futures_in(pool_frames: list[FrameType]) -> list[Any]:
    return [future for frame in pool_frames if frame.f_code.co_name == "run"
            and (future := getattr(frame.f_locals.get("self"), "future", None))]


def _pool_future() -> Any:
    frames = _pool_frames(sys._getframe(1))
    _current.may_exist = bool(frames)
    return next(iter(_futures_in(frames)), None)


def _awaiting_task(pool_future: Any) -> Publisher:
    end = time.monotonic() + SUBMISSION_WAIT_S
    while not _loop_future(pool_future) and _is_any_submitting() and time.monotonic() < end:
        time.sleep(SUBMISSION_POLL_S)
    if not (future := _loop_future(pool_future)):
        return None
    while not _waiter(future) and asyncio.current_task(future.get_loop()):
        if time.monotonic() >= end:
            break
        time.sleep(SUBMISSION_POLL_S)
    publisher: Publisher = _waiter(future) or pool_future
    return publisher


@contextlib.contextmanager
def _collector_paused() -> Iterator[None]:
    with _collector_lock:
        was_enabled = gc.isenabled()
        try:
            gc.disable()
            yield
        finally:
            if was_enabled:
                gc.enable()


@contextlib.contextmanager
def _other_stacks() -> Iterator[list[FrameType]]:
    """Gives the top frames of the other threads, which may only be followed inside the block.

    Python 3.11 may collect garbage while it creates a frame object. A finalizer can then let the
    frame's thread run and free the frame, which crashes the interpreter.
    """
    own = threading.get_ident()
    with _collector_paused() if sys.version_info[:2] == (3, 11) else contextlib.nullcontext():
        yield [top for thread, top in sys._current_frames().items() if thread != own]


def _is_any_submitting() -> bool:
    with _other_stacks() as tops:
        return any(frame.f_code.co_name in SUBMITTING_FUNCTIONS
                   and frame.f_globals.get("__package__") == "asyncio"
                   for top in tops for frame in _stack(top))


def _loop_future(pool_future: Any) -> Any:
    for callback in getattr(pool_future, "_done_callbacks", ()):
        if getattr(callback, "__module__", None) == "asyncio.futures":
            return inspect.getclosurevars(callback).nonlocals.get("destination")
    return None


def _waiter(future: Any) -> Caller:
    for callback, _ in getattr(future, "_callbacks", None) or ():
        if isinstance(task := getattr(callback, "__self__", None), asyncio.Task):
            return task
    return None
