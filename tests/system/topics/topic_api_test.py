"""The responses, limits and error messages of the SNS actions, checked with boto3."""
import base64
import json
import unittest
import uuid

from harness.clients.sns import queue_arn
from harness.clients.sqs import ACCOUNT, Rejected
from support.topic_case import FIFO, TOPIC, TOPICS, TopicCase, attribute, redrive

RETRIES = {"minDelayTarget": 20, "maxDelayTarget": 20, "numRetries": 3, "numMaxDelayRetries": 0,
           "numNoDelayRetries": 0, "numMinDelayRetries": 0, "backoffFunction": "linear"}
REQUESTS = {"headerContentType": "text/plain; charset=UTF-8"}
NO_TOPIC = (404, "NotFound", "Topic does not exist")
NO_SUBSCRIPTION = (404, "NotFound", "Subscription does not exist")


def tags(**pairs):
    return [{"Key": key, "Value": value} for key, value in pairs.items()]


class Topics(TopicCase):
    def test_default_and_stored_attributes(self):
        self.start()
        shown = self.attributes(TOPIC)
        self.assertEqual(json.loads(shown.pop("Policy")), {
            "Version": "2008-10-17", "Id": "__default_policy_ID", "Statement": [{
                "Sid": "__default_statement_ID", "Effect": "Allow", "Principal": {"AWS": "*"},
                "Action": ["SNS:" + name for name in (
                    "GetTopicAttributes", "SetTopicAttributes", "AddPermission", "RemovePermission",
                    "DeleteTopic", "Subscribe", "ListSubscriptionsByTopic", "Publish")],
                "Resource": TOPIC, "Condition": {"StringEquals": {"AWS:SourceOwner": ACCOUNT}}}]})
        self.assertEqual(shown.pop("EffectiveDeliveryPolicy"), json.dumps({"http": {
            "defaultHealthyRetryPolicy": RETRIES, "disableSubscriptionOverrides": False,
            "defaultRequestPolicy": REQUESTS}}, separators=(",", ":")))
        self.assertEqual(shown, {
            "TopicArn": TOPIC, "Owner": ACCOUNT, "DisplayName": "", "SubscriptionsConfirmed": "0",
            "SubscriptionsPending": "0", "SubscriptionsDeleted": "0"})
        self.assertEqual(self.attributes(FIFO)["FifoTopic"], "true")
        self.assertEqual(self.attributes(FIFO)["ContentBasedDeduplication"], "false")
        for name, value in {
                "DisplayName": "<é&>", "SignatureVersion": "2", "KmsMasterKeyId": "k",
                "TracingConfig": "Active", "SQSSuccessFeedbackSampleRate": "5",
                "DeliveryPolicy": '{"http":{"defaultHealthyRetryPolicy":{"numRetries":5}}}'
        }.items():
            self.set_topic(name, value)
            self.assertEqual(self.attributes(TOPIC)[name], value)
        effective = json.loads(self.attributes(TOPIC)["EffectiveDeliveryPolicy"])["http"]
        self.assertEqual(effective["defaultHealthyRetryPolicy"], RETRIES | {"numRetries": 5})
        for name in ("Unknown", "FifoTopic", "Owner"):
            self.invalid("AttributeName", self.set_topic, name, "true")
        for name in ("Policy", "DeliveryPolicy", "SignatureVersion", "ContentBasedDeduplication"):
            self.refused((400, "InvalidParameter"), self.set_topic, name, "true")

    def test_creating_and_deleting(self):
        self.start()
        create = self.sns.create_topic
        for name in ("", "a b", "a.b", "a:b", "é", "x" * 257, "a.fifo", ".fifo"):
            self.invalid("Topic Name", create, Name=name)
        self.invalid("Topic Name", create, Name="a", Attributes={"FifoTopic": "true"})
        name = "x" * 256
        arn = create(Name=name, Attributes={"DisplayName": "d"}, Tags=tags(a="1", b=""))["TopicArn"]
        for same in ({}, {"Attributes": {"FifoTopic": "false"}}, {"Tags": tags(a="1")}):
            self.assertEqual(create(Name=name, **same)["TopicArn"], TOPICS + name)
        self.invalid("Attributes Reason: Topic already exists with different attributes", create,
                     Name=name, Attributes={"DisplayName": "e"})
        self.invalid("Tags Reason: Topic already exists with different tags", create, Name=name,
                     Tags=tags(a="2"))
        subscription = self.subscribe(topic=arn)
        for _ in range(2):
            self.sns.delete_topic(TopicArn=arn)
        self.refused(NO_TOPIC, self.attributes, arn)
        self.refused(NO_TOPIC, self.publish, topic=arn)
        self.refused(NO_TOPIC, self.subscribe, topic=arn)
        self.refused((404, "ResourceNotFound"), self.sns.list_tags_for_resource, ResourceArn=arn)
        create(Name=name)
        self.assertEqual(self.sns.list_tags_for_resource(ResourceArn=arn)["Tags"], [])
        self.refused(NO_SUBSCRIPTION, self.attributes, subscription)

    def test_arns_and_regions(self):
        self.start()
        short = "Arn Reason: An ARN must have at least 6 elements, not"
        self.invalid(f"Topic{short} 1", self.publish, topic="t")
        for text, arn in ((f"Subscription{short} 3", "a:b:c"), ("SubscriptionId", TOPIC),
                          ("SubscriptionArn Reason: no value for required parameter", "")):
            self.invalid(text, self.sns.unsubscribe, SubscriptionArn=arn)
        self.sns.unsubscribe(SubscriptionArn=f"{TOPIC}:{uuid.uuid4()}")
        west = self.sns_client(region="eu-west-1")
        self.invalid("TopicArn", west.publish, TopicArn=TOPIC, Message="m")
        other = west.create_topic(Name="t")["TopicArn"]
        self.assertEqual(west.list_topics()["Topics"], [{"TopicArn": other}])
        west.subscribe(TopicArn=other, Protocol="sqs", Endpoint=queue_arn("q"))
        self.assertEqual(self.sns.list_subscriptions()["Subscriptions"], [])
        west.publish(TargetArn=other, Message="m")
        self.assertEqual(json.loads(self.raw.take("q", wait_s=20)[0]["Body"])["TopicArn"], other)

    def test_tags_permissions_and_data_protection(self):
        self.start()
        sns, resource = self.sns, {"ResourceArn": TOPIC}
        sns.tag_resource(Tags=tags(a="1", b="2"), **resource)
        sns.tag_resource(Tags=tags(a="é" * 256), **resource)
        sns.untag_resource(TagKeys=["b", "none"], **resource)
        self.assertEqual(sns.list_tags_for_resource(**resource)["Tags"], tags(a="é" * 256))
        self.invalid("Duplicated keys are not allowed.", sns.tag_resource, Tags=tags(a="1") * 2,
                     **resource)
        for code, pairs in (("InvalidParameter", {"k" * 129: ""}),
                            ("InvalidParameter", {"k": "v" * 257}),
                            ("TagLimitExceeded", {f"k{i}": "" for i in range(50)})):
            self.refused((400, code), sns.tag_resource, Tags=tags(**pairs), **resource)

        before = self.attributes(TOPIC)
        grant = {"TopicArn": TOPIC, "AWSAccountId": ["1" * 12]}
        sns.add_permission(Label="l", ActionName=["Publish"], **grant)
        self.assertEqual(json.loads(self.attributes(TOPIC)["Policy"])["Statement"][1], {
            "Sid": "l", "Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::111111111111:root"},
            "Action": "SNS:Publish", "Resource": TOPIC})
        self.invalid("Statement already exists", sns.add_permission, Label="l",
                     ActionName=["Publish"], **grant)
        self.invalid("Policy statement action out of service scope!", sns.add_permission,
                     Label="m", ActionName=["SendMessage"], **grant)
        sns.remove_permission(TopicArn=TOPIC, Label="l")

        self.assertNotIn("DataProtectionPolicy", sns.get_data_protection_policy(**resource))
        policy = '{"Name": "p"}'.ljust(30720)
        sns.put_data_protection_policy(DataProtectionPolicy=policy, **resource)
        self.assertEqual(sns.get_data_protection_policy(**resource)["DataProtectionPolicy"], policy)
        self.refused((400, "InvalidParameter"), sns.put_data_protection_policy,
                     DataProtectionPolicy=policy + " ", **resource)
        self.assertEqual(self.attributes(TOPIC), before)

    def test_listings_have_pages_of_100(self):
        self.start()
        for i in range(101):
            self.raw.create_topic(f"t-{i}")
            self.raw.sns("Subscribe", TopicArn=TOPIC, Protocol="sqs", Endpoint=queue_arn(f"q{i}"))
        self.subscribe(topic=TOPICS + "t-1")
        for action, name, total, more in (
                ("list_topics", "Topics", 103, {}),
                ("list_subscriptions", "Subscriptions", 102, {}),
                ("list_subscriptions_by_topic", "Subscriptions", 101, {"TopicArn": TOPIC})):
            first, second = self.sns.get_paginator(action).paginate(**more)
            base64.b64decode(first["NextToken"], validate=True)
            self.assertEqual((len(first[name]), len(second[name])), (100, total - 100))
            self.assertEqual(len({str(item) for item in first[name] + second[name]}), total)
        self.invalid("NextToken", self.sns.list_topics, NextToken="nonsense")

    def test_quotas(self):
        self.start("--sns-topics=1", "--sns-fifo-topics=1", "--sns-subscriptions=2",
                   "--sns-filter-policies=1", "--sns-jobs-size=4KiB")
        for suffix in ("", ".fifo"):
            with self.assertRaisesRegex(Rejected, "403.*TopicLimitExceeded"):
                for i in range(100):  # each storage partition counts separately
                    self.raw.create_topic(f"more{i}{suffix}")
        self.subscribe("a", FilterPolicy='{"a": [1]}')
        self.refused((403, "FilterPolicyLimitExceeded"), self.subscribe, FilterPolicy='{"a": [1]}')
        self.subscribe()
        self.refused((403, "SubscriptionLimitExceeded"), self.subscribe, "c")
        self.raw.sns("ManageService", Task="StopWorker")
        self.publish("x" * 1024)
        self.refused((429, "Throttled"), self.publish)
        self.raw.sns("ManageService", Task="StartWorker")
        self.assertEqual(len(self.delivered()), 1)
        self.publish()

    def test_unsupported_features_say_so(self):
        self.start()
        mobile = []
        for action in self.sns.meta.service_model.operation_names:
            answer = self.http("POST", "/", f"Action={action}&TopicArn={TOPICS}none")
            if "InvalidAction" in answer.text:
                self.assertEqual(answer.status, 400)
                self.assertIn("SMS and mobile push actions are not supported", answer.text)
                mobile.append(action)
        self.assertEqual(len(mobile), 21)
        suffix = " is not supported by Canopy"
        self.invalid("PhoneNumber Reason: SMS" + suffix, self.sns.publish, PhoneNumber="+1555",
                     Message="m")
        self.invalid("ArchivePolicy" + suffix, self.set_topic, "ArchivePolicy",
                     '{"MessageRetentionPeriod": 1}', FIFO)
        self.invalid("Attributes Reason: ReplayPolicy" + suffix, self.subscribe,
                     ReplayPolicy='{"PointType": "Timestamp"}')

    def test_features_that_canopy_lacks_can_be_turned_off(self):
        self.start()
        for off in ("{}", "", " { } ", '{"MessageRetentionPeriod": null}'):
            self.sns.create_topic(Name="off.fifo",
                                  Attributes={"FifoTopic": "true", "ArchivePolicy": off})
            self.set_topic("ArchivePolicy", off, FIFO)
            self.assertNotIn("ArchivePolicy", self.attributes(FIFO))
            arn = self.subscribe(ReplayPolicy=off)
            self.set_subscription(arn, "ReplayPolicy", off)
            self.assertNotIn("ReplayPolicy", self.attributes(arn))
        for name in ("KmsMasterKeyId", "SQSSuccessFeedbackRoleArn"):
            self.set_topic(name, "")
        self.set_topic("TracingConfig", "PassThrough")
        self.sns.put_data_protection_policy(ResourceArn=TOPIC, DataProtectionPolicy="")
        self.sns.publish(TopicArn=TOPIC, PhoneNumber="", Message="m")


