"""Publishes and flushes through a handle of the library, which keeps the count of its failures.

The node's own handle tells threads apart. Each asyncio task and each batch has one of its own.
"""

from __future__ import annotations

import functools
import time
import weakref
from collections.abc import Mapping
from ctypes import c_size_t
from typing import Any

from ._call import Call, no_result
from ._callers import Caller
from ._library import (Data, Handle, Headers, c_data, c_options, c_text, check, lib, milliseconds,
                       quick, quick_publish)
from ._waiting import Turn, slices
from ._workers import end_worker
from .errors import Code, Error

_c_name = functools.lru_cache(1024)(c_text)


def publish(publisher: Handle, group: str, data: Data, headers: Headers | None,
            timeout: float | None, options: Mapping[str, Any]) -> None:
    if type(data) is not bytes:
        data = c_data(data)
    name = _c_name(group)
    given = c_options(options, headers) if options or headers else None
    if code := quick_publish(publisher.pointer, name, data, c_size_t(len(data)), given, 0):
        for wait_ms in slices(timeout):
            if code != Code.QUEUE_FULL:
                break
            code = lib.canopy_publish(publisher.pointer, name, data, len(data), given, wait_ms)
        check(code)


async def publish_async(publisher: Handle, turn: Turn, group: str, data: Data,
                        headers: Headers | None, timeout: float | None,
                        options: Mapping[str, Any]) -> None:
    end = None if timeout is None else time.monotonic() + timeout
    if turn.is_over():
        await turn.renew()
    while True:
        try:
            return publish(publisher, group, data, headers, 0, options)
        except Error as error:
            left = None if end is None else end - time.monotonic()
            if error.code != Code.QUEUE_FULL or (left is not None and left <= 0):
                raise
        await Call(no_result, quick.canopy_start_await_room, publisher.pointer,
                   milliseconds(left)).run_async()


def flush_call(publisher: Handle, timeout: float | None) -> Call[None]:
    """The caller must keep `publisher` until the call has ended."""
    return Call(no_result, quick.canopy_start_flush, publisher.pointer, milliseconds(timeout), None)


class Publishers:
    """The handles of a node's tasks. Dropping one tells the library that its task has ended."""

    def __init__(self, node: Handle) -> None:
        self._node = node
        self._handles: weakref.WeakKeyDictionary[Any, Handle] = weakref.WeakKeyDictionary()

    def of(self, task: Caller) -> Handle:
        """Without a task, it is this thread's. The first call for a task must be on its loop."""
        if task is None:
            return self._node
        if handle := self._handles.get(task):
            return handle
        handle = Handle(quick.canopy_node_free)
        if quick.canopy_publisher_open(self._node.pointer, handle.place):
            return self._node  # it is closed, as the next call will say
        if not task.done():
            self._handles[task] = handle
            task.add_done_callback(functools.partial(self._on_done, weakref.ref(self)))
        return handle

    def add_results(self, subscription: Handle, task: Caller) -> None:
        """Call it before a task, or else this thread, finishes a job or passes it on."""
        if handle := self._handles.get(task) if task else self._node:
            quick.canopy_add_results(subscription.pointer, handle.pointer)

    def drop_ended(self) -> None:
        """A task that awaits another may resume before that one's other callbacks have run."""
        for reference in self._handles.keyrefs():
            if (task := reference()) and task.done():
                self._drop(task)

    def _drop(self, task: Caller) -> None:
        end_worker(task)  # which needs the handle
        self._handles.pop(task, None)

    @staticmethod
    def _on_done(reference: weakref.ref[Publishers], task: Caller) -> None:
        if publishers := reference():
            publishers._drop(task)
