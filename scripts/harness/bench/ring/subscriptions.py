"""The rows `wildcards` and `subscribe`: the memory and the time of one client's subscriptions."""

import time
from collections.abc import Iterator
from contextlib import closing
from statistics import median

from harness.bench.links.network import on_host
from harness.bench.ring.clients import LOCAL_URL, local_clients
from harness.bench.ring.report import Part
from harness.bench.ring.testbed import Settings, form_ring, hosts_for
from harness.bench.rounds import Figures
from harness.clients.nats import RawNats, pub
from harness.command import say
from harness.errors import Failure

KINDS = {"subject": "subject.{}", "pattern": "pattern.{}.>", "inbox": "_INBOX.i{}.*",
         "queue_member": "jobs.{} workers"}
# A faster build would otherwise be measured with a larger table.
SUBSCRIPTIONS_PER_CONNECTION = 1000
BETWEEN_CONNECTIONS_S = 0.5  # for the ring to remove the subscriptions of the last one


def wildcards_row(hosts: int, settings: Settings) -> Iterator[Part]:
    patterns = [f"wild.{number}.*" for number in range(settings.wildcards)]
    with hosts_for("wildcards", hosts, settings) as run:
        form_ring(run, settings)
        with closing(local_clients((0, 1), settings.timeout_s)) as clients:
            subscriber, publisher = clients.by_host.values()
            before = [daemon.memory_mib("RssAnon") for daemon in run.daemons.values()]
            seconds = clients.subscribe(lambda host: patterns if host == subscriber.host else [],
                                        settings.timeout_s)
            failed = len(clients.by_host) - len(clients.ready())
            clients.serve_for(settings.settle_s, "letting the daemons settle")
            own, *others = (round(daemon.memory_mib("RssAnon") - old, 1)
                            for daemon, old in zip(run.daemons.values(), before))
            subject = patterns[-1].replace("*", "probe")
            publisher.send(pub(subject))
            clients.serve_until(lambda: subject in subscriber.payloads or bool(subscriber.problem),
                                settings.timeout_s)
            yield "wildcards", {
                "subscriptions": len(patterns), "ready_s": round(seconds, 3),
                "clients_failed": failed, "own_added_mib": own, "others_added_mib": others,
                "probe_missed": int(subject not in subscriber.payloads)}


def time_subscriptions(form: str, seconds: float) -> Figures:
    """Subscribes and flushes, one name after another, until that has taken `seconds` in all."""
    times: list[float] = []
    total_s = 0.0
    while total_s < seconds:
        with on_host(0):
            client = RawNats(LOCAL_URL)
        with closing(client):
            client.connect()
            for sid in range(SUBSCRIPTIONS_PER_CONNECTION):
                command, start = f"SUB {form.format(len(times))} {sid}", time.monotonic()
                if events := client.flush(command):
                    raise Failure(f"the daemon answered `{command}` with {events}")
                times.append(time.monotonic() - start)
                total_s += times[-1]
                if total_s >= seconds:
                    break
        time.sleep(BETWEEN_CONNECTIONS_S)
    return {"median_ms": round(median(times) * 1e3, 3), "max_ms": round(max(times) * 1e3, 3),
            "subscriptions": len(times)}


def subscribe_row(hosts: int, settings: Settings) -> Iterator[Part]:
    with hosts_for("subscribe", hosts, settings) as run:
        form_ring(run, settings)
        for kind, form in KINDS.items():
            say(f"subscribing: {kind}")
            yield kind, time_subscriptions(form, settings.subscribe_s)
