// One group: its tree with rates and slow consumers, a live tail, and a form to publish.
import { call, groupPath } from './api.js';
import { div, html, update } from './dom.js';
import { count, plural, rate } from './format.js';
import { tailCard } from './tail.js';
import { treeCard } from './tree_card.js';
import {
  badge, card, empty, field, form, heading, needsRight, poll, stats, submit, table,
} from './widgets.js';

const RATE_SAMPLES = 4;

// Returns a function that sets each node's rate from the last few readings of its message number.
function rateMeter() {
  let samples = [];
  return (nodes) => {
    const answered = nodes.filter((node) => node.answered);
    const now = {
      time: performance.now(),
      root: nodes[0].id,
      messages: new Map(answered.map((node) => [node.id, node.messages])),
    };
    samples = samples.filter((sample) => sample.root === now.root).slice(-RATE_SAMPLES);
    for (const node of answered) {
      const base = samples.find((sample) => sample.messages.get(node.id) <= node.messages);
      if (!base) continue;
      node.rate = (node.messages - base.messages.get(node.id)) * 1000 / (now.time - base.time);
    }
    samples.push(now);
  };
}

function parseHeaders(text) {
  return text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
    const [, key, value] = line.match(/^([^:]+):(.*)$/s) ?? [];
    if (!key) throw new Error(`Write the header “${line}” as key: value.`);
    return { key: key.trim(), value: value.trim() };
  });
}

function publishForm(name, groupToken) {
  const publish = async ({ payload, headers, ack }) => {
    const body = { messages: [{ payload, headers: parseHeaders(headers) }] };
    const path = `${groupPath(name)}/batch?allow_empty=true&ack=${ack}`;
    const [result] = (await call(path, { body, groupToken: groupToken() })).results;
    if (result.discarded) throw new Error('Not published: the group has no subscribers.');
    if (ack !== 'members') return 'Published.';
    const doubt = result.complete ? '' : ' Others may have missed it.';
    return `Published, and confirmed by ${plural(result.members_reached, 'member')}.${doubt}`;
  };
  return div('padded', form(publish,
    field('Payload', 'textarea', { name: 'payload', rows: 2 }),
    field('Headers, one per line', 'textarea',
      { name: 'headers', rows: 1, placeholder: 'key: value' }),
    div('row', field('Acknowledgement', 'select', { name: 'ack' },
      ['root', 'members', 'none'].map((level) => html('option', {}, level))), submit('Publish'))));
}

function slowConsumerCard(consumers) {
  return card('Slow consumers', table(consumers, [
    ['Subscriber or link', (slow) => slow.name],
    ['Peer', (slow) => slow.peer],
    ['Effect', (slow) => badge(slow.lagging ? 'may lose messages' : 'slows publishers', 'warn')],
  ]));
}

export function groupPage({ name, status, signal }) {
  const [summary, drawing, slowList] = [div(''), treeCard(), div('')];
  const tokenInput = html('input', {
    type: 'password', placeholder: 'Group token, if needed', 'aria-label': 'Group token',
  });
  const groupToken = () => tokenInput.value.trim();
  const measureRates = rateMeter();

  function showTree(tree) {
    const { nodes, mode } = tree;
    measureRates(nodes);
    const members = nodes.filter((node) => node.member).length;
    const slow = nodes.flatMap((node) => (
      node.slow_consumers.map((consumer) => ({ ...consumer, peer: node.name }))));
    update(summary, stats(['Messages', rate(nodes[0].rate)], ['Member peers', count(members)],
      ['Forwarding only', count(nodes.length - members)],
      ['Slow consumers', count(slow.length), slow.length && 'warn'], ['Mode', mode]));
    drawing.showTree(tree);
    update(slowList, slow.length > 0 && slowConsumerCard(slow));
  }

  function showRefusal(error) {
    if (error.code !== 'no_such_group' && error.code !== 'denied') throw error;
    update(summary);
    update(slowList);
    drawing.showInstead(error.code === 'denied'
      ? empty('This group is restricted', 'Enter a token from its access list above.')
      : empty('This group has no tree', 'Nobody subscribes to it. Start the tail to join it.'));
  }

  const errors = poll(signal, 1000, () => (
    call(`${groupPath(name)}/tree`, { groupToken: groupToken() }).then(showTree, showRefusal)));
  return [heading(name, 'Group', tokenInput), errors, summary, div('columns',
    div('stack', drawing.element, slowList),
    div('stack', tailCard(name, groupToken, signal), card('Publish',
      status.rights.includes('publish') ? publishForm(name, groupToken) : needsRight('publish'))))];
}
