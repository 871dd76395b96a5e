"""The processor time of a message in a queue with one shard or four, on four gateways.

Clients use a fifth gateway, so that every call is forwarded once in both cases.
"""

from argparse import ArgumentParser

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.storage.gateways import PROGRAMS, gateway_ring, run_load, single_server
from harness.command import positive
from harness.errors import Failure
from harness.process import machine_cpu_seconds

SHARDS = {"one-shard": 1, "four-shards": 4}


def measure(case: Case) -> Figures:
    arguments = single_server(case).storage_arguments()
    ring = gateway_ring(case)
    owners = [ring.add_gateway(arguments) for _ in range(4)]
    ring.wait_until_balanced()
    entry = ring.add_gateway([*arguments, "--storage-forward-only"])

    def gateways_cpu_seconds() -> float:
        return sum(daemon.cpu_ns() for daemon in ring.daemons) / 1e9

    before = [owner.counters()["storage.log_bytes"] for owner in owners]
    gateways, machine = gateways_cpu_seconds(), machine_cpu_seconds()
    report = run_load(entry, case.options.seconds, "--batch", 10, "--mode", "mixed",
                      "--shards", SHARDS[case.system], "--warm-up", 0, "--connections", 256)
    if not (millions := report["messages"] / 1e6):
        raise Failure("no message was deleted: raise --seconds")
    costs = {"machine_us": (machine_cpu_seconds() - machine) / millions,
             "gateways_us": (gateways_cpu_seconds() - gateways) / millions}
    work = [owner.counters()["storage.log_bytes"] - start for owner, start in zip(owners, before)]
    return costs | {"largest_share": max(work) / sum(work)}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=4, help="length of each run (4)")


BENCHMARK = Benchmark(__doc__, {"cycle-10": "sending, receiving and deleting in batches of 10"},
                      measure, add_options, systems=lambda row: list(SHARDS), programs=PROGRAMS,
                      compared="machine_us")
