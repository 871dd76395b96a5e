"""A daemon's memory for each of many clients.

All clients subscribe, and each then sends and receives 300 kB. The daemon keeps no messages for
recovery, because their memory does not depend on the number of clients.
"""

import json
import subprocess
import time
from argparse import ArgumentParser

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.python import LIBRARY, line_of, program
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.command import COUNT
from harness.waiting import wait_until

IDLE_S = 6
CLIENTS = """
nodes = [canopy.Node(**json.loads(sys.argv[1])) for _ in range(int(sys.argv[2]))]
shared = [node.subscribe("all") for node in nodes]
print("subscribed", flush=True)
input()
burst = [b"small"] * 50 + [bytes(300_000)]
for number, node in enumerate(nodes):
    with node.subscribe(f"own{number % 10}") as own:
        for data in burst:
            node.publish(own.group, data)
        assert [own.receive(timeout=60).data for _ in burst] == burst
nodes[0].publish("all", bytes(100_000))
assert all(each.receive(timeout=60).data == bytes(100_000) for each in shared)
print("received", flush=True)
input()
"""


def start_daemon(case: Case) -> tuple[Daemon, dict[str, str]]:
    """Also returns the options with which a client connects."""
    flags = ["--limit-kept-messages", "0", "--http", ANY_PORT, "--http-allow-anonymous"]
    trust = {}
    if case.row == "https":
        certificate, key = str(case.folder / "a.pem"), str(case.folder / "a.key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate,
                        "-keyout", key], check=True, capture_output=True)
        flags += ["--http-certificate", certificate, "--http-key", key]
        trust = {"server_ca": certificate}
    daemon = case.cleanup.enter_context(Daemon("a", case.folder, case.programs, flags))
    url = wait_until(daemon.console_url, "the HTTP listener")
    if case.row == "control":
        return daemon, {"control": str(daemon.control)}
    return daemon, {"server": url, **trust}


def measure(case: Case) -> Figures:
    daemon, connection = start_daemon(case)
    before = daemon.memory_mib("RssAnon")

    def kib_each() -> float:
        return (daemon.memory_mib("RssAnon") - before) * 1024 / case.options.clients

    clients = program(case, CLIENTS, json.dumps(connection), case.options.clients)
    line_of(clients.stdout)
    subscribed = kib_each()
    print(file=clients.stdin, flush=True)
    line_of(clients.stdout)
    time.sleep(IDLE_S)
    return {"subscribed_kib": subscribed, "after_traffic_kib": kib_each()}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--clients", type=COUNT, default=1000, help="number of clients (1000)")


BENCHMARK = Benchmark(
    __doc__, {"control": "on the control socket", "http": "over HTTP", "https": "over HTTPS"},
    measure, add_options, programs=["canopyd", LIBRARY])
