"""scripts/run --postgres: gateways that share a PostgreSQL primary with two standbys."""

import sys
import time

from harness.clients.sqs import SqsClient, Unavailable
from harness.cluster.daemon import ANY_PORT
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster
from harness.demo import local_ring
from harness.demo.local_ring import DELIVERY_TIMEOUT_S, SecretRing
from harness.errors import Failure
from harness.waiting import wait_until


class PostgresRing(SecretRing, GatewayRing):
    cluster: Cluster | None = None

    def start(self, peers: int, gateway: str | None = None) -> None:
        print("starting a PostgreSQL primary and two synchronous standbys", flush=True)
        self.cluster = Cluster(standbys=2)
        print(f"storage is at {self.cluster.url()}; it is deleted on exit", flush=True)
        for address in [gateway or ANY_PORT] + [ANY_PORT] * (peers - 1):
            daemon = self.add_gateway(self.cluster.storage_arguments(), address)
            print(f"{daemon.name} (pid {daemon.process.pid}) serves every queue at "
                  f"{daemon.queues_url()}", flush=True)
        self.wait_until_balanced()

    def stop(self) -> list[str]:
        try:
            return super().stop()
        finally:
            if self.cluster:
                self.cluster.close()


def show_takeover(ring: PostgresRing) -> None:
    """Passes a message through a queue, and a second one while the queue's owner is killed."""
    local_ring.show_queue_once(ring)
    owner = ring.owner_of("demo")
    survivor = next((daemon for daemon in ring.daemons if daemon is not owner), None)
    if survivor is None:
        return
    text = "still here"
    SqsClient(owner.queues_url()).call("SendMessage", "demo", MessageBody=text)
    print(f"{owner.name}, which owns the queue, accepts another message and is killed", flush=True)
    owner.kill()
    killed_at = time.monotonic()
    client = SqsClient(survivor.queues_url())
    messages = wait_until(lambda: client.receive("demo", VisibilityTimeout=1),
                          "another gateway to take over the queue", DELIVERY_TIMEOUT_S,
                          ignoring=(Unavailable,))
    if (bodies := [message["Body"] for message in messages]) != [text]:
        raise Failure(f"the queue returned {bodies} instead of {[text]}")
    print(f"{survivor.name} delivered it {time.monotonic() - killed_at:.1f} s later: {text}")


if __name__ == "__main__":
    sys.exit(local_ring.main(PostgresRing, show_takeover, peers=3))
