"""Loads libcanopy, and converts arguments and results."""

from __future__ import annotations

import atexit
import ctypes
import functools
import logging
import math
import operator
import os
from collections.abc import Mapping, Sequence
from ctypes import c_char_p, c_int, c_size_t, c_uint64, c_void_p
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any, NoReturn, Union

from .errors import Code, Error, InvalidArgument, error_for
from .options import DURATIONS

Data = Union[bytes, bytearray, memoryview, str]
Headers = Union[Mapping[str, str], Sequence[tuple[str, str]]]

_BUNDLED = Path(__file__).with_name("libcanopy.so.1")
_PATH = os.environ.get("CANOPY_LIBRARY") or str(_BUNDLED if _BUNDLED.exists() else _BUNDLED.name)
_LOGGER = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_char_p)
_TYPES = {"p": c_void_p, "s": c_char_p, "i": c_int, "z": c_size_t, "u": c_uint64}
_ARGUMENTS = {
    "free": "p", "set_logger": "ppi", "close": "pi", "node_free": "p",
    "publish": "psszpi", "take_failures": "pp", "receive": "pzip",
    "events_free": "p", "subscription_fd": "pp", "unsubscribe": "p", "subscription_free": "p",
    "send_files": "psppp", "receive_files": "psspp", "activate_files": "psspp",
    "withdraw_files": "psspp", "check_files": "pspp", "job_wait": "pip", "job_cancel": "p",
    "job_free": "p", "start_open": "pipp", "start_close": "pip", "start_inspect": "psipp",
    "start_create": "pspip", "start_publish_confirmed": "psszpipp", "start_subscribe": "pspipp",
    "start_commit": "puuip", "start_request": "psszpipp", "start_reply": "pszpip",
    "start_gateway_open": "pppp", "start_bridge_add": "psspip", "call_wait": "pi", "call_free": "p",
    "poller_open": "pp", "poller_add": "ppu", "poller_take": "pp", "poller_free": "p",
    "confirm": "pu", "confirm_and_unsubscribe": "ppz",
    "batch_open": "pp", "start_flush": "pipp", "fail_at_exit": "i",
    "start_await_room": "pip", "start_bridge_remove": "psspip", "start_bridge_list": "pipp",
    "node_free_checked": "ip"}


def _declare(library: ctypes.CDLL) -> Any:
    for name, arguments in _ARGUMENTS.items():
        getattr(library, "canopy_" + name).argtypes = [_TYPES[letter] for letter in arguments]
    library.canopy_version.restype = library.canopy_error_message.restype = c_char_p
    return library


lib = _declare(ctypes.CDLL(_PATH))
# For calls that do not wait. They keep the interpreter's lock, because a busy thread would hold it
# for 5 ms each time that it is released.
quick = _declare(ctypes.PyDLL(_PATH))
# Its caller passes C types, because converting the arguments would take a tenth of a publish.
quick_publish = quick["canopy_publish"]
VERSION: str = lib.canopy_version().decode()
log = logging.getLogger("canopy_p2p")


def failure(code: int) -> Error:
    """Call it on the thread whose call has failed."""
    return error_for(code, quick.canopy_error_message().decode(errors="replace"))


def check(code: int) -> None:
    if code:
        raise failure(code)


def c_text(value: str | os.PathLike[str]) -> bytes:
    text = value if isinstance(value, str) else os.fspath(value)
    if not isinstance(text, str):
        raise TypeError(f"expected a str, not {type(text).__name__}")
    if "\0" in text:
        raise InvalidArgument(f"{text!r} contains a null character", Code.INVALID)
    return text.encode(errors="surrogateescape")


def c_texts(values: Sequence[str | os.PathLike[str]]) -> ctypes.Array[c_char_p]:
    return (c_char_p * (len(values) + 1))(*map(c_text, values))


def c_data(data: Data) -> bytes:
    return data.encode() if isinstance(data, str) else bytes(memoryview(data))


def _option_text(name: str, value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, (int, float)) and name in DURATIONS:
        value = timedelta(seconds=value)
    if isinstance(value, timedelta):
        return f"{value // timedelta(milliseconds=1)}ms"
    if isinstance(value, datetime):
        return value.astimezone(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    if isinstance(value, (str, os.PathLike)):
        return str(os.fspath(value))
    if isinstance(value, int):
        return str(int(value))
    raise TypeError(f"the value of {name} cannot be a {type(value).__name__}")


def c_options(options: Mapping[str, Any], headers: Headers | None = None) -> Any:
    texts = []
    for name, given in options.items():
        values = given if isinstance(given, (list, tuple)) else [given]
        texts += [f"{name.rstrip('_').replace('_', '-')}={_option_text(name, value)}"
                  for value in values if value is not None]
    for key, value in headers.items() if isinstance(headers, Mapping) else headers or ():
        if "=" in key:
            raise InvalidArgument(f"the header name {key!r} contains '='", Code.INVALID)
        texts.append(f"header={key}={_option_text(key, value)}")
    return c_texts(texts) if texts else None


def milliseconds(timeout: float | None) -> int:
    return -1 if timeout is None or timeout > 2e6 else max(math.ceil(timeout * 1000), 0)


def is_success(kind: object, exception: object = None, *_: object) -> bool:
    """Whether a `with` block has succeeded, given the arguments of `__exit__`."""
    return not kind or (isinstance(exception, SystemExit) and not exception.code)


def take_text(text: c_void_p) -> str:
    """Frees a text that the library has returned."""
    try:
        return ctypes.string_at(text).decode()
    finally:
        quick.canopy_free(text)


class _Owner:
    """Calls `free` when it is destroyed."""

    free: Any
    __del__ = property(operator.attrgetter("free"))


class Handle:
    """Frees a pointer of the library once nothing can be using it."""

    def __init__(self, free: Any) -> None:
        self.pointer = c_void_p()
        self.place = ctypes.byref(self.pointer)
        self.is_closed = False
        self._process = os.getpid()
        # A __del__ in Python could swallow a KeyboardInterrupt, so this runs no Python code.
        self._owner = _Owner()
        self._owner.free = functools.partial(free, self.pointer)

    def free(self) -> None:
        """Does not wait for the last reference, which a traceback may hold."""
        del self._owner
        self.pointer.value = None

    @property
    def is_inherited(self) -> bool:
        return self._process != os.getpid()

    def __reduce__(self) -> NoReturn:
        raise TypeError("a node or subscription cannot be copied: open another in each process")


def _write_log(_: object, level: int, text: bytes) -> None:
    log.log(10 * level, "%s", text.decode(errors="replace"))


_callback = _LOGGER(_write_log)
lib.canopy_set_logger(_callback, None, 2)
# This runs after the nodes have been closed, and before the interpreter stops taking callbacks.
atexit.register(lib.canopy_set_logger, None, None, 3)
