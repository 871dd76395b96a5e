"""The workloads of scripts/bench-routes. Every host has a server, and clients use their own."""

import itertools
import signal
import socket
import statistics
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from harness.bench.links.network import SCRATCH, ByteCounters, on_host, test_bed, unplug
from harness.bench.links.rows import Row
from harness.bench.links.systems import (
    NATS_PORT,
    SETTLE_S,
    Deployment,
    start_daemons,
    start_nats_servers,
)
from harness.bench.rounds import Figures
from harness.clients.nats import Message, RawNats, pub

SUBJECTS = 30
INTERVAL_S = 0.05  # between two messages of one subject
WORLD = Row("world", "", hosts=9, rate=100, zones=3, continents=True)
LAN = Row("lan", "", hosts=5, rate=0)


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


@contextmanager
def cluster_of(row: Row, system: str, programs: Path) -> Iterator[Cluster]:
    with test_bed(row, programs) as router, ExitStack() as cleanup:
        run = Deployment(row, system, programs, SCRATCH, [], router, [], None)
        for host in range(row.hosts):
            cleanup.callback(run.kill, host)
        yield Cluster(run, cleanup)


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
        self.sent_at: list[float] = []
        self.delays_ms: dict[str, list[float]] = defaultdict(list)
        self.start()

    def run(self) -> None:
        for message in messages_of(self.client):
            if message.reply:
                self.client.send(pub(message.reply, message.payload))
            elif message.payload:
                self.sent_at.append(float(message.payload))
                self.delays_ms[message.subject].append((time.monotonic() - self.sent_at[-1]) * 1e3)

    def worst_median_ms(self) -> float:
        return round(max(statistics.median(each) for each in self.delays_ms.values()), 1)


def listen(cluster: Cluster, host: int, prefix: str = "s") -> Listener:
    return Listener(cluster.connect(host, *(f"SUB {prefix}.{n} {n}" for n in range(SUBJECTS))))


def paced_steps(seconds: float, midway: Callable[[], None] | None) -> Iterator[int]:
    """Yields when the next subject's message is due."""
    steps, start = int(seconds / INTERVAL_S) * SUBJECTS, time.monotonic()
    for step in range(steps):
        time.sleep(max(0, start + step * INTERVAL_S / SUBJECTS - time.monotonic()))
        if midway and step == steps // 5:
            threading.Thread(target=midway, daemon=True).start()
        yield step
    time.sleep(1)


def publish_for(client: RawNats, seconds: float, midway: Callable[[], None] | None = None) -> int:
    """Each round also has a request, and a message that nobody wants. Returns the rounds."""
    time.sleep(1)  # a flush does not tell when the other servers of NATS know a subscription
    for step in paced_steps(seconds, midway):
        now = b"%.6f" % time.monotonic()
        client.send(pub(f"s.{step % SUBJECTS}", now))
        if step % SUBJECTS == 0:
            number = step // SUBJECTS % SUBJECTS
            client.send(pub(f"log.{number}"), pub(f"ask.{number}", now, "_INBOX.bench"))
    return int(seconds / INTERVAL_S)


def delays(cluster: Cluster, seconds: float) -> Figures:
    listeners = {}
    for site, host in enumerate((1, 4, 7), 1):
        listeners[f"site_{site}_ms"] = listen(cluster, host)
        listeners[f"site_{site}_wildcard_ms"] = Listener(cluster.connect(host + 1, "SUB s.* 1"))
        Listener(cluster.connect(host, "SUB ask.* workers 1"))
    asker = listeners["request_ms"] = Listener(cluster.connect(0, "SUB _INBOX.bench 1"))
    publish_for(asker.client, seconds)
    return {name: listener.worst_median_ms() for name, listener in listeners.items()}


def under_fault(strike: Callable[[Deployment, float], None]) -> Callable[[Cluster, float], Figures]:
    def measure(cluster: Cluster, seconds: float) -> Figures:
        subscribers = [listen(cluster, 0), listen(cluster, 1),
                       Listener(cluster.connect(2, "SUB s.> 1"))]
        if cluster.run.row.continents:
            listen(cluster, cluster.run.row.hosts - 1)
        listen(cluster, 2, "ask")
        asker = Listener(cluster.connect(0, "SUB _INBOX.bench 1"))
        rounds = publish_for(asker.client, seconds, lambda: strike(cluster.run, seconds / 2))
        return {"expected": len(subscribers) * rounds * SUBJECTS,
                "lost": sum(rounds * SUBJECTS - len(set(each.sent_at)) for each in subscribers),
                "reordered": sum(later <= earlier for each in subscribers
                                 for earlier, later in itertools.pairwise(each.sent_at)),
                "unanswered": rounds - len(asker.sent_at),
                "delay_max_ms": round(max(max(times) for each in (*subscribers, asker)
                                          for times in each.delays_ms.values()), 1)}
    return measure


def cut_off_site(run: Deployment, seconds: float) -> None:
    assert run.router
    for host in range(run.row.hosts):
        if run.row.zone_of(host) == run.row.zones - 1:
            unplug(host, run.router)
    time.sleep(seconds)
    run.router.configure(run.row)


def pause(run: Deployment, seconds: float) -> None:
    run.processes[run.row.hosts - 1].signal(signal.SIGSTOP)
    time.sleep(seconds)
    run.processes[run.row.hosts - 1].signal(signal.SIGCONT)


def kill_and_restart(run: Deployment, seconds: float) -> None:
    run.processes[run.row.hosts - 1].kill()
    time.sleep(seconds)
    run.processes[run.row.hosts - 1].start()
    time.sleep(2 * seconds + 1)  # a process ends with the thread that has started it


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
    counters, start = ByteCounters(row), time.monotonic()
    with ThreadPoolExecutor(row.hosts) as pool:
        for n in numbers:
            pool.submit(send_all, writers[n], streams[n])
        got = sum(pool.map(lambda reader: count_messages(reader, count), readers))
    return pair_figures(row, count, got, time.monotonic() - start, counters)


def pair_figures(row: Row, count: int, got: int, seconds: float, counters: ByteCounters) -> Figures:
    size, streams = count * row.message_bytes, row.hosts // 2
    return {"share": round(size / seconds / row.link_bytes_per_s(), 3),
            "copies": round(sum(counters.sent_by_hosts()) / size / streams, 3),
            "lost": count * streams - got}


WORKLOADS: dict[str, tuple[Row, Callable[[Cluster, float], Figures]]] = {
    "delays": (WORLD, delays),
    "cut": (WORLD, under_fault(cut_off_site)),
    "pause": (LAN, under_fault(pause)),
    "restart": (LAN, under_fault(kill_and_restart)),
    "pairs": (Row("pairs", ""), pairs),
}
