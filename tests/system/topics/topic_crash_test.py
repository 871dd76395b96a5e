"""Kills the daemon during fan-out to 100 queues and 10 HTTP subscribers."""
import random
import tempfile
import threading
import unittest

from harness.clients.sns import SnsClient
from harness.clients.sns_endpoint import Endpoint
from harness.clients.sqs import Unanswered, Unavailable
from harness.full_run import FULL
from support.gateway_daemon import Gateway
from support.waiting import eventually

KILLS = 50 if FULL else 3
QUEUES_PER_TOPIC = 50
BATCHES_PER_RUN = 3
PATHS = [f"/{number}" for number in range(10)]


class Publisher:
    """Publishes consecutive numbers, and repeats a batch until it is acknowledged."""

    def __init__(self, topic):
        self.topic = topic
        self.acknowledged = 0

    def publish_batch(self, client):
        try:
            client.sns("PublishBatch", TopicArn=self.topic, PublishBatchRequestEntries=[
                {"Id": str(i), "Message": str(self.acknowledged + i), "MessageGroupId": "g"}
                for i in range(4)])
        except Unanswered:
            raise
        except Unavailable:
            return False
        self.acknowledged += 4
        return True

    def bodies(self):
        return [str(number) for number in range(self.acknowledged)]


class Crashes(unittest.TestCase):
    def connect(self, daemon):
        client = SnsClient(daemon.url)
        self.addCleanup(client.close)
        return client

    def publish_once(self, client, publishers):
        for publisher in publishers:
            self.assertTrue(eventually(lambda: publisher.publish_batch(client)))

    def publish_until_killed(self, daemon, publishers, delay_s):
        client = self.connect(daemon)
        self.publish_once(client, publishers)
        killer = threading.Timer(delay_s, daemon.kill)
        killer.start()
        try:
            for publisher in publishers * BATCHES_PER_RUN:
                publisher.publish_batch(client)
        except Unanswered:
            pass
        killer.join()

    def drain(self, client, queue):
        bodies = []
        while messages := client.take(queue, 1000):
            bodies += [message["Body"] for message in messages]
        return bodies

    def test_every_acknowledged_message_arrives(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        daemon = self.enterContext(Gateway(folder, "--sqs-batch-entries=1000"))
        endpoint = self.enterContext(Endpoint())
        client = self.connect(daemon)
        standard, fifo = both = [Publisher(client.create_topic(name)) for name in ("t", "t.fifo")]
        for number in range(QUEUES_PER_TOPIC):
            client.subscribe_new_queue(standard.topic, f"q{number}", raw=True)
            client.subscribe_new_queue(fifo.topic, f"q{number}.fifo", raw=True)
        for path in PATHS:
            endpoint.subscribe(client, standard.topic, path, RawMessageDelivery="true")
        self.assertTrue(eventually(lambda: client.undelivered(standard.topic) == 0))

        chance = random.Random(1)
        for _ in range(KILLS):
            self.publish_until_killed(daemon, both, chance.uniform(0, 0.02))
            daemon.start()
        client = self.connect(daemon)
        self.publish_once(client, both)
        for publisher in both:
            self.assertTrue(eventually(lambda: client.undelivered(publisher.topic) == 0))

        received = [[post.body for post in endpoint.posts[path]] for path in PATHS]
        for number in range(QUEUES_PER_TOPIC):
            self.assertEqual(self.drain(client, f"q{number}.fifo"), fifo.bodies())
            received.append(self.drain(client, f"q{number}"))
        for bodies in received:
            self.assertEqual(set(bodies), set(standard.bodies()))
        repeats = sum(len(bodies) - standard.acknowledged for bodies in received)
        print(f"{KILLS} kills, {standard.acknowledged} standard and {fifo.acknowledged} FIFO "
              f"messages, {repeats} repeated deliveries from the standard topic")


if __name__ == "__main__":
    unittest.main()
