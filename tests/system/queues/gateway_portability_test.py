"""What applications and provisioning tools that were written for AWS expect of the gateway."""
import json
import unittest

from harness.clients.sns import queue_arn
from harness.clients.sqs import ACCOUNT
from support.gateway_case import OTHER_ACCOUNT, outcome, policy, statement
from support.topic_case import FIFO, TOPIC, TOPICS, TopicCase, attribute, redrive
from support.waiting import eventually

RAW = {"RawMessageDelivery": "true"}
MIB = 1 << 20


class Queues(TopicCase):
    def test_a_url_has_two_segments_and_leads_to_its_region(self):
        self.start()
        west = self.client(region="eu-west-1")
        dead = west.create_queue(QueueName="dead")["QueueUrl"]
        url = west.create_queue(QueueName="q", Attributes={"RedrivePolicy": json.dumps({
            "deadLetterTargetArn": f"arn:aws:sqs:eu-west-1:{ACCOUNT}:dead",
            "maxReceiveCount": 5})})["QueueUrl"]
        self.assertEqual(url, f"{self.daemon.url}/{ACCOUNT}_eu-west-1/q")
        self.assertEqual(west.get_queue_url(QueueName="q")["QueueUrl"], url)
        self.assertEqual(west.list_queues()["QueueUrls"], [dead, url])
        self.assertEqual(west.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"], [url])

        self.http("POST", url, "Action=SendMessage&MessageBody=unsigned")
        self.client().send_message(QueueUrl=url, MessageBody="other region")
        self.client().send_message(QueueUrl=f"{self.daemon.url}/queue/eu-west-1/{ACCOUNT}/q",
                                   MessageBody="long form")
        self.canopy("queue", "send", url, "command")
        self.assertIn("long form", self.http("GET", f"/_aws/sqs/messages?QueueUrl={url}").text)
        messages = west.receive_message(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
        self.assertCountEqual([message["Body"] for message in messages],
                              ["unsigned", "other region", "long form", "command"])
        self.assertEqual(self.raw.take("q"), [])

    def test_a_signed_request_can_go_to_the_url(self):
        self.start_signed()
        url = self.client(region="eu-west-1").create_queue(QueueName="q")["QueueUrl"]
        answer = self.submit(self.sign("GET", url + "?Action=GetQueueAttributes&AttributeName=All"))
        self.assertIn(f"arn:aws:sqs:eu-west-1:{ACCOUNT}:q", answer.text)

    def test_an_earlier_handle_deletes_a_message_that_nobody_holds(self):
        self.start(data=True)
        sqs = self.client()
        for body in "ab":
            sqs.send_message(QueueUrl="q", MessageBody=body)
        receive = {"QueueUrl": "q", "VisibilityTimeout": 0, "MaxNumberOfMessages": 10}
        first, second = sqs.receive_message(**receive)["Messages"]
        self.assertEqual(len(sqs.receive_message(**receive)["Messages"]), 2)
        sqs.delete_message(QueueUrl="q", ReceiptHandle=first["ReceiptHandle"])
        sqs.delete_message_batch(QueueUrl="q",
                                 Entries=[{"Id": "i", "ReceiptHandle": second["ReceiptHandle"]}])
        self.assertNotIn("Messages", sqs.receive_message(**receive))
        self.start(data=True)
        self.assertNotIn("Messages", self.client().receive_message(**receive))


class DeadLetters(TopicCase):
    def test_what_no_queue_can_hold_raw_arrives_as_an_envelope(self):
        self.start("--queue", "dead")
        arn = self.subscribe(RedrivePolicy=redrive("dead"), **RAW)
        for text, attributes in (("red \x1b[31m", {}), ("\uffff", {"a": "b"}),
                                 ("m", {f"a{i}": "b" for i in range(11)}),
                                 ("m", {"a": "\x01"}), ("m", {"AWS.a": "b"})):
            published = self.publish(text, Subject="s", MessageAttributes={
                name: attribute(value) for name, value in attributes.items()})
            [message] = self.delivered("dead")
            envelope = json.loads(message["Body"])
            self.assertEqual([envelope[name] for name in ("MessageId", "Subject", "Message")],
                             [published["MessageId"], "s", text])
            self.assertEqual(envelope.get("MessageAttributes", {}), {
                name: {"Type": "String", "Value": value} for name, value in attributes.items()})
            self.assertTrue(envelope["UnsubscribeURL"].endswith(arn))
            self.assertNotIn("MessageAttributes", message)
            self.verify_signature(envelope)
        self.publish('{"default": "m", "sqs": ""}', MessageStructure="json")
        self.assertEqual([json.loads(body)["Message"] for body in self.bodies("dead")], [""])
        self.assertEqual((self.bodies(), self.stats()["dropped"]), ([], 0))

    def test_envelopes_keep_their_place_in_a_fifo_queue(self):
        self.start("--queue", "dead.fifo")
        self.subscribe("missing.fifo", FIFO, RedrivePolicy=redrive("dead.fifo"), **RAW)
        published = self.sns.publish_batch(TopicArn=FIFO, PublishBatchRequestEntries=[
            {"Id": str(i), "Message": text, "MessageGroupId": "g", "MessageDeduplicationId": str(i)}
            for i, text in enumerate("a\x1bb")])["Successful"]
        first, second, third = self.bodies("dead.fifo", FIFO)
        envelope = json.loads(second)
        self.assertEqual((first, envelope["Message"], third), ("a", "\x1b", "b"))
        self.assertEqual(envelope["SequenceNumber"], published[1]["SequenceNumber"])

    def test_a_dead_letter_may_exceed_the_size_limit_of_its_queue(self):
        self.start("--queue", "small MaximumMessageSize=1024",
                   "--queue", "dead MaximumMessageSize=1024", data=True)
        self.set_topic("MaximumMessageSize", str(MIB))
        self.subscribe("small", RedrivePolicy=redrive("dead"), **RAW)
        self.publish("x" * 1025)
        self.assertEqual(self.bodies("dead"), ["x" * 1025])
        self.publish("\x01" * MIB)
        [body] = self.bodies("dead")
        self.assertTrue(json.loads(body)["Message"] == "\x01" * MIB)
        self.assertEqual(self.bodies("small"), [])


class Topics(TopicCase):
    def test_only_anonymous_mode_accepts_policies_that_cannot_be_evaluated(self):
        def publishing(effect, **more):
            return statement(effect, Action="sns:Publish", Resource="*", **more)

        conditions = [{"StringEquals": pair} for pair in (
            {"aws:ResourceAccount": "${aws:PrincipalAccount}"}, {"aws:SourceVpcArn": "a"},
            {"lambda:SourceFunctionArn": "a"})]
        self.start()
        other = self.sns_client(OTHER_ACCOUNT)
        self.set_topic("Policy", policy(publishing("Allow")))
        other.publish(TopicArn=TOPIC, Message="m")
        for number, condition in enumerate(conditions):
            text = policy(publishing("Allow", Condition=condition))
            self.sns.create_topic(Name=f"t{number}", Attributes={"Policy": text})
            self.set_topic("Policy", text)
            self.assertEqual(self.attributes(TOPIC)["Policy"], text)
            self.refused((403, "AuthorizationError"), other.publish, TopicArn=TOPIC, Message="m")
            self.publish()
        self.start_signed()
        for condition in conditions:
            self.refused((400, "InvalidParameter"), self.set_topic, "Policy",
                         policy(publishing("Allow", Condition=condition)))

    def test_maximum_message_size(self):
        self.start("--queue", "wrapped", data=True)
        create = self.sns.create_topic
        create(Name="t", Attributes={"MaximumMessageSize": "262144"})
        self.assertNotIn("MaximumMessageSize", self.attributes(TOPIC))
        for size in ("1023", str(MIB + 1), "", "2k", "-1"):
            self.refused((400, "InvalidParameter"), self.set_topic, "MaximumMessageSize", size)
        small = create(Name="small", Attributes={"MaximumMessageSize": "1024"})["TopicArn"]
        self.set_topic("MaximumMessageSize", str(MIB))
        self.start(data=True)
        self.subscribe(**RAW)
        self.subscribe("wrapped")
        for topic, size in ((small, 1024), (TOPIC, MIB)):
            self.assertEqual(self.attributes(topic)["MaximumMessageSize"], str(size))
            more = {"topic": topic, "MessageAttributes": {"a": attribute("b")}}
            self.publish("x" * (size - 8), **more)
            self.invalid("Message too long", self.publish, "x" * (size - 7), **more)
            self.refused((400, "BatchRequestTooLong"), self.sns.publish_batch, TopicArn=topic,
                         PublishBatchRequestEntries=[
                             {"Id": name, "Message": "x" * (size // 2 + 1)} for name in "ab"])
        self.assertEqual([len(body) for body in self.bodies()], [MIB - 8])
        self.assertEqual([len(json.loads(body)["Message"]) for body in self.bodies("wrapped")],
                         [MIB - 8])

    def test_a_bridge_ignores_the_maximum_message_size(self):
        self.start()
        self.subscribe(**RAW)
        self.canopy("bridge", "add", "g", "topic:t")
        self.assertTrue(eventually(lambda: "joined" in self.canopy("bridge", "list")))
        self.set_topic("MaximumMessageSize", "1024")
        for text in ("x" * 1025, "short"):
            self.canopy("publish", "g", text)
        self.wait_for_count("published", 2)
        self.assertEqual(self.bodies(), ["x" * 1025, "short"])

    def test_attributes_may_have_name_in_place_of_key(self):
        self.start()
        answer = self.http("POST", "/", "Action=CreateTopic&Name=f.fifo&"
                           "Attributes.entry.1.name=FifoTopic&Attributes.entry.1.value=true")
        self.assertEqual(answer.status, 200, answer.text)
        self.assertEqual(self.attributes(TOPICS + "f.fifo")["FifoTopic"], "true")

    def test_attribute_types_reach_filters_and_raw_queues(self):
        self.start()
        self.subscribe(FilterPolicy='{"price": [100, 500, "b"]}', **RAW)
        matching = [attribute("b", "String.v1."), attribute("100", "String.Array"),
                    attribute("100", "Number.a."), attribute("[100, 50]", "Number.Array")]
        for value in (*matching, attribute("7", "String.Array"), attribute("[7]", "Number.Array")):
            self.publish(MessageAttributes={"price": value})
        self.assertEqual([message["MessageAttributes"]["price"] for message in self.delivered()],
                         matching)
        for value in (attribute('["a"]', "Number.Array"), attribute("[1]", "Number"),
                      attribute("1", "Number.")):
            self.refused((400, "ParameterValueInvalid"), self.publish,
                         MessageAttributes={"price": value})
        self.assertEqual(outcome(self.client().send_message, QueueUrl="q", MessageBody="m",
                                 MessageAttributes={"price": matching[-1]}),
                         "InvalidParameterValue")

    def test_exists_needs_a_value(self):
        self.start()
        self.subscribe(FilterPolicy='{"store": [{"exists": true}]}',
                       FilterPolicyScope="MessageBody", **RAW)
        for value in (None, "", 0):
            self.publish(json.dumps({"store": value}))
        self.assertEqual(self.bodies(), ['{"store": 0}'])

    def test_errors_of_tokens_arns_and_filters(self):
        self.start()
        confirm = self.sns.confirm_subscription
        for topic in (TOPIC, TOPICS + "none"):
            for token in ("abc123", "ABC123", "0" * 80, "2336412f" * 28):
                self.invalid("Token", confirm, TopicArn=topic, Token=token)
            self.refused((400, "InvalidParameter", "Invalid token"), confirm, TopicArn=topic,
                         Token="randomtoken")
        short = "Arn Reason: An ARN must have at least 6 elements, not 1"
        self.invalid("Topic" + short, self.publish, topic="")
        self.invalid("Topic" + short, self.subscribe, topic="")
        self.invalid("Target" + short, self.sns.publish, TargetArn="", Message="m")
        self.invalid("TopicArn Reason: no value for required parameter",
                     self.sns.get_topic_attributes)
        arn = self.subscribe()
        for text, error in (('{"k": {"prefix": "a"}}', '"prefix" must be an object or an array'),
                            ('{"a": {"b": [1]}, "c": []}', "Empty arrays are not allowed")):
            self.invalid(f"FilterPolicy: {error}", self.set_subscription, arn, "FilterPolicy", text)


class NullMembers(TopicCase):
    @staticmethod
    def policies(action):
        plain = statement("Deny", Action=action, Principal={"AWS": OTHER_ACCOUNT})
        padded = plain | dict.fromkeys(("Sid", "NotAction", "Resource", "Condition")) | {
            "Principal": {"AWS": OTHER_ACCOUNT, "Service": None}}
        return {"Statement": [plain]}, {"Version": None, "Id": None, "Statement": [padded]}

    def test_in_attributes_of_queues(self):
        self.start_signed()
        sqs = self.client()
        target = {"deadLetterTargetArn": queue_arn("q"), "maxReceiveCount": 3}
        for name, (plain, padded) in {
                "RedriveAllowPolicy": ({"redrivePermission": "denyAll"},
                                       {"redrivePermission": "denyAll", "sourceQueueArns": None}),
                "RedrivePolicy": (target, target | {"other": None}),
                "Policy": self.policies("sqs:SendMessage")}.items():
            for value in (padded, padded, plain):
                sqs.create_queue(QueueName=name, Attributes={name: json.dumps(value)})
            sqs.set_queue_attributes(QueueUrl=name, Attributes={name: json.dumps(padded)})
            shown = sqs.get_queue_attributes(QueueUrl=name, AttributeNames=[name])["Attributes"]
            self.assertEqual(json.loads(shown[name]), plain)
        lost = statement("Allow", Condition={"ArnEquals": {"aws:SourceArn": None}})
        self.assertEqual(outcome(lambda: self.set_policy(lost)), "InvalidAttributeValue")

    def test_in_attributes_of_topics_and_subscriptions(self):
        self.start_signed()
        plain, padded = self.policies("sns:Publish")
        self.set_topic("Policy", json.dumps(padded))
        self.assertEqual(json.loads(self.attributes(TOPIC)["Policy"]), plain)
        self.set_topic("DeliveryPolicy", json.dumps({"http": {
            "defaultHealthyRetryPolicy": {"numRetries": 5}, "defaultThrottlePolicy": None}}))
        arn = self.subscribe(
            RedrivePolicy='{"deadLetterTargetArn": null}',
            DeliveryPolicy='{"healthyRetryPolicy": {"numRetries": null}}',
            FilterPolicy='{"a": null, "b": [null, {"prefix": "p", "suffix": null}]}')
        shown = self.attributes(arn)
        self.assertNotIn("RedrivePolicy", shown)
        self.assertEqual(json.loads(shown["FilterPolicy"]), {"b": [None, {"prefix": "p"}]})
        self.invalid("FilterPolicy: exists match pattern must be either true or false.",
                     self.set_subscription, arn, "FilterPolicy", '{"a": [{"exists": null}]}')
        for entry, reason in (
                ({"anything-but": {"other": None}}, "Unsupported anything-but pattern: other"),
                ({"other": None}, "Unrecognized match type other")):
            self.invalid(f"FilterPolicy: {reason}", self.set_subscription, arn, "FilterPolicy",
                         json.dumps({"k": [entry]}))


if __name__ == "__main__":
    unittest.main()
