"""The rows of scripts/bench-routes in which the NATS clients' own servers fail or restart.

Three hosts each have a subscriber and a queue member. A client that is disconnected moves to the
next host at once.
"""

import signal
import threading
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress

from harness.bench.links.network import on_host, unplug
from harness.bench.links.rows import Row
from harness.bench.links.systems import endpoint
from harness.bench.rounds import Figures
from harness.bench.routes import Cluster, messages_of, stop_reading
from harness.clients.nats import RawNats, pub
from harness.cluster import network

THREE = Row("three", "", hosts=3, rate=0)
INTERVAL_S = 0.01
JOBS_PER_EVENT = 10
MARGIN_S = 2  # of traffic before and after the event
ROLLING_RESTARTS = 4
DRAIN_S = 8  # TCP may wait this long to resume after an outage


class MovingClient(threading.Thread):
    def __init__(self, cluster: Cluster, host: int, *commands: str) -> None:
        super().__init__(daemon=True)
        self.cluster, self.host, self.commands = cluster, host, commands
        self.received: list[bytes] = []
        self.moves = 0
        self.client: RawNats | None = cluster.connect(host, *commands)
        self.is_ending = False
        cluster.cleanup.callback(self.end)
        self.start()

    def end(self) -> None:
        self.is_ending = True
        if client := self.client:
            stop_reading(client)

    def run(self) -> None:
        while self.client:
            self.received += [message.payload for message in messages_of(self.client)]
            closed, self.client = self.client, None
            closed.close()
            self.moves += not self.is_ending
            while not self.client and not self.is_ending:
                self.host = (self.host + 1) % THREE.hosts
                with suppress(OSError, ValueError), on_host(self.host):
                    client = RawNats(self.cluster.urls[self.host])
                    client.connect()
                    client.send(*self.commands, "PING")
                    self.client = client

    def try_to_send(self, *commands: bytes) -> bool:
        with suppress(OSError):
            if client := self.client:
                client.send(*commands)
                return True
        return False


def measure(strike: Callable[[Cluster], None]) -> Callable[[Cluster, float], Figures]:
    def run(cluster: Cluster, _seconds: float) -> Figures:
        subscribers = [MovingClient(cluster, host, "SUB event 1") for host in range(THREE.hosts)]
        workers = [MovingClient(cluster, host, "SUB job workers 1") for host in (1, 2)]
        publisher = MovingClient(cluster, 0)
        sent = 0
        stop = threading.Event()

        def publish() -> None:
            nonlocal sent
            while not stop.wait(INTERVAL_S):
                jobs = [pub("job", b"%d.%d" % (sent, n)) for n in range(JOBS_PER_EVENT)]
                sent += publisher.try_to_send(pub("event", b"%d" % sent), *jobs)

        time.sleep(1)
        thread = threading.Thread(target=publish)
        thread.start()
        try:
            time.sleep(MARGIN_S)
            strike(cluster)
            time.sleep(MARGIN_S)
        finally:
            stop.set()
            thread.join()
        time.sleep(DRAIN_S)
        clients = (*subscribers, *workers, publisher)
        moves = sum(each.moves for each in clients)
        for each in clients:
            each.end()
            each.join()
        events = [Counter(each.received) for each in subscribers]
        jobs = Counter(payload for each in workers for payload in each.received)
        return {"events": sent * len(events), "jobs": sent * JOBS_PER_EVENT,
                "events_missed": sum(sent - len(each) for each in events),
                "jobs_missed": sent * JOBS_PER_EVENT - len(jobs),
                "repeated": sum(each.total() - len(each) for each in (*events, jobs)),
                "reconnections": moves}
    return run


def pause(seconds: float) -> Callable[[Cluster], None]:
    def strike(cluster: Cluster) -> None:
        cluster.run.processes[2].signal(signal.SIGSTOP)
        time.sleep(seconds)
        cluster.run.processes[2].signal(signal.SIGCONT)
    return strike


def outage(seconds: float) -> Callable[[Cluster], None]:
    def strike(_cluster: Cluster) -> None:
        for host in range(THREE.hosts):
            unplug(host, None)
        time.sleep(seconds)
        for host in range(THREE.hosts):
            network.run("ip", "link", "set", network.Network.port(host), "master", "zone-0")
    return strike


def rolling_restart(cluster: Cluster) -> None:
    is_nats = cluster.run.system == "nats"
    for host, server in ROLLING_RESTARTS * list(enumerate(cluster.run.processes)):
        server.terminate()
        server.log.write_text("")
        if not is_nats and "--join" not in server.command:
            server.command += ["--join", endpoint(host + 1)]
        server.start()
        if is_nats:
            cluster.urls[host] = "nats://" + server.wait_for_log(r"client connections on (\S+)")[1]
        time.sleep(2)


OUTAGES: dict[str, tuple[Row, Callable[[Cluster, float], Figures]]] = {
    "pause-4": (THREE, measure(pause(4))),
    "pause-8": (THREE, measure(pause(8))),
    "outage-5": (THREE, measure(outage(5))),
    "outage-8": (THREE, measure(outage(8))),
    "rolling": (THREE, measure(rolling_restart)),
}
