// The bridges between groups and queues or topics.
import { call, changeGroup } from './api.js';
import { rateMeter } from './chart.js';
import { div, html } from './dom.js';
import { makeArn, rate } from './format.js';
import { button, input, openDialog, rowButton, select, toast } from './forms.js';
import { actionColumn, dataTable, filterInput, numberColumn, textColumn } from './table.js';
import { typedPlace } from './typed_values.js';
import { badge, card, code, empty, heading, isAdmin, link, muted, poll } from './widgets.js';

const feedsGroup = (bridge) => bridge.direction === 'to_group';
// Puts two things that stand for the group and the queue into the order of the bridge.
const inOrder = (bridge, group, queue) => (feedsGroup(bridge) ? [queue, group] : [group, queue]);
const routeOf = (bridge) => inOrder(bridge, bridge.group, bridge.queue).join(' to ');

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
    text: 'A bridge copies each message of a group into a queue or topic, or moves each message '
      + 'of a queue into a group.',
    fields: [input('Group', 'group', { required: true, value: group, readonly: Boolean(group) }),
      input('Queue or topic', 'queue', {
        required: true, suggestions: queues.map((queue) => queue.name),
        hint: 'A queue’s name or URL, topic:NAME, or a topic’s ARN',
      }),
      select('Direction', 'direction', { to_queue: 'Into the queue', to_group: 'Into the group' }),
      input('Start at', 'from', { hint: 'From a durable group: earliest, a position or a time' }),
      input('Filter', 'filter',
        { hint: 'For a durable group with subjects: a pattern such as orders.eu.>' }),
      !group && input('Group token', 'token',
        { type: 'password', hint: 'For a restricted group' })],
    verb: 'Add',
    async action({ group: name, from, token = groupToken(), ...values }) {
      const added = await changeGroup(name, 'add-bridge', { ...values, from: typedPlace(from) },
        token.trim());
      if (added.existed && from) toast('The bridge exists, and keeps its position.', 'warn');
      if (added.problem) toast(`The bridge does not work yet: ${added.problem}`, 'warn');
      return `Bridged ${routeOf(added)}.`;
    },
  });
}

function removeBridge(bridge) {
  const { group, url, filter, direction } = bridge;
  openDialog({
    title: `Remove the bridge from ${routeOf(bridge)}?`,
    text: 'Messages that have arrived stay. Further ones do not arrive.',
    verb: 'Remove',
    dangerous: true,
    async action() {
      await changeGroup(group, 'remove-bridge', { queue: url, filter, direction });
      return 'The bridge was removed.';
    },
  });
}

function stateView(bridge) {
  const { problem, joined } = bridge;
  if (problem) return [badge('failing', 'bad'), ' ', muted(problem)];
  if (feedsGroup(bridge)) return badge('running', 'good');
  return joined ? badge('joined', 'good') : badge('joining', 'warn');
}

const endViews = (bridge) => inOrder(bridge,
  [link('groups', bridge.group), bridge.filter && [' ', code(bridge.filter)]],
  link(bridge.url.startsWith('arn:') ? 'topics' : 'queues', bridge.target, bridge.queue));

function columns(status) {
  return [
    ...['From', 'Into'].map((title, end) => textColumn(title,
      (bridge) => inOrder(bridge, bridge.group, bridge.queue)[end],
      (bridge) => endViews(bridge)[end])),
    textColumn('State', (bridge) => bridge.problem, stateView),
    numberColumn('Lost', (bridge) => bridge.lost, undefined, 'bad'),
    numberColumn('Refused', (bridge) => bridge.refused, undefined, 'bad'),
    numberColumn('Late', (bridge) => bridge.late, undefined, 'warn'),
    numberColumn('Duplicates', (bridge) => bridge.duplicates),
    numberColumn('Sent', (bridge) => bridge.sent),
    numberColumn('Backlog', (bridge) => bridge.backlog),
    numberColumn('Rate', (bridge) => bridge.rate, rate),
    isAdmin(status) && actionColumn((bridge) => rowButton('Remove…',
      routeOf(bridge), () => removeBridge(bridge), 'bad')),
  ];
}

// Lists the bridges of a `group`, or those into the ARN `target`, or else all. The card of a target
// is hidden while it has none.
export function bridgesCard({ status, signal, group, groupToken, target, filter }) {
  const meter = rateMeter();
  const key = ({ group: name, url, filter: names, direction }) => (
    JSON.stringify([name, url, names, direction]));
  const table = dataTable({
    id: 'bridges', columns: columns(status), trouble: bridgeTrouble, filter, key,
    nothing: () => empty('No bridges', 'A bridge connects a group with a queue or a topic.'),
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
  return [heading('Bridges', 'Groups that feed queues and topics, and queues that feed groups',
    isAdmin(status) && button('Add bridge…', () => addBridge({}), { class: 'solid good' })),
  bridgesCard({ status, signal, filter: filterInput('Filter bridges') })];
}
