"""What topics deliver to queues, and what policies allow."""
import hashlib
import json
import unittest

from harness.clients.sns import form_of, queue_arn
from support.gateway_case import OTHER_ACCOUNT, policy, statement
from support.topic_case import FIFO, TOPIC, TopicCase, attribute, redrive
from support.waiting import eventually

RAW = {"RawMessageDelivery": "true"}
DENIED = (403, "AuthorizationError")


class Standard(TopicCase):
    def test_the_envelope_and_its_signatures(self):
        self.start()
        arn = self.subscribe()
        text = 'zażółć 🎈 "\\\r\n\x01\uffff'
        for version in "12":
            published = self.publish(text, Subject="s", MessageAttributes={
                "n": attribute("7", "Number"), "b": attribute(b"\xff", "Binary")})
            [message] = self.delivered()
            envelope = json.loads(message["Body"])
            self.assertEqual(list(envelope.items()), list({
                "Type": "Notification", "MessageId": published["MessageId"], "TopicArn": TOPIC,
                "Subject": "s", "Message": text, "Timestamp": envelope["Timestamp"],
                "SignatureVersion": version, "Signature": envelope["Signature"],
                "SigningCertURL": envelope["SigningCertURL"],
                "UnsubscribeURL": f"{self.daemon.url}/?Action=Unsubscribe&SubscriptionArn={arn}",
                "MessageAttributes": {"n": {"Type": "Number", "Value": "7"},
                                      "b": {"Type": "Binary", "Value": "/w=="}}}.items()))
            self.assertRegex(envelope["Timestamp"], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$")
            self.assertRegex(envelope["SigningCertURL"], r"/SimpleNotificationService-\w{32}\.pem$")
            self.assertNotEqual(message["MessageId"], published["MessageId"])
            self.assertNotIn("MessageAttributes", message)
            self.verify_signature(envelope)
            self.set_topic("SignatureVersion", "2")
        self.assertNotIn("PRIVATE", self.http("GET", envelope["SigningCertURL"]).text)
        self.assertEqual(self.http("GET", "/SimpleNotificationService-0.pem").status, 404)
        self.assertEqual(self.http("GET", "/?Action=GetSigningKey").status, 400)

    def test_raw_delivery(self):
        self.start()
        self.subscribe(**RAW)
        self.publish("m", Subject="s", MessageGroupId="g", MessageAttributes={"a": attribute("b")})
        [message] = self.delivered()
        self.assertEqual((message["Body"], message["Attributes"]["MessageGroupId"]), ("m", "g"))
        self.assertEqual(message["MessageAttributes"], {"a": attribute("b")})
        self.http("POST", "/", form_of("Publish", TopicArn=TOPIC, Message="m"),
                  {"X-Amzn-Trace-Id": "Root=1-abc"})
        self.assertEqual(self.delivered()[0]["Attributes"]["AWSTraceHeader"], "Root=1-abc")
        for text in ('{"default": "d", "sqs": "s"}', '{"default": "d", "sqs": 1, "http": "h"}',
                     '{"default": "a", "default": "b"}'):
            self.publish(text, MessageStructure="json")
        self.publish(MessageAttributes={f"a{i}": attribute("v") for i in range(11)})
        self.assertEqual(self.bodies(), ["s", "d", "b"])
        self.assert_logged("exceeds the allowed maximum")

    def test_filters_apply_as_they_were_at_the_publish(self):
        self.start()
        arn = self.subscribe(FilterPolicy='{"n": [{"numeric": [">", 5]}]}', **RAW)
        for number in "56":
            self.publish(number, MessageAttributes={"n": attribute(number, "Number")})
        self.set_subscription(arn, "FilterPolicyScope", "MessageBody")
        for body in ('{"n": 5}', '{"n": [1, 9]}', "text"):
            self.publish(body)
        self.sns.unsubscribe(SubscriptionArn=arn)
        self.publish('{"n": 9}')
        self.assertEqual(self.bodies(), ["6", '{"n": [1, 9]}'])
        self.assertEqual(self.stats()["filtered"], 3)

    def test_a_late_fan_out_skips_newer_subscribers_also_after_a_crash(self):
        self.start("--queue", "late", data=True)
        self.subscribe()
        self.publish("signed before the crash")
        certificate = json.loads(self.bodies()[0])["SigningCertURL"].rpartition("/")[2]
        self.raw.sns("ManageService", Task="StopWorker")
        self.publish("early")
        self.subscribe("late", **RAW)
        self.publish("late")
        self.assertEqual(self.stats()["jobs"], 2)
        self.start(data=True)
        self.assertEqual(self.bodies("late"), ["late"])
        envelopes = [json.loads(body) for body in self.bodies()]
        self.assertEqual([envelope["Message"] for envelope in envelopes], ["early", "late"])
        self.assertTrue(envelopes[0]["SigningCertURL"].endswith(certificate))

    def test_a_missing_queue_leads_to_the_dead_letter_queue(self):
        self.start("--queue", "dead.fifo", "--create-on-first-use")
        arn = self.subscribe("missing", RedrivePolicy=redrive("q"), **RAW)
        self.publish(MessageAttributes={"a": attribute("b")})
        self.assertEqual(self.delivered()[0]["MessageAttributes"], {"a": attribute("b")})
        self.assertEqual((self.stats()["dead_lettered"], self.stats()["dropped"]), (1, 0))
        self.attributes(arn)
        self.subscribe("missing.fifo", FIFO, RedrivePolicy=redrive("dead.fifo"))
        self.publish(topic=FIFO, MessageGroupId="g", MessageDeduplicationId="d")
        [message] = self.delivered("dead.fifo", FIFO)
        self.assertEqual(message["Attributes"]["MessageDeduplicationId"], "d")


class Fifo(TopicCase):
    def send(self, message, group, **more):
        response = self.publish(message, FIFO, MessageGroupId=group, **more)
        return response["MessageId"], response["SequenceNumber"]

    def test_the_topic_deduplicates_also_across_a_restart(self):
        self.start("--queue", "q.fifo", data=True)
        self.set_topic("ContentBasedDeduplication", "true", FIFO)
        self.subscribe("q", FIFO, **RAW)
        self.subscribe("q.fifo", FIFO)
        first = self.send("m", "a")
        [message] = self.delivered("q.fifo", FIFO)
        envelope = json.loads(message["Body"])
        self.assertEqual(list(envelope), ["Type", "MessageId", "SequenceNumber", "TopicArn",
                                          "Message", "Timestamp", "UnsubscribeURL"])
        self.assertEqual((envelope["MessageId"], envelope["SequenceNumber"]), first)
        self.assertEqual(message["Attributes"]["MessageGroupId"], "a")
        self.assertEqual(message["Attributes"]["MessageDeduplicationId"],
                         hashlib.sha256(b"m").hexdigest())
        self.start(data=True)
        self.assertEqual(self.send("m", "b"), first)
        [message] = self.delivered("q", FIFO)
        self.assertFalse({"MessageGroupId", "MessageDeduplicationId"} & set(message["Attributes"]))
        self.set_topic("FifoThroughputScope", "MessageGroup", FIFO)
        a, b, again = (self.send("n", group) for group in "aba")
        self.assertEqual(again, a)
        self.assertTrue(first[1] < a[1] < b[1])

    def test_a_batch_keeps_its_order_past_duplicates_and_rejected_messages(self):
        self.start("--queue", "q.fifo")
        self.set_topic("ContentBasedDeduplication", "true", FIFO)
        self.subscribe("q.fifo", FIFO, **RAW)
        self.sns.publish_batch(TopicArn=FIFO, PublishBatchRequestEntries=[
            {"Id": str(i), "Message": text, "MessageGroupId": "g"}
            for i, text in enumerate("ab\x01cadefgh")])
        self.assertEqual(self.bodies("q.fifo", FIFO), list("abcdefgh"))
        self.assertEqual((self.stats(FIFO)["duplicates"], self.stats(FIFO)["dropped"]), (1, 1))


class Access(TopicCase):
    def test_signatures_and_the_topic_policy(self):
        self.start_signed()
        self.refused((403, "SignatureDoesNotMatch"), self.sns_client(secret="wrong").list_topics)
        self.assertEqual(self.http("GET", "/?Action=ListTopics").status, 403)
        self.assertEqual(self.submit(self.sign("GET", "/?Action=ListTopics")).status, 403)
        bob = self.sns_client("BOB")
        self.assertEqual(bob.list_topics()["Topics"], [])
        self.refused(DENIED, bob.publish, TopicArn=TOPIC, Message="m")
        self.sns.add_permission(TopicArn=TOPIC, Label="l", AWSAccountId=[OTHER_ACCOUNT],
                                ActionName=["Publish"])
        bob.publish_batch(TopicArn=TOPIC, PublishBatchRequestEntries=[{"Id": "a", "Message": "m"}])
        self.refused(DENIED, bob.delete_topic, TopicArn=TOPIC)
        arn = self.subscribe()
        self.refused(DENIED, bob.unsubscribe, SubscriptionArn=arn)
        self.refused(DENIED, bob.get_subscription_attributes, SubscriptionArn=arn)
        self.set_topic("Policy", policy(statement("Deny", Action="sns:Publish"), statement(
            "Allow", Action="sns:Subscribe", Condition={"StringEquals": {"sns:Protocol": "sqs"}})))
        self.refused(DENIED, self.publish)
        self.refused(DENIED, bob.subscribe, TopicArn=TOPIC, Protocol="sms", Endpoint="1")
        self.refused(DENIED, bob.subscribe, TopicArn=TOPIC, Protocol="sqs", Endpoint=queue_arn("q"))
        bob.subscribe(TopicArn=TOPIC, Protocol="sqs", Endpoint=queue_arn("other"))
        self.assertEqual(len(bob.list_subscriptions()["Subscriptions"]), 1)

    def test_delivery_obeys_the_queue_policy(self):
        self.start_signed()
        self.subscribe(**RAW)
        self.publish("no policy")
        self.assertTrue(eventually(lambda: self.stats()["retried"] > 0))
        self.assertIn("sns.amazonaws.com is not authorized to perform: sqs:SendMessage",
                      self.stats()["last_error"])
        for source in (FIFO, TOPIC):
            self.set_policy(statement("Allow", Principal={"Service": "sns.amazonaws.com"},
                                      Condition={"ArnEquals": {"aws:SourceArn": source}}))
            self.publish(source)
            self.wait_for_count("jobs", 0)
            self.wait_for_count("delivered", 3 if source == TOPIC else 0)
        messages = self.client().receive_message(QueueUrl="q", MaxNumberOfMessages=10)["Messages"]
        self.assertCountEqual([message["Body"] for message in messages], ["no policy", FIFO, TOPIC])

    def test_a_queue_of_another_account_must_confirm(self):
        self.start()
        other = self.sns_client(OTHER_ACCOUNT)
        topic = other.create_topic(Name="t")["TopicArn"]
        response = other.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue_arn("q"),
                                   Attributes=RAW)
        self.assertEqual(response["SubscriptionArn"], "pending confirmation")
        other.publish(TopicArn=topic, Message="too early")
        [confirmation] = self.raw.take("q", wait_s=20)
        self.http("GET", json.loads(confirmation["Body"])["SubscribeURL"])
        other.publish(TopicArn=topic, Message="m")
        self.assertEqual(self.raw.take("q", wait_s=20)[0]["Body"], "m")


if __name__ == "__main__":
    unittest.main()
