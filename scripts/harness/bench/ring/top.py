"""The row `top`: how soon and how exactly `canopy top` finds the busiest of 100,000 names."""

import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from harness.bench.benchmark import Figures
from harness.bench.links.systems import Deployment
from harness.bench.ring.clients import Clients, local_clients
from harness.bench.ring.testbed import TIMEOUT_S
from harness.clients.nats import pub

NAMES = 100_000
TICK_S = 0.05
QUIET_RATE = 10_000  # messages a second to all other names together, which take turns
# Messages a second. Every host publishes an equal share of the first, which is so busy only in sum.
BUSY_RATES = {f"load.busy.{number}": 600 - 40 * number for number in range(10)}
SPREAD = "load.busy.0"
SURVEYS = 3


class Load:
    def __init__(self, clients: Clients) -> None:
        self.clients = list(clients.by_host.values())
        self.start = time.monotonic()
        self.sent = dict.fromkeys([*BUSY_RATES, ""], 0)

    def send_due(self) -> None:
        elapsed = time.monotonic() - self.start
        commands: list[list[bytes]] = [[] for _ in self.clients]
        for place, (name, rate) in enumerate([*BUSY_RATES.items(), ("", QUIET_RATE)]):
            due = int(rate * elapsed)
            for number in range(self.sent[name], due):
                # Neighbouring quiet names share a host, or every tick would wake every daemon.
                host = (number if name == SPREAD else place if name else number // 100)
                commands[host % len(commands)].append(
                    pub(name or f"load.quiet.{number % NAMES}", b"x"))
            self.sent[name] = due
        for client, lines in zip(self.clients, commands):
            if lines:
                client.send(b"\r\n".join(lines))


def judge(result: Figures, seconds: float) -> Figures:
    shown = {row["group"]: row["messages_per_s"] for row in result["names"]}
    errors = [abs(shown.get(name, 0) / rate - 1) for name, rate in BUSY_RATES.items()]
    return {"seconds": round(seconds, 2), "names_missed": len(set(BUSY_RATES) - set(shown)),
            "rate_error_max_percent": round(100 * max(errors), 1)}


def top_row(run: Deployment, options: Namespace) -> Figures:
    """Each figure is that of the worst survey."""
    hosts, surveys = run.row.hosts, []
    with closing(local_clients(run.daemons, TIMEOUT_S)) as clients, ThreadPoolExecutor(1) as pool:
        clients.subscribe(lambda host: ["load.>"] * (host == hosts - 1), TIMEOUT_S)
        load = Load(clients)

        def tick() -> None:
            load.send_due()
            clients.serve_until(lambda: False, TICK_S)

        while load.sent[""] < NAMES:
            tick()
        for number in range(SURVEYS):
            start = time.monotonic()
            survey = pool.submit(run.daemons[number * hosts // SURVEYS].query, "top")
            while not survey.done():
                tick()
            surveys.append(judge(survey.result(), time.monotonic() - start))
    return {name: max(each[name] for each in surveys) for name in surveys[0]}
