"""The faults of `scripts/chaos queues` that move, fill or rewind the storage.

Each one returns after its cause has been removed, and records what the gateways did wrong.
"""

import contextlib
import subprocess
import time
from collections.abc import Callable, Iterator

from harness.chaos.queues.faults import Faults
from harness.chaos.queues.history import Violation
from harness.chaos.queues.load import QUEUES
from harness.chaos.queues.testbed import GATEWAYS, POOLS, SERVERS
from harness.clients.sqs import Json, SqsClient, Unavailable
from harness.cluster.network import Network
from harness.errors import Failure
from harness.waiting import wait_until

RECOVERY_S = 30
COMMAND_TIMEOUT_S = 120
SMALL_POOL_MIB = 96


class StorageFaults(Faults):
    def _require(self, kind: str, condition: Callable[[], object], what: str) -> None:
        try:
            wait_until(condition, what, RECOVERY_S, ignoring=(Unavailable,))
        except Failure as failure:
            self.load.errors.append(Violation(kind, f"{failure}, until {self.load.now():.0f} s"))

    def _operate(self, host: int, *words: str) -> Json:
        """Repeats a command as an operator would, because a migration may abort under load."""
        daemon = self.testbed.ring.daemons[host]
        for _ in range(2):
            with contextlib.suppress(Failure):
                return daemon.query(*words, timeout_s=COMMAND_TIMEOUT_S)
        return daemon.query(*words, timeout_s=COMMAND_TIMEOUT_S)

    def migrate(self, host: int) -> None:
        """Kills a gateway while queues are moving to the other pool."""
        commands = []
        for queue in self.random.sample(QUEUES, 6):
            pool = self.testbed.ring.query("queue", "where", queue).get("pool")
            target = next(name for name in POOLS if name != pool)
            commands.append(["queue", "migrate", queue, "--to", target])
        running = [subprocess.Popen(self.random.choice(self.testbed.ring.daemons).client(*words),
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for words in commands]
        time.sleep(self.random.uniform(0, 0.5))
        self.kill(host)
        for command in running:
            command.kill()
            command.wait()

    def drain(self, host: int) -> None:
        """Moves the queues, shards, topics and the durable group out of each pool in turn."""
        for pool in POOLS:
            self._operate(host, "storage", "drain", pool)
            self._operate(host, "storage", "weight", pool, "1")

    def fill_database(self, host: int) -> None:
        """Fills the disk of a further pool, which also holds one of the load's queues."""
        client = SqsClient(self.testbed.urls[host])

        def succeeds(action: str, **members: object) -> bool:
            with contextlib.suppress(Unavailable):
                client.call(action, "filler", **members)
                return True
            return False

        def send() -> bool:
            return succeeds("SendMessage", MessageBody=self.random.randbytes(100_000).hex())

        def take() -> bool:
            return bool(client.delete("filler", client.receive("filler", 1)))

        start = self.load.now()
        with self.testbed.small_database(SMALL_POOL_MIB) as url:
            self._operate(host, "storage", "add", "small", url, "--partitions=3", "--weight=0")
            client.call("CreateQueue", QueueName="filler")
            for queue in ("filler", self.random.choice(QUEUES)):
                self._operate(host, "queue", "migrate", queue, "--to", "small")
            while send() or send():
                pass
            self._require("stuck when full", take, "a receive and a delete on a full database")
            self._require("stuck when full", lambda: succeeds("PurgeQueue"), "a purge")
            self._require("stuck when full", send, "sends to resume after a purge")
            self.testbed.enlarge_small_database()
            wait_until(lambda: succeeds("DeleteQueue"), "the filler to be deleted")
            self._operate(host, "storage", "drain", "small")
            self._operate(host, "storage", "rm", "small")
        self.load.history.unaudited.append((start, self.load.now()))

    def return_old_primary(self, host: int) -> None:
        """A replaced primary boots without Patroni, and is first in a restarting gateway's URL."""
        self.database.wait_until_healthy()
        old = self.database.primary()
        self.database.kill_member(old)
        self.database.primary(other_than=old)
        self.testbed.wait_until_recovered()
        with self.database.unmanaged_server(old):
            for _ in range(2):
                for each in GATEWAYS:
                    self.testbed.destroy_gateway(each)
                for each in GATEWAYS:
                    self.testbed.launch_gateway(each, first_server=old)
                self._require("captured", self.testbed.is_serving,
                              f"the gateways to ignore {Network.address(old)}")
        self.database.start_member(old)

    @contextlib.contextmanager
    def _rollback(self) -> Iterator[None]:
        """What is acknowledged within the block may be undone."""
        self.database.wait_until_healthy()
        start = self.load.now()
        yield
        self.load.history.rollbacks.append((start, self.load.now()))

    def promote_lagging_standby(self, host: int) -> None:
        """The standby also misses the claims of a gateway that restarts meanwhile."""
        with self._rollback():
            standby = self.database.asynchronous_standby()
            self.testbed.disconnect(standby, SERVERS)
            self.terminate(host)
            self.testbed.wait_until_recovered()
            time.sleep(3)
            ends = "select id, last from canopy.part"
            behind = {(pool, row.split("|")[0]) for pool in POOLS
                      for row in set(self.testbed.pool_sql(pool, ends).split())
                      - set(self.testbed.pool_sql(pool, ends, standby).split())}
            self.database.kill_all_members()
            self.testbed.reconnect()
        self.database.restart_from(standby)

        def halted() -> set[tuple[str, str]]:
            return {(pool, part) for pool in POOLS for part in self.testbed.pool_sql(
                pool, "select id from canopy.part where halted is not null").split()}

        self._require("unreported loss", lambda: behind <= halted(),
                      f"the partitions {sorted(behind)} to be halted")

        def accept_loss() -> bool:
            for pool in POOLS:
                self.testbed.pool_sql(pool, "update canopy.part set halted = null")
            time.sleep(3)
            return not halted()

        wait_until(accept_loss, "the partitions to resume")

    def restore(self, host: int) -> None:
        """Follows the manual: a base backup is restored while all gateways are stopped."""
        with self._rollback():
            backup = self.database.back_up()
            time.sleep(self.random.uniform(3, 6))
            for each in GATEWAYS:
                self.testbed.destroy_gateway(each)
            self.database.kill_all_members()
        self.database.restore(backup)
        # The last subscriber resumes only after the log has reached its position again.
        for each in sorted(GATEWAYS, key=lambda each: each == host):
            if each == host:
                time.sleep(15)
            self.testbed.restart_gateway(each)


STORAGE_FAULTS: dict[str, Callable[[StorageFaults, int], None]] = {
    "migrate": StorageFaults.migrate, "drain": StorageFaults.drain,
    "full-database": StorageFaults.fill_database, "old-primary": StorageFaults.return_old_primary,
    "lagging-standby": StorageFaults.promote_lagging_standby, "restore": StorageFaults.restore}