class Subscriptions(TopicCase):
    def test_attributes(self):
        self.start_signed()
        self.sns = self.sns_client("ALICE")
        arn = self.subscribe("missing")
        uuid.UUID(arn.removeprefix(TOPIC + ":"))
        defaults = {
            "SubscriptionArn": arn, "TopicArn": TOPIC, "Owner": ACCOUNT, "Protocol": "sqs",
            "Endpoint": queue_arn("missing"), "RawMessageDelivery": "false",
            "SubscriptionPrincipal": f"arn:aws:iam::{ACCOUNT}:user/alice",
            "PendingConfirmation": "false", "ConfirmationWasAuthenticated": "true"}
        self.set_subscription(arn, "FilterPolicyScope", "MessageBody")
        self.assertEqual(self.attributes(arn), defaults)
        self.set_subscription(arn, "FilterPolicy", '{"a": {"b": [1]}}')
        self.assertEqual(self.attributes(arn)["FilterPolicyScope"], "MessageBody")
        self.assertEqual(self.subscribe("missing", RawMessageDelivery="False",
                                        FilterPolicy='{"a":{"b":[1]}}'), arn)
        self.invalid("Attributes Reason: Subscription already exists with different attributes",
                     self.subscribe, "missing", RawMessageDelivery="true")
        self.set_subscription(arn, "FilterPolicy", "")
        self.set_subscription(arn, "RawMessageDelivery", "TRUE")
        self.assertEqual(self.attributes(arn), defaults | {"RawMessageDelivery": "true"})

    def test_invalid_attributes(self):
        self.start()
        arn = self.subscribe()
        for name, value, text in (
                ("RawMessageDelivery", "v", "Invalid value [v]. Must be true or false."),
                ("FilterPolicyScope", "v",
                 "Invalid value [v]. Please use either MessageBody or MessageAttributes"),
                ("RedrivePolicy", '{"deadLetterTargetArn": "x"}',
                 "deadLetterTargetArn is an invalid arn"),
                ("RedrivePolicy", redrive("d").replace("us-east-1", "eu-west-1"),
                 "the dead-letter queue must be in the subscription's account and region"),
                ("RedrivePolicy", "{", "failed to parse JSON."),
                ("FilterPolicy", "{", "failed to parse JSON.")):
            self.invalid(f"{name}: {text}", self.set_subscription, arn, name, value)
            self.invalid(f"Attributes Reason: {name}: {text}", self.subscribe, "b", **{name: value})
        self.invalid("AttributeName", self.set_subscription, arn, "Unknown", "v")
        self.invalid("Filter policy scope MessageAttributes does not support nested filter policy",
                     self.set_subscription, arn, "FilterPolicy", '{"a": {"b": [1]}}')
        self.invalid("RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a "
                     "FIFO Topic.", self.set_subscription, self.subscribe("q.fifo", FIFO),
                     "RedrivePolicy", redrive("q"))

    def test_protocols_and_endpoints(self):
        self.start()

        def subscribe(protocol, endpoint):
            return self.sns.subscribe(TopicArn=TOPIC, Protocol=protocol,
                                      Endpoint=endpoint)["SubscriptionArn"]

        self.invalid("Amazon SNS does not support this protocol string: p", subscribe, "p", "e")
        self.invalid("SQS endpoint ARN", subscribe, "sqs", "q")
        self.invalid("Endpoint must match the specified protocol", subscribe, "http", "text")
        self.invalid("Endpoint", subscribe, "canopy", "a\r\nb")
        self.invalid("Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to "
                     "standard SNS topics", self.subscribe, "q.fifo")
        for number in ("+1a", "+1--2", "/12", "12."):
            self.refused((400, "InvalidParameter", f"Invalid SMS endpoint: {number}"), subscribe,
                         "sms", number)
        for protocol, endpoint in (("sms", "+1-555"), ("lambda", "arn:aws:lambda:r:1:function:f"),
                                   ("firehose", "arn:aws:firehose:r:1:deliverystream/s"),
                                   ("application", TOPICS + "endpoint/GCM/a/b")):
            self.assertEqual(self.attributes(subscribe(protocol, endpoint))["Endpoint"], endpoint)
        self.publish()
        self.wait_for_count("unsupported", 4)
        self.assert_logged("Canopy does not deliver by sms")
        for protocol in ("email", "email-json"):
            self.assertEqual(subscribe(protocol, "a@example.invalid"), "pending confirmation")
        listed = self.sns.list_subscriptions()["Subscriptions"]
        self.assertEqual([one["SubscriptionArn"] for one in listed[4:]],
                         ["PendingConfirmation"] * 2)
        confirm = self.sns.confirm_subscription
        self.refused((400, "InvalidParameter", "Invalid token"), confirm, TopicArn=TOPIC, Token="x")
        for number in range(12):
            self.invalid("Token", confirm, TopicArn=TOPIC, Token=f"{number:016x}" + "0" * 64)


