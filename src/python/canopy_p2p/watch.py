"""The last message of each name in a durable group, as a mapping that stays current."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, ItemsView, Iterable, Iterator, Mapping, ValuesView
from typing import Any, Optional

from ._library import Handle, log
from .errors import Closed, Code, Error, Timeout, error_for
from .message import (END, LAST, MEMORY, MESSAGE, REMOVAL, SYNC, Message, columns_in, events_in,
                      text_at)
from .subscription import Subscription

OnChange = Optional[Callable[[str, Optional[bytes]], object]]


class _Changes(Subscription):
    """Gives each batch to `apply`, which saves making a Message of every event."""

    apply: Callable[[Handle], None]

    def _convert(self, batch: Handle) -> deque[Message | Error | str]:
        self.apply(batch)
        return deque()


class Watch(Mapping[str, bytes]):
    """Maps each name to its last payload. It is thread-safe, and a context manager that closes it.

    A thread of its own applies the changes, until it or its node is closed.
    """

    def __init__(self, node: Handle, group: str, options: Mapping[str, Any], on_change: OnChange,
                 timeout: float | None) -> None:
        """Use `Node.watch`."""
        if on_change is not None and not callable(on_change):
            raise TypeError("on_change must be a function")
        self.group = group
        self.error: Error | None = None
        """Why it will never be current again, as after the deletion of the group, or None."""
        self._values: dict[str, tuple[bytes, int]] = {}
        self._unconfirmed: set[str] = set()  # These names have not come again since a reset.
        self._on_change = on_change
        self._has_caught_up = False
        self._is_loaded = False  # It has been current once.
        self._started = threading.Event()  # It is loaded, or has ended.
        self._changes = _Changes(node, group, {**options, "last": True, "no_anycast": True}, None,
                                 None, timeout)
        self._changes.apply = self._apply

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __getitem__(self, name: str) -> bytes:
        return self._values[name][0]

    def __iter__(self) -> Iterator[str]:
        return iter(self._values.copy())

    def __len__(self) -> int:
        return len(self._values)

    def items(self) -> ItemsView[str, bytes]:
        """The names and payloads of `snapshot`."""
        return self.snapshot().items()

    def values(self) -> ValuesView[bytes]:
        """The payloads of `snapshot`."""
        return self.snapshot().values()

    def snapshot(self) -> dict[str, bytes]:
        """A copy of all values at one moment."""
        return {name: data for name, (data, _) in self._values.copy().items()}

    def entry(self, name: str) -> tuple[bytes | None, int]:
        """A name's payload and its position, for `if_position`. A missing name has (None, 0)."""
        return self._values.get(name, (None, 0))

    @property
    def is_current(self) -> bool:
        """False while the daemon or the log is out of reach, until it has caught up again."""
        return self._has_caught_up and not self.error and not self._changes._handle.is_inherited

    def close(self) -> None:
        """Leaves the group. The values stay as they are."""
        self.error = self.error or Closed(f"{self.group}: the watch is closed", Code.NOT_JOINED)
        self._changes.close()

    def _load(self, timeout: float | None) -> None:
        """Starts the thread after the join, and waits until the mapping is current."""
        threading.Thread(target=self._follow, name=f"canopy watch {self.group}",
                         daemon=True).start()
        try:
            if not self._started.wait(timeout):
                raise Timeout(f"{self.group}: the values have not come in time", Code.TIMED_OUT)
            if self.error:
                raise self.error
        except BaseException:
            self.close()
            raise

    def _follow(self) -> None:
        try:
            self._changes.receive()  # It never has a message, so it runs until it fails.
        except Error as error:
            self.error = self.error or error
            if self._is_loaded and not isinstance(self.error, Closed):
                log.warning("the watch has ended, so its values are stale: %s", self.error)
        finally:
            self._has_caught_up = False
            self._started.set()

    def _apply(self, batch: Handle) -> None:
        # Only a table that is read again can repeat a value, and its messages have the flag LAST.
        if columns := columns_in(batch, {0} if self._is_loaded else {0, LAST}):
            names, payloads, positions = columns
            self._values.update(zip(names, zip(payloads, positions)))
            if self._unconfirmed:
                self._unconfirmed.difference_update(names)
            self._tell(zip(names, payloads))
            return
        for _, (kind, flags, group, data, size, _, _, _, position, _, code, text,
                _) in events_in(batch):
            if kind == MESSAGE and flags & REMOVAL:
                self._remove(text_at(group))
            elif kind == MESSAGE:
                self._set(text_at(group), (MEMORY[data - 1:data - 1 + size], position))
            elif kind == SYNC:
                self._on_sync(text_at(text))
            elif kind == END and code:
                raise error_for(code, f"{self.group}: {text_at(text)}")

    def _on_sync(self, state: str) -> None:
        if state == "reset":
            self._unconfirmed.update(self._values)
        while state == "caught_up" and self._unconfirmed:
            self._remove(self._unconfirmed.pop())
        self._has_caught_up = state == "caught_up"
        if self._is_loaded:
            self._changes._enter(state)
        elif self._has_caught_up:
            self._is_loaded = True
            self._started.set()

    def _set(self, name: str, value: tuple[bytes, int]) -> None:
        self._unconfirmed.discard(name)
        if value != self._values.get(name):
            self._values[name] = value
            self._tell([(name, value[0])])

    def _remove(self, name: str) -> None:
        self._unconfirmed.discard(name)
        if self._values.pop(name, None):
            self._tell([(name, None)])

    def _tell(self, changes: Iterable[tuple[str, bytes | None]]) -> None:
        on_change = self._on_change
        if not on_change or not self._is_loaded:
            return
        for name, data in changes:
            if self.error:
                return
            try:
                on_change(name, data)
            except Exception:
                log.exception("%s: on_change has failed for %s", self.group, name)
