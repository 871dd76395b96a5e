// The topics of one account and region, and the subscriptions of one topic.
import { gateway } from './api.js';
import { div, update } from './dom.js';
import { count, parseArn } from './format.js';
import {
  badge, card, code, empty, field, heading, link, loading, needsRight, notice, poll, stats, table,
} from './widgets.js';

const LISTED_MAX = 1000;

// Reads the pages of a list action, and renders the items under `key` as a table.
async function listing(action, place, parameters, key, columns) {
  const items = [];
  let NextToken;
  do {
    const page = await gateway(action, place, { ...parameters, NextToken });
    items.push(...page[key] ?? []);
    ({ NextToken } = page);
  } while (NextToken && items.length < LISTED_MAX);
  return items.length > 0 && [table(items, columns),
    NextToken && notice(`Only the first ${count(items.length)} are listed.`, 'warn')];
}

export function topicsPage({ status, signal }) {
  if (!status.rights.includes('admin')) return [card('Topics', needsRight('admin'))];
  const list = loading('topics');
  const region = field('Region', 'input', { value: status.gateway.region, size: 14 });
  const account = field('Account', 'input', { value: status.gateway.account, size: 14 });
  const errors = poll(signal, 2000, async () => {
    const place = { region: region.control.value, account: account.control.value };
    update(list, await listing('SNS.ListTopics', place, {}, 'Topics', [
      ['Topic', ({ TopicArn }) => link('topics', TopicArn, parseArn(TopicArn).name)],
      ['Type', ({ TopicArn }) => badge(TopicArn.endsWith('.fifo') ? 'FIFO' : 'standard')],
      ['ARN', ({ TopicArn }) => code(TopicArn)],
    ]) || empty('No topics in this region and account',
      'Create one with an AWS SDK, or with: aws sns create-topic --name NAME'));
  });
  return [heading('Topics', `SNS endpoint ${status.gateway.url}`, region, account), errors,
    card('All topics', list)];
}

const SUBSCRIPTION_COLUMNS = [
  ['Endpoint', ({ Protocol, Endpoint }) => (
    Protocol === 'sqs' ? link('queues', Endpoint, parseArn(Endpoint).name) : code(Endpoint))],
  ['Protocol', ({ Protocol }) => badge(Protocol)],
  ['State', ({ SubscriptionArn }) => (
    SubscriptionArn.startsWith('arn:') ? badge('confirmed', 'good') : badge('pending', 'warn'))],
  ['Owner', ({ Owner }) => Owner],
];

export function topicPage({ name: TopicArn, signal }) {
  const topic = parseArn(TopicArn);
  const [summary, list] = [div(''), loading('subscriptions')];
  const errors = poll(signal, 2000, async () => {
    const totals = await gateway('SNS.GetTopicStats', topic, { TopicArn });
    update(summary, stats(['Subscriptions', count(totals.subscriptions)],
      ['Published', count(totals.published)], ['Delivered', count(totals.delivered)],
      ['Backlog', count(totals.backlog)]));
    update(list, await listing('SNS.ListSubscriptionsByTopic', topic, { TopicArn },
      'Subscriptions', SUBSCRIPTION_COLUMNS)
      || empty('No subscriptions', 'Messages published to this topic go nowhere.'));
  });
  return [heading(topic.name, TopicArn), errors, summary, card('Subscriptions', list)];
}
