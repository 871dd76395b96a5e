// The topics of one account and region.
import { div, update } from './dom.js';
import { count, parseArn, rate, sum } from './format.js';
import { button, input } from './forms.js';
import { rateReader } from './rates.js';
import { dataTable, filterInput, numberColumn, textColumn } from './table.js';
import { createTopic, listAll, sns } from './topic_actions.js';
import {
  badge, card, empty, heading, isAdmin, link, notice, poll, refreshNow, stats,
} from './widgets.js';

const STATS_PER_REFRESH = 50;

const COLUMNS = [
  textColumn('Topic', (topic) => topic.name, (topic) => [link('topics', topic.arn, topic.name),
    topic.dropped > 0 && badge('has dropped messages', 'bad')]),
  numberColumn('Dropped', (topic) => topic.dropped, count, 'bad'),
  numberColumn('Retried', (topic) => topic.retried, count, 'warn'),
  numberColumn('Backlog', (topic) => topic.backlog, count, 'warn'),
  numberColumn('Published', (topic) => topic.published),
  numberColumn('Rate', (topic) => topic.rate, rate),
  numberColumn('Delivered', (topic) => topic.delivered),
  numberColumn('Filtered', (topic) => topic.filtered),
  numberColumn('Subscriptions', (topic) => topic.subscriptions),
];

export function topicsPage({ status, signal }) {
  const admin = isAdmin(status);
  const [summary, filter] = [div('stack'), filterInput('Filter topics')];
  const fields = [['Region', 'region'], ['Account', 'account']].map(([label, key]) => (
    input(label, `listed-${key}`, { value: status.gateway[key], size: 13, onchange: refreshNow })));
  let place = status.gateway;
  let known = new Map(); // the result of GetTopicStats for each ARN
  const readRates = rateReader();
  const table = dataTable({
    id: 'topics', columns: COLUMNS, filter,
    trouble: (topic) => (topic.dropped ? 2 : Number(topic.backlog > 0)),
    nothing: () => empty('No topics in this region and account',
      admin ? 'Create one here, with an AWS SDK, or with canopy topic.' : ''),
  });

  // Without the admin right, only the topics that this daemon runs can be listed.
  async function listArns(rates) {
    if (admin) {
      const { items, complete } = await listAll('ListTopics', place, {}, 'Topics');
      return { arns: items.map((item) => item.TopicArn), complete };
    }
    const prefix = `arn:aws:sns:${place.region}:${place.account}:`;
    const arns = rates.topics.map(({ arn }) => arn).filter((arn) => arn.startsWith(prefix));
    return { arns, complete: true };
  }

  function show(arns, complete, rates) {
    const local = new Map(rates.topics.map((topic) => [topic.arn, topic]));
    const topics = arns.map((arn) => ({
      ...known.get(arn), ...local.get(arn), arn, name: parseArn(arn).name,
      rate: rates.ofTopic(arn).published,
    }));
    const dropped = sum(topics, 'dropped');
    update(summary, stats(['Dropped', count(dropped), dropped && 'bad'],
      ['Topics', count(topics.length)], ['Published', count(sum(topics, 'published'))],
      ['Delivered', count(sum(topics, 'delivered'))]),
    !complete && notice(`Only the first ${count(topics.length)} are listed.`, 'warn'),
    !admin && notice('Other gateways’ topics are listed only with the admin right.', 'info'));
    table.show(topics);
  }

  // Statistics take a call each. The rows on view get them, and the others take turns.
  async function readStats(arns) {
    const age = (arn) => known.get(arn)?.time ?? 0;
    const stalest = [...arns].sort((a, b) => age(a) - age(b)).slice(0, STATS_PER_REFRESH);
    const due = new Set([...table.shownRows().map(({ arn }) => arn), ...stalest]);
    known = new Map(arns.map((arn) => [arn, known.get(arn)]));
    await Promise.all([...due].map(async (TopicArn) => {
      const totals = await sns('GetTopicStats', place, { TopicArn }).catch(() => ({}));
      known.set(TopicArn, { ...totals, time: Date.now() });
    }));
  }

  const errors = poll(signal, 3000, async () => {
    const [region, account] = fields.map((field) => field.querySelector('input').value.trim());
    place = { region: region || status.gateway.region, account: account || status.gateway.account };
    const rates = await readRates();
    const { arns, complete } = await listArns(rates);
    show(arns, complete, rates);
    if (!admin) return;
    await readStats(arns);
    show(arns, complete, rates);
  });
  return [heading('Topics', `SNS endpoint ${status.gateway.url}`, fields,
    admin && button('Create topic…', () => createTopic(place), { class: 'solid good' })),
  errors, summary, card('All topics', table.element, filter)];
}
