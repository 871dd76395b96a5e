// The dialogs that create, change and delete a queue.
import { call, gateway } from './api.js';
import { makeArn, parseArn } from './format.js';
import {
  changed, checkbox, checkedJson, input, more, onlyFor, openDialog, pair, select, textarea,
} from './forms.js';
import { pageUrl } from './widgets.js';

export const NUMBERS = {
  VisibilityTimeout: ['Visibility timeout', 'seconds'],
  MessageRetentionPeriod: ['Retention', 'seconds'],
  DelaySeconds: ['Delivery delay', 'seconds'],
  ReceiveMessageWaitTimeSeconds: ['Receive wait', 'seconds'],
  MaximumMessageSize: ['Largest message', 'bytes'],
};

export function act(queue, action, parameters) {
  const QueueUrl = `${location.origin}/${queue.account}/${queue.name}`;
  return gateway(action, queue, { QueueUrl, ...parameters });
}

export async function attributesOf(queue) {
  return (await act(queue, 'GetQueueAttributes', { AttributeNames: ['All'] })).Attributes;
}

// The names to suggest in a field that takes a queue of this account and region.
export async function queueNames({ account, region }) {
  const { queues } = await call('queues').catch(() => ({ queues: [] }));
  return queues.filter((queue) => queue.account === account && queue.region === region)
    .map((queue) => queue.name);
}

export const deadLetterName = ({ RedrivePolicy: policy }) => (
  policy ? parseArn(JSON.parse(policy).deadLetterTargetArn).name : '');

export const placeFields = ({ region, account }) => pair(
  input('Region', 'region', { value: region, required: true }),
  input('Account', 'account', { value: account, required: true }));

function toValues(attributes) {
  const { maxReceiveCount = 5 } = JSON.parse(attributes.RedrivePolicy || '{}');
  return { ...attributes, deadLetters: deadLetterName(attributes), receives: `${maxReceiveCount}` };
}

function settingFields(values, names) {
  return [
    pair(Object.entries(NUMBERS).map(([name, [label, unit]]) => input(`${label} (${unit})`, name,
      { type: 'number', min: 0, value: values[name], placeholder: 'default',
        required: name in values }))),
    pair(input('Dead-letter queue', 'deadLetters',
      { value: values.deadLetters, suggestions: names, placeholder: 'none' }),
    input('Receives before it gets a message', 'receives',
      { type: 'number', min: 1, value: values.receives, required: true })),
  ];
}

function policyFields({ Policy, RedriveAllowPolicy }) {
  return [textarea('Access policy (JSON)', 'Policy', { value: Policy, rows: 5 }),
    textarea('Redrive allow policy (JSON)', 'RedriveAllowPolicy',
      { value: RedriveAllowPolicy, rows: 2 })];
}

// Returns the attributes that differ from the values `before`.
function toAttributes(values, before, place) {
  const { deadLetters, receives, ...attributes } = changed(values, before);
  checkedJson('The access policy', values.Policy);
  checkedJson('The redrive allow policy', values.RedriveAllowPolicy);
  if (deadLetters !== undefined || (receives && values.deadLetters)) {
    attributes.RedrivePolicy = values.deadLetters && JSON.stringify({
      deadLetterTargetArn: makeArn('sqs', place, values.deadLetters),
      maxReceiveCount: Number(values.receives),
    });
  }
  return attributes;
}

export const deduplicationField = (values) => checkbox('Deduplicate by content',
  'ContentBasedDeduplication', values.ContentBasedDeduplication === 'true');

// The name of a FIFO queue or topic must end with .fifo.
export const typedName = (name, type) => (
  type === 'fifo' && !name.endsWith('.fifo') ? `${name}.fifo` : name);

export async function createQueue(defaults) {
  const type = select('Type', 'type', { standard: 'Standard', fifo: 'FIFO' });
  const before = toValues({});
  openDialog({
    title: 'Create a queue',
    fields: [pair(input('Name', 'name', { required: true }), type),
      onlyFor(type, ['fifo'], deduplicationField({})),
      settingFields(before, await queueNames(defaults)),
      more('Policies, region and account', policyFields({}), placeFields(defaults))],
    verb: 'Create',
    async action({ name, type: chosen, region, account, ...values }) {
      const [place, QueueName] = [{ region, account }, typedName(name.trim(), chosen)];
      const Attributes = toAttributes(values, before, place);
      if (QueueName.endsWith('.fifo')) Attributes.FifoQueue = 'true';
      await gateway('CreateQueue', place, { QueueName, Attributes });
      location.hash = pageUrl('queues', makeArn('sqs', place, QueueName));
      return `The queue ${QueueName} is ready.`;
    },
  });
}

export async function editQueue(queue) {
  const [attributes, names] = await Promise.all([attributesOf(queue), queueNames(queue)]);
  const before = toValues(attributes);
  openDialog({
    title: `Edit ${queue.name}`,
    fields: [settingFields(before, names.filter((name) => name !== queue.name)),
      attributes.FifoQueue === 'true' && deduplicationField(before), policyFields(before)],
    verb: 'Save',
    async action(values) {
      const Attributes = toAttributes(values, before, queue);
      if (!Object.keys(Attributes).length) return 'Nothing was changed.';
      await act(queue, 'SetQueueAttributes', { Attributes });
      return 'The queue was changed.';
    },
  });
}

// Adds a statement to the queue's policy that lets the topic send to it.
export async function admitTopic(queue, topicArn) {
  const policy = JSON.parse((await attributesOf(queue)).Policy || '{"Version": "2012-10-17"}');
  policy.Statement = [policy.Statement ?? [], {
    Effect: 'Allow',
    Principal: { Service: 'sns.amazonaws.com' },
    Action: 'sqs:SendMessage',
    Resource: makeArn('sqs', queue, queue.name),
    Condition: { ArnEquals: { 'aws:SourceArn': topicArn } },
  }].flat();
  await act(queue, 'SetQueueAttributes', { Attributes: { Policy: JSON.stringify(policy) } });
}

export function purgeQueue(queue, onPurged) {
  openDialog({
    title: `Purge ${queue.name}?`,
    text: 'All its messages are deleted, even those in flight. This cannot be undone.',
    verb: 'Purge',
    dangerous: true,
    action: () => act(queue, 'PurgeQueue').then(onPurged).then(() => 'The queue was purged.'),
  });
}

export function redriveQueue(queue) {
  openDialog({
    title: `Redrive ${queue.name}?`,
    text: 'Each message moves back to the queue it came from, and is delivered again.',
    verb: 'Redrive',
    dangerous: true,
    action: () => gateway('StartMessageMoveTask', queue, { SourceArn: queue.arn }).then(() => ''),
  });
}

export function deleteQueue(queue) {
  openDialog({
    title: `Delete ${queue.name}?`,
    text: 'The queue is deleted with its messages and its bridges. This cannot be undone.',
    verb: 'Delete',
    dangerous: true,
    async action() {
      await act(queue, 'DeleteQueue');
      location.hash = '#/queues';
      return `The queue ${queue.name} was deleted.`;
    },
  });
}
