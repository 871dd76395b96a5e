// One group: its tree and rates, its log if it is durable, a live tail, and its settings.
import { call, groupPath } from './api.js';
import { bridgesCard } from './bridges_page.js';
import { chartCard, rateMeter } from './chart.js';
import { div, html, update } from './dom.js';
import { durableCards, retentionText } from './durable_cards.js';
import { count, plural, rate } from './format.js';
import { button, form, parsePairs, select, submit, textarea } from './forms.js';
import {
  createGroup, deleteGroup, editAccess, editRetention, purgeGroup, readGroup, takeCreatorToken,
} from './group_actions.js';
import { learnPeerNames, withPeerNames } from './peer_names.js';
import { subscribersCard } from './subscribers_card.js';
import { dataTable, textColumn } from './table.js';
import { tailCard } from './tail.js';
import { treeCard } from './tree_card.js';
import {
  badge, card, code, empty, facts, heading, isAdmin, loading, needsRight, noteChange, paced, poll,
  refreshNow, stats,
} from './widgets.js';

function publishForm(group) {
  const publish = async ({ payload, headers, ack }) => {
    const pairs = parsePairs(headers).map(([key, value]) => ({ key, value }));
    const { results: [result] } = await call(`${groupPath(group.name)}/batch`, {
      query: { allow_empty: true, ack },
      body: { messages: [{ payload, headers: pairs }] },
      groupToken: group.token(),
    });
    if (result.discarded) throw new Error('Not published: the group has no subscribers.');
    noteChange();
    const place = result.position ? ` at #${count(result.position)}` : '';
    if (ack !== 'members') return `Published${place}.`;
    const doubt = result.complete ? '' : ' Others may have missed it.';
    return `Published, and confirmed by ${plural(result.members_reached, 'member')}.${doubt}`;
  };
  return div('padded', form(publish, textarea('Payload', 'payload', { rows: 2 }),
    textarea('Headers, one per line', 'headers', { rows: 1, placeholder: 'key: value' }),
    div('row', select('Acknowledgement', 'ack', { root: 'root', members: 'members', none: 'none' }),
      submit('Publish'))));
}

function slowConsumerCard() {
  const table = dataTable({
    id: 'slow',
    columns: [textColumn('Subscriber or link', (slow) => slow.name),
      textColumn('Peer', (slow) => slow.peer),
      textColumn('Effect', (slow) => Number(slow.lagging),
        (slow) => badge(slow.lagging ? 'may lose messages' : 'slows publishers', 'warn'))],
  });
  const element = html('div', { hidden: true }, card('Slow consumers', table.element));
  return {
    element,
    show(consumers) {
      element.hidden = !consumers.length;
      table.show(consumers);
    },
  };
}

function settingsView(access, history) {
  return facts([['Mode', access.mode],
    !access.created && ['Created', 'No. It exists while it has subscribers.'],
    ['Created by', access.created_by],
    history && ['Retention', retentionText(history)],
    history?.subjects.length > 0 && ['Subjects', code(history.subjects.join(', '))],
    ['Who may publish', withPeerNames(access.publish)],
    ['Who may subscribe', withPeerNames(access.join)],
    ['Who may manage', withPeerNames(access.manage)]]);
}

const RESTRICTED = ['This group is restricted', 'Enter a token from its access list above.'];

// Resolves to { refusal } if the group does not exist or the token is not listed.
function readIfAllowed(group, verb) {
  return readGroup(group, verb).catch((error) => {
    if (error.code !== 'no_such_group' && error.code !== 'denied') throw error;
    return { refusal: error.code };
  });
}

