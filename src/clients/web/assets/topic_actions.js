// The dialogs that create, change and delete a topic and its subscriptions.
import { gateway } from './api.js';
import { makeArn, parseArn } from './format.js';
import {
  changed, checkbox, checkedJson, input, more, onlyFor, openDialog, pair, select, textarea, toast,
} from './forms.js';
import {
  admitTopic, deadLetterName, deduplicationField, placeFields, queueNames, typedName,
} from './queue_actions.js';
import { pageUrl } from './widgets.js';

const LISTED_MAX = 5000;

export const sns = (action, place, parameters, groupToken) => (
  gateway(`SNS.${action}`, place, parameters, groupToken));

// Reads the pages of a list action, and returns the items under `key`.
export async function listAll(action, place, parameters, key) {
  const items = [];
  let NextToken;
  do {
    const page = await sns(action, place, { ...parameters, NextToken });
    items.push(...page[key] ?? []);
    ({ NextToken } = page);
  } while (NextToken && items.length < LISTED_MAX);
  return { items, complete: !NextToken };
}

export async function topicAttributes(topic) {
  return (await sns('GetTopicAttributes', topic, { TopicArn: topic.arn })).Attributes;
}

export async function subscriptionAttributes(topic, SubscriptionArn) {
  return (await sns('GetSubscriptionAttributes', topic, { SubscriptionArn })).Attributes;
}

// SNS changes one attribute at a time. `before` follows, so that a second attempt sends the rest.
async function setEach(changes, before, set) {
  for (const [AttributeName, AttributeValue] of changes) {
    await set({ AttributeName, AttributeValue });
    before[AttributeName] = AttributeValue;
  }
}

function topicFields(values) {
  return [textarea('Access policy (JSON)', 'Policy', { value: values.Policy, rows: 5 }),
    textarea('Delivery policy (JSON)', 'DeliveryPolicy', { value: values.DeliveryPolicy })];
}

function topicChanges(values, before) {
  checkedJson('The access policy', values.Policy);
  checkedJson('The delivery policy', values.DeliveryPolicy);
  return changed(values, before);
}

export function createTopic(defaults) {
  const type = select('Type', 'type', { standard: 'Standard', fifo: 'FIFO' });
  openDialog({
    title: 'Create a topic',
    fields: [pair(input('Name', 'name', { required: true }), type),
      onlyFor(type, ['fifo'], deduplicationField({})), input('Display name', 'DisplayName'),
      more('Policies, region and account', topicFields({}), placeFields(defaults))],
    verb: 'Create',
    async action({ name, type: chosen, region, account, ...values }) {
      const [Name, Attributes] = [typedName(name.trim(), chosen), topicChanges(values, {})];
      if (Name.endsWith('.fifo')) Attributes.FifoTopic = 'true';
      const { TopicArn } = await sns('CreateTopic', { region, account }, { Name, Attributes });
      location.hash = pageUrl('topics', TopicArn);
      return `The topic ${Name} is ready.`;
    },
  });
}

export async function editTopic(topic) {
  const before = await topicAttributes(topic);
  openDialog({
    title: `Edit ${topic.name}`,
    fields: [input('Display name', 'DisplayName', { value: before.DisplayName }),
      before.FifoTopic === 'true' && deduplicationField(before), topicFields(before)],
    verb: 'Save',
    async action(values) {
      await setEach(Object.entries(topicChanges(values, before)), before,
        (change) => sns('SetTopicAttributes', topic, { TopicArn: topic.arn, ...change }));
      return 'The topic was saved.';
    },
  });
}

export function deleteTopic(topic) {
  openDialog({
    title: `Delete ${topic.name}?`,
    text: 'The topic is deleted with its subscriptions and undelivered messages. This cannot be '
      + 'undone.',
    verb: 'Delete',
    dangerous: true,
    async action() {
      await sns('DeleteTopic', topic, { TopicArn: topic.arn });
      location.hash = '#/topics';
      return `The topic ${topic.name} was deleted.`;
    },
  });
}

function toValues(attributes) {
  return {
    RawMessageDelivery: 'false', FilterPolicyScope: 'MessageAttributes', ...attributes,
    deadLetters: deadLetterName(attributes),
  };
}

