"""Topics on several gateways that share PostgreSQL."""
import json
import unittest
import urllib.parse

from harness.clients.sqs import ACCOUNT
from support.cluster_case import PostgresCase


def manage(gateway, task):
    gateway.cli("queue", "call", "SNS.ManageService", json.dumps({"Task": task}))


class Topics(PostgresCase):
    def test_declared_subscriptions_are_checked_before_the_gateway_opens(self):
        a = self.start("a", "--topic", "t", "--subscription", "t sqs missing")
        self.wait(lambda: "the queue 'missing' does not exist" in a.errors())

    def test_a_survivor_delivers_the_jobs_of_a_killed_gateway_with_the_same_key(self):
        a, b = self.start_pair()
        a.create("q")
        names = [f"t{number}" for number in range(8)]
        for name in names:
            a.cli("topic", "create", name)
            b.cli("topic", "subscribe", name, "sqs", "q")
            a.cli("topic", "publish", name, "before")
        self.wait(lambda: b.depth("q") == len(names))
        manage(a, "StopWorker")
        for name in names:
            b.cli("topic", "publish", name, name)
        a.kill()
        self.wait_for_owners(b, "bbbb")
        manage(b, "StartWorker")
        self.wait(lambda: b.depth("q") == 2 * len(names))
        envelopes = [json.loads(body) for body in b.take_all("q")]
        self.assertEqual({envelope["Message"] for envelope in envelopes}, {"before", *names})
        [path] = {urllib.parse.urlsplit(envelope["SigningCertURL"]).path for envelope in envelopes}
        with b.connect() as connection:
            self.assertIn("BEGIN CERTIFICATE", connection.get(path)[1])
        self.assertEqual([topic["name"] for topic in b.query("topic", "ls")["topics"]], names)

    def test_draining_a_pool_moves_a_topic_with_its_jobs_ids_and_bridge(self):
        a, b = self.start_pair()
        a.create("q.fifo", NumberOfShards="4")
        a.cli("storage", "add", "second", self.cluster.url(self.new_database()), "--partitions", 2)
        self.wait_for_owners(a, "ab", "second")
        a.cli("storage", "pin", ACCOUNT, "second")
        a.cli("topic", "create", "t.fifo", "--attribute", "ContentBasedDeduplication=true")
        b.cli("topic", "subscribe", "t.fifo", "sqs", "q.fifo", "--raw")
        b.cli("bridge", "add", "news", "topic:t.fifo")
        manage(a, "StopWorker")
        texts = [str(number) for number in range(15)]
        published = [b.query("topic", "publish", "t.fifo", text, "--group=g") for text in texts]
        a.cli("storage", "unpin", ACCOUNT)
        self.assertEqual(a.query("storage", "drain", "second")["moved"], 1)
        a.cli("storage", "rm", "second")
        manage(a, "StartWorker")
        self.assertEqual(b.query("topic", "publish", "t.fifo", "0", "--group=g"), published[0])
        self.wait(lambda: b.depth("q.fifo") == len(texts))
        self.assertEqual(b.take_all("q.fifo"), texts)
        self.wait(lambda: a.query("bridge", "list")["bridges"][0]["joined"])
        b.cli("publish", "news", "bridged")
        self.wait(lambda: b.depth("q.fifo") == 1)
        a.cli("topic", "rm", "t.fifo")
        self.assertIn("Topic does not exist", b.cli("topic", "stats", "t.fifo", status=1))


if __name__ == "__main__":
    unittest.main()
