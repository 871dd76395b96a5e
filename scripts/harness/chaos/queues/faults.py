"""The faults of `scripts/chaos queues`. Each one returns after its cause has been removed."""

import random
import signal
import time
from collections.abc import Callable

from harness.chaos.queues.load import Load
from harness.chaos.queues.rival_logs import check_rival_logs
from harness.chaos.queues.testbed import ETCD, GATEWAYS, SERVERS, Testbed
from harness.cluster.ring import STOP_TIMEOUT_S


class Faults:
    def __init__(self, testbed: Testbed, load: Load, seed: int) -> None:
        self.testbed = testbed
        self.database = testbed.database
        self.load = load
        self.random = random.Random(seed)

    def _linger(self) -> None:
        time.sleep(self.random.uniform(0.2, 3))

    def _await_takeover(self, host: int) -> None:
        self.testbed.wait_for_takeover(host)
        self._linger()

    def kill(self, host: int) -> None:
        self.testbed.destroy_gateway(host)
        self._await_takeover(host)
        self.testbed.restart_gateway(host)

    def kill_all(self) -> None:
        """Leaves only what is in the database."""
        for host in GATEWAYS:
            self.testbed.destroy_gateway(host)
        for host in GATEWAYS:
            self.testbed.restart_gateway(host)

    def terminate(self, host: int) -> None:
        daemon = self.testbed.ring.daemons[host]
        if not daemon.terminate(3 * STOP_TIMEOUT_S) or daemon.process.returncode != 0:
            raise daemon.failure("did not shut down cleanly")
        self._await_takeover(host)
        self.testbed.restart_gateway(host)

    def pause(self, host: int) -> None:
        daemon = self.testbed.ring.daemons[host]
        daemon.signal(signal.SIGSTOP)
        self._await_takeover(host)
        daemon.signal(signal.SIGCONT)

    def cut_database(self, host: int) -> None:
        self.testbed.disconnect(host, SERVERS)
        self._await_takeover(host)
        self.testbed.reconnect()

    def cut_peers(self, host: int) -> None:
        self.testbed.disconnect(host, GATEWAYS)
        time.sleep(self.random.uniform(2, 8))
        self.testbed.reconnect()

    def split(self, host: int) -> None:
        """Splits the ring until its sides have forgotten each other's subscriptions."""
        self.testbed.disconnect(host, GATEWAYS)
        time.sleep(self.random.uniform(42, 50))
        self.testbed.reconnect()

    def split_creation(self, host: int) -> None:
        check_rival_logs(self.testbed, host, f"twin-{self.random.getrandbits(32)}")

    def isolate(self, host: int) -> None:
        self.testbed.disconnect(host, GATEWAYS)
        self.cut_database(host)

    def delay_append(self, host: int) -> None:
        """Makes the database execute a gateway's next append only after a takeover."""
        with self.testbed.delayed_append(host):
            self.testbed.disconnect(host, SERVERS)
            self.load.suspend(False)
            self._await_takeover(host)
        self.testbed.reconnect()
        self._linger()
        # A damaged log only shows if it is replayed before its owner has flushed.
        self.kill_all()

    def delay_heartbeat(self, host: int) -> None:
        """Without load, the delayed write has no log rows that could collide with newer ones."""
        self.load.suspend(True)
        time.sleep(1.5)
        self.delay_append(host)

    def kill_primary(self, host: int) -> None:
        self.database.kill_member(host)
        self.database.primary(other_than=host)
        self.database.start_member(host)

    def cut_replication(self, host: int) -> None:
        """The gateways still reach the old primary, whose last commits are never replicated."""
        self.testbed.disconnect(host, [*SERVERS, ETCD])
        self.database.primary(other_than=host)
        self._linger()
        self.testbed.reconnect()

    def isolate_primary(self, host: int) -> None:
        self.testbed.disconnect(host, GATEWAYS)
        self.cut_replication(host)


Fault = Callable[[Faults, int], None]
GATEWAY_FAULTS: dict[str, Fault] = {
    "kill": Faults.kill, "terminate": Faults.terminate, "pause": Faults.pause,
    "cut-database": Faults.cut_database, "cut-peers": Faults.cut_peers, "isolate": Faults.isolate,
    "split": Faults.split, "split-creation": Faults.split_creation,
    "delay-append": Faults.delay_append, "delay-heartbeat": Faults.delay_heartbeat}
FAILOVERS: dict[str, Fault] = {
    "kill-primary": Faults.kill_primary, "cut-replication": Faults.cut_replication,
    "isolate-primary": Faults.isolate_primary}
