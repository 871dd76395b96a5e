"""Released and current gateways share PostgreSQL: they forward calls and take over partitions."""

import unittest

from compat_support import (CURRENT, FIFTH_RELEASE, FOURTH_RELEASE, GATEWAY, SECOND_RELEASE,
                            SIXTH_RELEASE, THIRD_RELEASE, TIMEOUT_S, start_peer, temporary_ring)
from databases import Databases
from mixed_case import main, programs_or_skip
from stored_contents import send_and_receive
from stored_state import receive_all, wait_for_message

NO_SUCH_BRIDGE = 22


class GatewayCases:
    @classmethod
    def setUpClass(cls):
        cls.released = programs_or_skip(cls.release)

    def setUp(self):
        self.databases = self.enterContext(Databases())
        self.ring = self.enterContext(temporary_ring())

    def start(self, programs, name, *arguments):
        seeds = [word for daemon in self.ring.daemons for word in ("--join", daemon.address)]
        return start_peer(self.ring, programs, name, [
            *GATEWAY, *self.databases.storage_arguments(), "--storage-partitions", "2", *seeds,
            *arguments], self.databases.prefix)

    def wait_for_owner(self, client, owner):
        def owns_all():
            report = self.ring.ask(client.daemon, "storage", "ls")
            return report and all((row["owner"], row["problem"]) == (owner, "")
                                  for row in report["partitions"] if ":" not in row["pool"])

        self.ring.wait_for(owns_all, TIMEOUT_S, f"{owner} to own all partitions")

    def wait_for_format(self, client):
        self.ring.wait_for(lambda: client.json("storage", "ls")["format"] == self.format, TIMEOUT_S,
                           "the gateways to agree on the oldest format")

    def use_everything(self, client):
        client.sqs("CreateQueue", QueueName="jobs.fifo",
                   Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})
        client.run("queue", "send", "jobs.fifo", "sent", "--group", "g")
        self.assertEqual(client.json("queue", "stats", "missing", status=1)["error"]["code"],
                         "QueueDoesNotExist")
        client.run("queue", "create", "feed")
        client.run("topic", "create", "news")
        client.run("topic", "subscribe", "news", "sqs", "feed", "--raw")
        client.run("topic", "publish", "news", "from the topic")
        client.run("create", "ledger", "--mode", "durable")
        client.run("bridge", "add", "ledger", "feed")
        client.run("publish", "ledger", "from the group")
        for text in ("from the topic", "from the group"):
            wait_for_message(self.ring, client, "feed", text)
        (bridge,) = client.json("bridge", "list")["bridges"]
        self.assertEqual((bridge["group"], bridge["queue"], bridge["joined"]),
                         ("ledger", "feed", True))
        client.run("bridge", "remove", "ledger", "feed")
        self.assertEqual(client.json("bridge", "list")["bridges"], [])
        refusal = client.json("bridge", "remove", "ledger", "feed", status=1)
        self.assertEqual(refusal["error"]["code"], NO_SUCH_BRIDGE)

    def check(self, owning, forwarding):
        owner = self.start(owning, "owner")
        forwarder = self.start(forwarding, "forwarder", "--storage-forward-only")
        self.wait_for_owner(forwarder, "owner")
        current = owner if owning == CURRENT else forwarder
        self.wait_for_format(current)
        self.use_everything(forwarder)

        # The queue moves to the other version's embedded store and back, with a message in flight.
        (held,) = forwarder.sqs("ReceiveMessage", "jobs.fifo", VisibilityTimeout=3600)["Messages"]
        forwarder.run("queue", "send", "jobs.fifo", "next", "--group", "g")
        forwarder.run("queue", "migrate", "jobs.fifo", "--to", "peer:forwarder")
        owner.run("queue", "migrate", "jobs.fifo", "--to", "default")

        self.start(forwarding, "successor")
        owner.daemon.process.kill()
        owner.daemon.process.wait()
        self.ring.daemons.remove(owner.daemon)
        self.wait_for_owner(forwarder, "successor")
        forwarder.sqs("DeleteMessage", "jobs.fifo", ReceiptHandle=held["ReceiptHandle"])
        for queue, bodies in (("jobs.fifo", ["next"]),
                              ("feed", ["from the group", "from the topic"])):
            self.assertEqual([message["Body"] for message in receive_all(forwarder, queue)], bodies)
        self.assertEqual(forwarder.run("join", "ledger", "--from", "earliest", "--count", "1"),
                         "from the group\n")

    def test_a_released_gateway_continues_the_bridge_of_a_current_one(self):
        owner = self.start(CURRENT, "owner")
        released = self.start(self.released, "released", "--storage-forward-only")
        self.wait_for_owner(released, "owner")
        self.wait_for_format(owner)
        owner.run("queue", "create", "feed")
        owner.run("create", "ledger", "--mode", "durable")
        owner.run("publish", "ledger", "before the bridge")
        owner.run("bridge", "add", "ledger", "feed")
        released.run("publish", "ledger", "first")
        wait_for_message(self.ring, owner, "feed", "first")
        self.start(self.released, "successor")
        owner.daemon.process.kill()
        owner.daemon.process.wait()
        self.ring.daemons.remove(owner.daemon)
        self.wait_for_owner(released, "successor")
        released.run("publish", "ledger", "second")
        wait_for_message(self.ring, released, "feed", "second")
        self.assertCountEqual([message["Body"] for message in receive_all(released, "feed")],
                              ["first", "second"])

    def test_a_released_gateway_reads_the_urls_and_attributes_of_a_current_one(self):
        owner = self.start(CURRENT, "owner")
        released = self.start(self.released, "released", "--storage-forward-only")
        self.wait_for_owner(released, "owner")
        self.wait_for_format(owner)
        url = owner.json("queue", "create", "west", "--region", "eu-west-1")["url"]
        for text in ("deleted", "kept"):
            released.run("queue", "send", url, text)
        (earlier, _) = (released.sqs("ReceiveMessage", QueueUrl=url, VisibilityTimeout=0,
                                     MaxNumberOfMessages=10)["Messages"] for _ in range(2))
        released.sqs("DeleteMessage", QueueUrl=url, ReceiptHandle=earlier[0]["ReceiptHandle"])
        owner.run("queue", "create", "feed")
        owner.run("topic", "create", "news", "--attribute", "MaximumMessageSize=2048")
        owner.run("topic", "subscribe", "news", "sqs", "feed", "--raw", "--filter", '{"a": null}')
        self.start(self.released, "successor")
        owner.daemon.process.kill()
        owner.daemon.process.wait()
        self.ring.daemons.remove(owner.daemon)
        self.wait_for_owner(released, "successor")
        left = released.sqs("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
        self.assertEqual([message["Body"] for message in left], ["kept"])
        released.run("topic", "publish", "news", "after the takeover")
        wait_for_message(self.ring, released, "feed", "after the takeover")

    def test_released_owner(self):
        self.check(self.released, CURRENT)

    def test_current_owner(self):
        self.check(CURRENT, self.released)


class SecondReleaseTest(GatewayCases, unittest.TestCase):
    release, format = SECOND_RELEASE, 1


class ThirdReleaseTest(GatewayCases, unittest.TestCase):
    release, format = THIRD_RELEASE, 2


class FourthReleaseTest(GatewayCases, unittest.TestCase):
    release, format = FOURTH_RELEASE, 2

    def test_a_handover_keeps_a_message_in_flight_in_both_directions(self):
        owner = self.start(self.released, "released")
        self.wait_for_owner(owner, "released")
        owner.run("queue", "create", "jobs")
        handle = send_and_receive(owner, "jobs", "held")
        for programs, name in ((CURRENT, "current"), (self.released, "successor")):
            previous, owner = owner, self.start(programs, name)
            self.assertTrue(previous.daemon.terminate())
            self.ring.daemons.remove(previous.daemon)
            self.wait_for_owner(owner, name)
            self.assertEqual(receive_all(owner, "jobs"), [], name)
        owner.sqs("ChangeMessageVisibility", "jobs", ReceiptHandle=handle, VisibilityTimeout=0)
        (message,) = receive_all(owner, "jobs")
        self.assertEqual(message["Attributes"]["ApproximateReceiveCount"], "2")


class FifthReleaseTest(FourthReleaseTest):
    release = FIFTH_RELEASE


class SixthReleaseTest(FifthReleaseTest):
    release = SIXTH_RELEASE


class FifthReleaseWithoutDatabaseTest(unittest.TestCase):
    release = FIFTH_RELEASE

    def test_gateways_of_both_versions_are_drained_into_each_other(self):
        released = programs_or_skip(self.release)
        ring = self.enterContext(temporary_ring())
        shared = [*GATEWAY, "--queue-scope", "ring"]
        old = start_peer(ring, released, "old", shared)
        new = start_peer(ring, CURRENT, "new", [*shared, "--join", old.daemon.address])
        new.run("queue", "create", "q")
        old.run("queue", "send", "q", "text")
        for source, target in ("new", "old"), ("old", "new"):
            new.run("storage", "drain", f"peer:{source}")
            self.assertEqual(old.json("queue", "where", "q")["owner"], target)
        old.run("shutdown")
        ring.daemons.remove(old.daemon)
        old.daemon.process.wait(TIMEOUT_S)
        ring.wait_for(lambda: len(new.json("storage", "ls")["pools"]) == 1, TIMEOUT_S,
                      "the empty gateway to be forgotten")
        self.assertEqual(new.sqs("ReceiveMessage", "q")["Messages"][0]["Body"], "text")


class SixthReleaseWithoutDatabaseTest(FifthReleaseWithoutDatabaseTest):
    release = SIXTH_RELEASE


if __name__ == "__main__":
    main()
