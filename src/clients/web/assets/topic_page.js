// One topic: its failures and rates, its subscriptions and settings, and a form to publish.
import { bridgesCard } from './bridges_page.js';
import { chartCard, rateMeter } from './chart.js';
import { div, html, update } from './dom.js';
import { count, date, parseArn, plural, rate, shorten } from './format.js';
import { button, form, input, rowButton, submit, textarea } from './forms.js';
import { deadLetterName } from './queue_actions.js';
import { attributeFacts, attributesField, messageAttributes, uniqueId } from './queue_page.js';
import { TOPIC_RATES, rateReader } from './rates.js';
import { actionColumn, dataTable, filterInput, textColumn } from './table.js';
import {
  deleteTopic, editSubscription, editTopic, listAll, sns, subscribe, subscriptionAttributes,
  topicAttributes, unsubscribe,
} from './topic_actions.js';
import {
  badge, card, code, empty, heading, isAdmin, link, loading, muted, needsRight, notice, poll,
  refreshNow, stats,
} from './widgets.js';

const SHOWN_ELSEWHERE = /^(Subscriptions|TopicArn$|EffectiveDeliveryPolicy$)/;
const RARE_COUNTS = {
  dead_lettered: 'Dead letters', unsupported: 'Undeliverable', throttled: 'Throttled',
  suspensions: 'Suspensions', loops: 'Loops', duplicates: 'Duplicates',
};

function endpointView({ Protocol, Endpoint, label }) {
  if (Protocol === 'sqs') return link('queues', Endpoint, label);
  return Protocol === 'canopy' ? link('groups', Endpoint) : code(Endpoint);
}

function filterView({ attributes }) {
  if (!attributes) return muted('…');
  const { FilterPolicy: policy, FilterPolicyScope: scope } = attributes;
  return policy ? [code(shorten(policy, 300)), scope === 'MessageBody' && muted(' in the body')]
    : muted('none');
}

function deliveryView({ attributes }) {
  if (!attributes) return muted('…');
  const { deadLetterTargetArn: target } = JSON.parse(attributes.RedrivePolicy || '{}');
  return [attributes.RawMessageDelivery === 'true' ? 'raw' : 'envelope',
    target && [', dead letters to ', link('queues', target, deadLetterName(attributes))]];
}

const STATE_TONES = { confirmed: 'good', pending: 'warn', 'has failed': 'bad' };

function stateOf({ LastError, SubscriptionArn }) {
  if (LastError) return 'has failed';
  return SubscriptionArn.startsWith('arn:') ? 'confirmed' : 'pending';
}

function subscriptionsCard(topic, signal) {
  const [note, filter] = [div(''), filterInput('Filter subscriptions')];
  const table = dataTable({
    id: 'subscriptions', filter, key: (row) => row.arn,
    trouble: (row) => Object.keys(STATE_TONES).indexOf(stateOf(row)),
    nothing: () => empty('No subscriptions', 'Messages published to this topic go nowhere.'),
    columns: [textColumn('Endpoint', (row) => row.label, endpointView),
      textColumn('Protocol', (row) => row.Protocol, (row) => badge(row.Protocol)),
      textColumn('State', stateOf, (row) => [badge(stateOf(row), STATE_TONES[stateOf(row)]),
        row.LastError && muted(` ${row.LastError}`)]),
      textColumn('Filter', (row) => row.attributes?.FilterPolicy ?? '', filterView),
      textColumn('Delivery', (row) => row.attributes?.RawMessageDelivery ?? '', deliveryView),
      actionColumn((row) => [rowButton('Edit…', row.label, () => editSubscription(topic, row)),
        rowButton('Unsubscribe…', row.label, () => unsubscribe(topic, row), 'bad')])],
  });
  let known = new Map();
  const errors = poll(signal, 4000, async () => {
    const { items, complete } = await listAll('ListSubscriptionsByTopic', topic,
      { TopicArn: topic.arn, ShowErrors: 'true' }, 'Subscriptions');
    const rows = items.map((item) => ({
      ...item,
      arn: item.PendingArn ?? item.SubscriptionArn,
      label: item.Protocol === 'sqs' ? parseArn(item.Endpoint).name : item.Endpoint,
    }));
    for (const row of rows) row.attributes = known.get(row.arn);
    table.show(rows);
    update(note, !complete && notice(`Only the first ${count(rows.length)} are listed.`, 'warn'));
    // Attributes take a call each, so only the rows on view get them.
    await Promise.allSettled(table.shownRows().map(async (row) => {
      row.attributes = await subscriptionAttributes(topic, row.arn);
    }));
    known = new Map(rows.map((row) => [row.arn, row.attributes]));
    table.show(rows);
  });
  return card('Subscriptions', div('', errors, table.element, note), filter,
    button('Subscribe…', () => subscribe(topic)));
}

