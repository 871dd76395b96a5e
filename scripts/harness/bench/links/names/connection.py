"""A non-blocking client connection, and what it must offer in either protocol."""

import socket
from abc import ABC, abstractmethod
from contextlib import suppress

from harness.bench.links.names.ledger import Ledger
from harness.bench.links.rows import host_name
from harness.errors import Failure

READ_BYTES = 120 << 10


class Connection(ABC):
    """Requests collect in `output` until write(). Deliveries go to the ledger."""

    def __init__(self, host: int, connected: socket.socket, ledger: Ledger) -> None:
        self.host, self.socket, self.ledger = host, connected, ledger
        self.socket.setblocking(False)
        self.input = b""
        self.output = bytearray()
        self.unanswered = 0  # requests other than publishes
        self.loss_reports = 0

    @abstractmethod
    def subscribe(self, subjects: list[bytes]) -> None:
        """The subscriptions are active once `unanswered` is 0."""

    @abstractmethod
    def publish(self, number: int, name: int, payload: bytes) -> None:
        """Queues one message of the workload."""

    @abstractmethod
    def parse(self, data: bytes, now: float) -> int:
        """Handles the complete frames, and returns their size."""

    def failure(self, problem: str) -> Failure:
        return Failure(f"a client on {host_name(self.host)}: {problem}")

    def write(self) -> None:
        with suppress(BlockingIOError):
            del self.output[:self.socket.send(self.output)]

    def read(self, now: float) -> bool:
        """Returns whether more input is likely to be waiting."""
        if not (block := self.socket.recv(READ_BYTES)):
            raise self.failure("disconnected")
        data = self.input + block
        self.input = data[self.parse(data, now):]
        return len(block) == READ_BYTES
