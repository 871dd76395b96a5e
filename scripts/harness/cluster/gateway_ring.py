"""A ring whose daemons are all gateways on the same storage."""

from collections import Counter

from harness.clients.sqs import Json, http_get
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.ring import RING_TIMEOUT_S, Ring
from harness.errors import Failure


class GatewayRing(Ring):
    def add_gateway(self, arguments: list[str], address: str = ANY_PORT) -> Daemon:
        """Starts a gateway and waits until it is ready."""
        seed = ["--join", self.daemons[0].address] if self.daemons else []
        daemon = self.add(len(self.daemons) + 1,
                          ["--gateway", address, "--allow-anonymous", *seed, *arguments])
        self.wait_for(lambda: is_ready(daemon) and self.is_complete(), RING_TIMEOUT_S,
                      f"{daemon.name} to become ready")
        return daemon

    def query(self, *command: str) -> Json:
        """Returns the output of a `canopy` command from the first gateway that answers."""
        for daemon in self.daemons:
            if answer := self.ask(daemon, *command):
                return answer
        raise Failure(f"canopy {' '.join(command)} failed on every gateway")

    def partitions(self) -> list[Json]:
        return self.query("storage", "ls")["partitions"]

    def owner_of(self, queue: str) -> Daemon:
        name = self.query("queue", "where", queue)["owner"]
        for daemon in self.daemons:
            if daemon.name == name:
                return daemon
        raise Failure(f"no gateway owns the queue {queue}")

    def is_balanced(self) -> bool:
        """Whether every partition has an owner and no gateway has more than its share."""
        try:
            owned = Counter(partition["owner"] for partition in self.partitions())
        except Failure:
            return False
        shares = [owned[daemon.name] for daemon in self.daemons]
        return sum(shares) == owned.total() and max(shares) < owned.total() / len(shares) + 1

    def wait_until_balanced(self) -> None:
        self.wait_for(self.is_balanced, RING_TIMEOUT_S, "the partitions to spread evenly")


def is_ready(daemon: Daemon) -> bool:
    return bool(daemon.has_announced_its_address() and daemon.announced("queues at")
                and http_get(daemon.queues_url(), "/health"))
