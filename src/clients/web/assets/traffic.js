// The cluster's traffic, as `canopy top` measures it: totals, busiest names and slow subscribers.
import { call } from './api.js';
import { chartCard } from './chart.js';
import { div, html, update } from './dom.js';
import { byteRate, count, missingPeers, plural, rate } from './format.js';
import { dataTable, numberColumn, textColumn } from './table.js';
import { absent, badge, card, empty, link, muted, notice, paced, poll } from './widgets.js';

const CALLS_PER_PEER = 3;
const SHOWN_PEERS_MAX = 3;

// The worst state comes last.
const SLOW_STATES = {
  behind: ['warn', 'Many messages have long waited for it'],
  limiting: ['warn', 'Publishers wait for it'],
  lagging: ['warn', 'Publishers no longer wait for it'],
  losing: ['bad', 'It has lost messages'],
};

let measurement = null;

// The peers finish a measurement even if its call is aborted, so the next page waits for that one.
function measure() {
  measurement ??= call('top', { lasting: true }).finally(() => { measurement = null; });
  return measurement;
}

// Every peer counts while it is asked, so this stops with the page and pauses in a hidden tab.
// Returns the element for errors, as poll() does.
function watchTraffic(signal, show, onFailure) {
  let peers = 0;
  return poll(signal, paced(1000, () => CALLS_PER_PEER * peers), async () => {
    const traffic = await measure().catch((error) => {
      onFailure?.();
      throw new Error(`The traffic could not be measured. ${error.message}`);
    });
    ({ peers } = traffic);
    show(traffic);
  });
}

function incompleteNotice(traffic) {
  const reason = traffic.missing.length ? `It lacks the traffic of ${missingPeers(traffic)}.`
    : `It covers only ${plural(traffic.peers, 'peer')}.`;
  return !traffic.complete && notice(`The measurement is incomplete. ${reason}`, 'warn');
}

// A token that is limited to some names gets no totals.
function totalsText(traffic) {
  const peers = plural(traffic.peers, 'peer');
  if (traffic.messages_per_s === undefined) return `The names that your token may see, on ${peers}`;
  return `${rate(traffic.messages_per_s)} and ${byteRate(traffic.bytes_per_s)} in all, on ${peers}`;
}

function peersColumn(title, role) {
  return textColumn(title, (row) => row[`${role}s`], (row) => {
    const shown = row[`${role}_names`].slice(0, SHOWN_PEERS_MAX);
    const others = row[`${role}s`] - shown.length;
    if (!shown.length) return absent();
    return [shown.join(', '), others > 0 && muted(` and ${count(others)} more`)];
  });
}

const nameColumn = textColumn('Name', (row) => row.group, (row) => link('groups', row.group));
const severity = (row) => Object.keys(SLOW_STATES).indexOf(row.state);

const NAME_COLUMNS = [
  nameColumn,
  numberColumn('Messages', (row) => row.messages_per_s, rate),
  numberColumn('Bytes', (row) => row.bytes_per_s, byteRate),
  peersColumn('Publishers', 'publisher'),
  peersColumn('Subscribers', 'subscriber'),
];

const SLOW_COLUMNS = [
  textColumn('Subscriber', (row) => row.subscriber),
  textColumn('Peer', (row) => row.peer),
  nameColumn,
  textColumn('State', severity, ({ state }) => {
    const [tone, meaning] = SLOW_STATES[state];
    return [badge(state, tone), muted(` ${meaning}`)];
  }),
  {
    ...numberColumn('Lost', (row) => row.lost),
    cell: ({ state, lost }) => (state === 'losing' && !lost ? 'unknown' : count(lost)),
  },
];

// The tables of the groups page.
export function trafficTables(signal) {
  const [doubts, totals] = [div(''), html('span', { id: 'traffic-totals', class: 'muted' })];
  const names = dataTable({
    id: 'busiest', columns: NAME_COLUMNS, trouble: (row) => row.messages_per_s,
    nothing: () => empty('Nothing was published', 'Names appear here while they have traffic.'),
  });
  const slow = dataTable({
    id: 'slow', columns: SLOW_COLUMNS, trouble: severity,
    key: (row) => JSON.stringify([row.subscriber, row.peer, row.group]),
  });
  const slowCard = html('div', { hidden: true }, card('Slow subscribers', slow.element));
  const errors = watchTraffic(signal, (traffic) => {
    update(doubts, incompleteNotice(traffic));
    update(totals, totalsText(traffic));
    names.show(traffic.names);
    slow.show(traffic.slow);
    slowCard.hidden = !traffic.slow.length;
  });
  return div('stack', errors, doubts, slowCard, card('Busiest names', names.element, totals));
}

// The chart of the overview. `onMeasured` gets each measurement, or nothing if it has failed.
export function trafficChart(signal, onMeasured) {
  const chart = chartCard('group-rates', 'Group rates', { published: ['published', 'good'] }, rate);
  const doubts = div('');
  const show = (traffic) => {
    chart.add({ published: traffic?.messages_per_s });
    update(doubts, traffic?.complete === false && div('padded', incompleteNotice(traffic)));
    onMeasured(traffic);
  };
  chart.element.append(doubts, watchTraffic(signal, show, show));
  return chart;
}
