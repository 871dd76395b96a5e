// The ring: every peer with its health, version and resources, and its place in the id space.
import { call } from './api.js';
import { rateMeter } from './chart.js';
import { div, html, svg, update } from './dom.js';
import { bytes, count, duration, latency, shortName } from './format.js';
import { openDialog, rowButton } from './forms.js';
import { actionColumn, dataTable, filterInput, numberColumn, textColumn } from './table.js';
import {
  absent, badge, card, code, facts, heading, isAdmin, legend, loading, muted, notice, paced, poll,
  stats, toned,
} from './widgets.js';

const RADIUS = 170;
const LABELS_MAX = 72;
const HEALTH = {
  ok: { label: 'healthy', tone: 'good', trouble: 0 },
  unknown: { label: 'not probed', tone: 'plain', trouble: 0 },
  left: { label: 'left', tone: 'warn', trouble: 1 },
  'one-way': { label: 'one-way', tone: 'bad', trouble: 2 },
  unreachable: { label: 'unreachable', tone: 'bad', trouble: 3 },
  failed: { label: 'failed', tone: 'bad', trouble: 3 },
};

const healthOf = (peer) => HEALTH[peer.health] ?? HEALTH.unknown;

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
    const { label, tone } = healthOf(peer);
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

function forgetPeer(name) {
  openDialog({
    title: `Forget ${name}?`,
    text: 'Do this if the peer will not return. It is then no longer reported as missing.',
    verb: 'Forget',
    dangerous: true,
    async action() {
      await call('forget-peer', { method: 'POST', query: { name } });
      return `${name} was forgotten.`;
    },
  });
}

function peerColumns(status) {
  return [
    textColumn('Peer', (peer) => peer.name,
      (peer) => [html('span', {}, peer.name), peer.zone && badge(peer.zone)]),
    textColumn('Health', (peer) => healthOf(peer).label, (peer) => [
      badge(healthOf(peer).label, healthOf(peer).tone),
      'since_ms' in peer && muted(` ${duration(peer.since_ms)} ago`)]),
    textColumn('Version', (peer) => peer.version ?? '', ({ version }) => (
      version ? toned(version, version !== status.version && 'warn') : absent())),
    numberColumn('Round trip', (peer) => peer.round_trip_us, latency),
    numberColumn('CPU', (peer) => peer.load, (load) => `${count(load * 100)} %`),
    numberColumn('Memory', (peer) => peer.memory_bytes, bytes),
    numberColumn('Open files', (peer) => peer.open_files),
    numberColumn('Uptime', (peer) => peer.uptime_ms, duration),
    textColumn('Address', (peer) => peer.addresses[0] ?? '', (peer) => code(peer.addresses[0])),
    textColumn('Gateway', (peer) => peer.gateway ?? '',
      ({ gateway }) => (gateway ? code(gateway) : absent())),
    isAdmin(status) && actionColumn(({ name, health }) => (
      health === 'failed' && rowButton('Forget…', name, () => forgetPeer(name)))),
  ];
}

function selfView(self) {
  return facts([['Name', self.name], ['Id', code(self.id)], ['Zone', self.zone],
    ['Addresses', code(self.addresses.join(', '))], ['State', self.state],
    ['Uptime', duration(self.uptime_ms)], ['Links', count(self.links)],
    ['Trees', count(self.groups)], ['Subscriptions', count(self.subscriptions)],
    ['Your rights', self.rights.join(', ')]]);
}

export function ringPage({ status, signal }) {
  const [summary, drawing, details] = [div('stack'), loading('id-space'), loading('self')];
  const filter = filterInput('Filter peers');
  const table = dataTable({
    id: 'ring', columns: peerColumns(status), filter, trouble: (peer) => healthOf(peer).trouble,
  });
  const meter = rateMeter();
  let [peers, resources] = [null, new Map()];
  const showTable = () => peers
    && table.show(peers.map((peer) => ({ ...resources.get(peer.id), ...peer })));

  const resourceErrors = poll(signal, paced(5000), async () => {
    const answer = await call('peers').finally(() => { resources = new Map(); });
    const loadOf = meter(answer.peers.map((peer) => [peer.id, peer.cpu_seconds]));
    resources = new Map(answer.peers.map((peer) => [peer.id, { ...peer, load: loadOf(peer.id) }]));
    showTable();
  });
  const errors = poll(signal, paced(3000), async () => {
    const [ring, self] = await Promise.all([call('ring?probe=true'), call('status')]);
    const present = new Set(ring.peers.map((peer) => peer.id));
    const gone = (ring.gone ?? []).filter((peer) => !present.has(peer.id));
    peers = [...ring.peers, ...gone.map((peer) => ({ ...peer, health: peer.reason }))]
      .sort((a, b) => a.id.localeCompare(b.id));
    const missing = peers.filter((peer) => healthOf(peer).trouble);
    const tone = missing.some((peer) => healthOf(peer).tone === 'bad') ? 'bad' : 'warn';
    update(summary, !ring.complete && notice('The ring could not be listed completely.', 'warn'),
      stats(['Unreachable or gone', count(missing.length), missing.length && tone],
        ['Healthy peers', count(peers.filter((peer) => peer.health === 'ok').length)],
        ['Zones', count(new Set(ring.peers.map((peer) => peer.zone)).size)],
        ['Links of this peer', count(self.links)]));
    showTable();
    update(drawing, ringView(peers, ring.peers.length, self.id));
    update(details, selfView(self));
  });
  return [heading('Ring', `Cluster ${status.cluster}, as ${status.name} sees it`), errors, summary,
    card('Peers', [table.element, resourceErrors], filter),
    div('columns even', card('Id space', drawing,
      legend({ 'this peer': 'info', healthy: 'good', failing: 'bad', left: 'warn' })),
    card('This peer', details))];
}
