// One queue: its depth and rates, its messages, its settings and its place.
import { call, gateway } from './api.js';
import { bridgesCard } from './bridges_page.js';
import { chartCard } from './chart.js';
import { div, html, update } from './dom.js';
import { bytes, count, date, duration, parseArn, period, plural, rate } from './format.js';
import { button, form, input, parsePairs, submit, textarea } from './forms.js';
import {
  NUMBERS, act, attributesOf, deleteQueue, editQueue, purgeQueue, redriveQueue,
} from './queue_actions.js';
import { messagesCard } from './queue_messages.js';
import { QUEUE_RATES, rateReader } from './rates.js';
import { placementCard } from './storage_page.js';
import {
  card, code, facts, heading, isAdmin, link, loading, needsRight, noteChange, notice, poll, stats,
} from './widgets.js';

const SHOWN_ELSEWHERE = /^(Approximate|QueueArn$|RedrivePolicy$)/;

export const DEPTHS = {
  visible: ['visible', 'good'], in_flight: ['in flight', 'info'], delayed: ['delayed', 'warn'],
};

export const uniqueId = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

export const attributesField = () => textarea('Attributes, one per line', 'attributes',
  { rows: 1, placeholder: 'key: value' });

export function messageAttributes(text) {
  const pairs = parsePairs(text);
  return pairs.length ? Object.fromEntries(
    pairs.map(([key, StringValue]) => [key, { DataType: 'String', StringValue }])) : undefined;
}

function sendCard(queue) {
  const fifo = queue.name.endsWith('.fifo');
  const send = async ({ attributes, ...values }) => {
    const sent = await act(queue, 'SendMessage', {
      ...values,
      MessageAttributes: messageAttributes(attributes),
      ...(fifo && { MessageDeduplicationId: uniqueId() }),
    });
    noteChange();
    return `Sent as ${sent.MessageId}.`;
  };
  return card('Send a message', div('padded', form(send, attributesField(),
    fifo && input('Message group', 'MessageGroupId', { required: true }),
    textarea('Body', 'MessageBody', { required: true }), div('row', submit('Send')))));
}

// `shown` maps the names of attributes to the [label, value] that replaces them, or to null.
export function attributeFacts(attributes, shown) {
  return facts(Object.entries(attributes).map(([name, value]) => {
    const fact = shown(name, value);
    return fact === undefined ? [name, value.startsWith('{') ? code(value) : value] : fact;
  }));
}

function settingsCard(queue, signal) {
  const list = loading('settings');
  const shown = (name, value) => {
    if (SHOWN_ELSEWHERE.test(name)) return null;
    if (name.endsWith('Timestamp')) {
      return [name.startsWith('Created') ? 'Created' : 'Changed', date(value * 1000)];
    }
    const [label, unit] = NUMBERS[name] ?? [];
    return label && [label, unit === 'bytes' ? bytes(Number(value)) : period(value * 1000)];
  };
  const errors = poll(signal, 5000, async () => {
    const attributes = await attributesOf(queue);
    const { maxReceiveCount } = JSON.parse(attributes.RedrivePolicy || '{}');
    const limit = maxReceiveCount
      && { 'Dead letters': `after ${plural(maxReceiveCount, 'receive')}` };
    update(list, attributeFacts({ ...limit, ...attributes }, shown));
  });
  return card('Settings', div('', errors, list), button('Edit…', () => editQueue(queue)));
}

async function redriveProgress(queue) {
  const tasks = await gateway('ListMessageMoveTasks', queue, { SourceArn: queue.arn });
  const task = tasks.Results?.[0];
  if (!task) return null;
  const moved = plural(task.ApproximateNumberOfMessagesMoved, 'message');
  return notice(`Last redrive: ${task.Status.toLowerCase()}, ${moved} moved. `
    + (task.FailureReason ?? ''), task.Status === 'FAILED' ? 'bad' : 'info');
}

function relations({ arn, dead_letter_arn: target }, sources) {
  return [arn, target && [' · dead letters go to ', link('queues', target, parseArn(target).name)],
    sources.map((source, i) => [i ? ', ' : ' · takes the dead letters of ',
      link('queues', source.arn, source.name)])];
}

export function queuePage({ name: arn, status, signal }) {
  const queue = { arn, ...parseArn(arn) };
  const admin = isAdmin(status);
  const [summary, progress, subtitle] = [div(''), div(''), html('span', {}, arn)];
  const depth = chartCard('depth', 'Depth', DEPTHS);
  const rates = chartCard('rates', 'Rates', QUEUE_RATES, rate);
  const readRates = rateReader();
  const redriveButton = button('Redrive…', () => redriveQueue(queue), { hidden: true });
  const messages = messagesCard(queue, signal);
  let sources = [];

  const sourceErrors = poll(signal, 5000, async () => {
    const { queues } = await call('queues').catch(() => ({ queues: [] }));
    sources = queues.filter((other) => other.dead_letter_arn === arn);
    redriveButton.hidden = !sources.length;
  });
  const errors = poll(signal, 1000, async () => {
    const [{ queues }, latest] = await Promise.all(
      [call('queues', { query: { prefix: queue.name } }), readRates()]);
    const found = queues.find((other) => other.arn === arn);
    if (!found) throw new Error('This queue does not exist, or its storage is unavailable.');
    update(summary, stats(
      ['Visible', count(found.visible), sources.length && found.visible && 'bad'],
      ['In flight', count(found.in_flight)], ['Delayed', count(found.delayed)],
      ['Oldest message', found.oldest_age_ms ? duration(found.oldest_age_ms) : '–']));
    depth.add(found);
    rates.add(latest.ofQueue(arn));
    update(subtitle, relations(found, sources));
    if (!admin || !sources.length) return;
    const before = progress.textContent;
    update(progress, await redriveProgress(queue));
    if (progress.textContent !== before) noteChange(); // a redrive goes on after its dialog
  });
  return [heading(queue.name, subtitle, admin && [redriveButton,
    button('Purge…', () => purgeQueue(queue, messages.releaseAll), { class: 'bad' }),
    button('Delete…', () => deleteQueue(queue), { class: 'bad' })]),
  errors, sourceErrors, progress, summary, div('columns even', depth.element, rates.element),
  admin ? div('columns', messages.element,
    div('stack', sendCard(queue), settingsCard(queue, signal)))
    : card('Messages and settings', needsRight('admin')),
  bridgesCard({ status, signal, target: arn }), placementCard(queue, signal)];
}
