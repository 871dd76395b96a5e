"""`canopy topic`, declared topics, statistics, and topics that are connected to groups."""
import json
import resource
import unittest

from harness.clients.sqs import ACCOUNT
from support.gateway_case import statement
from support.gateway_daemon import Gateway
from support.topic_case import FIFO, TOPIC, TOPICS, TopicCase, attribute
from support.waiting import eventually


class Operation(TopicCase):
    def topic(self, *arguments):
        return json.loads(self.canopy("topic", *arguments, "--json"))

    def test_a_failing_store_refuses_publishes_until_it_recovers(self):
        self.start(data=True)
        self.subscribe(RawMessageDelivery="true")
        pid = self.daemon.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (1, limits[1]))
        self.assertRaises(AssertionError, self.canopy, "queue", "create", "new")
        self.assertTrue(eventually(lambda: not self.daemon.is_ready()))
        with self.assertRaisesRegex(self.sns.exceptions.ClientError, "ServiceUnavailable"):
            self.publish("refused")
        resource.prlimit(pid, resource.RLIMIT_FSIZE, limits)
        self.assertTrue(eventually(self.daemon.is_ready))
        self.publish("stored")
        self.assertEqual(self.bodies(), ["stored"])

    def test_the_command_line(self):
        self.start()
        self.assertEqual(self.canopy("topic", "create", "a", "--fifo"), f"created {TOPICS}a.fifo\n")
        self.assertEqual([topic["name"] for topic in self.topic("ls")["topics"]],
                         ["a.fifo", "t", "t.fifo"])
        arn = self.topic("subscribe", "t", "sqs", "q", "--raw", '--filter={"n": [1]}')["subscribed"]
        self.assertRegex(self.canopy("topic", "ls", "t"), f"sqs .*:q +confirmed +{arn}")
        for number in "12":
            self.topic("publish", "t", number, "--attribute", f"n:Number={number}")
        self.assertEqual(self.bodies(), ["1"])
        self.assertRegex(self.canopy("topic", "stats", "t"), r"published +2\n")
        self.assertIn("sequence_number", self.topic("publish", FIFO, "m", "--group=g", "--dedup=d"))
        self.assertTrue(self.topic("subscribe", "t", "email", "a@example.invalid")["pending"])
        for subscription in self.topic("ls", "t")["subscriptions"]:
            self.topic("unsubscribe", subscription["arn"])
        self.assertEqual(self.topic("ls", "t"), {"subscriptions": []})
        self.assertEqual(self.topic("rm", "t"), {"removed": "t"})
        with self.assertRaisesRegex(AssertionError, "Topic does not exist.*canopy topic ls"):
            self.topic("rm", "t")

    def test_a_queue_is_subscribed_by_its_url(self):
        self.start()
        west = self.client(region="eu-west-1")
        url = west.create_queue(QueueName="q")["QueueUrl"]
        arn = self.topic("subscribe", "t", "sqs", url, "--raw")["subscribed"]
        self.assertEqual(self.attributes(arn)["Endpoint"], f"arn:aws:sqs:eu-west-1:{ACCOUNT}:q")
        self.publish()
        self.assertEqual(self.bodies(), [])
        self.assertEqual(west.receive_message(QueueUrl=url)["Messages"][0]["Body"], "m")
        with self.assertRaisesRegex(AssertionError, "is not a queue of this daemon"):
            self.topic("subscribe", "t", "sqs", url + "-none")

    def test_a_message_that_is_too_long_is_told_which_limit_applies(self):
        self.start()
        self.set_topic("MaximumMessageSize", "1024")
        with self.assertRaisesRegex(AssertionError, "Message too long.*MaximumMessageSize"):
            self.canopy("topic", "publish", "t", "x" * 1025)

    def test_the_operator_is_warned_of_a_subscription_that_cannot_deliver(self):
        refusal = "the policy of the queue 'q' does not admit the topic"
        declared = ["--credentials", self.keys, "--subscription", "t sqs q"]
        check = Gateway(self.folder, "--queue", "q", "--topic", "t", *declared, "--check-config",
                        name="check")
        self.assertEqual(check.run(), 0)
        self.assertIn(refusal, check.errors())
        self.start(*declared, data=True)
        self.assert_logged(refusal)
        self.assertIn(refusal, self.topic("subscribe", "t", "sqs", "q")["warning"])
        self.assertIn("'none' does not exist",
                      self.topic("subscribe", FIFO, "sqs", "none")["warning"])
        self.set_policy(statement("Allow", Principal={"Service": "sns.amazonaws.com"}))
        self.assertNotIn("warning", self.topic("subscribe", "t", "sqs", "q"))
        self.topic("publish", "t", "m")
        self.wait_for_count("delivered", 1)

    def test_declarations_are_checked_and_updated(self):
        config = self.folder / "canopy.toml"
        for value in "12":
            config.write_text(
                f"subscription = ['u sqs q FilterPolicy={{\"a\": [{value}, \"x; y\"]}}']\n")
            self.start("--config", config, "--topic", f"u DisplayName={value}", data=True)
            [subscription] = self.sns.list_subscriptions()["Subscriptions"]
            self.assertEqual(self.attributes(subscription["SubscriptionArn"])["FilterPolicy"],
                             f'{{"a": [{value}, "x; y"]}}')
            self.assertEqual(self.attributes(TOPICS + "u")["DisplayName"], value)
        self.assertEqual(self.daemon.stop(), 0)
        self.assert_refused_at_start("'a.b' cannot be created", "--topic", "a.b")
        self.assert_refused_at_start("Topic does not exist", "--subscription", "none sqs q")
        self.assert_refused_at_start("a protocol, an endpoint", "--subscription", "t q")

    def test_a_check_accepts_a_subscription_whose_ends_may_be_stored(self):
        self.start(data=True)
        self.assertEqual(self.daemon.stop(), 0)
        check = Gateway(self.folder, "--subscription", "t sqs q", "--check-config")
        self.addCleanup(check.close)
        self.assertEqual(check.run(), 0, check.errors())
        self.assertNotIn("subscription to", check.errors())

    def test_statistics_and_health(self):
        self.start()
        self.subscribe(RawMessageDelivery="true")
        self.publish()
        self.settle()
        self.assertRegex(self.canopy("status", "--counters"), r"topic\.delivered +1\n")
        self.assertIn('"sns": "running"', self.http("GET", "/_localstack/health").text)
        self.assertEqual(self.raw.sns("GetAPIStats")["SNS.Publish"], "1")
        self.raw.sns("ManageService", Task="ClearAPIStats")
        self.assertNotIn("SNS.Publish", self.raw.sns("GetAPIStats"))
        for task, active in (("StopWorker", "false"), ("StartWorker", "true")):
            self.raw.sns("ManageService", Task=task)
            self.assertEqual(self.raw.sns("GetWorkerStats")["Active"], active)
        stranger = "/?Action=ManageService&Task=StopWorker&AWSAccessKeyId=" + "1" * 12
        self.assertEqual(self.http("GET", stranger).status, 403)

    def test_sqs_clients_do_not_see_topics(self):
        self.start()
        self.assertEqual(len(self.client().list_queues()["QueueUrls"]), 1)
        for url in (f"/{ACCOUNT}/t.topic", f"/queue/sns/us-east-1/{ACCOUNT}/t.topic"):
            self.assertIn(self.http("GET", f"/_aws/sqs/messages?QueueUrl={url}").status, (400, 404))


