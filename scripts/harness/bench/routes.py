"""The delay of NATS clients across continents, and their rate in pairs.

Every host has a daemon (libnats) or a clustered nats-server (nats), and clients use their own.
"""

import socket
import statistics
import threading
import time
from argparse import ArgumentParser
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.network import on_host
from harness.bench.links.rows import Row
from harness.bench.links.systems import (NATS_PORT, SETTLE_S, Deployment, deploy, start_daemons,
                                         start_nats_servers)
from harness.clients.nats import Message, RawNats, pub
from harness.command import positive

SUBJECTS = 30
INTERVAL_S = 0.05  # between two messages of one subject
ROWS = {row.name: row for row in [
    Row("delays", "nine hosts on three continents", hosts=9, rate=100, zones=3, continents=True),
    Row("pairs", "eight pairs of hosts at 50 Mbit/s, each with its own stream"),
]}


def stop_reading(client: RawNats) -> None:
    with suppress(OSError):  # the server has closed it
        client.socket.shutdown(socket.SHUT_RD)


class Cluster:
    def __init__(self, run: Deployment, cleanup: ExitStack) -> None:
        self.run, self.cleanup = run, cleanup
        hosts = range(run.row.hosts)
        if run.system == "nats":
            self.urls = start_nats_servers(run, hosts)
        else:
            start_daemons(run, hosts)
            self.urls = [f"nats://127.0.0.1:{NATS_PORT}" for _ in hosts]
        time.sleep(2 * SETTLE_S)

    def connect(self, host: int, *commands: str) -> RawNats:
        with on_host(host):
            client = RawNats(self.urls[host])
        self.cleanup.callback(client.close)
        self.cleanup.callback(stop_reading, client)
        client.connect()
        client.flush(*commands)
        return client


def messages_of(client: RawNats) -> Iterator[Message]:
    with suppress(OSError, ValueError):  # the run has ended
        while event := client.next():
            if isinstance(event, Message):
                yield event
            elif event == "PING":
                client.send("PONG")


class Listener(threading.Thread):
    """Notes the delay of each message, whose payload is the time of its publish."""

    def __init__(self, client: RawNats) -> None:
        super().__init__(daemon=True)
        self.client = client
        self.delays_ms: dict[str, list[float]] = defaultdict(list)
        self.start()

    def run(self) -> None:
        for message in messages_of(self.client):
            if message.reply:
                self.client.send(pub(message.reply, message.payload))
            elif message.payload:
                sent_at = float(message.payload)
                self.delays_ms[message.subject].append((time.monotonic() - sent_at) * 1e3)

    def worst_median_ms(self) -> float:
        return round(max(statistics.median(each) for each in self.delays_ms.values()), 1)


def listen(cluster: Cluster, host: int) -> Listener:
    return Listener(cluster.connect(host, *(f"SUB s.{n} {n}" for n in range(SUBJECTS))))


def publish_for(client: RawNats, seconds: float) -> None:
    """Each round also has a request, and a message that nobody wants."""
    time.sleep(1)  # a flush does not tell when the other servers of NATS know a subscription
    start = time.monotonic()
    for step in range(int(seconds / INTERVAL_S) * SUBJECTS):
        time.sleep(max(0, start + step * INTERVAL_S / SUBJECTS - time.monotonic()))
        now = b"%.6f" % time.monotonic()
        client.send(pub(f"s.{step % SUBJECTS}", now))
        if step % SUBJECTS == 0:
            number = step // SUBJECTS % SUBJECTS
            client.send(pub(f"log.{number}"), pub(f"ask.{number}", now, "_INBOX.bench"))
    time.sleep(1)


def delays(cluster: Cluster, seconds: float) -> Figures:
    listeners = {}
    for site, host in enumerate((1, 4, 7), 1):
        listeners[f"site_{site}_ms"] = listen(cluster, host)
        listeners[f"site_{site}_wildcard_ms"] = Listener(cluster.connect(host + 1, "SUB s.* 1"))
        Listener(cluster.connect(host, "SUB ask.* workers 1"))
    asker = listeners["request_ms"] = Listener(cluster.connect(0, "SUB _INBOX.bench 1"))
    publish_for(asker.client, seconds)
    return {name: listener.worst_median_ms() for name, listener in listeners.items()}


def send_all(client: RawNats, commands: list[bytes]) -> None:
    for first in range(0, len(commands), 100):
        client.send(*commands[first:first + 100])


def count_messages(client: RawNats, wanted: int) -> int:
    """Parsing them would be the bottleneck. Only the verb MSG has an M."""
    count = 0
    while count < wanted and (block := client.input.read1(1 << 20)):
        count += block.count(b"M")
    return count


def pairs(cluster: Cluster, seconds: float) -> Figures:
    row = cluster.run.row
    count = int(row.stream_bytes() * seconds / row.seconds / row.message_bytes)
    numbers = range(row.hosts // 2)
    readers = [cluster.connect(2 * n + 1, f"SUB pair.{n} 1") for n in numbers]
    writers = [cluster.connect(2 * n) for n in numbers]
    time.sleep(1)
    streams = [[pub(f"pair.{n}", bytes(row.message_bytes))] * count for n in numbers]
    start = time.monotonic()
    with ThreadPoolExecutor(row.hosts) as pool:
        for n in numbers:
            pool.submit(send_all, writers[n], streams[n])
        got = sum(pool.map(lambda reader: count_messages(reader, count), readers))
    bytes_per_s = count * row.message_bytes / (time.monotonic() - start)
    return {"share": bytes_per_s / row.link_bytes_per_s(), "lost": count * len(numbers) - got}


def measure(case: Case) -> Figures:
    cluster = Cluster(deploy(case, ROWS[case.row]), case.cleanup)
    return {"delays": delays, "pairs": pairs}[case.row](cluster, case.options.seconds)


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=12, help="time to publish for (12)")


BENCHMARK = Benchmark(__doc__, {name: row.title for name, row in ROWS.items()}, measure,
                      add_options, systems=lambda row: ["libnats", "nats"], uses_test_bed=True)
