"""Messages and replies, and how they are read from the library's events."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import struct
from collections.abc import Iterator
from datetime import datetime, timezone
from typing import Any, NamedTuple

from ._call import Call
from ._library import Data, Handle, Headers, c_data, c_options, log, milliseconds, quick
from .errors import Code, Error, InvalidArgument

MESSAGE, LOST, NO_LAST, PRESENCE, END, REPLY, SYNC = range(1, 8)
REQUEST, LAST, REMOVAL = 1, 2, 8
# stored_at_ms, incarnation, sequence, publisher
_ORIGIN = struct.Struct("QQQ20s")
_POINTER = struct.calcsize("P")
# kind, flags, group, data, size, headers, header_count, epoch, position, count, code, text, origin
_EVENT = f"iIPPNPNQQQqP{_POINTER}x{_ORIGIN.size}s"
_EVENT_BYTES = struct.calcsize(_EVENT + "0P")
_HEADER = struct.Struct("PNPN")
_LIST = struct.Struct("NP")
# It starts at the address 1. Slicing it is several times as fast as ctypes.string_at().
MEMORY: Any = ctypes.cast(ctypes.c_void_p(1), ctypes.POINTER(ctypes.c_char))


def _copy_events(batch: Handle) -> tuple[range, bytes]:
    """The events' addresses and bytes. The library keeps them in one array."""
    start = (batch.pointer.value or 0) - 1
    count, items = _LIST.unpack(MEMORY[start:start + _LIST.size])
    first, *second = memoryview(MEMORY[items - 1:items - 1 + min(count, 2) * _POINTER]).cast("P")
    stride = second[0] - first if second else _EVENT_BYTES
    end = first + stride * count
    # Copying them at once is much faster than reading each field.
    return range(first, end, stride), MEMORY[first - 1:end - 1]


def events_in(batch: Handle) -> Iterator[tuple[int, tuple[Any, ...]]]:
    """Yields each event's address and fields."""
    addresses, events = _copy_events(batch)
    return zip(addresses, _padded_event(addresses.step).iter_unpack(events))


@functools.cache
def _padded_event(stride: int) -> struct.Struct:
    return struct.Struct(f"{_EVENT}{stride - struct.calcsize(_EVENT)}x")


