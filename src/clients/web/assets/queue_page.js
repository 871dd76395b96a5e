// One queue: its depth over time, and peek, send, purge and redrive.
import { gateway } from './api.js';
import { depthChart, sampleQueues } from './depth_chart.js';
import { div, html, update } from './dom.js';
import { count, duration, parseArn, plural } from './format.js';
import { placementCard } from './storage_page.js';
import {
  badge, card, confirmAction, empty, field, form, heading, legend, link, loading, messageView,
  muted, needsRight, notice, poll, report, stats, submit,
} from './widgets.js';

const PEEKED_MAX = 20;

function act(queue, action, parameters) {
  const QueueUrl = `${location.origin}/${queue.account}/${queue.name}`;
  return gateway(action, queue, { QueueUrl, ...parameters });
}

function peekedView({ Attributes: system, MessageAttributes: own = {}, MessageId, Body }) {
  const details = [muted(new Date(Number(system.SentTimestamp)).toLocaleString('en-GB')),
    muted(MessageId), system.IsVisible === 'false' && badge('in flight', 'info'),
    system.IsDelayed === 'true' && badge('delayed', 'warn')];
  const attributes = Object.entries(own)
    .map(([key, value]) => [key, value.StringValue ?? value.BinaryValue]);
  return messageView(details, attributes, Body);
}

function peekCard(queue) {
  const list = html('div', { id: 'peeked', class: 'scroll', tabindex: 0 },
    empty('Look without receiving', `Peek shows up to ${PEEKED_MAX} messages and changes none.`));
  const options = { MaxNumberOfMessages: PEEKED_MAX, ShowInvisible: true, ShowDelayed: true };
  const peek = () => act(queue, 'PeekMessage', options).then(
    ({ Messages = [] }) => (Messages.length ? Messages.map(peekedView) : empty('No messages')),
    (error) => div('padded', notice(error.message))).then((content) => update(list, content));
  return card('Messages', list, html('button', { onclick: peek }, 'Peek'));
}

function sendCard(queue) {
  const fifo = queue.name.endsWith('.fifo');
  const send = async (values) => {
    const unique = crypto.getRandomValues(new Uint32Array(4)).join('-');
    const sent = await act(queue, 'SendMessage',
      { ...values, ...(fifo && { MessageDeduplicationId: unique }) });
    return `Sent as ${sent.MessageId}.`;
  };
  return card('Send a message', div('padded', form(send,
    field('Body', 'textarea', { name: 'MessageBody', rows: 4, required: true }),
    fifo && field('Message group', 'input', { name: 'MessageGroupId', required: true }),
    div('row', submit('Send')))));
}

async function purge(queue) {
  const consequence = 'All its messages are deleted, even those in flight. This cannot be undone.';
  if (!await confirmAction(`Purge ${queue.name}?`, consequence, 'Purge')) return '';
  await act(queue, 'PurgeQueue');
  return 'The queue was purged.';
}

async function redrive(queue) {
  const consequence = 'Each message moves back to the queue it came from, and is delivered again.';
  if (await confirmAction(`Redrive ${queue.name}?`, consequence, 'Redrive')) {
    await gateway('StartMessageMoveTask', queue, { SourceArn: queue.arn });
  }
}

async function redriveProgress(queue) {
  const tasks = await gateway('ListMessageMoveTasks', queue, { SourceArn: queue.arn });
  const task = tasks.Results?.[0];
  if (!task) return null;
  const moved = plural(task.ApproximateNumberOfMessagesMoved, 'message');
  return notice(`Last redrive: ${task.Status.toLowerCase()}, ${moved} moved. `
    + (task.FailureReason ?? ''), task.Status === 'FAILED' ? 'bad' : 'info');
}

function relations({ arn, sources, dead_letter_arn: target }) {
  return [arn, target && [' · dead letters go to ', link('queues', target, parseArn(target).name)],
    sources.map((source, i) => [i ? ', ' : ' · takes the dead letters of ',
      link('queues', source.arn, source.name)])];
}

export function queuePage({ name: arn, status, signal }) {
  const queue = { arn, ...parseArn(arn) };
  const admin = status.rights.includes('admin');
  const [summary, progress, outcome, chart] = [div(''), div(''), div(''), loading('depth')];
  const subtitle = html('span', {}, arn);
  const button = (text, action, attributes) => html('button',
    { disabled: !admin, onclick: () => report(outcome, () => action(queue)), ...attributes }, text);
  const redriveButton = button('Redrive…', redrive, { hidden: true });

  const errors = poll(signal, 1000, async () => {
    const found = (await sampleQueues()).queues.find((other) => other.arn === arn);
    update(summary, found && stats(['Visible', count(found.visible)],
      ['In flight', count(found.in_flight)], ['Delayed', count(found.delayed)],
      ['Oldest message', found.oldest_age_ms ? duration(found.oldest_age_ms) : '–']));
    update(chart, found ? depthChart(found.history, chart.clientWidth)
      : empty('Queue not found', 'It may have been deleted.'));
    if (!found) return;
    update(subtitle, relations(found));
    redriveButton.hidden = !found.sources.length;
    if (admin && found.sources.length) update(progress, await redriveProgress(queue));
  });
  return [heading(queue.name, subtitle, redriveButton, button('Purge…', purge, { class: 'bad' })),
    errors, outcome, progress, summary,
    card('Depth', chart, legend({ visible: 'good', 'in flight': 'info', delayed: 'warn' })),
    admin ? div('columns', peekCard(queue), sendCard(queue))
      : card('Messages', needsRight('admin')),
    placementCard(queue, signal)];
}