class Groups(TopicCase):
    def test_a_loop_through_groups_is_stopped(self):
        self.start("--topic", "u", "--queue", "end", *(
            f"--subscription={text} RawMessageDelivery=true"
            for text in ("t sqs q", "t canopy a", "u canopy b", "u sqs end")))
        self.assertIn(TOPICS + "u", self.canopy("bridge", "add", "a", "topic:u"))
        self.canopy("bridge", "add", "b", TOPIC)
        self.publish("from the topic", MessageAttributes={"k": attribute("v")})
        self.wait_for_count("loops", 1)
        self.canopy("publish", "a", "from the group", "--header", "k=v")
        self.wait_for_count("loops", 2)
        for messages in (self.delivered(), self.delivered("end", TOPICS + "u")):
            self.assertEqual([(one["Body"], one["MessageAttributes"]["k"]) for one in messages],
                             [(f"from the {place}", attribute("v"))
                              for place in ("topic", "group")])

    def test_a_delivery_to_an_unused_group_is_not_retried(self):
        self.start("--subscription", "t canopy unused")
        self.publish()
        self.wait_for_count("delivered", 1)

    def test_a_durable_group_knows_each_delivery_by_an_id(self):
        self.start(data=True)
        self.canopy("create", "log", "--mode", "durable", "--subjects", "log.>")
        arns = {name: json.loads(self.canopy("topic", "subscribe", "t", "canopy", name, "--raw",
                                             "--json"))["subscribed"]
                for name in ("log.a", "log.b")}
        ids = [self.publish(text)["MessageId"] for text in "xy"]
        self.wait_for_count("delivered", 4)
        # This is what the gateway sends again if it crashes before it has erased the delivery.
        for name, arn in arns.items():
            repeat = self.canopy("publish", name, "x", "--id", f"{arn}/{ids[0]}", "--json")
            self.assertTrue(json.loads(repeat)["duplicate"])
        stored = self.canopy("join", "log", "--from", "earliest", "--until-end")
        self.assertCountEqual([line[-1] for line in stored.splitlines()], "xxyy")

    def test_a_bridge_survives_a_restart_and_goes_with_its_topic(self):
        self.start("--queue=q.fifo", "--subscription=t.fifo sqs q.fifo RawMessageDelivery=true",
                   data=True)
        with self.assertRaisesRegex(AssertionError, "there is no topic none"):
            self.canopy("bridge", "add", "g", "topic:none")
        self.canopy("bridge", "add", "g", "topic:t.fifo")
        self.start(data=True)
        self.assertTrue(eventually(lambda: "joined" in self.canopy("bridge", "list")))
        for text in "aab" * 5:
            self.canopy("publish", "g", text)
        self.wait_for_count("published", 15, FIFO)
        self.assertEqual(self.bodies("q.fifo", FIFO), list("aab" * 5))
        self.assertIn("topic:t.fifo", self.canopy("bridge", "list"))
        self.sns.delete_topic(TopicArn=FIFO)
        self.assertNotIn("topic:", self.canopy("bridge", "list"))

    def test_clients_do_not_inherit_the_right_to_publish(self):
        self.start(data=True)
        self.canopy("create", "closed", "--allow-publish", "peer:a")
        for group in ("closed", "open"):
            self.canopy("bridge", "add", group, "q")
            self.sns.subscribe(TopicArn=TOPIC, Protocol="canopy", Endpoint=group)
        self.publish()
        self.settle()
        self.assertEqual((self.stats()["delivered"], self.stats()["dropped"]), (1, 1))
        self.assertEqual(json.loads(self.raw.take("q", wait_s=20)[0]["Body"])["Message"], "m")
        self.canopy("topic", "subscribe", "t", "canopy", "closed")
        self.publish()
        self.wait_for_count("delivered", 3)


if __name__ == "__main__":
    unittest.main()
