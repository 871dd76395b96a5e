"""A cluster under load is switched to TLS by restarting one peer at a time."""

import itertools
import json
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.clients.sqs import ask_queues
from harness.errors import Failure
from harness.paths import BIN
from support.cluster_case import ClusterCase, joins

BATCH = 50


def sqs(peer, action, **members):
    return ask_queues(f"http://{peer.gateway}", action, QueueUrl="/queue/jobs", **members)


class Load:
    """Numbered messages to an ordered group and to each peer's queue, through all peers in turn."""

    def __init__(self, peers):
        self.peers = peers
        self.published = []  # only acknowledged messages are recorded
        self.queued = set()
        self.stopped = threading.Event()

    def rounds(self):
        for number, peer in enumerate(itertools.cycle(self.peers)):
            if self.stopped.wait(0.005):
                return
            yield number, peer

    def publish(self):
        for number, peer in self.rounds():
            batch = range(number * BATCH, (number + 1) * BATCH)
            if peer.try_cli("publish", "orders", "--lines", "--reconnect", "0",
                            input="".join(f"{line}\n" for line in batch)).returncode == 0:
                self.published += batch

    def send(self):
        for number, peer in self.rounds():
            try:
                sqs(peer, "SendMessage", MessageBody=str(number))
                self.queued.add(number)
            except Failure:
                pass  # the peer is restarting


class TlsSwitchTest(ClusterCase):
    def start_cluster(self):
        peers = self.peers("abc")
        for index, peer in enumerate(peers):
            peer.gateway = f"{self.host}:{19324 + index}"
            peer.common = [*peer.data_flag, "--gateway", peer.gateway, "--allow-anonymous",
                           "--queue", "jobs"]
            peer.launch(*peer.common, *joins(peers[:index]))
        self.wait_for_ring(*peers)
        peers[0].try_cli("create", "orders", "--mode", "ordered", check=True)
        for peer in peers:
            self.subscribe(peer)
        return peers

    def subscribe(self, peer):
        peer.events = self.folder / f"{peer.name}.events"
        with peer.events.open("w") as output:
            process = self.enterContext(subprocess.Popen(
                [BIN / "canopy", "--control", peer.control, "join", "orders", "--json",
                 "--reconnect", "forever"], stdout=output, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        self.wait(lambda: "joined" in peer.events.read_text(), "the subscription")

    def wait_for_progress(self, load):
        published, queued = len(load.published) + 3 * BATCH, len(load.queued) + 30
        self.wait(lambda: len(load.published) >= published and len(load.queued) >= queued,
                  "progress of the load")
        for peer in load.peers:
            size = peer.events.stat().st_size
            self.wait(lambda: peer.events.stat().st_size > size + 1000, "deliveries")

    def roll(self, load, arguments_of):
        for peer in load.peers:
            peer.stop()
            peer.launch(*peer.common, *joins(load.peers), *arguments_of(peer))
            self.wait_for_ring(*load.peers)
            self.wait_for_progress(load)

    def check_subscriber(self, peer, published):
        self.wait(lambda: f'"{max(published)}"' in peer.events.read_text(), "the last message")
        previous, reported, reports, missed = -1, False, 0, 0
        for event in map(json.loads, peer.events.read_text().splitlines()):
            if event["event"] in ("gap", "lost"):
                reported, reports = True, reports + 1
            elif event["event"] == "message":
                number = int(event["payload"])
                self.assertGreater(number, previous)
                hole = published.intersection(range(previous + 1, number))
                self.assertTrue(reported or not hole, f"{peer.name} silently missed {hole}")
                previous, reported, missed = number, False, missed + len(hole)
        print(f"{peer.name} missed {missed} of {len(published)} messages, with {reports} reports")

    def check_queues(self, load):
        received = set()
        for peer in load.peers:
            while messages := sqs(peer, "ReceiveMessage", MaxNumberOfMessages=10,
                                  VisibilityTimeout=600).get("Messages"):
                received |= {int(message["Body"]) for message in messages}
        self.assertEqual(load.queued - received, set())
        print(f"all {len(load.queued)} queued messages were received")

    def test_no_message_is_lost_without_a_report(self):
        peers = self.start_cluster()
        tls = {peer: self.certify(peer.name) for peer in peers}
        load = Load(peers)
        with ThreadPoolExecutor() as pool:
            senders = [pool.submit(load.publish), pool.submit(load.send)]
            try:
                self.wait_for_progress(load)
                self.roll(load, lambda peer: [*tls[peer], "--allow-any-peer"])
                self.roll(load, tls.get)
            finally:
                load.stopped.set()
            for sender in senders:
                sender.result()
        self.check_queues(load)
        for peer in peers:
            self.check_subscriber(peer, set(load.published))
            self.assertEqual(peer.counter("tls.links"), 2)


if __name__ == "__main__":
    unittest.main()
