// The queues of all accounts and regions.
import { searchList } from './api.js';
import { div, update } from './dom.js';
import { count, duration, rate, sum } from './format.js';
import { button } from './forms.js';
import { createQueue } from './queue_actions.js';
import { rateReader } from './rates.js';
import { dataTable, filterInput, numberColumn, textColumn } from './table.js';
import {
  absent, badge, card, empty, heading, isAdmin, link, notice, poll, refreshNow, stats,
} from './widgets.js';

// Gives each queue `dead`: its number of visible messages if it is a dead-letter queue.
function withDeadLetters(queues) {
  const targets = new Set(queues.map((queue) => queue.dead_letter_arn));
  return queues.map((queue) => (
    targets.has(queue.arn) ? { ...queue, dead: queue.visible } : queue));
}

const placeOf = ({ region, account }) => `${region} · ${account}`;

function placeColumn(defaults) {
  return textColumn('Region and account', placeOf,
    (row) => (placeOf(row) === placeOf(defaults) ? absent('default') : placeOf(row)));
}

export function queuesPage({ status, signal }) {
  const [summary, filter] = [div('stack'), filterInput('Filter queues')];
  const readRates = rateReader();
  const table = dataTable({
    id: 'queues', filter, key: (queue) => queue.arn,
    trouble: (queue) => queue.dead ?? 0,
    nothing: () => empty('No queues',
      isAdmin(status) && 'Create one here, with an AWS SDK, or with canopy queue.'),
    columns: [
      textColumn('Queue', (queue) => queue.name, (queue) => [link('queues', queue.arn, queue.name),
        'dead' in queue && badge('dead letters', queue.dead ? 'bad' : 'plain')]),
      numberColumn('Visible', (queue) => queue.visible),
      numberColumn('In flight', (queue) => queue.in_flight),
      numberColumn('Delayed', (queue) => queue.delayed),
      numberColumn('Oldest', (queue) => queue.oldest_age_ms || null, duration),
      numberColumn('Sent', (queue) => queue.sent, rate),
      numberColumn('Received', (queue) => queue.received, rate),
      numberColumn('Deleted', (queue) => queue.deleted, rate),
      placeColumn(status.gateway)],
  });
  const errors = poll(signal, 2000, async () => {
    const [list, rates] = await Promise.all(
      [searchList('queues', {}, filter.value.trim(), (queue) => queue.arn), readRates()]);
    const queues = withDeadLetters(list.queues);
    const dead = sum(queues, 'dead');
    update(summary, stats(['Dead letters', count(dead), dead && 'bad'],
      ['Queues', count(queues.length) + (list.complete ? '' : '+')],
      ['Visible messages', count(sum(queues, 'visible'))],
      ['In flight', count(sum(queues, 'in_flight'))]),
    !list.complete && notice('Only 1,000 queues are counted. To find another, type the '
      + 'start of its name in the filter.', 'warn'));
    filter.oninput = list.complete ? null : refreshNow;
    table.show(queues.map((queue) => ({ ...queue, ...rates.ofQueue(queue.arn) })));
  });
  return [heading('Queues', `SQS endpoint ${status.gateway.url}`, isAdmin(status)
    && button('Create queue…', () => createQueue(status.gateway), { class: 'solid good' })),
  errors, summary, card('All queues', table.element, filter)];
}
