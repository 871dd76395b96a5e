"""Tells the library which task is publishing, so that a flush reports that task's failures."""

from __future__ import annotations

import asyncio
import functools
import types
import weakref
from collections.abc import Callable
from typing import Any, Optional, TypeVar, cast

from ._library import Handle, quick

Method = TypeVar("Method", bound=Callable[..., Any])
Caller = Optional["asyncio.Task[Any]"]


def calling_task() -> Caller:
    loop = asyncio._get_running_loop()
    return asyncio.current_task(loop) if loop else None


class Publishers:
    """Keeps a handle of the node for each task that has published or flushed, until it ends."""

    def __init__(self, node: Handle) -> None:
        self._node = node
        self._handles: weakref.WeakKeyDictionary[Any, Handle] = weakref.WeakKeyDictionary()

    def of(self, task: Caller) -> Handle:
        """Outside tasks it is the node's own handle, with which the library tells threads apart."""
        if task is None:
            return self._node
        if handle := self._handles.get(task):
            return handle
        handle = Handle(quick.canopy_node_free)
        if quick.canopy_publisher_open(self._node.pointer, handle.place):
            return self._node  # it is closed, as the next call will say
        if not task.done():
            self._handles[task] = handle
            task.add_done_callback(functools.partial(self._forget, weakref.ref(self)))
        return handle

    def forget_ended(self) -> None:
        """A task that awaits another resumes before the callback above has run."""
        for reference in self._handles.keyrefs():
            if (task := reference()) and task.done():
                self._handles.pop(task, None)

    @staticmethod
    def _forget(reference: weakref.ref[Publishers], task: Caller) -> None:
        if publishers := reference():
            publishers._handles.pop(task, None)


class _CallerMethod(functools.partial[Any]):
    """As a partial, it still passes `inspect.iscoroutinefunction`."""

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:
        options["_caller"] = calling_task()
        return self.func(*arguments, **options)

    def __get__(self, instance: object, _: object = None) -> Any:
        return self.func if instance is None else types.MethodType(self, instance)


def with_caller(method: Method) -> Method:
    """Passes the task that calls a coroutine method as its `_caller`. The method cannot find that
    out itself, because `wait_for`, `gather` and `shield` run it in a task of their own."""
    return cast(Method, _CallerMethod(method))