function publishCard(topic) {
  const fifo = topic.name.endsWith('.fifo');
  const publish = async ({ attributes, Subject, ...values }) => {
    const sent = await sns('Publish', topic, {
      ...values,
      TopicArn: topic.arn,
      Subject: Subject || undefined,
      MessageAttributes: messageAttributes(attributes),
      ...(fifo && { MessageDeduplicationId: uniqueId() }),
    });
    refreshNow();
    return `Published as ${sent.MessageId}.`;
  };
  return card('Publish a message', div('padded', form(publish, input('Subject', 'Subject'),
    attributesField(), fifo && input('Message group', 'MessageGroupId', { required: true }),
    textarea('Message', 'Message', { required: true }), div('row', submit('Publish')))));
}

function settingsCard(topic, signal) {
  const list = loading('settings');
  const errors = poll(signal, 5000, async () => {
    update(list, attributeFacts(await topicAttributes(topic),
      (name) => (SHOWN_ELSEWHERE.test(name) ? null : undefined)));
  });
  return card('Settings', div('', errors, list), button('Edit…', () => editTopic(topic)));
}

function summaryView(totals) {
  const figure = (label, key, tone) => (
    key in totals && [label, count(totals[key]), totals[key] && tone]);
  const { dropped, last_error: error, last_error_at_ms: time } = totals;
  return [(error || dropped > 0) && notice([
    dropped > 0 && html('strong', {}, `${plural(dropped, 'message')} dropped. `),
    error && `Last error, at ${date(time)}: ${error}`], dropped ? 'bad' : 'warn'),
  stats(figure('Dropped', 'dropped', 'bad'), figure('Retried', 'retried', 'warn'),
    figure('Backlog', 'backlog', 'warn'), figure('Published', 'published'),
    figure('Delivered', 'delivered'), figure('Filtered', 'filtered'),
    ...Object.entries(RARE_COUNTS)
      .map(([key, label]) => totals[key] > 0 && figure(label, key, 'warn')))];
}

export function topicPage({ name: arn, status, signal }) {
  const topic = { arn, ...parseArn(arn) };
  const admin = isAdmin(status);
  const summary = html('div', { id: 'summary', class: 'stack' });
  const chart = chartCard('rates', 'Rates', TOPIC_RATES, rate);
  const [meter, readRates] = [rateMeter(), rateReader()];
  const errors = poll(signal, 1000, async () => {
    const totals = admin ? await sns('GetTopicStats', topic, { TopicArn: arn })
      : (await readRates()).topics.find((other) => other.arn === arn) ?? {};
    const rateOf = meter(Object.entries(totals));
    update(summary, summaryView(totals));
    chart.add(Object.fromEntries(Object.keys(TOPIC_RATES).map((key) => [key, rateOf(key)])));
  });
  return [heading(topic.name, arn,
    admin && button('Delete…', () => deleteTopic(topic), { class: 'bad' })), errors, summary,
  admin ? subscriptionsCard(topic, signal) : card('Subscriptions', needsRight('admin')),
  admin ? div('columns', div('stack', chart.element, settingsCard(topic, signal)),
    publishCard(topic)) : chart.element,
  bridgesCard({ status, signal, target: arn })];
}
