"""Bridges of a peer that is stopped and killed, while others publish: no multicast becomes two
messages, and what did not come is counted."""
import contextlib
import itertools
import re
import subprocess
import threading
import unittest

from harness.full_run import FULL, full_only
from support.cluster_case import ClusterCase
from support.waiting import DEADLINE_S

MESSAGES_A_ROUND = 200
ROUNDS = 3 if FULL else 1


def bridges(daemon):
    return daemon.query("bridge", "list")["bridges"]


class Publisher(threading.Thread):
    """Publishes numbered messages through a daemon until it is told to stop, some at a time."""

    def __init__(self, daemon, group):
        super().__init__()
        self.daemon_asked = daemon
        self.group = group
        self.ending = threading.Event()
        self.published = 0

    def run(self):
        for first in itertools.count(step=20):
            if self.ending.is_set():
                return
            lines = "".join(f"{number}\n" for number in range(first, first + 20))
            # What is lost when a root dies, its publisher is told; here it is counted.
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.daemon_asked.try_cli("publish", self.group, "-", "--lines", input=lines)
            self.published = first + 20

    def end(self):
        self.ending.set()
        self.join(DEADLINE_S)


class BridgeOfAPeer(ClusterCase):
    # The notices of gateways that share their queues would take some of the publishers' numbers.
    arguments = ("--queue-scope", "local")
    group = "prices"  # its root is another peer

    def setUp(self):
        super().setUp()
        self.founder = self.start("f", data=True)
        self.member = self.start("m", data=True)
        self.gateway = self.start("g", "--queue", "jobs", "--queue", "ordered.fifo", data=True)
        self.wait(lambda: len(self.founder.query("ring")["peers"]) == 3, "a ring of three")
        for queue in ("jobs", "ordered.fifo"):
            result = self.gateway.try_cli("bridge", "add", self.group, queue)
            self.assertEqual((result.returncode, result.stderr), (0, ""))

    def sent(self):
        return {bridge["queue"]: bridge["sent"] for bridge in bridges(self.gateway)}

    def joined(self):
        return all(bridge["joined"] for bridge in bridges(self.gateway))

    def published_through(self, daemon, count):
        """Numbered messages, once the bridges have them."""
        before = self.sent()
        lines = "".join(f"{number}\n" for number in range(count))
        result = daemon.try_cli("publish", self.group, "-", "--lines", input=lines)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.wait(lambda: all(sent == before[queue] + count
                              for queue, sent in self.sent().items()), "the messages")

    def take(self, queue, by_publisher):
        """Adds the numbers and bodies of its messages, in the order in which they come."""
        with self.gateway.connect() as connection:
            while messages := connection.receive(queue, VisibilityTimeout=600,
                                                 MessageAttributeNames=["All"]):
                for message in messages:
                    attributes = message["MessageAttributes"]
                    publisher = attributes["canopy.publisher"]["StringValue"]
                    by_publisher.setdefault(publisher, []).append(
                        (int(attributes["canopy.sequence"]["StringValue"]), message["Body"]))
                    self.assertEqual(attributes["canopy.group"]["StringValue"], self.group)
                    connection.delete(queue, message)

    def taken(self, queue):
        by_publisher = {}
        self.take(queue, by_publisher)
        return by_publisher

    def taken_until(self, queue, last):
        """Until this body has come from every publisher: then so has all before it."""
        by_publisher = {}

        def whole():
            self.take(queue, by_publisher)
            return len(by_publisher) == 2 and all(
                any(body == last for _, body in messages) for messages in by_publisher.values())
        self.wait(whole, "the last messages")
        return by_publisher

    def test_messages_counts_and_memberships_survive_restarts(self):
        self.published_through(self.member, 50)
        before = bridges(self.gateway)
        self.assertEqual(self.gateway.stop(), 0, self.gateway.errors())
        self.gateway.start()
        self.wait(self.joined, "the bridges to join again")
        # A loss is stored before the messages that follow it.
        self.published_through(self.member, 50)
        self.assertEqual(bridges(self.gateway), [
            bridge | {"url": re.sub(r":\d+/", f":{self.gateway.port}/", bridge["url"]),
                      "sent": 100, "lost": 0}
            for bridge in before])
        self.gateway.restart()
        self.wait(self.joined, "the bridges to join again")
        self.published_through(self.founder, 50)
        for queue in ("jobs", "ordered.fifo"):
            by_publisher = self.taken(queue)
            self.assertEqual(sorted(map(len, by_publisher.values())), [50, 100])
            for messages in by_publisher.values():
                self.assertEqual(len(set(messages)), len(messages))
                if queue == "ordered.fifo":
                    self.assertEqual(messages, sorted(messages))
        self.gateway.try_cli("bridge", "remove", self.group, "jobs")
        self.gateway.restart()
        self.assertEqual([bridge["queue"] for bridge in bridges(self.gateway)], ["ordered.fifo"])

    def test_kill_9_under_load_makes_no_message_twice_and_the_counts_are_right(self):
        publishers = [Publisher(self.founder, self.group), Publisher(self.member, self.group)]
        for publisher in publishers:
            publisher.start()
            self.addCleanup(publisher.end)
        for _ in range(ROUNDS):
            before = self.sent()
            self.wait(lambda: all(sent >= before[queue] + MESSAGES_A_ROUND
                                  for queue, sent in self.sent().items()), "more messages")
            self.gateway.restart()
            self.wait(self.joined, "the bridges to join again")
        for publisher in publishers:
            publisher.end()
        for daemon in (self.founder, self.member):
            self.assertEqual(daemon.try_cli("publish", self.group, "the last").returncode, 0)
        for queue in ("jobs", "ordered.fifo"):
            by_publisher = self.taken_until(queue, "the last")
            counts = {bridge["queue"]: bridge for bridge in bridges(self.gateway)}
            numbers = [[sequence for sequence, _ in messages]
                       for messages in by_publisher.values()]
            for each in numbers:
                self.assertEqual(len(set(each)), len(each), "a multicast became two messages")
            # Nobody published anything else, so every number that was passed over is a loss.
            missed = sum(max(each) - min(each) + 1 - len(each) for each in numbers)
            self.assertEqual((counts[queue]["sent"], counts[queue]["unseen"]),
                             (sum(map(len, numbers)), missed))
            self.assertGreater(counts[queue]["sent"], ROUNDS * MESSAGES_A_ROUND)
            self.assertEqual(counts[queue]["refused"], 0)
            if self.group == BridgeOfAPeer.group:  # a root's own last messages cannot be counted
                self.assertGreaterEqual(counts[queue]["lost"], missed)


@full_only
class BridgeOfTheRoot(BridgeOfAPeer):
    group = "bonds"

    def test_the_gateway_is_the_root(self):
        route = self.founder.query("route", "--group", self.group)
        self.assertEqual(route["root"]["name"], "g")


if __name__ == "__main__":
    unittest.main()
