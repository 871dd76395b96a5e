"""A client or peer with blocking calls."""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import functools
import json
import os
import sys
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ._call import Call, no_result, text_call
from ._library import (Data, Handle, Headers, c_data, c_options, c_text, c_texts, check, failure,
                       is_success, lib, log, milliseconds, quick)
from ._publishing import flush_call, publish
from ._workers import current_worker
from .batch import Batch
from .errors import Code, Error, InvalidArgument, Lost
from .job import Job, OnProgress, Transfer
from .message import Receipt, Reply, events_in, headers_at, text_at
from .options import (ActivateFilesOptions, BridgeOptions, CheckFilesOptions, CreateOptions,
                      GatewayOptions, GroupOptions, NodeOptions, PathLike, PublishOptions,
                      ReceiveFilesOptions, RemoveBridgeOptions, RequestOptions, SendFilesOptions,
                      SubscribeOptions)
from .subscription import Leaving, OnSync, Subscription, subscriptions_of
from .watch import OnChange, Watch

if TYPE_CHECKING:
    from typing_extensions import Unpack

# After an exception or at exit, a node gets less time to flush.
HASTY_CLOSE_S = 2
# Python exits with the same status if it cannot flush its standard output.
FLUSH_FAILED_STATUS = 120

_open_nodes: weakref.WeakSet[Handle] = weakref.WeakSet()


@contextlib.contextmanager
def _closing(handle: Handle, log_as: str = "") -> Iterator[None]:
    """Closing twice is no error. With `log_as`, errors are logged instead of raised."""
    try:
        yield
    except Error as error:
        handle.is_closed = True
        # Publishes can fail with the same code, when a daemon stops.
        if error.code == Code.SHUTTING_DOWN and "publish" not in str(error):
            return
        if not log_as:
            raise
        log.error("%s: %s", log_as, error)
    handle.is_closed = True


@atexit.register
def _close_all() -> bool:
    """Returns whether all publishes have succeeded."""
    succeeded = True
    for handle in list(_open_nodes):
        with _closing(handle, "at exit"):
            code = lib.canopy_close(handle.pointer, milliseconds(Node.CLOSE_TIMEOUT_S))
            was_open = not (handle.is_closed or handle.is_inherited)
            if code and was_open:
                quick.canopy_fail_at_exit(FLUSH_FAILED_STATUS)
                succeeded = False
            check(code)
    return succeeded


def _close_after_other_threads() -> None:
    own = threading.current_thread(), threading.main_thread()
    for thread in threading.enumerate():
        if not thread.daemon and thread not in own:
            thread.join()
    if not _close_all():
        sys.stdout.flush()
        os._exit(FLUSH_FAILED_STATUS)


@functools.lru_cache(1)
def _close_when_child_exits(_process: int) -> None:
    """A process of `multiprocessing` skips `atexit`. Its finalizers run before it has waited for
    its threads, which may still use a node."""
    if (module := sys.modules.get("multiprocessing")) and module.parent_process():
        closer = threading.Thread(target=_close_after_other_threads, daemon=False)
        module.util.Finalize(None, closer.start, exitpriority=-10)


