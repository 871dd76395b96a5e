// The clients that are connected to this daemon, whatever their protocol.
import { call } from './api.js';
import { rateMeter } from './chart.js';
import { div, html, update } from './dom.js';
import { bytes, count, duration, rate } from './format.js';
import { dataTable, filterInput, numberColumn, textColumn } from './table.js';
import {
  absent, badge, card, code, empty, heading, link, muted, notice, poll, stats,
} from './widgets.js';

const PROTOCOLS = {
  control: 'Command line', events: 'Event stream', websocket: 'WebSocket', nats: 'NATS',
};
const UNSENT_BYTES_NOTABLE = 64 * 1024;

const isBehind = (client) => client.unsent_bytes >= UNSENT_BYTES_NOTABLE;

// HTTP clients that give no name are named after their address.
function nameOf({ id, name, address }) {
  return name && name !== `HTTP client ${address}` ? name : `client ${id}`;
}

function subscriptions({ groups = [], subscriptions: total }) {
  if (!groups.length) return total ? count(total) : absent();
  return [groups.map((group, i) => [i > 0 && ', ', link('groups', group)]),
    total > groups.length && muted(` and ${count(total - groups.length)} more`)];
}

const COLUMNS = [
  textColumn('Name', nameOf, (client) => [html('span', {}, nameOf(client)),
    isBehind(client) && badge('reads slowly', 'warn')]),
  textColumn('Protocol', (client) => PROTOCOLS[client.protocol], (client) => [
    PROTOCOLS[client.protocol], client.language && muted(` ${client.language} ${client.version}`)]),
  textColumn('Address', (client) => `${client.address} ${client.token_fingerprint}`,
    (client) => [client.address ? code(client.address) : muted('local'),
      client.token_fingerprint && muted(` token ${client.token_fingerprint}`)]),
  textColumn('Subscriptions', (client) => client.groups?.join(' ') ?? `${client.subscriptions}`,
    subscriptions),
  numberColumn('Published', (client) => client.published),
  numberColumn('In', (client) => client.rateIn, rate),
  numberColumn('Delivered', (client) => client.delivered),
  numberColumn('Out', (client) => client.rateOut, rate),
  numberColumn('Unread', (client) => client.unread),
  numberColumn('Unsent', (client) => client.unsent_bytes, bytes),
  numberColumn('Connected', (client) => client.connected_ms, duration),
];

export function clientsPage({ status, signal }) {
  const [summary, filter] = [div('stack'), filterInput('Filter clients')];
  const subtitle = html('span', {}, `Connected to ${status.name}`);
  const [meterIn, meterOut] = [rateMeter(), rateMeter()];
  const table = dataTable({
    id: 'clients', columns: COLUMNS, filter, trouble: isBehind, key: (client) => client.id,
    nothing: () => empty('No clients here', 'Single HTTP requests and AWS clients are not listed.'),
  });
  const errors = poll(signal, 1000, async () => {
    const { nats, clients, complete } = await call('clients');
    const rateIn = meterIn(clients.map((client) => [client.id, client.published]));
    const rateOut = meterOut(clients.map((client) => [client.id, client.delivered]));
    update(subtitle, `Connected to ${status.name}`, nats && ` · NATS endpoint ${nats}`);
    update(summary, stats(...Object.entries(PROTOCOLS).map(([protocol, title]) => (
      [title, count(clients.filter((client) => client.protocol === protocol).length)]))),
    !complete && notice('Only the oldest 1,000 NATS clients and 1,000 others are listed.', 'warn'));
    table.show(clients.map((client) => (
      { ...client, rateIn: rateIn(client.id), rateOut: rateOut(client.id) })));
  });
  return [heading('Clients', subtitle), errors, summary,
    card('Connections', table.element, filter)];
}
