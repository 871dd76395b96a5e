"""Publishes and flushes through the handle of a node or a batch."""

from __future__ import annotations

import functools
import time
from collections.abc import Mapping
from ctypes import c_size_t
from typing import Any

from ._call import Call, no_result
from ._library import (Data, Handle, Headers, c_data, c_options, c_text, check, lib, milliseconds,
                       quick, quick_publish)
from ._waiting import Turn, slices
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
