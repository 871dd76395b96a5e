"""A minimal JetStream client for benchmarks. It sends prepared bytes and only counts what comes
back, so that the server is what limits the rate."""

import json
import socket

MARKER = b"#"  # occurs once in each payload, and nowhere else


class JetStream:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.sendall(b'CONNECT {"verbose":false}\r\nSUB reply 1\r\n')
        self.request("STREAM.CREATE.s", {"name": "s", "subjects": ["s"], "storage": "file"})

    def request(self, subject: str, fields: dict[str, object]) -> None:
        body = json.dumps(fields)
        self.socket.sendall(f"PUB $JS.API.{subject} reply {len(body)}\r\n{body}\r\n".encode())
        answer = b""
        while b"}\r\n" not in answer.partition(b"MSG")[2]:
            answer += self.receive()
        if b'"error"' in answer:
            raise RuntimeError(answer.decode())

    def receive(self) -> bytes:
        data = self.socket.recv(1 << 18)
        if not data:
            raise RuntimeError("nats-server closed the connection")
        return data

    def publish(self, payloads: list[bytes], repeats: int) -> None:
        """Keeps up to four copies of the payloads in flight, and awaits every acknowledgement."""
        block = b"".join(b"PUB s reply %d\r\n%s\r\n" % (len(one), one) for one in payloads)
        pending = 0
        for left in reversed(range(repeats)):
            self.socket.sendall(block)
            pending += len(payloads)
            while pending > min(left, 3) * len(payloads):
                pending -= self.receive().count(b"{")

    def replay(self, count: int) -> None:
        self.request("CONSUMER.DURABLE.CREATE.s.c", {"stream_name": "s", "config": {
            "durable_name": "c", "deliver_subject": "out", "ack_policy": "none",
            "mem_storage": True}})
        self.socket.sendall(b"SUB out 2\r\n")
        while count > 0:
            count -= self.receive().count(MARKER)