export function groupPage({ name, status, signal }) {
  const admin = isAdmin(status);
  const tokenInput = html('input', {
    value: takeCreatorToken(name), type: 'password', placeholder: 'Group token, if needed',
    'aria-label': 'Group token', autocomplete: 'new-password', onchange: refreshNow,
  });
  const group = {
    name, token: () => tokenInput.value.trim(), useToken: (token) => { tokenInput.value = token; },
  };
  const [summary, subtitle, settings] = [div(''), html('span', {}, 'Group'), loading('settings')];
  const [drawing, slowCard] = [treeCard(), slowConsumerCard()];
  const durable = durableCards(group, admin, signal);
  const chart = chartCard('rates', 'Rate', { published: ['published', 'good'] }, rate);
  const [treeMeter, logMeter] = [rateMeter(), rateMeter()];
  const action = (text, handler, tone) => (
    button(text, () => handler(group), { class: tone, hidden: true }));
  const buttons = {
    create: action('Create…', () => createGroup(name, group.useToken)),
    access: action('Access…', editAccess),
    retention: action('Retention…', editRetention),
    purge: action('Purge…', purgeGroup, 'bad'),
    delete: action('Delete…', deleteGroup, 'bad'),
  };
  let [isDurable, history] = [false, null];

  function showTree(tree) {
    const { nodes } = tree;
    // A new root numbers the messages anew.
    const key = (node) => `${nodes[0].id} ${node.id}`;
    const rateOf = treeMeter(
      nodes.filter((node) => node.answered).map((node) => [key(node), node.messages]));
    for (const node of nodes) node.rate = rateOf(key(node));
    // Messages that take routes do not pass the root.
    const published = (nodes.find((node) => node.routed && node.answered) ?? nodes[0]).rate;
    const members = nodes.filter((node) => node.member).length;
    const slow = nodes.flatMap((node) => (
      node.slow_consumers.map((consumer) => ({ ...consumer, peer: node.name }))));
    update(summary, !isDurable && stats(
      ['Slow consumers', count(slow.length), slow.length && 'warn'],
      ['Messages', rate(published)], ['Member peers', count(members)],
      ['Forwarding only', count(nodes.length - members)]));
    if (!isDurable) chart.add({ published: published });
    drawing.showTree(tree);
    slowCard.show(slow);
  }

  function showNoTree(refusal) {
    update(summary);
    slowCard.show([]);
    if (!isDurable) chart.add({});
    drawing.showInstead(refusal === 'denied' ? empty(...RESTRICTED)
      : empty('This group has no tree', 'Nobody subscribes to it. Start the tail to join it.'));
  }

  let treePeers = 0;
  const treeErrors = poll(signal, paced(1000, () => treePeers), async () => {
    const tree = await readIfAllowed(group, 'tree');
    treePeers = tree.nodes?.length ?? 0;
    if (tree.refusal) showNoTree(tree.refusal);
    else showTree(tree);
  });
  const errors = poll(signal, 1000, async () => {
    const access = await readIfAllowed(group, 'access');
    isDurable = access.mode === 'durable';
    buttons.create.hidden = access.created || access.refusal === 'denied';
    for (const one of [buttons.access, buttons.delete]) one.hidden = !access.created;
    for (const one of [buttons.retention, buttons.purge]) one.hidden = !isDurable;
    update(subtitle, access.mode ? `Group · ${access.mode}` : 'Group');
    const showSettings = () => update(settings, access.refusal
      ? empty(...(access.refusal === 'denied' ? RESTRICTED : ['This group does not exist']))
      : settingsView(access, history));
    if (!access.refusal) learnPeerNames(access); // names from the ring appear at a later refresh
    showSettings(); // the history takes long to fail if its storage is away
    const answer = isDurable && await readIfAllowed(group, 'history');
    history = answer && !answer.refusal ? answer : null;
    durable.show(history);
    if (history) chart.add({ published: logMeter([['last', history.last]])('last') });
    showSettings();
  });
  return [heading(name, subtitle, tokenInput, admin && Object.values(buttons)), errors,
    durable.summary, summary, slowCard.element, subscribersCard(group, signal), durable.element,
    div('columns', div('stack', div('stack', treeErrors, drawing.element), chart.element,
      card('Settings', settings)),
    div('stack', tailCard(group, signal), card('Publish',
      status.rights.includes('publish') ? publishForm(group) : needsRight('publish')))),
    status.gateway && bridgesCard({ status, signal, group: name, groupToken: group.token })];
}
