"""The exceptions of the package."""

from __future__ import annotations

import enum
from typing import Any


class Code(enum.IntEnum):
    """The error codes of <canopy/canopy.h>."""

    NOT_ACTIVE = 1
    TIMED_OUT = 2
    SHUTTING_DOWN = 3
    NAME_CONFLICT = 4
    NO_SUCH_GROUP = 5
    NO_MEMBER = 6
    TOO_LARGE = 7
    QUEUE_FULL = 8
    NOT_JOINED = 9
    BAD_NAME = 10
    UNREACHABLE = 11
    PROTOCOL = 12
    WRONG_CLUSTER = 13
    WRONG_VERSION = 14
    LIMIT = 15
    DENIED = 16
    CANCELLED = 17
    LOST_ROOT = 18
    BUSY = 19
    UNSUPPORTED = 20
    NO_SUCH_QUEUE = 21
    NO_SUCH_BRIDGE = 22
    UNAVAILABLE = 23
    MODE_CONFLICT = 24
    NOT_AWAITED = 25
    LOST_MEMBER = 26
    CONFLICT = 29
    UNCONFIRMED = 30
    CHAIN_BROKEN = 31
    NO_STORAGE = 32
    BAD_POSITION = 33
    INVALID = 100
    CANNOT_START = 101
    PENDING = 102


class Error(Exception):
    """A call has failed. The text gives the cause and the remedy."""

    def __init__(self, message: str, code: int = 0) -> None:
        super().__init__(message)
        self.code: int = next((known for known in Code if known == code), code)
        """One of `Code`, or 0 for `Lost`."""
        self.result: dict[str, Any] = {}
        """Of a file transfer: what each receiver has."""


class Timeout(Error, TimeoutError):
    """The timeout has passed."""


class Closed(Error):
    """The node or the subscription has ended, or belongs to the parent process."""


class InvalidArgument(Error, ValueError):
    """An argument or an option is wrong."""


class Lost(Error):
    """A subscription has missed messages. It can be used further."""

    def __init__(self, message: str, count: int = 0, cause: str = "unknown") -> None:
        super().__init__(message)
        self.count = count
        """0 means that an unknown number, possibly none, was lost."""
        self.cause = cause


def error_for(code: int, message: str) -> Error:
    kinds: dict[int, type[Error]] = {
        Code.TIMED_OUT: Timeout, Code.SHUTTING_DOWN: Closed, Code.NOT_JOINED: Closed,
        Code.INVALID: InvalidArgument, Code.BAD_NAME: InvalidArgument}
    return kinds.get(code, Error)(message, code)
