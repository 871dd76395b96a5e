// The NATS clients that are connected to this daemon.
import { call } from './api.js';
import { update } from './dom.js';
import { count, duration } from './format.js';
import { card, code, empty, heading, loading, muted, notice, poll, table } from './widgets.js';

const COLUMNS = [
  ['Name', (client) => client.name || muted(`client ${client.id}`)],
  ['Address', (client) => code(client.address)],
  ['Library', (client) => `${client.language} ${client.version}`],
  ['Connected', (client) => duration(client.connected_ms), 'number'],
  ['Subscriptions', (client) => count(client.subscriptions), 'number'],
  ['Published', (client) => count(client.published), 'number'],
  ['Delivered', (client) => count(client.delivered), 'number'],
  ['Unsent bytes', (client) => count(client.unsent_bytes), 'number'],
];

export function clientsPage({ status, signal }) {
  const list = loading('clients');
  const errors = poll(signal, 1000, async () => {
    const { nats, clients, complete } = await call('clients');
    const advice = nats ? `Connect a NATS client to ${nats}.` : 'Start this daemon with --nats.';
    update(list, clients.length ? table(clients, COLUMNS) : empty('No clients here', advice),
      !complete && notice('Only the first 1,000 are listed.', 'warn'));
  });
  return [heading('Clients', 'Applications that use the NATS protocol'), errors,
    card(`Connected to ${status.name}`, list)];
}
