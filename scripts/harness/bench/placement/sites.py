"""Two sites with a pool and a gateway each, joined by a slow link that is then cut.

Each site is a network namespace. Threads carry packets between TUN devices, because not every
kernel has sch_netem.
"""

import contextlib
import fcntl
import os
import select
import struct
import threading
import time
from collections import deque
from statistics import median

from harness.bench.placement.pools import Bench
from harness.clients.sqs import Json, SqsClient, Unavailable
from harness.cluster.gateway_ring import is_ready
from harness.cluster.network import CLONE_NEWNET, run
from harness.cluster.postgres import ROLE
from harness.command import say
from harness.errors import Failure
from harness.process import LIBC
from harness.waiting import wait_until


TUNSETIFF, IFF_TUN_NO_PI = 0x400454CA, 0x1001
ONE_WAY_S = 0.020
CUT_S = 15


class Site:
    """Its pool, zone, gateway and queue share its name. Leaves the thread in its namespace."""

    def __init__(self, bench: Bench, name: str, address: str) -> None:
        if LIBC.unshare(CLONE_NEWNET) != 0:
            raise Failure("creating a network namespace needs root")
        self.name, self.address = name, address
        self.namespace = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN_NO_PI))
        for words in ("link set lo up", f"address add {address}/24 dev wan",
                      "link set wan mtu 60000 up"):
            run("ip", *words.split())
        server = bench.server(listen_addresses=address)
        with (server.primary.data / "pg_hba.conf").open("a") as rules:
            rules.write(f"host all {ROLE} samenet trust\n")
        server.primary.configure({})
        self.url = server.url().replace("127.0.0.1", address)
        self.client = SqsClient("127.0.0.1:9324")

    def start_gateway(self, bench: Bench, first: "Site") -> None:
        LIBC.setns(self.namespace, CLONE_NEWNET)
        seed = [] if first is self else ["--join", f"{first.address}:7400"]
        gateway = bench.ring.launch(self.name, [
            "--gateway", "127.0.0.1:9324", "--allow-anonymous", "--zone", self.name, "--storage",
            first.url, "--storage-allow-unreplicated", *seed], f"{self.address}:7400")
        bench.ring.wait_for(lambda: is_ready(gateway), 60, f"the gateway {self.name}")

    def round_trip(self, queue: str) -> float:
        """Sends, receives and deletes a message. Returns the milliseconds of the send."""
        LIBC.setns(self.namespace, CLONE_NEWNET)
        start = time.monotonic()
        self.client.call("SendMessage", queue, MessageBody="x")
        took = time.monotonic() - start
        if not self.client.delete(queue, self.client.receive(queue)):
            raise Failure(f"{self.name} received nothing from the queue {queue}")
        return round(1000 * took, 1)

    def reaches(self, queue: str) -> bool:
        with contextlib.suppress(Unavailable):
            return self.round_trip(queue) >= 0
        return False


def carry(source: Site, target: Site, cut: threading.Event) -> None:
    packets: deque[tuple[float, bytes]] = deque()
    while True:
        wait = max(0, packets[0][0] - time.monotonic()) if packets else None
        if select.select([source.device], [], [], wait)[0]:
            packets.append((time.monotonic() + ONE_WAY_S, os.read(source.device, 65536)))
        while packets and packets[0][0] <= time.monotonic():
            _, packet = packets.popleft()
            if not cut.is_set():
                os.write(target.device, packet)


def measure(bench: Bench) -> Json:
    east, west = sites = Site(bench, "east", "10.78.0.1"), Site(bench, "west", "10.78.0.2")
    cut = threading.Event()
    for source, target in ((east, west), (west, east)):
        threading.Thread(target=carry, args=(source, target, cut), daemon=True).start()
    east.start_gateway(bench, east)
    bench.command("storage", "zone", "default", "east")
    west.start_gateway(bench, east)
    bench.command("storage", "add", "west", west.url, "--zone", "west")
    owners = {"default": "east", "west": "west"}
    wait_until(lambda: all(row["owner"] == owners[row["pool"]] and not row["problem"]
                           for row in bench.ring.partitions()), "owners in their pools' zones")
    for pool, queue in owners.items():
        bench.command("queue", "create", queue)
        bench.command("queue", "migrate", queue, "--to", pool)
    latency = {f"{site.name} to {home.name}": median(site.round_trip(home.name) for _ in range(21))
               for site in sites for home in sites}

    say("the link is cut")
    cut.set()
    during = []
    for _ in range(CUT_S * 10):
        during += [site.round_trip(site.name) for site in sites]
        time.sleep(0.1)
    isolated = not west.reaches("east")
    cut.clear()
    restored = time.monotonic()
    wait_until(lambda: west.reaches("east") and east.reaches("west"), "the sites to reconnect")
    return {"send_ms": latency, "local_round_trips_while_cut": len(during),
            "longest_local_send_while_cut_ms": max(during), "remote_queue_gave_503": isolated,
            "reconnected_after_s": round(time.monotonic() - restored, 1), "passed": isolated}
