"""A client of a daemon's control socket. The field numbers are those of proto/control.proto.

`canopy publish` would need a process for each name.
"""

import itertools
import socket
import struct
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.bench.links.names.connection import Connection
from harness.bench.links.names.ledger import Ledger
from harness.bench.links.names.workload import subject

PREFIX = struct.Struct(">IBBH")  # see src/overlay/wire/frame.hpp
LENGTH_BYTES = 4
REQUEST_KIND = 0x80
NO_HEADERS = b"\1\0"  # see src/overlay/wire/content.hpp
ENTRY_SIZE = struct.Struct(">I")  # see src/overlay/wire/batch.hpp
NAMED_ENTRY = struct.Struct(">QH")  # see src/overlay/wire/named_batch.hpp
PROTOCOL_VERSION = 2
ID, HELLO, JOIN, PUBLISH_BATCH = 1, 2, 9, 26  # Request
MORE, FAILURE, JOINED, GAP, LOST, BATCH_OUTCOME, MESSAGE_BATCH = 2, 4, 12, 14, 15, 25, 26  # Answer
MESSAGE_BATCH_TAG = b"\xd2\1"
PROTOCOL = 1  # Hello
BATCH_COUNT, IS_NAMED = 4, 30  # MessageBatch
NAME, IS_PATTERN = 1, 80  # Join
GROUP, ACK, CHAIN, COUNT = 1, 2, 4, 50  # Publish
TEXT = 2  # Failure
ACK_ROOT = 1


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(fields: dict[int, int | bytes]) -> bytes:
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int)
                    else varint(number << 3 | 2) + varint(len(value)) + value
                    for number, value in fields.items())


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    if data[at] < 128:
        return data[at], at + 1
    high, end = read_varint(data, at + 1)
    return high << 7 | data[at] & 127, end


def decode(data: bytes) -> dict[int, Any]:
    """Only for messages without fixed-width fields."""
    fields: dict[int, Any] = {}
    at = 0
    while at < len(data):
        tag, at = read_varint(data, at)
        value, at = read_varint(data, at)
        fields[tag >> 3], at = (data[at:at + value], at + value) if tag & 7 else (value, at)
    return fields


def contents_of(batch: dict[int, Any], body: bytes) -> Iterator[bytes]:
    """Splits the body of a MessageBatch."""
    at = 0
    while at < len(body):
        size = len(body)
        if batch[BATCH_COUNT] > 1:
            size, at = ENTRY_SIZE.unpack_from(body, at)[0], at + ENTRY_SIZE.size
        name = NAMED_ENTRY.size + NAMED_ENTRY.unpack_from(body, at)[1] if IS_NAMED in batch else 0
        yield body[at + name:at + size]
        at += size


class NativeConnection(Connection):
    def __init__(self, host: int, path: Path, ledger: Ledger) -> None:
        connected = socket.socket(socket.AF_UNIX)
        connected.connect(str(path))
        super().__init__(host, connected, ledger)
        self.ids = itertools.count(1)
        self.unconfirmed: dict[int, tuple[int, int]] = {}  # number and name, by request
        self.refusals: Counter[int] = Counter()  # by name
        self.request(HELLO, {PROTOCOL: PROTOCOL_VERSION})

    def request(self, kind: int, fields: dict[int, int | bytes], body: bytes = b"") -> int:
        request = next(self.ids)
        header = encode({ID: request, kind: encode(fields)})
        length = PREFIX.size - LENGTH_BYTES + len(header) + len(body)
        self.output += PREFIX.pack(length, REQUEST_KIND, 0, len(header)) + header + body
        return request

    def subscribe(self, subjects: list[bytes]) -> None:
        for each in subjects:
            self.request(JOIN, {NAME: each, IS_PATTERN: self.ledger.row.pattern})
        self.unanswered += len(subjects)

    def publish(self, number: int, name: int, payload: bytes) -> None:
        # As with `publish --lines`, a name has one chain until a failure breaks it.
        chain = (self.refusals[name] << 32) + name + 1
        request = self.request(PUBLISH_BATCH, {GROUP: encode({NAME: subject(name)}), ACK: ACK_ROOT,
                                               CHAIN: chain, COUNT: 1}, NO_HEADERS + payload)
        self.unconfirmed[request] = number, name

    def parse(self, data: bytes, now: float) -> int:
        start = 0
        while (header := start + PREFIX.size) <= len(data):
            length, _, _, header_bytes = PREFIX.unpack_from(data, start)
            body, end = header + header_bytes, start + LENGTH_BYTES + length
            if end > len(data):
                break
            if body == end:
                self.on_answer(decode(data[header:body]), now)
            # Decoding the header of every single message would slow the client down.
            elif (data.find(MESSAGE_BATCH_TAG, header, body) >= 0
                  and (batch := decode(data[header:body]).get(MESSAGE_BATCH))):
                for content in contents_of(decode(batch), data[body:end]):
                    self.ledger.deliver(self.host, content[len(NO_HEADERS):], now)
            else:
                self.ledger.deliver(self.host, data[body + len(NO_HEADERS):end], now)
            start = end
        return start

    def on_answer(self, answer: dict[int, Any], now: float) -> None:
        outcome = decode(answer[BATCH_OUTCOME]) if BATCH_OUTCOME in answer else answer
        problem = FAILURE in outcome and decode(outcome[FAILURE]).get(TEXT, b"failed").decode()
        if answer.get(ID) in self.unconfirmed and not answer.get(MORE):
            number, name = self.unconfirmed.pop(answer[ID])
            if problem:
                self.refusals[name] += 1
                self.ledger.refuse(number, problem, now)
        elif problem:
            raise self.failure(problem)
        elif JOINED in answer:
            self.unanswered -= 1
        elif GAP in answer or LOST in answer:
            self.loss_reports += 1