function subscriptionFields(values, names) {
  return [
    textarea('Filter policy (JSON)', 'FilterPolicy', {
      value: values.FilterPolicy, placeholder: '{"kind": ["paid"]}',
      hint: 'Without one, the subscriber gets every message.',
    }),
    pair(select('The filter looks at', 'FilterPolicyScope',
      { MessageAttributes: 'Attributes', MessageBody: 'The JSON body' },
      { value: values.FilterPolicyScope }),
    input('Dead-letter queue', 'deadLetters',
      { value: values.deadLetters, suggestions: names, placeholder: 'none' })),
    checkbox('Deliver the raw message, without the JSON envelope', 'RawMessageDelivery',
      values.RawMessageDelivery === 'true')];
}

// A policy for the body may be nested, and one for attributes may not. So the scope changes before
// the policy on the way to the body, and after it on the way back.
function subscriptionChanges(values, before, topic) {
  checkedJson('The filter policy', values.FilterPolicy);
  const { deadLetters, FilterPolicyScope: scope, ...attributes } = changed(values, before);
  if (deadLetters !== undefined) {
    attributes.RedrivePolicy = deadLetters
      && JSON.stringify({ deadLetterTargetArn: makeArn('sqs', topic, deadLetters) });
  }
  const changes = Object.entries(attributes);
  // The daemon hides the scope of a subscription without a filter.
  if (scope || (attributes.FilterPolicy && !before.FilterPolicy)) {
    const add = values.FilterPolicyScope === 'MessageBody' ? 'unshift' : 'push';
    changes[add](['FilterPolicyScope', values.FilterPolicyScope]);
  }
  return changes;
}

export async function subscribe(topic) {
  const names = await queueNames(topic);
  const kind = select('Deliver to', 'kind',
    { sqs: 'A queue', http: 'An HTTP or HTTPS endpoint', canopy: 'A group' });
  const before = toValues({});
  openDialog({
    title: `Subscribe to ${topic.name}`,
    fields: [kind,
      onlyFor(kind, ['sqs'],
        input('Queue', 'queue', { required: true, suggestions: names, hint: 'A name or an ARN' }),
        checkbox('Extend the queue’s policy if it does not admit this topic', 'admit', true)),
      onlyFor(kind, ['http'], input('URL', 'url', { type: 'url', required: true })),
      onlyFor(kind, ['canopy'], pair(input('Group', 'group', { required: true }),
        input('Group token', 'token', { type: 'password', placeholder: 'if it is restricted' }))),
      subscriptionFields(before, names)],
    verb: 'Subscribe',
    async action({ kind: chosen, queue, admit, url, group, token, ...values }) {
      const request = {
        TopicArn: topic.arn,
        Protocol: url ? new URL(url).protocol.slice(0, -1) : chosen,
        Endpoint: queue ? makeArn('sqs', topic, queue.trim()) : url ?? group,
        Attributes: Object.fromEntries(subscriptionChanges(values, before, topic)),
      };
      let { Warning } = await sns('Subscribe', topic, request, token?.trim());
      if (admit === 'true' && Warning?.includes('does not admit')) {
        await admitTopic(parseArn(request.Endpoint), topic.arn);
        ({ Warning } = await sns('Subscribe', topic, request));
      }
      if (Warning) toast(`Subscribed, but ${Warning}.`, 'warn');
      return !Warning && (url ? 'The endpoint has been asked to confirm.' : 'Subscribed.');
    },
  });
}

export async function editSubscription(topic, { arn, label }) {
  const [attributes, names] = await Promise.all(
    [subscriptionAttributes(topic, arn), queueNames(topic)]);
  const before = toValues(attributes);
  openDialog({
    title: `Edit the subscription of ${label}`,
    fields: subscriptionFields(before, names),
    verb: 'Save',
    async action(values) {
      await setEach(subscriptionChanges(values, before, topic), before,
        (change) => sns('SetSubscriptionAttributes', topic, { SubscriptionArn: arn, ...change }));
      return 'The subscription was saved.';
    },
  });
}

export function unsubscribe(topic, { arn, label }) {
  openDialog({
    title: `Unsubscribe ${label}?`,
    text: 'The messages that are still waiting for it are discarded.',
    verb: 'Unsubscribe',
    dangerous: true,
    action: () => sns('Unsubscribe', topic, { SubscriptionArn: arn }).then(() => 'Unsubscribed.'),
  });
}
