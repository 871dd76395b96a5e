// @aws-sdk/client-sns: a filtered subscription from its creation to its deletion.
import assert from "node:assert/strict";
import { call, createQueue, load } from "./client.mjs";

const { default: sdk } = await load("@aws-sdk/client-sns");
const client = new sdk.SNSClient({
  endpoint: process.env.ENDPOINT,
  region: "eu-west-1",
  credentials: { accessKeyId: "x", secretAccessKey: "x" },
  maxAttempts: 1,
});
const sns = (action, members = {}) => client.send(new sdk[`${action}Command`](members));

const QueueUrl = await createQueue("inbox");
const { TopicArn } = await sns("CreateTopic", { Name: "news", Tags: [] });
const { SubscriptionArn } = await sns("Subscribe", {
  TopicArn,
  Protocol: "sqs",
  Endpoint: "arn:aws:sqs:eu-west-1:000000000000:inbox",
  Attributes: { FilterPolicy: JSON.stringify({ kind: ["b"] }) },
});
const { Successful, Failed } = await sns("PublishBatch", {
  TopicArn,
  PublishBatchRequestEntries: ["a", "b"].map((Id) => ({
    Id,
    Message: `<${Id}> + 🎈`,
    MessageAttributes: { kind: { DataType: "String", StringValue: Id } },
  })),
});
assert.deepEqual(Failed, []);
const { Messages } = await call("ReceiveMessage", { QueueUrl, WaitTimeSeconds: 20 });
const { Message, MessageId } = JSON.parse(Messages[0].Body);
assert.deepEqual([Message, MessageId], ["<b> + 🎈", Successful[1].MessageId]);

await sns("TagResource", { ResourceArn: TopicArn, Tags: [{ Key: "k", Value: "v" }] });
const { Attributes } = await sns("GetTopicAttributes", { TopicArn });
assert.equal(Attributes.SubscriptionsConfirmed, "1");
assert.deepEqual((await sns("ListTopics")).Topics, [{ TopicArn }]);
await sns("Unsubscribe", { SubscriptionArn });
await sns("DeleteTopic", { TopicArn });
await assert.rejects(sns("Publish", { TopicArn, Message: "m" }), sdk.NotFoundException);
