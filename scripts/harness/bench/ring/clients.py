"""Many NATS clients in one thread, so that they leave the cores to the daemons."""

import json
import selectors
import socket
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from urllib.parse import urlsplit

from harness.bench.links.network import on_host
from harness.bench.links.systems import NATS_PORT
from harness.clients.nats import TIMEOUT_S, USUAL_OPTIONS, pub
from harness.command import say

LOCAL_URL = f"nats://127.0.0.1:{NATS_PORT}"
POLL_S = 0.1


class Client:
    """Answers every request with the number of its host."""

    def __init__(self, host: int, url: str, selector: selectors.BaseSelector) -> None:
        self.host, self.selector = host, selector
        self.input = b""
        self.output = bytearray()
        self.unanswered_pings = 0
        self.problem = ""  # why the connection has ended
        self.payloads: dict[str, set[bytes]] = defaultdict(set)  # by subject
        self.on_message: Callable[[str, bytes], None] = (
            lambda subject, payload: self.payloads[subject].add(payload))
        parts = urlsplit(url)
        with on_host(host):
            self.socket = socket.create_connection((parts.hostname, parts.port or 0), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        selector.register(self.socket, selectors.EVENT_READ, self)
        self.flush(["CONNECT " + json.dumps(USUAL_OPTIONS)])

    def is_ready(self) -> bool:
        return not self.problem and not self.unanswered_pings

    def is_waiting(self) -> bool:
        return not self.problem and self.unanswered_pings > 0

    def close(self, problem: str = "closed by the benchmark") -> None:
        if not self.problem:
            self.problem = problem
            self.selector.unregister(self.socket)
            self.socket.close()

    def flush(self, commands: Iterable[str]) -> None:
        self.unanswered_pings += 1
        self.send("\r\n".join([*commands, "PING"]).encode())

    def send(self, command: bytes) -> None:
        self.output += command + b"\r\n"
        self.serve(selectors.EVENT_WRITE)

    def serve(self, events: int) -> None:
        try:
            if events & selectors.EVENT_WRITE and not self.problem:
                self.write()
            if events & selectors.EVENT_READ and not self.problem:
                self.read()
        except OSError as error:
            self.close(str(error))

    def write(self) -> None:
        try:
            del self.output[:self.socket.send(self.output)]
        except BlockingIOError:
            pass
        events = selectors.EVENT_READ | (selectors.EVENT_WRITE if self.output else 0)
        self.selector.modify(self.socket, events, self)

    def read(self) -> None:
        if not (block := self.socket.recv(1 << 16)):
            return self.close("disconnected")
        self.input += block
        while b"\r\n" in self.input:
            line, rest = self.input.split(b"\r\n", 1)
            verb, *words = line.decode(errors="replace").split(" ")
            if verb in ("MSG", "HMSG"):
                size = int(words.pop())
                if len(rest) < size + 2:
                    return
                head = int(words.pop()) if verb == "HMSG" else 0
                self.on_message(words[0], rest[head:size])
                rest = rest[size + 2:]
                if words[2:]:
                    self.send(pub(words[2], b"%d" % self.host))
            elif verb == "PING":
                self.send(b"PONG")
            elif verb == "PONG":
                self.unanswered_pings -= 1
            elif verb == "-ERR":
                self.close(" ".join(words))
            self.input = rest


class Clients:
    """One client on each host of `urls`. contextlib.closing() disconnects them."""

    def __init__(self, urls: Mapping[int, str], timeout_s: float) -> None:
        self.selector = selectors.DefaultSelector()
        self.by_host = {host: Client(host, url, self.selector) for host, url in urls.items()}
        self.await_flushes(timeout_s, "connecting")

    def close(self) -> None:
        for client in self.by_host.values():
            client.close()
        self.selector.close()

    def serve_until(self, is_done: Callable[[], bool], timeout_s: float) -> float:
        """Returns the seconds until the condition held or the time was up."""
        start = time.monotonic()
        while not is_done() and (left_s := start + timeout_s - time.monotonic()) > 0:
            for key, events in self.selector.select(min(POLL_S, left_s)):
                key.data.serve(events)
        return time.monotonic() - start

    def serve_for(self, seconds: float, reason: str) -> None:
        say(f"{reason}, {seconds:.3g} s")
        self.serve_until(lambda: False, seconds)

    def await_flushes(self, timeout_s: float, activity: str) -> None:
        def none_is_waiting() -> bool:
            waiting = sum(client.is_waiting() for client in self.by_host.values())
            say(f"{waiting} of {len(self.by_host)} clients are still {activity}")
            return not waiting

        self.serve_until(none_is_waiting, timeout_s)

    def subscribe(self, subjects_of: Callable[[int], Iterable[str]], timeout_s: float) -> float:
        """Returns the seconds until all clients have flushed or failed, or the time was up.

        A subject may be followed by a space and a queue group.
        """
        start = time.monotonic()
        for host, client in self.by_host.items():
            client.flush(f"SUB {subject} {sid}" for sid, subject in enumerate(subjects_of(host)))
        self.await_flushes(timeout_s, "subscribing")
        return time.monotonic() - start

    def ready(self) -> list[Client]:
        return [client for client in self.by_host.values() if client.is_ready()]

    def problems(self) -> list[str]:
        """One for each client whose connection has ended."""
        return [client.problem for client in self.by_host.values() if client.problem]


def local_clients(hosts: Iterable[int], timeout_s: float) -> Clients:
    return Clients(dict.fromkeys(hosts, LOCAL_URL), timeout_s)