class Node:
    """A client of a daemon, or a peer. It is thread-safe, and a context manager that closes it."""

    CLOSE_TIMEOUT_S = 10

    name: str
    address: str
    """HOST:PORT, which other peers can `join`. A client has none."""

    def __init__(self, *, timeout: float | None = 30, **options: Unpack[NodeOptions]) -> None:
        """Connects to a daemon with `server` or `control`, and otherwise starts a peer.

        A client also takes the keys of `ClientOptions`, such as `server_token` and `name`.
        A peer takes the options of `canopyd`, such as `join`, `listen` and `secret_file`. By
        default it makes up its name, and accepts connections from other hosts only if it joins one.
        """
        self._open(timeout, options).run()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, kind: object, *details: object) -> None:
        if not kind:
            Leaving(subscriptions_of(self._handle), current_worker()).run()
        if is_success(kind, *details):
            return self.close()
        with _closing(self._handle, "while closing"):  # an error would hide the first one
            self.close(HASTY_CLOSE_S)

    def close(self, timeout: float | None = CLOSE_TIMEOUT_S) -> None:
        """Flushes, ends all subscriptions and jobs and the gateway, and leaves the cluster.

        It confirms no job, and raises like `flush`. The node is closed in any case.
        """
        # A __del__ may call this after _close_all, when the module's globals are gone.
        if not self._handle.is_closed:
            with _closing(self._handle):
                self._close(timeout).run()

    def status(self) -> dict[str, Any]:
        """The name, addresses, neighbours and counters of the peer, or of a client's daemon."""
        return self._inspect(b"status").run()

    def doctor(self) -> dict[str, Any]:
        """Checks the connections to other peers, like `canopy doctor --json`."""
        return self._inspect(b"doctor").run()

    def create(self, group: str, *, timeout: float | None = 30,
               **options: Unpack[CreateOptions]) -> None:
        """Creates a group unless it exists, like `canopy create`: `mode`, `allow_publish`, ..."""
        self._create(group, timeout, options).run()

    def publish(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                timeout: float | None = None, **options: Unpack[PublishOptions]) -> None:
        """Queues a message, and waits only while too many are unacknowledged.

        `flush` and `close` report failures. A group that does not exist is one, unless
        `allow_empty=True`. Further options are `key`, `id`, `ack`, `require_storage`, `remove`,
        `if_position` and `token`.
        """
        publish(self._handle, group, data, headers, timeout, options)

    def batch(self, timeout: float | None = None) -> Batch:
        """Returns a publisher for a `with` block, whose end waits up to `timeout` for it."""
        return Batch(self._handle, timeout)

    def publish_confirmed(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                          timeout: float | None = None,
                          **options: Unpack[PublishOptions]) -> Receipt:
        """Publishes a message, and waits for its own result, which `flush` does not report."""
        return self._publish_confirmed(group, data, headers, timeout, options).run()

    def flush(self, timeout: float | None = None) -> None:
        """Waits until the earlier messages of `publish` are acknowledged, whoever has sent them.

        Once one has failed, every flush raises until `take_failures` is called.
        """
        flush_call(self._handle, timeout).run()

    def take_failures(self) -> Error | None:
        """Returns what `flush` would raise for the publishes that have failed, and forgets them."""
        count = ctypes.c_uint64()
        code = quick.canopy_take_failures(self._handle.pointer, ctypes.byref(count))
        if count:
            return failure(code)
        check(code)
        return None

    def subscribe(self, group: str, *, on_loss: Callable[[Lost], object] | None = None,
                  on_sync: OnSync = None, timeout: float | None = 30,
                  **options: Unpack[SubscribeOptions]) -> Subscription:
        """Returns once whatever is published from then on will arrive.

        The options are those of `canopy join`, such as `pattern`, `queue_group`, `last`, `from_`
        and `consumer`. With `requests=N`, it takes up to N requests at a time.
        `on_sync` gets the new `Subscription.state` whenever that changes.
        """
        subscription = Subscription(self._handle, group, options, on_loss, on_sync, timeout)
        subscription._join.run()
        return subscription

    def watch(self, group: str, filter: str = ">", *, on_change: OnChange = None,
              token: str | None = None, token_file: PathLike | None = None,
              timeout: float | None = 30) -> Watch:
        """Returns the last payload of each name in a group with `keep_last`, once it has them all.

        The mapping then stays current. Its thread calls `on_change(name, data)` for each change,
        and `data` is None if the name has been removed. The mapping may already have later changes.
        """
        options = {"filter": filter, "token": token, "token_file": token_file}
        watch = Watch(self._handle, group, options, on_change, timeout)
        watch._changes._join.run()
        watch._load(timeout)
        return watch

    def request(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                timeout: float = 10, **options: Unpack[RequestOptions]) -> Reply:
        """Asks one member that has subscribed with `requests`, and returns its reply."""
        return self._request(group, data, headers, timeout, options).run()[0]

    def request_all(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                    timeout: float = 10, **options: Unpack[RequestOptions]) -> list[Reply]:
        """Asks every member, and returns the replies that come in time, or the first `replies`."""
        return self._request(group, data, headers, timeout, {"all": True, **options}).run()

    def send_files(self, group: str, paths: PathLike | Sequence[PathLike], *,
                   timeout: float | None = None, on_progress: OnProgress = None,
                   **options: Unpack[SendFilesOptions]) -> Transfer:
        """Returns when every receiver has the files, like `canopy file send`.

        Options include `require`, `replace` and `exclude`. An error's `result` says who lacks them.
        """
        return self._finish(self._send_files(group, paths, options), timeout, on_progress)

    def receive_files(self, group: str, into: PathLike,
                      **options: Unpack[ReceiveFilesOptions]) -> Job:
        """Starts to install the group's transfers, like `canopy file receive`."""
        return self._job(lib.canopy_receive_files, group, [c_text(into)], options)

    def activate_files(self, group: str, version: str = "", *, timeout: float | None = None,
                       **options: Unpack[ActivateFilesOptions]) -> Transfer:
        """Returns all receivers to a version that they keep, by default the one before."""
        job = self._job(lib.canopy_activate_files, group, [c_text(version)], options)
        return self._finish(job, timeout)

    def withdraw_files(self, group: str, transfer: str,
                       **options: Unpack[GroupOptions]) -> Transfer:
        """Stops receivers from fetching or repairing the transfer with this id or name."""
        job = self._job(lib.canopy_withdraw_files, group, [c_text(transfer)], options)
        return self._finish(job)

    def check_files(self, group: str, *, timeout: float | None = None,
                    **options: Unpack[CheckFilesOptions]) -> dict[str, Any]:
        """Asks the receivers what they have, like `canopy file status --json`."""
        return self._finish(self._job(lib.canopy_check_files, group, [], options), timeout)

    def open_gateway(self, listen: str = "127.0.0.1:9324",
                     **options: Unpack[GatewayOptions]) -> str:
        """Serves the Amazon SQS and SNS APIs until the node is closed, and returns the URL.

        The options are those of `canopyd`, such as `queue`, `credentials` and `allow_anonymous`.
        Queues survive a restart if the node has `data`.
        """
        return self._open_gateway(listen, options).run()

    def add_bridge(self, group: str, queue: str, *, timeout: float | None = 30,
                   **options: Unpack[BridgeOptions]) -> None:
        """Feeds a queue of this node's gateway from a group. Adding it again changes nothing.

        With `to_group=True`, the queue feeds the group instead.
        """
        self._change_bridge(lib.canopy_start_bridge_add, group, queue, timeout, options).run()

    def remove_bridge(self, group: str, queue: str, *, timeout: float | None = 30,
                      **options: Unpack[RemoveBridgeOptions]) -> None:
        """Stores the bridge's backlog, and removes it. With `force=True`, storing may fail."""
        self._change_bridge(lib.canopy_start_bridge_remove, group, queue, timeout, options).run()

    def bridges(self, timeout: float | None = 30) -> list[dict[str, Any]]:
        """The bridges of this node's gateway, with `lost` and the rest of `canopy bridge list`."""
        return self._bridges(timeout).run()

    def _open(self, timeout: float | None, options: Mapping[str, Any]) -> Call[Node]:
        def opened() -> Node:
            _open_nodes.add(self._handle)
            _close_when_child_exits(os.getpid())
            own = self._inspect(b"self").run()
            self.name, self.address = own["name"], next(iter(own["addresses"]), "")
            return self

        is_client = bool(options.get("server") or options.get("control"))
        if not (is_client or options.get("join") or options.get("listen")):
            if "server" in options or "control" in options:  # it would silently start a lone peer
                raise InvalidArgument("give at least one server, or control", Code.INVALID)
        self._handle = Handle(functools.partial(lib.canopy_node_free_checked, FLUSH_FAILED_STATUS))
        return Call(opened, lib.canopy_start_open, c_options(options), milliseconds(timeout),
                    self._handle.place)

    def _close(self, timeout: float | None) -> Call[None]:
        return Call(no_result, quick.canopy_start_close, self._handle.pointer,
                    milliseconds(timeout))

    def _create(self, group: str, timeout: float | None, options: Mapping[str, Any]) -> Call[None]:
        return Call(no_result, quick.canopy_start_create, self._handle.pointer, c_text(group),
                    c_options(options), milliseconds(timeout))

    def _publish_confirmed(self, group: str, data: Data, headers: Headers | None,
                           timeout: float | None, options: Mapping[str, Any]) -> Call[Receipt]:
        payload = c_data(data)
        return text_call(lambda text: Receipt._make(map(json.loads(text).get, Receipt._fields)),
                         quick.canopy_start_publish_confirmed, self._handle.pointer, c_text(group),
                         payload, len(payload), c_options(options, headers), milliseconds(timeout))

    def _inspect(self, what: bytes) -> Call[dict[str, Any]]:
        return text_call(json.loads, quick.canopy_start_inspect, self._handle.pointer, what, 30_000)

    def _request(self, group: str, data: Data, headers: Headers | None, timeout: float,
                 options: Mapping[str, Any]) -> Call[list[Reply]]:
        def replies() -> list[Reply]:
            return [Reply(ctypes.string_at(data, size), code, text_at(peer),
                          dict(headers_at(first, count)) if count else {})
                    for _, (_, _, _, data, size, first, count, *_, code, peer, _)
                    in events_in(batch)]

        payload, batch = c_data(data), Handle(quick.canopy_events_free)
        return Call(replies, quick.canopy_start_request, self._handle.pointer, c_text(group),
                    payload, len(payload), c_options(options, headers), milliseconds(timeout),
                    batch.place)

    def _open_gateway(self, listen: str, options: Mapping[str, Any]) -> Call[str]:
        return text_call(str, lib.canopy_start_gateway_open, self._handle.pointer,
                         c_options({"gateway": listen, **options}))

    def _change_bridge(self, start: Any, group: str, queue: str, timeout: float | None,
                       options: Mapping[str, Any]) -> Call[None]:
        return Call(no_result, start, self._handle.pointer, c_text(group), c_text(queue),
                    c_options(options), milliseconds(timeout))

    def _bridges(self, timeout: float | None) -> Call[list[dict[str, Any]]]:
        return text_call(lambda text: json.loads(text)["bridges"], lib.canopy_start_bridge_list,
                         self._handle.pointer, milliseconds(timeout))

    def _job(self, start: Any, group: str, arguments: list[Any], options: Mapping[str, Any]) -> Job:
        return Job(self._handle, lambda place: start(
            self._handle.pointer, c_text(group), *arguments, c_options(options), place))

    def _send_files(self, group: str, paths: PathLike | Sequence[PathLike],
                    options: Mapping[str, Any]) -> Job:
        listed = [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)
        return self._job(lib.canopy_send_files, group, [c_texts(listed)], options)

    @staticmethod
    def _finish(job: Job, timeout: float | None = None, on_progress: OnProgress = None) -> Transfer:
        try:
            return job.wait(timeout, on_progress)
        finally:
            job.cancel()
