"""A peer with blocking calls."""

from __future__ import annotations

import atexit
import ctypes
import functools
import json
import os
import weakref
from collections.abc import Callable, Sequence
from typing import Any, Union

from ._library import (Data, Handle, Headers, c_data, c_options, c_text, c_texts, check, failure,
                       lib, log, milliseconds, quick, take_text)
from ._waiting import interruptible, slices
from .errors import Code, Error, Lost
from .job import Job, OnProgress, Transfer
from .message import Reply, events_in, headers_at, text_at
from .subscription import Subscription

PathLike = Union[str, "os.PathLike[str]"]
# After an exception or at exit, a node gets less time to flush.
HASTY_CLOSE_S = 2

_c_name = functools.lru_cache(1024)(c_text)
_open_nodes: weakref.WeakSet[Handle] = weakref.WeakSet()


def _close(handle: Handle, timeout: float | None) -> None:
    code = lib.canopy_close(handle.pointer, milliseconds(timeout))
    if code and code != Code.SHUTTING_DOWN:
        raise failure(code)


@atexit.register
def _close_all() -> None:
    for handle in list(_open_nodes):
        try:
            _close(handle, Node.CLOSE_TIMEOUT_S)
        except Error as error:
            log.error("at exit: %s", error)


class Node:
    """A peer of a Canopy cluster. It is thread-safe, and a context manager that closes it."""

    CLOSE_TIMEOUT_S = 10

    def __init__(self, *, timeout: float | None = 30, **options: Any) -> None:
        """Joins the cluster of the peers in `join`, or starts a new one.

        The options are those of `canopyd`, such as `join`, `listen`, `data`, `name` and `tls_ca`.
        By default the node makes up its name, and accepts connections from other hosts only if it
        joins one.
        """
        def start() -> Handle:
            handle = Handle(lib.canopy_node_free)
            check(lib.canopy_open(given, milliseconds(timeout), handle.place))
            _open_nodes.add(handle)
            return handle

        given = c_options(options)
        self._handle = interruptible(start)
        status = self.status()
        self.name: str = status["name"]
        self.address: str = status["addresses"][0] if status["addresses"] else ""
        """HOST:PORT, which other peers can `join`."""

    def __enter__(self) -> Node:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if not kind:
            return self.close()
        try:
            self.close(HASTY_CLOSE_S)
        except Error as error:  # it would hide the first one
            log.error("while closing: %s", error)

    def close(self, timeout: float | None = CLOSE_TIMEOUT_S) -> None:
        """Flushes, ends all subscriptions and jobs and the gateway, and leaves the cluster.

        It raises what `flush` would. The node is closed in any case.
        """
        interruptible(lambda: _close(self._handle, timeout))

    def status(self) -> dict[str, Any]:
        """The node's name, addresses, neighbours and counters."""
        return self._inspect(b"status")

    def doctor(self) -> dict[str, Any]:
        """Checks the connections to other peers, like `canopy doctor --json`."""
        return self._inspect(b"doctor")

    def create(self, group: str, *, timeout: float | None = 30, **options: Any) -> None:
        """Creates a group unless it exists, like `canopy create`: `mode`, `allow_publish`, ..."""
        name, given = c_text(group), c_options(options)
        interruptible(lambda: check(lib.canopy_create(
            self._handle.pointer, name, given, milliseconds(timeout))))

    def publish(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                timeout: float | None = None, **options: Any) -> None:
        """Queues a message, and waits only while too many are unacknowledged.

        `flush` and `close` report failures. A group that does not exist is one, unless
        `allow_empty=True`. Further options are `key`, `id`, `ack`, `require_storage` and `token`.
        """
        if type(data) is not bytes:
            data = c_data(data)
        name = _c_name(group)
        given = c_options(options, headers) if options or headers else None
        code = quick.canopy_publish(self._handle.pointer, name, data, len(data), given, 0)
        if not code:
            return
        for wait_ms in slices(timeout):
            if code != Code.QUEUE_FULL:
                break
            code = lib.canopy_publish(self._handle.pointer, name, data, len(data), given, wait_ms)
        check(code)

    def flush(self, timeout: float | None = None) -> None:
        """Waits until all earlier messages are acknowledged, and raises the first failure."""
        mark = ctypes.c_uint64()
        if not any(self._try_flush(wait_ms, mark, False) for wait_ms in slices(timeout)):
            self._try_flush(0, mark, True)

    def subscribe(self, group: str, *, on_loss: Callable[[Lost], object] | None = None,
                  timeout: float | None = 30, **options: Any) -> Subscription:
        """Returns once whatever is published from then on will arrive.

        The options are those of `canopy join`, such as `pattern`, `queue_group`, `last`, `from_`
        and `consumer`. With `requests=N`, it takes up to N requests at a time.
        """
        return interruptible(lambda: Subscription(self._handle, group, options, on_loss, timeout))

    def request(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                timeout: float = 10, **options: Any) -> Reply:
        """Asks one member that has subscribed with `requests`, and returns its reply."""
        return self._request(group, data, headers, timeout, options)[0]

    def request_all(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                    timeout: float = 10, **options: Any) -> list[Reply]:
        """Asks every member, and returns the replies that come in time, or the first `replies`."""
        return self._request(group, data, headers, timeout, {"all": True, **options})

    def send_files(self, group: str, paths: PathLike | Sequence[PathLike], *,
                   timeout: float | None = None, on_progress: OnProgress = None,
                   **options: Any) -> Transfer:
        """Returns when every receiver has the files, like `canopy file send`.

        Options include `require`, `replace` and `exclude`. An error's `result` says who lacks them.
        """
        return self._finish(self._send_files(group, paths, options), timeout, on_progress)

    def receive_files(self, group: str, into: PathLike, **options: Any) -> Job:
        """Starts to install the group's transfers, like `canopy file receive`."""
        return self._job(lib.canopy_receive_files, group, [c_text(into)], options)

    def activate_files(self, group: str, version: str = "", *, timeout: float | None = None,
                       **options: Any) -> Transfer:
        """Returns all receivers to a version that they keep, by default the one before."""
        job = self._job(lib.canopy_activate_files, group, [c_text(version)], options)
        return self._finish(job, timeout)

    def withdraw_files(self, group: str, transfer: str, **options: Any) -> Transfer:
        """Stops receivers from fetching or repairing the transfer with this id or name."""
        job = self._job(lib.canopy_withdraw_files, group, [c_text(transfer)], options)
        return self._finish(job)

    def check_files(self, group: str, *, timeout: float | None = None,
                    **options: Any) -> dict[str, Any]:
        """Asks the receivers what they have, like `canopy file status --json`."""
        return self._finish(self._job(lib.canopy_check_files, group, [], options), timeout)

    def open_gateway(self, listen: str = "127.0.0.1:9324", **options: Any) -> str:
        """Serves the Amazon SQS and SNS APIs until the node is closed, and returns the URL.

        The options are those of `canopyd`, such as `queue`, `credentials` and `allow_anonymous`.
        Queues survive a restart if the node has `data`.
        """
        def start() -> str:
            url = ctypes.c_void_p()
            check(lib.canopy_gateway_open(self._handle.pointer, given, ctypes.byref(url)))
            return take_text(url)

        given = c_options({"gateway": listen, **options})
        return interruptible(start)

    def add_bridge(self, group: str, queue: str, *, timeout: float | None = 30,
                   **options: Any) -> None:
        """Feeds a queue of this node's gateway from a group. Adding it again changes nothing."""
        names, given = (c_text(group), c_text(queue)), c_options(options)
        interruptible(lambda: check(lib.canopy_bridge_add(
            self._handle.pointer, *names, given, milliseconds(timeout))))

    def _try_flush(self, wait_ms: int, mark: ctypes.c_uint64, is_last: bool) -> bool:
        failures = ctypes.c_uint64()
        code = lib.canopy_flush(self._handle.pointer, ctypes.byref(mark), wait_ms,
                                ctypes.byref(failures))
        if code != Code.TIMED_OUT or failures.value or is_last:
            check(code)
        return not code

    def _inspect(self, what: bytes) -> dict[str, Any]:
        def ask() -> str:
            text = ctypes.c_void_p()
            check(lib.canopy_inspect(self._handle.pointer, what, 30_000, ctypes.byref(text)))
            return take_text(text)

        return json.loads(interruptible(ask))

    def _request(self, group: str, data: Data, headers: Headers | None, timeout: float,
                 options: dict[str, Any]) -> list[Reply]:
        name, payload, given = c_text(group), c_data(data), c_options(options, headers)
        batch = Handle(quick.canopy_events_free)
        interruptible(lambda: check(lib.canopy_request(
            self._handle.pointer, name, payload, len(payload), given, milliseconds(timeout),
            batch.place)))
        return [Reply(ctypes.string_at(data, size), code, text_at(peer),
                      dict(headers_at(first, count)) if count else {})
                for _, (_, _, _, data, size, first, count, _, _, _, code, peer) in events_in(batch)]

    def _job(self, start: Any, group: str, arguments: list[Any], options: dict[str, Any]) -> Job:
        return Job(self._handle, lambda place: start(
            self._handle.pointer, c_text(group), *arguments, c_options(options), place))

    def _send_files(self, group: str, paths: PathLike | Sequence[PathLike],
                    options: dict[str, Any]) -> Job:
        listed = [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)
        return self._job(lib.canopy_send_files, group, [c_texts(listed)], options)

    @staticmethod
    def _finish(job: Job, timeout: float | None = None, on_progress: OnProgress = None) -> Transfer:
        try:
            return job.wait(timeout, on_progress)
        finally:
            job.cancel()
