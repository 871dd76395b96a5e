"""A NATS client that shows the protocol's lines as they are."""

import json
import socket
import ssl
from typing import Any, NamedTuple
from urllib.parse import urlsplit

TIMEOUT_S = 30
USUAL_OPTIONS = {"verbose": False, "pedantic": False, "headers": True, "no_responders": True,
                 "protocol": 1}


class Message(NamedTuple):
    subject: str
    sid: str
    payload: bytes
    reply: str = ""
    headers: bytes = b""


# A line is a string without its end. The empty string means that the server has closed.
Event = Message | str


class RawNats:
    """Has read the server's INFO, and has sent nothing. contextlib.closing() disconnects it."""

    def __init__(self, url: str, tls: ssl.SSLContext | None = None) -> None:
        parts = urlsplit(url)
        self.socket = socket.create_connection((parts.hostname, parts.port or 0), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.info = json.loads(self.input.readline().removeprefix(b"INFO "))
        if tls:
            self.input.close()
            self.socket = tls.wrap_socket(self.socket, server_hostname=parts.hostname)
            self.input = self.socket.makefile("rb")

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send(self, *commands: str | bytes) -> None:
        self.socket.sendall(b"".join((each.encode() if isinstance(each, str) else each) + b"\r\n"
                                     for each in commands))

    def connect(self, **options: Any) -> list[Event]:
        return self.flush("CONNECT " + json.dumps(USUAL_OPTIONS | options))

    def next(self, skip_info: bool = True) -> Event:
        line = self.input.readline().decode(errors="replace").rstrip()
        verb, *words = line.split(" ")
        if verb == "INFO":
            self.info = json.loads(line.removeprefix(verb))
            return self.next() if skip_info else verb
        if verb not in ("MSG", "HMSG"):
            return line
        body = self.input.read(int(words.pop()) + 2)[:-2]
        head = int(words.pop()) if verb == "HMSG" else 0
        return Message(words[0], words[1], body[head:], "".join(words[2:]), body[:head])

    def flush(self, *commands: str | bytes) -> list[Event]:
        """Sends the commands and a PING. Returns what precedes the PONG, or the end too."""
        self.send(*commands, "PING")
        events: list[Event] = []
        while "" not in events[-1:] and (event := self.next()) != "PONG":
            events.append(event)
        return events


def pub(subject: str, payload: bytes = b"", reply: str = "", headers: bytes = b"") -> bytes:
    sizes = f"{len(headers)} {len(headers + payload)}" if headers else len(payload)
    line = f"{'HPUB' if headers else 'PUB'} {subject} {reply + ' ' if reply else ''}{sizes}\r\n"
    return line.encode() + headers + payload
