"""The gateway of a node that is a daemon's client."""

import json
import unittest
import urllib.parse
import urllib.request

from harness.waiting import wait_until
from ring_case import DEADLINE_S, RingCase, canopy, take

TOPIC = "arn:aws:sns:us-east-1:000000000000:news"


class ClientGateway(RingCase):
    def setUp(self):
        super().setUp()
        # The application is not told the cluster's name.
        self.server = self.daemon("--cluster", "shop", *self.storage())
        self.other = self.node(control=self.server.control)

    def open(self):
        node = self.node(server=self.server.console_url(), data=self.folder / "app")
        self.url = node.open_gateway("127.0.0.1:0", allow_anonymous=True, queue="q", topic="news")
        return node

    def post(self, body, headers):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(self.url, body.encode(), headers),
                         timeout=DEADLINE_S) as response:
            return response.read()

    def sns(self, action, **fields):
        self.post(urllib.parse.urlencode({"Action": action, "TopicArn": TOPIC, **fields}), {})

    def assert_queued(self, *expected):
        request = json.dumps({"QueueUrl": f"{self.url}/000000000000/q", "WaitTimeSeconds": 20,
                              "VisibilityTimeout": 3600})
        headers = {"X-Amz-Target": "AmazonSQS.ReceiveMessage",
                   "Content-Type": "application/x-amz-json-1.0"}
        self.assertCountEqual([json.loads(self.post(request, headers))["Messages"][0]["Body"]
                               for _ in expected], expected)

    def publish(self, group, data):
        self.other.publish(group, data)
        self.other.flush()

    def test_bridges_resume_after_a_restart(self):
        modes = ("ordered", "durable")
        with self.open() as node:
            for mode in modes:
                node.create(mode, mode=mode)
                self.enterContext(self.other.subscribe(mode))
                node.add_bridge(mode, "q")
                node.publish(mode, f"own {mode}")
        for mode in modes:
            self.publish(mode, f"later {mode}")
        self.open()
        self.assert_queued("own ordered", "own durable", "later ordered", "later durable")

    def test_bridges_are_listed_and_removed(self):
        node = self.open()
        node.add_bridge("g", "q")
        self.publish("g", "one")
        self.assert_queued("one")
        self.assertEqual([(each["group"], each["queue"], each["joined"], each["lost"])
                          for each in node.bridges()], [("g", "q", True, 0)])
        node.remove_bridge("g", "q")
        self.assertEqual(node.bridges(), [])
        with self.assertRaisesRegex(Exception, "has no bridge"):
            node.remove_bridge("g", "q", force=True)

    def test_a_bridge_reports_what_it_has_missed(self):
        with self.open() as node:
            node.create("g")
            node.add_bridge("g", "q")
            self.publish("g", "first")
            self.assert_queued("first")
        self.publish("g", "missed")
        self.server.terminate()
        self.server = self.daemon("--cluster", "shop", *self.storage())
        with self.assertLogs("canopy_p2p", "WARNING") as logs:
            self.open()
            wait_until(lambda: "to q may have lost" in str(logs.output), "the report")

    def test_a_bridge_reports_a_deleted_log_and_goes_on(self):
        self.other.create("g", mode="durable")
        self.open().add_bridge("g", "q")
        with self.assertLogs("canopy_p2p", "WARNING") as logs:
            self.assertTrue(self.server.succeeds("delete", "g"))
            wait_until(lambda: "to q may have lost" in str(logs.output), "the report")
        self.other.create("g", mode="durable")
        self.publish("g", "again")
        self.assert_queued("again")

    def test_a_topic_takes_from_a_group_and_delivers_to_another(self):
        self.open().add_bridge("in", "topic:news")
        out = self.other.subscribe("out")
        self.sns("Subscribe", Protocol="canopy", Endpoint="out", **{
            "Attributes.entry.1.key": "RawMessageDelivery", "Attributes.entry.1.value": "true"})
        self.sns("Publish", Message="direct")
        self.publish("in", "bridged")
        self.assertCountEqual(take(out, 2), [b"direct", b"bridged"])

    def test_it_stores_no_durable_groups(self):
        self.server = self.daemon(name="plain")
        with self.assertRaises(canopy.Error) as raised:
            self.open().create("g", mode="durable")
        self.assertIs(raised.exception.code, canopy.Code.NO_STORAGE)

    def test_shared_queues_are_refused(self):
        database = f"postgresql:///q?host={self.folder}"
        for options in ({"queue_scope": "ring"}, {"storage": database}):
            with self.assertRaisesRegex(canopy.Error, "a client has only local queues"):
                self.other.open_gateway("127.0.0.1:0", allow_anonymous=True, **options)


if __name__ == "__main__":
    unittest.main()
