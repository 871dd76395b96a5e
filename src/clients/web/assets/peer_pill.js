// Draws one peer of a group. With `planned`, it shows the peer's part in the relay plan.
import { isFedByParent } from './data_paths.js';
import { svg } from './dom.js';
import { copies, latency, rate, shortName } from './format.js';

const NAME_MAX = 16;
const ZONE_MAX = 12;

function condition(node, planned) {
  if (!node.answered) return { tone: 'bad', remark: 'silent' };
  if (node.slow_consumers.some((slow) => slow.lagging)) return { tone: 'warn', remark: 'lagging' };
  if (planned && node.sources.includes(null)) return { tone: 'warn', remark: 'source?' };
  // A group at full speed always has a limiting link, which should not hide the copies.
  if (node.slow_consumers.length) return { tone: 'warn', remark: planned ? null : 'slow' };
  return { tone: node.parent === null ? 'info' : 'good' };
}

function description(nodes, node, planned) {
  if (node.publisher) return `${node.name}: straight to the members`;
  const role = `${node.name}: ${node.member ? 'member' : 'forwarder'}`;
  if (!planned) return `${role}, round trip to parent ${latency(node.round_trip_us)}`;
  return [`${role}${node.zone && ` in zone ${node.zone}`}, ${rate(node.rate)}`,
    `Sends ${copies(node.copies)} the stream`,
    isFedByParent(node) && `Gets everything from its parent ${nodes[node.parent].name}`,
    ...node.sources.map((source, stripe) => (
      `Gets stripe ${stripe + 1} from ${nodes[source]?.name ?? 'an unknown peer'}`)),
  ].filter(Boolean).join('\n');
}

export function pillWidth(nodes, planned) {
  const longest = (field, max) => (
    Math.min(max, nodes.reduce((most, node) => Math.max(most, node[field].length), 0)));
  const zone = planned ? longest('zone', ZONE_MAX) : 0;
  return 86 + 7 * longest('name', NAME_MAX) + (zone && 6 + 6 * zone);
}

// The position is the middle of its left end.
export function peerPill(nodes, node, [x, y], { width, height, planned, tabindex }) {
  const { tone, remark } = condition(node, planned);
  const transform = `translate(${x} ${y})`;
  return svg('g', { class: tone, transform, 'data-peer': node.name, 'data-key': node.id, tabindex },
    svg('title', {}, description(nodes, node, planned)),
    svg('rect', { class: 'pill', y: -height / 2, width, height, rx: height / 2 }),
    svg('circle', { class: node.member ? 'dot' : 'dot hollow', cx: 13, r: node.member ? 6 : 4 }),
    svg('text', { x: 24 }, shortName(node.name, NAME_MAX), planned && node.zone
      && svg('tspan', { class: 'muted zone', dx: 6 }, shortName(node.zone, ZONE_MAX))),
    svg('text', { class: remark ? 'toned' : 'muted', x: width - 10, 'text-anchor': 'end' },
      remark ?? (planned ? copies(node.copies) : rate(node.rate))));
}