class Publishing(TopicCase):
    def batch(self, *entries, topic=TOPIC):
        return self.sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[
            {"Id": str(i), "Message": "m"} | entry for i, entry in enumerate(entries)])

    def test_invalid_messages(self):
        self.start()
        self.invalid("Empty message", self.publish, "")
        self.publish("x" * 262136, Subject="é" * 100, MessageAttributes={"a": attribute("b")})
        self.invalid("Message too long", self.publish, "x" * 262137,
                     MessageAttributes={"a": attribute("b")})
        for subject in ("", "s" * 101, "a\nb"):
            self.invalid("Subject", self.publish, Subject=subject)
        for message, text in (("{", "JSON message body failed to parse"),
                              ('{"sqs": "m"}', "No default entry in JSON message body"),
                              ('{"default": 1}', "No default entry in JSON message body")):
            self.invalid(f"Message Structure - {text}", self.publish, message,
                         MessageStructure="json")
        self.invalid("TargetArn Reason: No endpoint found for the target arn specified",
                     self.sns.publish, TargetArn=TOPICS + "endpoint/GCM/a/b", Message="m")
        self.invalid("The MessageGroupId parameter is required for FIFO topics", self.publish,
                     topic=FIFO)
        self.invalid("The topic should either have ContentBasedDeduplication enabled or "
                     "MessageDeduplicationId provided explicitly", self.publish, topic=FIFO,
                     MessageGroupId="g")
        self.invalid("MessageDeduplicationId Reason: The request includes MessageDeduplicationId "
                     "parameter that is not valid for this topic type", self.publish,
                     MessageDeduplicationId="d")
        self.refused((400, "InvalidParameter"), self.publish, MessageGroupId="g" * 129)
        for parameter in ("Message=%FF", "Message.member.1=x", "Message=m&MessageAttributes=x"):
            answer = self.http("POST", "/", f"Action=Publish&TopicArn={TOPIC}&{parameter}")
            self.assertEqual(answer.status, 400, answer.text)

    def test_invalid_attributes(self):
        self.start()
        bad_type = ("has an invalid message attribute type, the set of supported type prefixes is "
                    "Binary, Number, and String.")
        cases = [("a", value, f"The message attribute 'a' {text}") for value, text in (
            (attribute(""), "must contain non-empty message attribute value for message attribute "
                            "type 'String'."),
            (attribute(b"x"), "with type 'String' must use field 'String'."),
            (attribute("x", "Binary"), "with type 'Binary' must use field 'Binary'."),
            (attribute("x", "Text"), bad_type), (attribute("x", "String."), bad_type))]
        cases += [(name, attribute("x"), text) for name, text in (
            ("a" * 257, "Length of message attribute name must be less than 256 bytes."),
            ("a^", "Invalid non-alphanumeric character '#x5E' was found in the message attribute "
                   "name. Can only include alphanumeric characters, hyphens, underscores, or "
                   "dots."),
            (".a", "Invalid message attribute name starting with character '.' was found."),
            ("a.", "Invalid message attribute name ending with character '.' was found."),
            ("a..b", "Message attribute name can not have successive '.' character."))]
        for name, value, text in cases:
            self.refused((400, "ParameterValueInvalid", text), self.publish,
                         MessageAttributes={name: value})
        untyped = {"MessageAttributes": {"a": {"StringValue": "x"}}}
        text = ("1 validation error detected: Value null at '{}messageAttributes.a.member.dataType'"
                " failed to satisfy constraint: Member must not be null")
        self.refused((400, "ValidationError", text.format("")), self.publish, **untyped)
        self.refused((400, "ValidationError", text.format("publishBatchRequestEntries.1.member.")),
                     self.batch, untyped)

    def test_a_batch_succeeds_or_fails_as_a_whole(self):
        self.start()
        self.subscribe(RawMessageDelivery="true")
        bad_id = "The Id of a batch entry in the batch request "
        for entries, *error in (
                ([], "EmptyBatchRequest"),
                ([{}] * 11, "TooManyEntriesInBatchRequest",
                 "The batch request contains more entries than permissible."),
                ([{"Id": "a"}] * 2, "BatchEntryIdsNotDistinct",
                 "Two or more batch entries in the request have the same Id."),
                ([{"Message": "x" * 131073}] * 2, "BatchRequestTooLong",
                 "The length of all the messages put together is more than the limit."),
                ([{"Id": "a" * 81}], "InvalidBatchEntryId", bad_id + "is too long: " + "a" * 81),
                ([{"Id": "a."}], "InvalidBatchEntryId",
                 bad_id + "contains an impermissible character: a."),
                ([{}, {"MessageStructure": "json"}], "InvalidParameter"),
                ([{}, {"MessageDeduplicationId": "d"}], "InvalidParameter"),
                ([{}, {"MessageAttributes": {"a": attribute("")}}], "ParameterValueInvalid")):
            self.refused((400, *error), self.batch, *entries)
        response = self.batch(*({"Message": str(i)} for i in range(10)))
        self.assertEqual(response["Failed"], [])
        self.assertEqual([entry["Id"] for entry in response["Successful"]], list("0123456789"))
        self.assertEqual(self.bodies(), list("0123456789"))


if __name__ == "__main__":
    unittest.main()
