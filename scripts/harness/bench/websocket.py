"""WebSocket fan-out beside nats-server, and the memory of idle event streams.

One WebSocket publishes 100-byte messages in bursts. A burst ends when every subscriber has read its
last message. Subscribers read all bytes, but do not parse them. In the system own-names, each of
Canopy's subscriptions has a different name.
"""

import re
import selectors
import socket
import time
import urllib.request
from argparse import ArgumentParser
from collections.abc import Callable
from contextlib import closing

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.cluster.nats import Nats
from harness.cluster.ring import Ring
from harness.command import COUNT
from harness.errors import Failure

TIMEOUT_S = 60
BURST_MESSAGES = 20_000
PAYLOAD_BYTES = 100
SUBSCRIBERS = {"fan-out": 50, "publish": 1}
SYSTEMS = {"fan-out": ["nats", "canopy", "own-names"], "publish": ["nats", "canopy"]}
NATS_WEBSOCKET = 'websocket { host: "127.0.0.1", port: -1, no_tls: true }'
UPGRADE = ("Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
           "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n")


def exchange(client: socket.socket, request: bytes, expected: bytes) -> None:
    client.sendall(request)
    received = b""
    while expected not in received:
        more = client.recv(4096)
        received += more
        if not more or b'"error"' in received:
            raise Failure(f"unexpected response: {received!r}")


def get(case: Case, port: int, path: str, headers: str, expected: bytes) -> socket.socket:
    client = case.cleanup.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_S))
    exchange(client, f"GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n".encode(), expected)
    return client


def frame(data: bytes) -> bytes:
    """A binary frame of under 64 KiB, with a mask of zeros."""
    size = len(data)
    length = bytes([128 + size]) if size < 126 else b"\xfe" + size.to_bytes(2, "big")
    return b"\x82" + length + bytes(4) + data


def start_canopy(case: Case) -> int:
    ring = case.cleanup.enter_context(closing(Ring(case.programs, case.folder)))
    ring.console = "127.0.0.1:0"
    ring.start(1)
    return int(ring.daemons[0].console_url().rpartition(":")[2])


def metric(port: int, name: str) -> float:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=TIMEOUT_S) as page:
        return float(re.findall(rf"\ncanopy_{name} (\S+)", page.read().decode())[0])


def idle_streams(case: Case) -> Figures:
    streams = case.options.streams
    groups = 1 if case.row == "idle" else streams
    port = start_canopy(case)
    before = metric(port, "process_resident_memory_bytes")
    clients = [get(case, port, f"/v1/groups/g{i % groups}/events", "", b"subscribed")
               for i in range(streams)]
    urllib.request.urlopen(f"http://127.0.0.1:{port}/v1/groups/g0/messages", b"alive").close()
    for client in clients[::groups]:
        exchange(client, b"", b"alive")
    added = metric(port, "process_resident_memory_bytes") - before
    return {"kib_per_stream": added / streams / 1024}


def send_burst(clients: list[socket.socket], data: bytes, marker: bytes) -> None:
    publisher, unsent, buffer = clients[0], memoryview(data), bytearray(1 << 18)
    tails = dict.fromkeys(clients[1:], b"")
    with selectors.DefaultSelector() as selector:
        for client in clients:
            client.setblocking(False)
            wanted = selectors.EVENT_WRITE if client is publisher else selectors.EVENT_READ
            selector.register(client, wanted, client)
        while selector.get_map():
            if not (ready := selector.select(TIMEOUT_S)):
                raise Failure(f"nothing has arrived for {TIMEOUT_S} s")
            for key, _ in ready:
                client = key.data
                if client is publisher:
                    unsent = unsent[client.send(unsent):]
                    done = not unsent
                else:
                    if not (size := client.recv_into(buffer)):
                        raise Failure("a subscriber was disconnected")
                    tails[client] = tails[client][-200:] + buffer[max(0, size - 200):size]
                    done = marker in tails[client]
                if done:
                    selector.unregister(client)


def fan_out(clients: list[socket.socket], encode: Callable[[bytes], bytes], bursts: int) -> int:
    """Returns deliveries per second. The first client publishes."""
    bulk = encode(b"x" * PAYLOAD_BYTES) * (BURST_MESSAGES - 1)
    variants = [(bulk + encode(mark * PAYLOAD_BYTES), mark * 40) for mark in (b"Y", b"Z")]
    began = time.monotonic()
    for i in range(bursts):
        send_burst(clients, *variants[i % 2])
    return round(bursts * BURST_MESSAGES * (len(clients) - 1) / (time.monotonic() - began))


def connect_to_canopy(case: Case, port: int, group: str, subscribers: int) -> list[socket.socket]:
    """Returns a publisher, and then the subscribers."""
    clients = [get(case, port, "/v1/ws", UPGRADE, b"\r\n\r\n") for _ in range(subscribers + 1)]
    for number, client in enumerate(clients[1:]):
        name = number if case.system == "own-names" else 0
        command = f'{{"op":"subscribe","group":"{group}","subscription":"{name}"}}'
        exchange(client, frame(command.encode()), b'"ok"')
    return clients


def canopy_fan_out(case: Case) -> Figures:
    port, bursts, subscribers = start_canopy(case), case.options.bursts, SUBSCRIBERS[case.row]
    clients = connect_to_canopy(case, port, "bench", subscribers)
    rate = fan_out(clients, lambda data: frame(b'{"op":"publish","group":"bench"}\n' + data),
                   bursts)
    delivered = metric(port, "http_messages_delivered_total")
    return {"deliveries_per_s": rate, "lost": bursts * BURST_MESSAGES * subscribers - delivered}


def nats_fan_out(case: Case) -> Figures:
    port = case.cleanup.enter_context(Nats(case.folder, NATS_WEBSOCKET)).port("websocket clients")
    clients = [get(case, port, "/", UPGRADE, b"INFO") for _ in range(SUBSCRIBERS[case.row] + 1)]
    for client in clients:
        subscribe = b"" if client is clients[0] else b"SUB bench 1\r\n"
        exchange(client, frame(b'CONNECT {"verbose":false}\r\n%bPING\r\n' % subscribe), b"PONG")
    rate = fan_out(clients, lambda data: frame(b"PUB bench %d\r\n%b\r\n" % (len(data), data)),
                   case.options.bursts)
    return {"deliveries_per_s": rate}


def measure(case: Case) -> Figures:
    if case.row not in SUBSCRIBERS:
        return idle_streams(case)
    return nats_fan_out(case) if case.system == "nats" else canopy_fan_out(case)


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--streams", type=COUNT, default=10_000, help="idle event streams (10000)")
    parser.add_argument("--bursts", type=COUNT, default=30, help="bursts of 20,000 messages (30)")


BENCHMARK = Benchmark(
    __doc__, {"fan-out": "50 subscribers", "publish": "one subscriber",
              "idle": "idle event streams of one group",
              "idle-groups": "idle event streams of one group each"},
    measure, add_options, compared="deliveries_per_s",
    systems=lambda row: SYSTEMS.get(row, ["canopy"]))
