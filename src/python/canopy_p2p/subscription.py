"""Receives the messages of a group, a pattern or a queue group."""

from __future__ import annotations

import asyncio
import ctypes
import itertools
import os
import select
import threading
import weakref
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Optional

from ._call import Call, no_result
from ._library import Handle, c_options, c_text, check, lib, log, milliseconds, quick
from ._waiting import Readable, Turn, slices
from ._workers import RunningJobs, Worker, current_worker
from .errors import Closed, Code, Error, InvalidArgument, Lost, Timeout, error_for
from .message import (END, LOST, MEMORY, MESSAGE, PRESENCE, REQUEST, SYNC, Message, events_in,
                      headers_at, text_at)

OnSync = Optional[Callable[[str], object]]

BATCH_EVENTS = 512

_subscriptions: weakref.WeakValueDictionary[int, Subscription] = weakref.WeakValueDictionary()


def _drop_inherited_messages() -> None:
    for subscription in _subscriptions.values():
        subscription._taken.clear()
        subscription._jobs.returned.clear()


os.register_at_fork(after_in_child=_drop_inherited_messages)


class Leaving:
    """Ends the subscriptions that have had jobs, and confirms those of the `finished` worker."""

    def __init__(self, subscriptions: list[Subscription], finished: Worker | None) -> None:
        self._calls = [each._jobs.prepare_leaving(finished)
                       for each in subscriptions if each._has_had_job]

    def run(self) -> None:
        for call in self._calls:
            call()

    async def run_async(self) -> None:
        if self._calls:
            pool = ThreadPoolExecutor(1)  # the default one may be full of waiting receivers
            left = pool.submit(self.run)
            pool.shutdown(wait=False)
            await asyncio.shield(asyncio.wrap_future(left))


def subscriptions_of(node: Handle) -> list[Subscription]:
    alive = [reference() for reference in _subscriptions.valuerefs()]
    return [each for each in alive if each and each._node is node]


class _AsyncLoop:
    """The iterator of `async for`."""

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription

    def __aiter__(self) -> _AsyncLoop:
        return self

    def __anext__(self) -> Any:
        return self._subscription.__anext__(_in_loop=True)


