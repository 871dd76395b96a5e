"""A client or peer for asyncio."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from ._library import Data, Headers, c_text, is_success, lib
from ._publishing import flush_call, publish_async
from ._waiting import Turn
from ._workers import current_worker
from .batch import AsyncBatch
from .errors import Code, Error, Lost
from .job import Job, OnProgress, Transfer
from .message import Receipt, Reply
from .node import HASTY_CLOSE_S, Node, _closing
from .options import (ActivateFilesOptions, BridgeOptions, CheckFilesOptions, CreateOptions,
                      GatewayOptions, GroupOptions, NodeOptions, PathLike, PublishOptions,
                      ReceiveFilesOptions, RemoveBridgeOptions, RequestOptions, SendFilesOptions,
                      SubscribeOptions)
from .subscription import Leaving, OnSync, Subscription, subscriptions_of
from .watch import OnChange, Watch

if TYPE_CHECKING:
    from typing_extensions import Unpack


class AsyncNode:
    """Has the methods of `Node` as coroutines, with the same arguments.

        async with AsyncNode(server="https://host1:7480", server_token_file="app.token") as node:
            async for message in await node.subscribe("prices"):
                await node.publish("copies", message.data)

    Cancelling `open`, `subscribe`, a request or a transfer undoes it. Other calls may still take
    effect.
    """

    def __init__(self, *, timeout: float | None = 30, **options: Unpack[NodeOptions]) -> None:
        """The node starts with `async with`, or with `open`."""
        self._options = options
        self._node: Node | None = None
        self._timeout = timeout
        self._lock: tuple[asyncio.AbstractEventLoop, asyncio.Lock] | None = None
        self._turn = Turn()

    @property
    def node(self) -> Node:
        """The same node with blocking calls, and its `name` and `address`."""
        if not self._node:
            raise Error("the node has not been opened", Code.NOT_ACTIVE)
        return self._node

    async def __aenter__(self) -> AsyncNode:
        return await self.open()

    async def __aexit__(self, *exception: object) -> None:
        try:
            if not exception[0]:
                await Leaving(subscriptions_of(self.node._handle), current_worker()).run_async()
        finally:
            await self._close_after(*exception)

    async def _close_after(self, *exception: object) -> None:
        if is_success(*exception):
            return await self.close()
        with _closing(self.node._handle, "while closing"):
            await self.close(HASTY_CLOSE_S)

    async def open(self) -> AsyncNode:
        """Starts the node unless it is open, however many tasks ask, and returns this object."""
        async with self._changing():
            if not self._node or self._node._handle.is_closed:
                call = Node.__new__(Node)._open(self._timeout, self._options)
                self._node = await call.run_async()
        return self

    async def close(self, timeout: float | None = Node.CLOSE_TIMEOUT_S) -> None:
        """See `Node.close`."""
        async with self._changing():
            node = self.node
            with _closing(node._handle):
                node._handle.is_closed = True  # the call goes on if it is cancelled
                await node._close(timeout).run_async()

    async def status(self) -> dict[str, Any]:
        """See `Node.status`."""
        return await self.node._inspect(b"status").run_async()

    async def doctor(self) -> dict[str, Any]:
        """See `Node.doctor`."""
        return await self.node._inspect(b"doctor").run_async()

    async def create(self, group: str, *, timeout: float | None = 30,
                     **options: Unpack[CreateOptions]) -> None:
        """See `Node.create`."""
        await self.node._create(group, timeout, options).run_async()

    async def publish(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                      timeout: float | None = None, **options: Unpack[PublishOptions]) -> None:
        """See `Node.publish`. A cancelled call has published nothing."""
        await publish_async(self.node._handle, self._turn, group, data, headers, timeout, options)

    def batch(self, timeout: float | None = None) -> AsyncBatch:
        """See `Node.batch`. Use it with `async with`."""
        return AsyncBatch(self.node.batch(timeout), self._turn)

    async def publish_confirmed(self, group: str, data: Data = b"", headers: Headers | None = None,
                                *, timeout: float | None = None,
                                **options: Unpack[PublishOptions]) -> Receipt:
        """See `Node.publish_confirmed`."""
        call = self.node._publish_confirmed(group, data, headers, timeout, options)
        return await call.run_async()

    async def flush(self, timeout: float | None = None) -> None:
        """See `Node.flush`."""
        await flush_call(self.node._handle, timeout).run_async()

    def take_failures(self) -> Error | None:
        """See `Node.take_failures`."""
        return self.node.take_failures()

    async def subscribe(self, group: str, *, on_loss: Callable[[Lost], object] | None = None,
                        on_sync: OnSync = None, timeout: float | None = 30,
                        **options: Unpack[SubscribeOptions]) -> Subscription:
        """See `Node.subscribe`. Use the subscription's methods that end in `_async`."""
        subscription = Subscription(self.node._handle, group, options, on_loss, on_sync, timeout)
        await subscription._join.run_async()
        return subscription

    async def watch(self, group: str, filter: str = ">", *, on_change: OnChange = None,
                    token: str | None = None, token_file: PathLike | None = None,
                    timeout: float | None = 30) -> Watch:
        """See `Node.watch`. `on_change` is a plain function, and runs in the event loop."""
        in_loop = on_change and functools.partial(asyncio.get_running_loop().call_soon_threadsafe,
                                                  on_change)
        options = {"filter": filter, "token": token, "token_file": token_file}
        watch = Watch(self.node._handle, group, options, in_loop, timeout)
        await watch._changes._join.run_async()
        try:
            await asyncio.to_thread(watch._load, timeout)
        except asyncio.CancelledError:
            watch.close()
            raise
        return watch

    async def request(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                      timeout: float = 10, **options: Unpack[RequestOptions]) -> Reply:
        """See `Node.request`."""
        return (await self.node._request(group, data, headers, timeout, options).run_async())[0]

    async def request_all(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                          timeout: float = 10, **options: Unpack[RequestOptions]) -> list[Reply]:
        """See `Node.request_all`."""
        call = self.node._request(group, data, headers, timeout, {"all": True, **options})
        return await call.run_async()

    async def send_files(self, group: str, paths: PathLike | Sequence[PathLike], *,
                         timeout: float | None = None, on_progress: OnProgress = None,
                         **options: Unpack[SendFilesOptions]) -> Transfer:
        """See `Node.send_files`. Cancelling it ends the transfer."""
        job = self.node._send_files(group, paths, options)
        return await self._finish(job, timeout, on_progress)

    async def receive_files(self, group: str, into: PathLike,
                            **options: Unpack[ReceiveFilesOptions]) -> Job:
        """See `Node.receive_files`."""
        return self.node.receive_files(group, into, **options)

    async def activate_files(self, group: str, version: str = "", *, timeout: float | None = None,
                             **options: Unpack[ActivateFilesOptions]) -> Transfer:
        """See `Node.activate_files`."""
        job = self.node._job(lib.canopy_activate_files, group, [c_text(version)], options)
        return await self._finish(job, timeout)

    async def withdraw_files(self, group: str, transfer: str,
                             **options: Unpack[GroupOptions]) -> Transfer:
        """See `Node.withdraw_files`."""
        job = self.node._job(lib.canopy_withdraw_files, group, [c_text(transfer)], options)
        return await self._finish(job, None)

    async def check_files(self, group: str, *, timeout: float | None = None,
                          **options: Unpack[CheckFilesOptions]) -> dict[str, Any]:
        """See `Node.check_files`."""
        job = self.node._job(lib.canopy_check_files, group, [], options)
        return await self._finish(job, timeout)

    async def open_gateway(self, listen: str = "127.0.0.1:9324",
                           **options: Unpack[GatewayOptions]) -> str:
        """See `Node.open_gateway`."""
        return await self.node._open_gateway(listen, options).run_async()

    async def add_bridge(self, group: str, queue: str, *, timeout: float | None = 30,
                         **options: Unpack[BridgeOptions]) -> None:
        """See `Node.add_bridge`."""
        start = lib.canopy_start_bridge_add
        await self.node._change_bridge(start, group, queue, timeout, options).run_async()

    async def remove_bridge(self, group: str, queue: str, *, timeout: float | None = 30,
                            **options: Unpack[RemoveBridgeOptions]) -> None:
        """See `Node.remove_bridge`."""
        start = lib.canopy_start_bridge_remove
        await self.node._change_bridge(start, group, queue, timeout, options).run_async()

    async def bridges(self, timeout: float | None = 30) -> list[dict[str, Any]]:
        """See `Node.bridges`."""
        return await self.node._bridges(timeout).run_async()

    def _changing(self) -> asyncio.Lock:
        """Opening and closing take turns. The node may be opened again in another loop."""
        if not self._lock or self._lock[0] is not asyncio.get_running_loop():
            self._lock = asyncio.get_running_loop(), asyncio.Lock()
        return self._lock[1]

    @staticmethod
    async def _finish(job: Job, timeout: float | None, on_progress: OnProgress = None) -> Transfer:
        try:
            return await job.wait_async(timeout, on_progress)
        finally:
            job.cancel()