def columns_in(batch: Handle, flags: set[int]) -> tuple[list[str], list[bytes], list[int]] | None:
    """The groups, payloads and positions, if all events are messages with such flags.

    It runs hardly any Python code for each message, and is so twice as fast as `events_in`.
    """
    addresses, events = _copy_events(batch)

    def column(index: int) -> Any:
        code: Any = _EVENT[index]
        size = struct.calcsize(code)
        offset = struct.calcsize(_EVENT[:index + 1]) - size
        return memoryview(events).cast(code)[offset // size::addresses.step // size].tolist()

    if set(column(0)) != {MESSAGE} or not flags.issuperset(column(1)):
        return None
    step = addresses.step // _POINTER
    texts: Any = ctypes.cast(addresses[0] + struct.calcsize("iI"), ctypes.POINTER(ctypes.c_char_p))
    groups = b"\0".join(texts[0:len(addresses) * step:step]).decode(errors="surrogateescape")
    payloads = [MEMORY[data - 1:data - 1 + size] for data, size in zip(column(3), column(4))]
    return groups.split("\0"), payloads, column(8)


def text_at(address: int, size: int = -1) -> str:
    data = ctypes.c_char_p(address).value if size < 0 else MEMORY[address - 1:address - 1 + size]
    return (data or b"").decode(errors="surrogateescape")


def headers_at(address: int, count: int) -> list[tuple[str, str]]:
    return [(text_at(name, name_size), text_at(value, value_size))
            for name, name_size, value, value_size
            in _HEADER.iter_unpack(ctypes.string_at(address, count * _HEADER.size))]


class Reply(NamedTuple):
    """The answer of one member to a request."""

    data: bytes
    status: int
    """The member's own number. 0 means that all went well."""
    peer: str
    headers: dict[str, str]


class Receipt(NamedTuple):
    """The result of one publish."""

    epoch: int
    position: int
    """With `epoch`, the message's place in an ordered or durable group, and otherwise 0."""
    persisted: bool
    duplicate: bool
    """The durable group already had a message with this `id`, and the position is that one's."""
    no_subscribers: bool
    members_reached: int | None = None
    """With `ack="members"`, the number of peers that have it."""


class Message:
    """What a subscription receives."""

    __slots__ = ("group", "data", "epoch", "position", "_flags", "_origin", "_headers", "_request",
                 "_job")

    def __init__(self, group: str, data: bytes, epoch: int, position: int, flags: int,
                 origin: bytes) -> None:
        self.group = group
        self.data = data
        self.epoch = epoch
        self.position = position
        """With `epoch`, its place in an ordered or durable group, and otherwise 0."""
        self._flags = flags
        self._origin = origin
        self._job = 0  # its number, if it is a job
        self._headers: list[tuple[str, str]] | None = None
        self._request: tuple[Handle, int] | None = None

    def __repr__(self) -> str:
        return f"Message(group={self.group!r}, data={self.data[:80]!r})"

    @property
    def id(self) -> str:
        """It names the message in the whole cluster, and stays the same if that comes again."""
        _, incarnation, sequence, publisher = _ORIGIN.unpack(self._origin)
        return f"{publisher.hex()}-{incarnation}-{sequence}"

    @property
    def stored_at(self) -> datetime | None:
        """When a durable group stored it. Only a message that was read from the log has this."""
        stored_at_ms = _ORIGIN.unpack(self._origin)[0]
        return datetime.fromtimestamp(stored_at_ms / 1000, timezone.utc) if stored_at_ms else None

    @property
    def headers(self) -> dict[str, str]:
        """Of a name that is repeated, this has the last value."""
        return dict(self._headers or ())

    @property
    def all_headers(self) -> list[tuple[str, str]]:
        """All names and values, in the publisher's order."""
        return list(self._headers or ())

    @property
    def is_last(self) -> bool:
        """Whether it was published before the subscription began, and came by `last=True`."""
        return bool(self._flags & LAST)

    @property
    def is_removal(self) -> bool:
        """Whether it was published with `remove=True`."""
        return bool(self._flags & REMOVAL)

    @property
    def is_request(self) -> bool:
        """Whether the sender waits for `reply`."""
        return bool(self._flags & REQUEST)

    def reply(self, data: Data = b"", *, status: int = 0, headers: Headers | None = None,
              timeout: float | None = 10) -> bool:
        """Answers a request. Returns whether the sender was still waiting, and has the answer."""
        with self._replying(data, status, headers, timeout) as call:
            return call.run()
        return False

    async def reply_async(self, data: Data = b"", *, status: int = 0,
                          headers: Headers | None = None, timeout: float | None = 10) -> bool:
        """Like `reply`."""
        with self._replying(data, status, headers, timeout) as call:
            return await call.run_async()
        return False

    def decline(self) -> None:
        """Lets another member answer a request. So does dropping the message without a reply."""
        if self._job and not self.is_request:
            log.warning("%s: decline() does not return a job: use Subscription.retry()", self.group)
        self._request = None

    @contextlib.contextmanager
    def _replying(self, data: Data, status: int, headers: Headers | None,
                  timeout: float | None) -> Iterator[Call[bool]]:
        """Suppresses the errors which say that the sender has not confirmed the reply."""
        request = self._request  # it keeps the event alive
        if not request:
            raise InvalidArgument("this message is no request, or has been answered", Code.INVALID)
        payload, options = c_data(data), c_options({"status": status}, headers)
        try:
            yield Call(lambda: True, quick.canopy_start_reply, request[1], payload, len(payload),
                       options, milliseconds(timeout))
        except Error as error:
            if error.code not in (Code.NOT_AWAITED, Code.UNREACHABLE, Code.TIMED_OUT):
                raise
        self._request = None
