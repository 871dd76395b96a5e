// Draws a group's tree from left to right, with one row for each leaf.
import { svg } from './dom.js';
import { byName, latency, rate, shortName } from './format.js';

const NAME_MAX = 16;
const LEVEL_GAP = 30;
const MARGIN = 20;
const SCALE_MIN = 0.75; // a wider tree scrolls

// Returns the nodes with their children, depth and row. Parents come before their children.
function layOut(nodes) {
  const placed = nodes.map((node) => ({ ...node, children: [] }));
  for (const node of placed) placed[node.parent]?.children.push(node);
  let rows = 0;
  const place = (node, depth) => {
    const children = node.children.sort(byName);
    children.forEach((child) => place(child, depth + 1));
    node.depth = depth;
    node.row = children.length ? (children[0].row + children.at(-1).row) / 2 : rows++;
  };
  place(placed[0], 0);
  return { placed, rows, depth: placed.at(-1).depth };
}

function condition(node) {
  if (!node.answered) return { tone: 'bad', remark: 'silent' };
  if (node.slow_consumers.some((slow) => slow.lagging)) return { tone: 'warn', remark: 'lagging' };
  if (node.slow_consumers.length) return { tone: 'warn', remark: 'slow' };
  return { tone: node.parent === null ? 'info' : 'good' };
}

function nodeView(node, [x, y], width, height) {
  const { tone, remark } = condition(node);
  const role = node.member ? 'member' : 'forwarder';
  return svg('g', { class: tone, transform: `translate(${x} ${y})`, 'data-peer': node.name },
    svg('title', {}, `${node.name}: ${role}, round trip to parent ${latency(node.round_trip_us)}`),
    svg('rect', { class: 'pill', y: -height / 2, width, height, rx: height / 2 }),
    svg('circle', { class: node.member ? 'dot' : 'dot hollow', cx: 13, r: node.member ? 6 : 4 }),
    svg('text', { x: 24 }, shortName(node.name, NAME_MAX)),
    svg('text', { class: remark ? 'toned' : 'muted', x: width - 10, 'text-anchor': 'end' },
      remark ?? rate(node.rate)));
}

export function treeView(nodes, availableWidth) {
  const { placed, rows, depth } = layOut(nodes);
  const longestName = nodes.reduce((most, node) => Math.max(most, node.name.length), 0);
  const nodeWidth = 86 + 7 * Math.min(longestName, NAME_MAX);
  const rowHeight = Math.max(24, 460 / rows);
  const needed = 2 * MARGIN + nodeWidth + depth * (nodeWidth + LEVEL_GAP);
  const [width, height] = [Math.max(availableWidth, needed), rows * rowHeight + 2 * MARGIN];
  const step = Math.min(360, (width - 2 * MARGIN - nodeWidth) / depth || 0);
  const at = (node) => [(width - nodeWidth) / 2 + (node.depth - depth / 2) * step,
    MARGIN + (node.row + 0.5) * rowHeight];
  const edges = placed.slice(1).map((node) => {
    const [[x1, y1], [x2, y2]] = [at(placed[node.parent]), at(node)];
    const bend = (x1 + nodeWidth + x2) / 2;
    const d = `M${x1 + nodeWidth} ${y1}C${bend} ${y1} ${bend} ${y2} ${x2} ${y2}`;
    return svg('path', { class: node.rate ? 'edge busy' : 'edge', d });
  });
  return svg('svg', {
    class: depth > 4 && 'wide',
    width: Math.max(availableWidth, width * SCALE_MIN),
    viewBox: `0 0 ${width} ${height}`,
    'aria-label': 'The multicast tree',
  }, svg('g', {}, edges),
  placed.map((node) => nodeView(node, at(node), nodeWidth, Math.min(30, rowHeight - 4))));
}
