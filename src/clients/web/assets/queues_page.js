// The queues of all accounts and regions.
import { sampleQueues, sparkline } from './depth_chart.js';
import { div, html, update } from './dom.js';
import { count, duration } from './format.js';
import {
  badge, card, empty, heading, link, loading, muted, notice, poll, stats, table,
} from './widgets.js';

const total = (queues, key) => queues.reduce((sum, queue) => sum + queue[key], 0);

function queueTable(queues) {
  return table(queues, [
    ['Queue', (queue) => [link('queues', queue.arn, queue.name),
      queue.sources.length > 0 && badge('dead letters', queue.visible ? 'bad' : 'plain')]],
    ['Region and account', (queue) => muted(`${queue.region} · ${queue.account}`)],
    ['Depth', (queue) => sparkline(queue.history)],
    ['Visible', (queue) => count(queue.visible), 'number'],
    ['In flight', (queue) => count(queue.in_flight), 'number'],
    ['Delayed', (queue) => count(queue.delayed), 'number'],
    ['Oldest', (queue) => (queue.oldest_age_ms ? duration(queue.oldest_age_ms) : '–'), 'number'],
  ]);
}

export function queuesPage({ status, signal }) {
  const [summary, list] = [div(''), loading('queues')];
  const filter = html('input', { type: 'search', placeholder: 'Filter', 'aria-label': 'Filter' });
  const errors = poll(signal, 1000, async () => {
    const { queues, complete } = await sampleQueues();
    const dead = total(queues.filter((queue) => queue.sources.length), 'visible');
    update(summary, stats(['Queues', count(queues.length)],
      ['Visible messages', count(total(queues, 'visible'))],
      ['In flight', count(total(queues, 'in_flight'))],
      ['Dead letters', count(dead), dead && 'bad']));
    const shown = queues.filter((queue) => queue.name.includes(filter.value));
    const advice = queues.length ? 'No name matches the filter.'
      : 'Create one with an AWS SDK, or with: canopy queue create NAME';
    update(list, shown.length ? queueTable(shown) : empty('No queues', advice),
      !complete && notice('Only the first 1,000 queues are listed.', 'warn'));
  });
  return [heading('Queues', `SQS endpoint ${status.gateway.url}`), errors, summary,
    card('All queues', list, filter)];
}
