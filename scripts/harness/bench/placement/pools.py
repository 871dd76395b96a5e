"""Measures placement by weight, the catalogue and shards."""

import argparse
import contextlib
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from statistics import median

from harness.bench.rounds import medians, take_turns
from harness.bench.sqs_servers import checked_rate, run_load
from harness.clients.sqs import Json, SqsClient
from harness.cluster.daemon import Daemon
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster
from harness.command import say
from harness.paths import temporary_folder
from harness.process import machine_cpu_seconds
from harness.waiting import wait_until


class Bench:
    """The servers and gateways of one measurement."""

    def __init__(self, options: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        self.options = options
        self._servers = stack.enter_context(contextlib.ExitStack())  # these outlive the gateways
        self.ring = GatewayRing(options.bin, stack.enter_context(temporary_folder()))
        stack.callback(self.ring.stop)

    def server(self, **settings: str) -> Cluster:
        return self._servers.enter_context(Cluster(settings=settings))

    def command(self, *words: str) -> Json:
        return self.ring.daemons[0].query(*words)

    def load(self, daemon: Daemon, *arguments: object) -> float:
        """Returns the messages per second."""
        return checked_rate(run_load(self.options, daemon.queues_url(), "--batch", 10,
                                     "--mode", "mixed", *arguments))

    def gateways_cpu_seconds(self) -> float:
        return sum(daemon.cpu_ns() for daemon in self.ring.daemons) / 1e9


def measure_weights(bench: Bench) -> Json:
    weights = {"default": 1, "two": 2, "five": 5}
    first = bench.server()
    url = bench.ring.add_gateway(first.storage_arguments()).queues_url()
    for name in ("two", "five"):
        bench.command("storage", "add", name, bench.server().url(), "--weight", str(weights[name]))

    def create(start: int) -> None:
        client = SqsClient(url)
        for number in range(start, bench.options.queues, 16):
            say(f"creating queue {number}")
            client.call("CreateQueue", QueueName=f"queue-{number}")

    with ThreadPoolExecutor(16) as threads:
        list(threads.map(create, range(16)))
    counts: Counter[str] = Counter()
    for partition in bench.ring.partitions():
        counts[partition["pool"]] += partition["queues"]
    deviation = max(abs(100 * counts[name] / bench.options.queues - 100 * weight / 8)
                    for name, weight in weights.items())
    entries = "select * from canopy.entry order by name"
    original = first.sql(entries)
    first.sql("truncate canopy.entry")
    bench.command("storage", "rebuild")
    equal = first.sql(entries) == original
    return {"queues": dict(counts), "deviation_points": round(deviation, 2),
            "rebuilt_catalogue_is_equal": equal, "passed": deviation <= 2 and equal}


def measure_catalogue(bench: Bench) -> Json:
    first = bench.server()
    gateway = bench.ring.add_gateway(first.storage_arguments())
    bench.command("storage", "add", "other", bench.server().url())
    bench.command("storage", "weight", "default", "0")

    def rate_while(state: str) -> float:
        say(f"the catalogue is {state}")
        with ThreadPoolExecutor() as threads:
            # The load creates its queue first, and the server stops during the warm-up.
            calls = gateway.counters()["gateway.calls"]
            load = threads.submit(bench.load, gateway, "--warm-up", 1)
            wait_until(lambda: gateway.counters()["gateway.calls"] > calls + 100, "the load")
            if state == "stopped":
                first.primary.stop(immediate=True)
            rate = load.result()
        first.primary.start()
        wait_until(lambda: not any(row["problem"] for row in bench.ring.partitions()), "the pool")
        return rate

    rates = take_turns(["running", "stopped"], 3, rate_while)
    ratio = median(rates["stopped"]) / median(rates["running"])
    return {"messages_per_second": rates, "ratio": round(ratio, 2), "passed": ratio >= 0.9}


def measure_shards(bench: Bench) -> Json:
    """Clients use a fifth gateway, so that every call is forwarded once in both cases."""
    arguments = bench.server().storage_arguments()
    owners = [bench.ring.add_gateway(arguments) for _ in range(4)]
    bench.ring.wait_until_balanced()
    entry = bench.ring.add_gateway([*arguments, "--storage-forward-only"])

    def sample(shards: int) -> Json:
        say(f"{shards} shards")
        before = [owner.counters()["storage.log_bytes"] for owner in owners]
        gateways, machine = bench.gateways_cpu_seconds(), machine_cpu_seconds()
        rate = bench.load(entry, "--shards", shards, "--warm-up", 0,
                          "--connections", bench.options.connections)
        millions = rate * bench.options.seconds / 1e6
        costs = {"gateways_us": (bench.gateways_cpu_seconds() - gateways) / millions,
                 "machine_us": (machine_cpu_seconds() - machine) / millions}
        work = [owner.counters()["storage.log_bytes"] - start
                for owner, start in zip(owners, before)]
        return {"largest_share": max(work) / sum(work), **costs}

    one, four = ({name: round(value, 2) for name, value in medians(runs).items()}
                 for runs in take_turns([1, 4], 3, sample).values())
    ratio = four["machine_us"] / one["machine_us"]
    return {"one_shard": one, "four_shards": four, "cpu_ratio": round(ratio, 2),
            "passed": ratio <= 1.3 and four["largest_share"] <= 0.3}