class Subscription:
    """Iterate over it with `for` or `async for`. Both end when it or its node is closed.

    A loss raises `Lost`, unless it has `on_loss`. Iteration can continue afterwards.
    """

    def __init__(self, node: Handle, group: str, options: Mapping[str, Any],
                 on_loss: Callable[[Lost], object] | None, on_sync: OnSync,
                 timeout: float | None) -> None:
        """Use `Node.subscribe`."""
        for name, function in ("on_loss", on_loss), ("on_sync", on_sync):
            if function is not None and not callable(function):
                raise TypeError(f"{name} must be a function")
        self.group = group
        self.members: int | None = None
        """With `presence=True`, the number of members when the latest message was received."""
        self.state = "caught_up"
        """Otherwise why messages may be late, such as "no_majority". Receiving updates it."""
        self._node = node
        self._on_loss = on_loss
        self._on_sync = on_sync
        # What this object has taken can go to another member only when it is closed.
        shares_work = options.get("queue_group") or options.get("requests")
        self._batch_size = 1 if shares_work else BATCH_EVENTS
        self._taken: deque[Message | Error | str] = deque()  # A text is a new state.
        self._batch = Handle(quick.canopy_events_free)
        self._taking = threading.RLock()
        self._turn = Turn()
        self._readable = Readable()
        self._handle = Handle(quick.canopy_subscription_free)
        self._jobs = RunningJobs(self._handle, self._readable)
        self._confirms_itself = not options.get("confirm")
        self._is_consumer = bool(options.get("consumer"))
        self._has_had_job = False
        self._join = Call(no_result, quick.canopy_start_subscribe, node.pointer, c_text(group),
                          c_options({**options, "confirm": True}), milliseconds(timeout),
                          self._handle.place)
        _subscriptions[id(self)] = self

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        Leaving([self], None if kind else current_worker()).run()
        self.close()

    async def __aenter__(self) -> Subscription:
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        try:
            await Leaving([self], None if kind else current_worker()).run_async()
        finally:
            self.close()

    def __iter__(self) -> Iterator[Message]:
        return map(Subscription.__next__, itertools.repeat(self), itertools.repeat(True))

    def __next__(self, _in_loop: bool = False) -> Message:
        try:
            return self._receive(None, _in_loop)
        except Closed:
            if self._handle.is_inherited:
                raise
            raise StopIteration from None

    def __aiter__(self) -> AsyncIterator[Message]:
        return _AsyncLoop(self)

    def __anext__(self, _in_loop: bool = False) -> Coroutine[Any, Any, Message]:
        return self._receive_async(self._ask(), _in_loop, stops=True)

    def receive(self, timeout: float | None = None) -> Message:
        """Returns the next message. It raises `Timeout`, `Lost`, or `Closed` after the last.

        It first confirms the job that this thread or task has received before.
        """
        return self._receive(timeout, False)

    def _receive(self, timeout: float | None, in_loop: bool) -> Message:
        if self._jobs.running:
            self._ask()
        if message := self._next():
            return self._start(message, current_worker(), in_loop) if message._job else message
        for wait_ms in slices(timeout):
            self._wait(wait_ms)
            if message := self._next():
                return self._start(message, current_worker(), in_loop) if message._job else message
        raise Timeout(f"{self.group}: no message has come in time", Code.TIMED_OUT)

    def receive_async(self) -> Coroutine[Any, Any, Message]:
        """Like `receive`. Cancelling it, as `asyncio.wait_for` does, loses no message."""
        return self._receive_async(self._ask(), False, stops=False)

    def _ask(self) -> Worker:
        """Runs before the coroutine, which `wait_for` and `gather` give a task of its own."""
        worker = current_worker()
        if self._jobs.running:
            self._jobs.finish(worker)
        return worker

    async def _receive_async(self, worker: Worker, in_loop: bool, stops: bool) -> Message:
        try:
            if self._turn.is_over():
                await self._turn.renew()
            while not (message := self._next()):
                await self._readable.wait(self._descriptor())
            return self._start(message, worker, in_loop) if message._job else message
        except Closed:
            if self._handle.is_inherited or not stops:
                raise
            raise StopAsyncIteration from None
        finally:
            del self  # or the traceback of a cancelled task would keep it in its group

    def confirm(self, message: Message) -> None:
        """Finishes a job, from any thread or task. With `confirm=True`, nothing else does."""
        if self._is_consumer and not message._job:
            raise InvalidArgument("a consumer stores its position with commit()", Code.INVALID)
        check(self._jobs.confirm(message))

    def retry(self, message: Message) -> None:
        """Leaves a job unfinished, so that this subscription yields it again."""
        if not message._job:
            raise InvalidArgument("this message is no job, or has been confirmed", Code.INVALID)
        self._jobs.retry(message)

    def commit(self, message: Message, timeout: float | None = 30) -> None:
        """Stores that the `consumer` has processed this message and all before it."""
        self._commit(message, timeout).run()

    async def commit_async(self, message: Message, timeout: float | None = 30) -> None:
        """Like `commit`."""
        await self._commit(message, timeout).run_async()

    def close(self) -> None:
        """Leaves the group. It confirms nothing, so running jobs go to other members."""
        lib.canopy_unsubscribe(self._handle.pointer)
        self._jobs.running.clear()
        self._jobs.returned.clear()
        self._taken.clear()
        self._batch = Handle(quick.canopy_events_free)

    def _start(self, job: Message, worker: Worker, in_loop: bool) -> Message:
        if self._confirms_itself:
            self._jobs.start(worker, job, in_loop)
        return job

    def _descriptor(self) -> int:
        descriptor = ctypes.c_int()
        check(quick.canopy_subscription_fd(self._handle.pointer, ctypes.byref(descriptor)))
        return descriptor.value

    def _wait(self, wait_ms: int) -> None:
        watch = select.poll()
        watch.register(self._descriptor(), select.POLLIN)
        watch.poll(wait_ms)

    def _commit(self, message: Message, timeout: float | None) -> Call[None]:
        return Call(no_result, quick.canopy_start_commit, self._handle.pointer, message.epoch,
                    message.position, milliseconds(timeout))

    def _next(self) -> Message | None:
        """Does not wait. It asks the library if nothing is here."""
        while True:
            item: Message | Error | str | None
            try:
                item = self._taken.popleft() if self._taken else None
            except IndexError:  # another thread was quicker
                item = None
            if type(item) is Message:
                return item
            if item is None:
                if self._take():
                    continue
                return None
            if isinstance(item, str):
                self._enter(item)
            elif self._on_loss and isinstance(item, Lost):
                self._on_loss(item)
            else:
                assert isinstance(item, Error)
                raise item

    def _enter(self, state: str) -> None:
        self.state = state
        if self._on_sync:
            self._on_sync(state)
        elif state == "caught_up":
            log.info("%s: caught up", self.group)
        elif state not in ("reset", "behind"):
            log.warning("%s: out of touch (%s), so what it has may be stale", self.group, state)

    def _take(self) -> bool:
        """KeyboardInterrupt can come between any two steps, so the batch stays until it is read."""
        if self._handle.is_inherited:
            self._descriptor()  # This raises. In a child process, the lock may be held for ever.
        with self._taking:
            if self._jobs.returned:
                self._taken.append(self._jobs.returned.popleft())
            if self._taken:
                return True
            batch = self._batch
            if not batch.pointer:
                code = quick.canopy_receive(self._handle.pointer, self._batch_size, 0, batch.place)
                if code == Code.TIMED_OUT:
                    self._jobs.reclaim()
                    return bool(self._jobs.returned)
                check(code)
            self._taken, self._batch = self._convert(batch), Handle(quick.canopy_events_free)
        return True

    def _convert(self, batch: Handle) -> deque[Message | Error | str]:
        items: deque[Message | Error | str] = deque()
        groups: dict[int, str] = {}
        for address, (kind, flags, group, data, size, headers, header_count, epoch, position,
                      count, code, text, origin) in events_in(batch):
            if kind == MESSAGE:
                name = groups.get(group) or groups.setdefault(group, text_at(group))
                message = Message(name, MEMORY[data - 1:data - 1 + size], epoch, position, flags,
                                  origin)
                if count:
                    message._job = count
                    self._has_had_job = True
                if header_count:
                    message._headers = headers_at(headers, header_count)
                if flags & REQUEST:
                    message._request = batch, address
                items.append(message)
            elif kind == LOST:
                what = f"messages were lost: {count}" if count else "messages may have been lost"
                cause, advice = text_at(text), f". Note that {text_at(data)}" if size else ""
                items.append(Lost(f"{self.group}: {what} ({cause}){advice}", count, cause))
            elif kind == SYNC:
                items.append(text_at(text))
            elif kind == PRESENCE:
                self.members = count
            elif kind == END and code:
                items.append(error_for(code, f"{self.group}: {text_at(text)}"))
        return items
