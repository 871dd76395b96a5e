"""Rings of daemons with nearly default options, for the tests of what applications cost them."""

from embedding_case import DEADLINE_S
from harness.cluster.daemon import Daemon
from harness.paths import BIN
from python_case import STORAGE, PythonCase, canopy


def take(subscription, count=1):
    return [subscription.receive(timeout=DEADLINE_S).data for _ in range(count)]


class RingCase(PythonCase):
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
        return *STORAGE, "--data", self.folder / "logs"

    def node(self, **options):
        return self.enterContext(canopy.Node(**options))
