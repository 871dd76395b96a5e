"""The row `wildcards`: the memory that one client's patterns take on each daemon."""

from argparse import Namespace
from contextlib import closing

from harness.bench.benchmark import Figures
from harness.bench.links.systems import Deployment
from harness.bench.ring.clients import local_clients
from harness.bench.ring.testbed import TIMEOUT_S
from harness.clients.nats import pub


def wildcards_row(run: Deployment, options: Namespace) -> Figures:
    patterns = [f"wild.{number}.*" for number in range(options.wildcards)]
    with closing(local_clients((0, 1), TIMEOUT_S)) as clients:
        subscriber, publisher = clients.by_host.values()
        before = [daemon.memory_mib("RssAnon") for daemon in run.daemons.values()]
        clients.subscribe(lambda host: patterns if host == subscriber.host else [], TIMEOUT_S)
        failed = len(clients.by_host) - len(clients.ready())
        clients.serve_for(options.settle, "letting the daemons settle")
        own, *others = (daemon.memory_mib("RssAnon") - old
                        for daemon, old in zip(run.daemons.values(), before))
        subject = patterns[-1].replace("*", "probe")
        publisher.send(pub(subject))
        clients.serve_until(lambda: subject in subscriber.payloads or bool(subscriber.problem),
                            TIMEOUT_S)
        return {"own_added_mib": own, "others_added_mib": max(others), "clients_failed": failed,
                "probe_missed": int(subject not in subscriber.payloads)}
