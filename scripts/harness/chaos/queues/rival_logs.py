"""Creates one durable group in two stores during a split, and checks the outcome of the merge."""

import re
import subprocess

from harness.chaos.queues.testbed import ETCD, GATEWAYS, Testbed, peer_address
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.network import Network
from harness.cluster.ring import STOP_TIMEOUT_S
from harness.errors import Failure
from harness.waiting import wait_until


def expect_messages(daemon: Daemon, group: str, expected: list[str]) -> None:
    command = daemon.client("join", group, "--from", "earliest", "--until-end", "--raw")
    found = wait_until(lambda: subprocess.run(command, capture_output=True, text=True).stdout,
                       f"{daemon.name} to read {group}").split()
    if found != expected:
        raise Failure(f"{daemon.name} read {found} from {group}, instead of {expected}")


def create_unconfirmed(daemon: Daemon, group: str) -> None:
    """The creation takes effect on this side of the split, but the other cannot confirm it."""
    command = daemon.client("create", group, "--mode", "durable", "--subjects", f"{group}.>")
    result = subprocess.run(command, capture_output=True, text=True)
    if "applied, but is unconfirmed" not in result.stderr:
        raise daemon.failure(f"did not report {group} as unconfirmed: {result}")


def check_rival_logs(testbed: Testbed, host: int, group: str) -> None:
    """Adds a gateway with an embedded store. `host` also decides which log is the older one."""
    ring = testbed.ring
    guest = Daemon(group, ring.folder, ring.programs,
                   ["--data", ring.folder / group, "--gateway", ANY_PORT, "--allow-anonymous",
                    "--join", peer_address(host)], peer_address(ETCD), Network.before(ETCD))
    everybody = [*ring.daemons, guest]
    guest.start()
    wait_until(lambda: ring.peers_seen_by(guest) == len(everybody), f"{guest.name} to join")
    testbed.disconnect(ETCD, GATEWAYS)
    wait_until(lambda: ring.peers_seen_by(guest) == 1 and ring.is_complete(), "the ring to split")
    older, newer = (guest, ring.daemons[host]) if host % 2 else (ring.daemons[host], guest)
    for daemon in older, newer:
        create_unconfirmed(daemon, group)
        daemon.query("publish", f"{group}.a", daemon.name, "--require-storage")
    testbed.reconnect()

    aside = wait_until(
        lambda: re.findall(rf"{group}-split-\w+", str(ring.ask(newer, "groups", "--all"))),
        "the second log to be set aside")[0]
    for daemon in everybody:
        expect_messages(daemon, aside, [newer.name])
        expect_messages(daemon, group, [older.name])
    newer.query("delete", aside)
    if not guest.terminate(STOP_TIMEOUT_S):
        raise guest.failure("did not shut down")
