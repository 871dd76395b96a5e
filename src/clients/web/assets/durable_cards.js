// What a durable group has stored, and how far its consumers have read.
import { browseCard } from './browse.js';
import { div, html, update } from './dom.js';
import { bytes, count, period, plural } from './format.js';
import { button, rowButton } from './forms.js';
import { forgetConsumer, moveConsumer } from './group_actions.js';
import { actionColumn, dataTable, numberColumn, textColumn } from './table.js';
import { card, empty, notice, stats, toned } from './widgets.js';

// A consumer that is this far behind is pointed out. A running one commits several times a second.
export const LAG_NOTABLE = 1000;

export const storedCount = ({ first, last }) => (last && last >= first ? last - first + 1 : 0);

// Takes an object with the { behind, expired } of each consumer.
export function worstLag(consumers = {}) {
  const worst = (key) => Object.values(consumers).reduce((max, lag) => Math.max(max, lag[key]), 0);
  return { behind: worst('behind'), expired: worst('expired') };
}

export function retentionText({ max_age_ms: age, max_size: size }) {
  return [age && period(age), size && bytes(size)].filter(Boolean).join(', ') || 'no limit';
}

function summaryView(history, consumers) {
  const [stored, { behind }] = [storedCount(history), worstLag(history.lag)];
  const losers = consumers.filter((consumer) => consumer.expired);
  return [losers.length > 0 && notice(`Messages were removed before ${losers.length > 1
    ? `${count(losers.length)} consumers` : losers[0].name} had read them.`),
  stats(['Largest lag', count(behind), behind >= LAG_NOTABLE && 'warn'],
    ['Stored messages', count(stored)],
    ['Positions', stored ? `${count(history.first)}–${count(history.last)}` : '–'],
    ['Size', bytes(history.bytes)], ['Retention', retentionText(history)])];
}

// `summary` belongs at the top of the page. Both elements are empty until show() gets a history.
export function durableCards(group, admin, signal) {
  const [summary, element] = [html('div', { id: 'log', class: 'stack' }), div('stack')];
  const table = dataTable({
    id: 'consumers',
    trouble: (consumer) => consumer.behind + (consumer.expired ? 2 ** 50 : 0),
    nothing: () => empty('No consumers', 'A consumer is a name under which a position is stored.'),
    columns: [textColumn('Consumer', (consumer) => consumer.name),
      numberColumn('Behind', (consumer) => consumer.behind,
        (behind) => toned(count(behind), behind >= LAG_NOTABLE && 'warn')),
      numberColumn('Expired unread', (consumer) => consumer.expired, count, 'bad'),
      numberColumn('Position', (consumer) => consumer.position),
      textColumn('Read', (consumer) => consumer.share, (consumer) => html('progress',
        { value: consumer.share, 'aria-label': `${plural(consumer.behind, 'message')} to read` })),
      admin && actionColumn(({ name }) => [
        rowButton('Move…', name, () => moveConsumer(group, name)),
        rowButton('Forget…', name, () => forgetConsumer(group, name), 'bad')])],
  });
  let stored = null;
  function show(history) {
    element.hidden = !history;
    if (!history) return update(summary);
    if (!stored) {
      stored = browseCard(group, history, signal);
      element.append(card('Consumers', table.element,
        admin && button('Add consumer…', () => moveConsumer(group))), stored.element);
    }
    stored.show(history);
    const consumers = Object.entries(history.lag).map(([name, lag]) => ({
      name, ...lag, position: history.consumers[name],
      share: 1 - lag.behind / (storedCount(history) || 1),
    }));
    update(summary, summaryView(history, consumers));
    return table.show(consumers);
  }
  return { summary, element, show };
}
