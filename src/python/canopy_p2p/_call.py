"""Runs a call of the library in ways that Ctrl-C and asyncio can cancel."""

from __future__ import annotations

import asyncio
import ctypes
import itertools
import weakref
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from ._library import Handle, check, lib, quick, take_text
from ._waiting import slices
from .errors import Code

T = TypeVar("T")


class _Poller:
    """Wakes the tasks of one loop whose calls have ended. It exists only while they wait."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._handle = Handle(quick.canopy_poller_free)
        self._descriptor = ctypes.c_int()
        self._tags = itertools.count()
        self._waiting: dict[int, asyncio.Future[None]] = {}
        check(quick.canopy_poller_open(self._handle.place, ctypes.byref(self._descriptor)))

    async def wait(self, call: Handle) -> None:
        tag = next(self._tags)
        check(quick.canopy_poller_add(self._handle.pointer, call.pointer, tag))
        if not self._waiting:
            self._loop.add_reader(self._descriptor.value, self._wake)
        self._waiting[tag] = self._loop.create_future()
        try:
            await self._waiting[tag]
        finally:
            del self._waiting[tag]
            if not self._waiting:
                self._loop.remove_reader(self._descriptor.value)

    def _wake(self) -> None:
        tag = ctypes.c_uint64()
        while not quick.canopy_poller_take(self._handle.pointer, ctypes.byref(tag)):
            if (ended := self._waiting.get(tag.value)) and not ended.done():
                ended.set_result(None)


_pollers: weakref.WeakValueDictionary[int, _Poller] = weakref.WeakValueDictionary()


def no_result() -> None:
    pass


class Call(Generic[T]):
    """A canopy_start_ function with its arguments. `result` reads what it has stored."""

    def __init__(self, result: Callable[[], T], function: Any, *arguments: Any) -> None:
        self._result = result
        self._function = function
        self._arguments = arguments
        # Freeing a call to open a node stops that node, which takes a moment.
        library = lib if function is lib.canopy_start_open else quick
        self._handle = Handle(library.canopy_call_free)

    def run(self) -> T:
        try:
            check(self._function(*self._arguments, self._handle.place))
            for wait_ms in slices(None):
                if (code := lib.canopy_call_wait(self._handle.pointer, wait_ms)) != Code.PENDING:
                    break
            check(code)
        finally:
            self._handle.free()
        return self._result()

    async def run_async(self) -> T:
        loop = asyncio.get_running_loop()
        poller = _pollers.get(id(loop)) or _pollers.setdefault(id(loop), _Poller(loop))
        try:
            check(self._function(*self._arguments, self._handle.place))
            await poller.wait(self._handle)
            check(quick.canopy_call_wait(self._handle.pointer, 0))
        finally:
            self._handle.free()
        return self._result()


def text_call(parse: Callable[[str], T], function: Any, *arguments: Any) -> Call[T]:
    """For a function whose result is a text."""
    text = ctypes.c_void_p()
    return Call(lambda: parse(take_text(text)), function, *arguments, ctypes.byref(text))
