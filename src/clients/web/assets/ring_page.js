// The ring: every peer at the position of its id, with its health.
import { call } from './api.js';
import { div, html, svg, update } from './dom.js';
import { byName, count, duration, latency, shortName } from './format.js';
import {
  badge, card, code, heading, legend, loading, notice, poll, stats, table,
} from './widgets.js';

const RADIUS = 170;
const LABELS_MAX = 72;
const DEPARTED_SHOWN_MS = 5 * 60e3;
const HEALTH = {
  ok: { label: 'healthy', tone: 'good' },
  unreachable: { label: 'unreachable', tone: 'bad' },
  gone: { label: 'gone', tone: 'warn' },
  unknown: { label: 'not probed', tone: 'plain' },
};

const seen = new Map();

// Adds the peers that have recently left the ring, and sorts by id.
function withDeparted(peers) {
  for (const [id, peer] of seen) {
    if (Date.now() - peer.seenAt > DEPARTED_SHOWN_MS) seen.delete(id);
    else seen.set(id, { ...peer, health: 'gone', round_trip_us: undefined });
  }
  for (const peer of peers) seen.set(peer.id, { ...peer, seenAt: Date.now() });
  return [...seen.values()].sort((a, b) => a.id.localeCompare(b.id));
}

// Pushes sorted angles apart until the labels no longer overlap.
function spreadAngles(angles, gap) {
  const spread = [...angles];
  for (let round = 0; round < 200; round++) {
    spread.forEach((angle, i) => {
      const next = (i + 1) % spread.length;
      const overlap = Math.max(0, gap - (spread[next] + (next ? 0 : 360) - angle));
      spread[i] -= overlap / 2;
      spread[next] += overlap / 2;
    });
  }
  return spread;
}

function point(degrees, radius) {
  const radians = degrees * Math.PI / 180;
  return [radius * Math.sin(radians), -radius * Math.cos(radians)];
}

function peerLabel(peer, angle, labelAngle, crowded) {
  const right = point(labelAngle, 1)[0] >= 0;
  const rotation = crowded ? labelAngle + (right ? -90 : 90) : 0;
  const leader = `M${point(angle, RADIUS)}L${point(labelAngle, RADIUS + 20)}`;
  return [svg('path', { class: 'edge', d: leader }), svg('text', {
    transform: `translate(${point(labelAngle, RADIUS + 27)}) rotate(${rotation})`,
    'text-anchor': right ? 'start' : 'end',
  }, shortName(peer.name, 12))];
}

function ringView(peers, members, self) {
  const crowded = peers.length > 10;
  const angles = peers.map((peer) => parseInt(peer.id.slice(0, 8), 16) / 2 ** 32 * 360);
  const labels = peers.length <= LABELS_MAX && spreadAngles(angles, crowded ? 4.5 : 22);
  const marks = peers.map((peer, i) => {
    const [cx, cy] = point(angles[i], RADIUS);
    const { label, tone } = HEALTH[peer.health];
    return svg('g', { class: peer.id === self ? 'info' : tone },
      svg('title', {}, `${peer.name}: ${label}`),
      labels && peerLabel(peer, angles[i], labels[i], crowded),
      svg('circle', { class: 'dot', cx, cy, r: crowded ? 6 : 10 }));
  });
  // Healthy peers are drawn first, so that they cannot hide the others.
  marks.sort((a, b) => b.matches('.good') - a.matches('.good'));
  const viewBox = crowded ? '-290 -290 580 580' : '-290 -230 580 460';
  return svg('svg', { viewBox, role: 'img', 'aria-label': 'The peers by id' },
    svg('circle', { class: 'track', r: RADIUS }),
    svg('text', { class: 'large', y: -10, 'text-anchor': 'middle' }, members),
    svg('text', { class: 'muted', y: 24, 'text-anchor': 'middle' }, 'in the ring'), marks);
}

function peerTable(peers) {
  const troubleFirst = (a, b) => (a.health === 'ok') - (b.health === 'ok') || byName(a, b);
  return table([...peers].sort(troubleFirst), [
    ['Peer', (peer) => [html('span', {}, peer.name), peer.zone && badge(peer.zone)]],
    ['Health', (peer) => badge(HEALTH[peer.health].label, HEALTH[peer.health].tone)],
    ['Address', (peer) => code(peer.addresses[0])],
    ['Id', (peer) => code(peer.id.slice(0, 8))],
    ['Round trip', (peer) => latency(peer.round_trip_us), 'number'],
  ]);
}

export function ringPage({ status, signal }) {
  const content = loading('ring');
  const errors = poll(signal, 3000, async () => {
    const [ring, self] = await Promise.all([call('ring?probe=true'), call('status')]);
    const peers = withDeparted(ring.peers);
    const having = (...states) => peers.filter((peer) => states.includes(peer.health)).length;
    const missing = having('unreachable', 'gone');
    update(content, div('stack',
      !ring.complete && notice('The ring is too large to list completely.', 'warn'),
      stats(['Healthy peers', count(having('ok'))],
        ['Unreachable or gone', count(missing), missing && 'bad'],
        ['Links of this peer', count(self.links)],
        ['Local subscriptions', count(self.subscriptions)], ['Uptime', duration(self.uptime_ms)]),
      div('columns reverse',
        card('Id space', ringView(peers, ring.peers.length, self.id),
          legend({ 'this peer': 'info', healthy: 'good', unreachable: 'bad', gone: 'warn' })),
        card('Peers', peerTable(peers)))));
  });
  return [heading('Ring', `Cluster ${status.cluster}, as ${status.name} sees it`), errors, content];
}
