"""The workloads of scripts/bench-routes with `canopy join` and `canopy publish` as the clients."""

import itertools
import statistics
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import IO

from harness.bench import routes
from harness.bench.links.network import ByteCounters
from harness.bench.links.systems import Deployment
from harness.bench.rounds import Figures
from harness.bench.routes import INTERVAL_S, SUBJECTS, Cluster

FIRST_SECOND = int(1 / INTERVAL_S)  # messages of a group whose delays do not count
JOIN_S = 3


def client(cluster: Cluster, host: int, verb: str, group: str) -> IO[bytes]:
    """Returns the input of a publisher, or the output of a subscriber."""
    command = cluster.run.daemons[host].client(verb, group, *["--lines"] * (verb == "publish"))
    piped = {"stdin" if verb == "publish" else "stdout": subprocess.PIPE}
    process = cluster.run.spawn(host, f"{verb}.{group}.{host}", command, **piped).process
    pipe = process.stdin or process.stdout
    assert pipe
    return pipe


class Subscriber(threading.Thread):
    def __init__(self, lines: IO[bytes]) -> None:
        super().__init__(daemon=True)
        self.lines = lines
        self.sent_at: list[float] = []
        self.delays_ms: list[float] = []
        self.start()

    def run(self) -> None:
        for line in self.lines:
            self.sent_at.append(float(line))
            if len(self.sent_at) > FIRST_SECOND:
                self.delays_ms.append((time.monotonic() - self.sent_at[-1]) * 1e3)


def subscribe(cluster: Cluster, host: int) -> list[Subscriber]:
    return [Subscriber(client(cluster, host, "join", f"s.{n}")) for n in range(SUBJECTS)]


def publish_for(cluster: Cluster, seconds: float, midway: Callable[[], None] | None = None) -> int:
    inputs = [client(cluster, 0, "publish", f"s.{n}") for n in range(SUBJECTS)]
    time.sleep(JOIN_S)
    for step in routes.paced_steps(seconds, midway):
        inputs[step % SUBJECTS].write(b"%.6f\n" % time.monotonic())
        inputs[step % SUBJECTS].flush()
    return int(seconds / INTERVAL_S)


def delays(cluster: Cluster, seconds: float) -> Figures:
    sites = [subscribe(cluster, host) for host in (1, 4, 7)]
    publish_for(cluster, seconds)
    figures: Figures = {}
    for number, site in enumerate(sites, 1):
        worst = max(statistics.median(each.delays_ms) for each in site)
        figures[f"site_{number}_ms"] = round(worst, 1)
        figures[f"site_{number}_max_ms"] = round(max(max(each.delays_ms) for each in site), 1)
    return figures


def under_fault(strike: Callable[[Deployment, float], None]) -> Callable[[Cluster, float], Figures]:
    def measure(cluster: Cluster, seconds: float) -> Figures:
        subscribers = [*subscribe(cluster, 0), *subscribe(cluster, 1)]
        if cluster.run.row.continents:
            subscribe(cluster, cluster.run.row.hosts - 1)
        rounds = publish_for(cluster, seconds, lambda: strike(cluster.run, seconds / 2))
        return {"expected": len(subscribers) * rounds,
                "lost": sum(rounds - len(set(each.sent_at)) for each in subscribers),
                "reordered": sum(later <= earlier for each in subscribers
                                 for earlier, later in itertools.pairwise(each.sent_at)),
                "delay_max_ms": round(max(max(each.delays_ms) for each in subscribers), 1)}
    return measure


def pairs(cluster: Cluster, seconds: float) -> Figures:
    row = cluster.run.row
    count = int(row.stream_bytes() * seconds / row.seconds / row.message_bytes)
    numbers = range(row.hosts // 2)
    readers = [client(cluster, 2 * n + 1, "join", f"pair.{n}") for n in numbers]
    writers = [client(cluster, 2 * n, "publish", f"pair.{n}") for n in numbers]
    stream = (b"x" * row.message_bytes + b"\n") * count
    time.sleep(JOIN_S)

    def write(pipe: IO[bytes]) -> None:
        with pipe:
            pipe.write(stream)

    counters, start = ByteCounters(row), time.monotonic()
    with ThreadPoolExecutor(row.hosts) as pool:
        pool.map(write, writers)
        got = sum(pool.map(lambda pipe: pipe.read(len(stream)).count(b"\n"), readers))
    return routes.pair_figures(row, count, got, time.monotonic() - start, counters)


NATIVE_WORKLOADS = {
    "delays": delays,
    "cut": under_fault(routes.cut_off_site),
    "pause": under_fault(routes.pause),
    "restart": under_fault(routes.kill_and_restart),
    "pairs": pairs,
}
