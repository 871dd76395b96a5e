"""Publishes several messages, and learns exactly whether they have all succeeded."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ._library import Data, Handle, Headers, check, is_success, quick
from ._publishing import flush_call, publish, publish_async
from ._waiting import Turn
from .errors import Closed, Code
from .options import PublishOptions

if TYPE_CHECKING:
    from typing_extensions import Unpack


class Batch:
    """Any thread or task may publish through it while its `with` or `async with` block runs.

    Leaving the block waits for the acknowledgements, and raises if and only if one of its messages
    has failed, or the timeout has passed. It is no transaction, so the others are still delivered.
    If the block itself raises, it does not wait, and later failures are only logged.
    """

    def __init__(self, node: Handle, timeout: float | None) -> None:
        """Use `Node.batch`."""
        self._node = node
        self._timeout = timeout
        self._handle: Handle | None = None

    def __enter__(self) -> Batch:
        if self._handle:
            raise RuntimeError("the batch has already been entered")
        handle = Handle(quick.canopy_node_free)
        check(quick.canopy_batch_open(self._node.pointer, handle.place))
        self._handle = handle
        return self

    def __exit__(self, *exception: object) -> None:
        handle, self._handle = self._publisher(), None
        if is_success(*exception):
            flush_call(handle, self._timeout).run()

    async def __aenter__(self) -> Batch:
        return self.__enter__()

    async def __aexit__(self, *exception: object) -> None:
        handle, self._handle = self._publisher(), None
        if is_success(*exception):
            await flush_call(handle, self._timeout).run_async()

    def publish(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                timeout: float | None = None, **options: Unpack[PublishOptions]) -> None:
        """Like `Node.publish`."""
        publish(self._publisher(), group, data, headers, timeout, options)

    def _publisher(self) -> Handle:
        if not (handle := self._handle):
            raise Closed("use a batch only inside its `with` block", Code.SHUTTING_DOWN)
        return handle


class AsyncBatch:
    """A `Batch` for `async with`, whose `publish` is a coroutine."""

    def __init__(self, batch: Batch, turn: Turn) -> None:
        """Use `AsyncNode.batch`."""
        self.batch = batch
        """The same batch with blocking calls, for threads."""
        self._turn = turn

    async def __aenter__(self) -> AsyncBatch:
        self.batch.__enter__()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.batch.__aexit__(*exception)

    async def publish(self, group: str, data: Data = b"", headers: Headers | None = None, *,
                      timeout: float | None = None, **options: Unpack[PublishOptions]) -> None:
        """Like `AsyncNode.publish`."""
        await publish_async(self.batch._publisher(), self._turn, group, data, headers, timeout,
                            options)
