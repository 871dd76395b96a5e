"""Tells the library which task is publishing, so that a flush reports that task's failures."""

from __future__ import annotations

import functools
import weakref
from typing import Any

from ._callers import Caller
from ._library import Handle, quick
from ._workers import end_worker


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

    def add_results(self, subscription: Handle, task: Caller) -> None:
        """Call it before a task finishes a job. The library finds the results of a thread."""
        if task and (handle := self._handles.get(task)):
            quick.canopy_add_results(subscription.pointer, handle.pointer)

    def forget_ended(self) -> None:
        """A task that awaits another resumes before the callback above has run."""
        for reference in self._handles.keyrefs():
            if (task := reference()) and task.done():
                self._drop(task)

    def _drop(self, task: Caller) -> None:
        end_worker(task)  # which needs the handle
        self._handles.pop(task, None)

    @staticmethod
    def _forget(reference: weakref.ref[Publishers], task: Caller) -> None:
        if publishers := reference():
            publishers._drop(task)
