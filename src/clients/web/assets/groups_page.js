// The traffic and the groups of the whole cluster, and this daemon's part in each group.
import { searchList } from './api.js';
import { div, update } from './dom.js';
import { LAG_NOTABLE, storedCount, worstLag } from './durable_cards.js';
import { bytes, count, missingPeers, sum } from './format.js';
import { button, form } from './forms.js';
import { createGroup } from './group_actions.js';
import { dataTable, filterInput, numberColumn, optionalColumn, textColumn } from './table.js';
import { trafficTables } from './traffic.js';
import {
  absent, badge, card, empty, heading, isAdmin, link, muted, notice, paced, pageUrl, poll,
  refreshNow, stats,
} from './widgets.js';

const DAEMON_GROUP = /^canopy\.placement$|@\$canopy-(daemon|internal)$/;

// The daemons use the other groups among themselves, and no client can use them.
export const isForClients = ({ group }) => !DAEMON_GROUP.test(group);

function trouble({ local, expired, behind, problem }) {
  if (problem || local?.attached === false) return 3;
  return expired ? 2 : Number(behind >= LAG_NOTABLE);
}

export const needsAttention = ({ problem, consumers = {} }) => (
  [{ problem }, ...Object.values(consumers)].some(trouble));

function roleOf({ local }) {
  if (!local) return '';
  return [local.root && 'root', local.member && 'member'].filter(Boolean).join(', ') || 'forwarder';
}

const COLUMNS = [
  textColumn('Group', (row) => row.group, (row) => [link('groups', row.group),
    row.problem && badge(row.problem.replace('_', ' '), 'bad'),
    row.restricted && badge('restricted'),
    row.local?.attached === false && badge('reconnecting', 'warn'),
    row.expired > 0 && badge('expired unread', 'bad'),
    row.behind >= LAG_NOTABLE && badge('lagging', 'warn')]),
  numberColumn('Largest lag', (row) => row.behind),
  numberColumn('Stored', (row) => row.stored),
  numberColumn('Size', (row) => row.bytes, bytes),
  numberColumn('Consumers', (row) => row.consumers && Object.keys(row.consumers).length),
  textColumn('Mode', (row) => row.mode),
  optionalColumn('Root', (row) => row.root),
  textColumn('Stored in', (row) => row.place ?? '', ({ place, gateway }) => (
    place ? [place, !place.includes(gateway) && muted(` at ${gateway}`)] : absent())),
  optionalColumn('This peer', roleOf),
];

// If the cluster's list cannot be read, this daemon's own groups are still shown.
async function listGroups(prefix) {
  const list = (query) => searchList('groups', query, prefix, (row) => row.group);
  const [local, all] = await Promise.all([list({}), list({ all: true, joined: true })
    .catch((error) => ({ groups: [], complete: true, error: error.message }))]);
  const rows = new Map(all.groups.map((row) => [row.group, {
    ...row, ...(row.consumers && { ...worstLag(row.consumers), stored: storedCount(row) }),
  }]));
  for (const row of local.groups) {
    rows.set(row.group, { group: row.group, mode: row.mode, ...rows.get(row.group), local: row });
  }
  const groups = [...rows.values()].filter(isForClients);
  return { ...all, groups, complete: all.complete && local.complete };
}

function doubts({ error, missing = [], reasons, complete }) {
  if (error) return `Only this daemon’s groups are listed. ${error}`;
  if (missing.length) return `Groups may be missing from ${missingPeers({ missing, reasons })}.`;
  return !complete && 'The list is incomplete. To find another group, type the start of its name.';
}

export function groupsPage({ status, signal }) {
  const summary = div('stack');
  const filter = filterInput('Filter or open a group', { name: 'group', required: true });
  const table = dataTable({
    id: 'groups', columns: COLUMNS, trouble, filter,
    nothing: () => empty('No groups here',
      'A group exists once it is created or joined. Patterns and queue groups are not listed.'),
  });
  const errors = poll(signal, paced(4000), async () => {
    const list = await listGroups(filter.value.trim());
    const { groups } = list;
    const troubled = groups.filter(trouble).length;
    const more = list.complete ? '' : '+';
    update(summary, doubts(list) && notice(doubts(list), 'warn'),
      stats(['Need attention', count(troubled), troubled && 'warn'],
        ['Groups', count(groups.length) + more],
        ['Durable', count(groups.filter((row) => row.mode === 'durable').length) + more],
        ['Stored', bytes(sum(groups, 'bytes')) + more]));
    filter.oninput = list.complete ? null : refreshNow;
    table.show(groups);
  });
  const open = form(() => { location.hash = pageUrl('groups', filter.value); },
    div('row', filter, button('Open', () => open.requestSubmit())));
  const subtitle = 'The cluster’s busiest names, and its created or joined groups';
  return [heading('Groups', subtitle, isAdmin(status)
    && button('Create group…', () => createGroup(), { class: 'solid good' })),
  errors, summary, trafficTables(signal), card('All groups', table.element, open)];
}
