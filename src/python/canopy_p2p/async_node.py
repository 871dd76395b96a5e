"""A peer for asyncio."""

from __future__ import annotations

import asyncio
import ctypes
import time
from collections.abc import Callable, Sequence
from typing import Any

from ._library import Data, Headers, c_text, lib
from ._waiting import Turn, on_thread
from .errors import Code, Error, Lost
from .job import Job, OnProgress, Transfer
from .message import Reply
from .node import Node, PathLike
from .subscription import Subscription

RETRY_S = 0.002


class AsyncNode:
    """Has the methods of `Node` as coroutines, with the same arguments.

        async with AsyncNode(join="host1:7400") as node:
            async for message in await node.subscribe("prices"):
                await node.publish("copies", message.data)

    Publishing, receiving and files need no thread. Each other call has one while it waits.
    """

    def __init__(self, **options: Any) -> None:
        """The node starts with `async with`, or with `open`."""
        self._options = options
        self._node: Node | None = None
        self._turn = Turn()

    @property
    def node(self) -> Node:
        """The same peer with blocking calls, and its `name` and `address`."""
        if not self._node:
            raise Error("the node has not been opened", Code.NOT_ACTIVE)
        return self._node

    async def __aenter__(self) -> AsyncNode:
        return await self.open()

    async def __aexit__(self, *exception: object) -> None:
        await on_thread(lambda: self.node.__exit__(*exception))

    async def open(self) -> AsyncNode:
        """Joins the cluster, and returns this object."""
        self._node = self._node or await on_thread(lambda: Node(**self._options))
        return self

    async def close(self, timeout: float | None = Node.CLOSE_TIMEOUT_S) -> None:
        """See `Node.close`."""
        await on_thread(lambda: self.node.close(timeout))

    async def status(self) -> dict[str, Any]:
        """See `Node.status`."""
        return await on_thread(self.node.status)

    async def doctor(self) -> dict[str, Any]:
        """See `Node.doctor`."""
        return await on_thread(self.node.doctor)

    async def create(self, group: str, **options: Any) -> None:
        """See `Node.create`."""
        await on_thread(lambda: self.node.create(group, **options))

    async def publish(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                      timeout: float | None = None, **options: Any) -> None:
        """See `Node.publish`. A cancelled call has published nothing."""
        end = None if timeout is None else time.monotonic() + timeout
        if self._turn.is_over():
            await self._turn.renew()
        while True:
            try:
                return self.node.publish(group, data, headers, timeout=0, **options)
            except Error as error:
                if error.code != Code.QUEUE_FULL or (end is not None and time.monotonic() >= end):
                    raise
            await asyncio.sleep(RETRY_S)

    async def flush(self, timeout: float | None = None) -> None:
        """See `Node.flush`. After a cancellation, the next flush reports the failures."""
        end = None if timeout is None else time.monotonic() + timeout
        mark = ctypes.c_uint64()
        while not self.node._try_flush(0, mark, end is not None and time.monotonic() >= end):
            await asyncio.sleep(RETRY_S)

    async def subscribe(self, group: str, *, on_loss: Callable[[Lost], object] | None = None,
                        **options: Any) -> Subscription:
        """See `Node.subscribe`. Use the subscription's methods that end in `_async`."""
        return await on_thread(lambda: self.node.subscribe(group, on_loss=on_loss, **options))

    async def request(self, group: str, data: Data = b"", headers: Headers | None = None,
                      **options: Any) -> Reply:
        """See `Node.request`."""
        return await on_thread(lambda: self.node.request(group, data, headers, **options))

    async def request_all(self, group: str, data: Data = b"", headers: Headers | None = None,
                          **options: Any) -> list[Reply]:
        """See `Node.request_all`."""
        return await on_thread(lambda: self.node.request_all(group, data, headers, **options))

    async def send_files(self, group: str, paths: PathLike | Sequence[PathLike], *,
                         timeout: float | None = None, on_progress: OnProgress = None,
                         **options: Any) -> Transfer:
        """See `Node.send_files`. Cancelling it ends the transfer."""
        job = self.node._send_files(group, paths, options)
        return await self._finish(job, timeout, on_progress)

    async def receive_files(self, group: str, into: PathLike, **options: Any) -> Job:
        """See `Node.receive_files`."""
        return self.node.receive_files(group, into, **options)

    async def activate_files(self, group: str, version: str = "", *, timeout: float | None = None,
                             **options: Any) -> Transfer:
        """See `Node.activate_files`."""
        job = self.node._job(lib.canopy_activate_files, group, [c_text(version)], options)
        return await self._finish(job, timeout)

    async def withdraw_files(self, group: str, transfer: str, **options: Any) -> Transfer:
        """See `Node.withdraw_files`."""
        return await on_thread(lambda: self.node.withdraw_files(group, transfer, **options))

    async def check_files(self, group: str, *, timeout: float | None = None,
                          **options: Any) -> dict[str, Any]:
        """See `Node.check_files`."""
        job = self.node._job(lib.canopy_check_files, group, [], options)
        return await self._finish(job, timeout)

    async def open_gateway(self, listen: str = "127.0.0.1:9324", **options: Any) -> str:
        """See `Node.open_gateway`."""
        return await on_thread(lambda: self.node.open_gateway(listen, **options))

    async def add_bridge(self, group: str, queue: str, **options: Any) -> None:
        """See `Node.add_bridge`."""
        await on_thread(lambda: self.node.add_bridge(group, queue, **options))

    @staticmethod
    async def _finish(job: Job, timeout: float | None, on_progress: OnProgress = None) -> Transfer:
        try:
            return await job.wait_async(timeout, on_progress)
        finally:
            job.cancel()
