// The bridges from groups into queues and topics.
import { call, changeGroup } from './api.js';
import { rateMeter } from './chart.js';
import { div, html } from './dom.js';
import { makeArn, rate } from './format.js';
import { button, input, openDialog, rowButton, toast } from './forms.js';
import { actionColumn, dataTable, filterInput, numberColumn, textColumn } from './table.js';
import { badge, card, code, empty, heading, isAdmin, link, muted, poll } from './widgets.js';

const bridgeTrouble = (bridge) => (
  bridge.problem || !bridge.joined ? 2 : Number(bridge.lost + bridge.refused > 0));

// A queue's URL ends with ACCOUNT/NAME, or with ACCOUNT_REGION/NAME outside the default region.
function targetArn({ url }, defaults) {
  if (url.startsWith('arn:')) return url;
  const [place, name] = url.split('/').slice(-2);
  const [account, region = defaults.region] = place.split('_');
  return makeArn('sqs', { account, region }, name);
}

async function addBridge({ group, groupToken }) {
  const { queues } = await call('queues').catch(() => ({ queues: [] }));
  openDialog({
    title: 'Add a bridge',
    text: 'From now on, each message of the group enters the queue or topic.',
    fields: [input('Group', 'group', { required: true, value: group, readonly: Boolean(group) }),
      input('Queue or topic', 'queue', {
        required: true, suggestions: queues.map((queue) => queue.name),
        hint: 'A queue’s name or URL, topic:NAME, or a topic’s ARN',
      }),
      input('Filter', 'filter',
        { hint: 'For a durable group with subjects: a pattern such as orders.eu.>' }),
      !group && input('Group token', 'token',
        { type: 'password', hint: 'For a restricted group' })],
    verb: 'Add',
    async action({ group: from, queue, filter, token = groupToken() }) {
      const added = await changeGroup(from, 'add-bridge', { queue, filter }, token.trim());
      if (added.problem) toast(`The bridge does not work yet: ${added.problem}`, 'warn');
      return `Bridged ${from} to ${added.queue}.`;
    },
  });
}

function removeBridge({ group, queue, url, filter }) {
  openDialog({
    title: `Remove the bridge from ${group} to ${queue}?`,
    text: 'Messages that have arrived stay. Those that are published from now on do not arrive.',
    verb: 'Remove',
    dangerous: true,
    async action() {
      await changeGroup(group, 'remove-bridge', { queue: url, filter });
      return 'The bridge was removed.';
    },
  });
}

function stateView({ problem, joined }) {
  if (problem) return [badge('failing', 'bad'), ' ', muted(problem)];
  return joined ? badge('joined', 'good') : badge('joining', 'warn');
}

function columns(status) {
  return [
    textColumn('Group', (bridge) => bridge.group,
      (bridge) => [link('groups', bridge.group), bridge.filter && [' ', code(bridge.filter)]]),
    textColumn('Into', (bridge) => bridge.queue, (bridge) => (
      link(bridge.url.startsWith('arn:') ? 'topics' : 'queues', bridge.target, bridge.queue))),
    textColumn('State', (bridge) => bridge.problem, stateView),
    numberColumn('Lost', (bridge) => bridge.lost, undefined, 'bad'),
    numberColumn('Refused', (bridge) => bridge.refused, undefined, 'bad'),
    numberColumn('Late', (bridge) => bridge.late, undefined, 'warn'),
    numberColumn('Duplicates', (bridge) => bridge.duplicates),
    numberColumn('Sent', (bridge) => bridge.sent),
    numberColumn('Backlog', (bridge) => bridge.backlog),
    numberColumn('Rate', (bridge) => bridge.rate, rate),
    isAdmin(status) && actionColumn((bridge) => rowButton('Remove…',
      `${bridge.group} to ${bridge.queue}`, () => removeBridge(bridge), 'bad')),
  ];
}

// Lists the bridges of a `group`, or those into the ARN `target`, or else all. The card of a target
// is hidden while it has none.
export function bridgesCard({ status, signal, group, groupToken, target, filter }) {
  const meter = rateMeter();
  const key = (bridge) => JSON.stringify([bridge.group, bridge.url, bridge.filter]);
  const table = dataTable({
    id: 'bridges', columns: columns(status), trouble: bridgeTrouble, filter, key,
    nothing: () => empty('No bridges', 'A bridge feeds a queue or a topic from a group.'),
  });
  const errors = poll(signal, 2000, async () => {
    const { bridges } = await call('bridges');
    const rateOf = meter(bridges.map((bridge) => [key(bridge), bridge.sent]));
    const rows = bridges.map((bridge) => (
      { ...bridge, rate: rateOf(key(bridge)), target: targetArn(bridge, status.gateway) }))
      .filter((row) => (!group || row.group === group) && (!target || row.target === target));
    element.hidden = Boolean(target) && !rows.length;
    table.show(rows);
  });
  const element = html('div', { hidden: Boolean(target) },
    card('Bridges', div('', errors, table.element), filter, group && isAdmin(status)
      && button('Add bridge…', () => addBridge({ group, groupToken }))));
  return element;
}

export function bridgesPage({ status, signal }) {
  return [heading('Bridges', 'Queues and topics that subscribe to groups',
    isAdmin(status) && button('Add bridge…', () => addBridge({}), { class: 'solid good' })),
  bridgesCard({ status, signal, filter: filterInput('Filter bridges') })];
}
