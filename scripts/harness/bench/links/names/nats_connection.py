"""A NATS client, of a daemon or of a nats-server."""

import json
import socket
from urllib.parse import urlsplit

from harness.bench.links.names.connection import Connection
from harness.bench.links.names.ledger import Ledger
from harness.bench.links.names.workload import subject
from harness.bench.links.network import on_host
from harness.clients.nats import TIMEOUT_S, USUAL_OPTIONS

PROBE = b"probe"


class NatsConnection(Connection):
    def __init__(self, host: int, url: str, ledger: Ledger) -> None:
        parts = urlsplit(url)
        with on_host(host):
            connected = socket.create_connection((parts.hostname, parts.port or 0), TIMEOUT_S)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # The kernel would otherwise hide megabytes of backlog from the publisher.
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 128 << 10)
        super().__init__(host, connected, ledger)
        self.probed_by: set[int] = set()
        self.output += b"CONNECT %b\r\n" % json.dumps(USUAL_OPTIONS).encode()
        self.write()

    def subscribe(self, subjects: list[bytes]) -> None:
        for each in subjects:
            self.output += b"SUB %b %b\r\n" % (each, each)
        self.output += b"PING\r\n"
        self.unanswered += 1

    def publish(self, number: int, name: int, payload: bytes) -> None:
        self.output += b"PUB %b %d\r\n%b\r\n" % (subject(name), len(payload), payload)

    def probe(self) -> None:
        self.output += b"PUB %b 3\r\n%03d\r\n" % (PROBE, self.host)

    def parse(self, data: bytes, now: float) -> int:
        start = 0
        while (end := data.find(b"\r\n", start)) >= 0:
            words = data[start:end].split(b" ")
            if words[0] in (b"MSG", b"HMSG"):
                body = end + 2 + (int(words[-2]) if words[0] == b"HMSG" else 0)
                end += 2 + int(words[-1])
                if end + 2 > len(data):
                    break
                if words[1] == PROBE:
                    self.probed_by.add(int(data[body:end]))
                else:
                    self.ledger.deliver(self.host, data[body:end], now)
            elif words[0] == b"PING":
                self.output += b"PONG\r\n"
            elif words[0] == b"PONG":
                self.unanswered -= 1
            elif words[0] == b"-ERR":
                raise self.failure(data[start:end].decode(errors="replace"))
            start = end + 2
        return start
