// Who gets a name anywhere in the cluster, and how far behind each of them is.
import { div, update } from './dom.js';
import { duration, missingPeers } from './format.js';
import { readGroup } from './group_actions.js';
import { dataTable, filterInput, numberColumn, textColumn } from './table.js';
import { badge, card, code, empty, muted, notice, paced, poll } from './widgets.js';

const REFRESH_MS = 5000;

const COLUMNS = [
  textColumn('Name', (row) => row.name, (row) => [row.name, ' ',
    row.refused && badge('refused by the access list', 'bad'),
    row.far_behind && badge('far behind', 'warn'),
    row.connected === false && badge('not connected')]),
  textColumn('Host', (row) => row.host),
  textColumn('Kind', (row) => row.kind, (row) => (
    [row.kind.replace('_', ' '), row.queue_group && muted(` ${row.queue_group}`)])),
  textColumn('Subscribed to', (row) => row.subscription, (row) => code(row.subscription)),
  numberColumn('Unread', (row) => row.unread),
  numberColumn('Oldest unread', (row) => row.oldest_unread_ms, duration),
];

function doubts(list) {
  const text = list.missing?.length ? `Subscribers may be missing from ${missingPeers(list)}.`
    : !list.complete && 'The list is incomplete.';
  return text && div('padded', notice(text, 'warn'));
}

export function subscribersCard(group, signal) {
  const [note, filter] = [div(''), filterInput('Filter subscribers')];
  const table = dataTable({
    id: 'subscribers', columns: COLUMNS, filter,
    key: (row) => JSON.stringify([row.name, row.host, row.kind, row.subscription, row.queue_group]),
    trouble: (row) => (row.refused ? 2 : Number(Boolean(row.far_behind))),
    nothing: () => empty('No subscribers were found'),
  });
  // The call asks every daemon, so an early refresh, as after a change, reuses the answer.
  let [answer, askedAt] = [null, -Infinity];
  const errors = poll(signal, paced(REFRESH_MS), async () => {
    if (performance.now() - askedAt >= REFRESH_MS) {
      [answer, askedAt] = [readGroup(group, 'subscribers'), performance.now()];
    }
    const list = await answer;
    update(note, doubts(list));
    table.show(list.subscribers);
  });
  return card('Subscribers', div('', errors, note, table.element), filter);
}
