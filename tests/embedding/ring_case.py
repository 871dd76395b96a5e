"""What the tests of applications and their daemons share. It imports the package from source."""

import os
import sys

from embedding_case import DEADLINE_S, FROM_SOURCE, EmbeddingCase
from harness.cluster.daemon import Daemon
from harness.paths import BIN

if os.environ.get("CANOPY_SANITIZE"):
    sys.exit(77)
os.environ["CANOPY_LIBRARY"] = FROM_SOURCE["CANOPY_LIBRARY"]
sys.path.insert(0, FROM_SOURCE["PYTHONPATH"])
import canopy_p2p as canopy  # noqa: E402


def take(subscription, count=1):
    return [subscription.receive(timeout=DEADLINE_S).data for _ in range(count)]


class RingCase(EmbeddingCase):
    def daemon(self, *arguments, name="a", host="127.0.0.1", **options):
        daemon = self.enterContext(Daemon(
            name, self.folder, BIN, ["--http", f"{host}:0", "--http-allow-anonymous", *arguments],
            listen=f"{host}:0", **options))
        daemon.wait_for_log("active in the ring")
        daemon.wait_for_log("console and metrics at")
        return daemon

    def ring(self, size, *arguments, **options):
        """Only the first daemon gets the arguments."""
        seed = self.daemon(*arguments, **options)
        return [seed] + [self.daemon("--join", seed.peer_address(), name=f"d{number}", **options)
                         for number in range(1, size)]

    def storage(self):
        return "--gateway", "127.0.0.1:0", "--allow-anonymous", "--data", self.folder / "logs"

    def node(self, **options):
        return self.enterContext(canopy.Node(**options))
