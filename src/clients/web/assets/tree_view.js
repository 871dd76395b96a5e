// Draws a group's tree, or the tree of one stripe, from left to right with one row for each leaf.
import { dataEdge, senderOf } from './data_paths.js';
import { svg } from './dom.js';
import { byName } from './format.js';
import { peerPill, pillWidth } from './peer_pill.js';

const LEVEL_GAP = 30;
const MARGIN = 20;
const SCALE_MIN = 0.75; // a wider tree scrolls
const HALF_PAGE_WIDTH_MAX = 1000; // a wider tree takes the page's whole width

// Returns the nodes with their children, depth and row. A node whose sender is unknown starts a
// tree of its own below the root's.
function layOut(nodes, above) {
  const placed = nodes.map((node) => ({ ...node, above: above(node), children: [] }));
  for (const node of placed) placed[node.above]?.children.push(node);
  let [rows, deepest] = [0, 0];
  const place = (node, depth) => {
    const children = node.children.sort(byName);
    children.forEach((child) => place(child, depth + 1));
    node.depth = depth;
    node.row = children.length ? (children[0].row + children.at(-1).row) / 2 : rows++;
    deepest = Math.max(deepest, depth);
  };
  placed.forEach((node, index) => node.above === null && place(node, index ? 1 : 0));
  return { placed, rows, depth: deepest };
}

function draw(nodes, availableWidth, { label, above, edge, planned }) {
  const { placed, rows, depth } = layOut(nodes, above);
  const nodeWidth = pillWidth(nodes, planned);
  const rowHeight = Math.max(24, Math.min(nodes[0].publisher ? 40 : 100, 460 / rows));
  const needed = 2 * MARGIN + nodeWidth + depth * (nodeWidth + LEVEL_GAP);
  const [width, height] = [Math.max(availableWidth, needed), rows * rowHeight + 2 * MARGIN];
  const step = Math.min(360, (width - 2 * MARGIN - nodeWidth) / depth || 0);
  const at = (node) => [(width - nodeWidth) / 2 + (node.depth - depth / 2) * step,
    MARGIN + (node.row + 0.5) * rowHeight];
  const edges = placed.filter((node) => node.above !== null).map((node) => {
    const [[x1, y1], [x2, y2]] = [at(placed[node.above]), at(node)];
    const bend = (x1 + nodeWidth + x2) / 2;
    const d = `M${x1 + nodeWidth} ${y1}C${bend} ${y1} ${bend} ${y2} ${x2} ${y2}`;
    return svg('path', { ...edge(node), d });
  });
  const pill = { width: nodeWidth, height: Math.min(30, rowHeight - 4), planned };
  return svg('svg', {
    class: (depth > 4 || needed > HALF_PAGE_WIDTH_MAX) && 'wide',
    width: Math.max(availableWidth, width * SCALE_MIN),
    viewBox: `0 0 ${width} ${height}`,
    'aria-label': label,
  }, svg('g', {}, edges), placed.map((node) => peerPill(nodes, node, at(node), pill)));
}

// During a relay plan, only the edges to peers outside the plan carry data.
export function treeView({ nodes, routes }, availableWidth) {
  const isUsed = routes !== 'direct' && routes !== 'sole_publisher';
  return draw(nodes, availableWidth, {
    label: 'The multicast tree',
    above: (node) => node.parent,
    edge: (node) => ({ class: isUsed && node.rate && !node.sources.length ? 'edge busy' : 'edge' }),
  });
}

// The publisher need not be in the tree, so it is drawn as a peer of its own.
export function routeView({ nodes, sole_publisher: name }, availableWidth) {
  const members = nodes.filter((node) => node.routed).map((node) => ({ ...node, parent: 0 }));
  const source = {
    ...members[0], name: name || 'publishers', parent: null, publisher: true, slow_consumers: [],
  };
  return draw([source, ...members], availableWidth, {
    label: 'The routes',
    above: (node) => node.parent,
    edge: (node) => ({ class: node.rate ? 'edge busy' : 'edge' }),
  });
}

export function stripeView({ nodes }, stripe, availableWidth) {
  return draw(nodes, availableWidth, {
    label: `The tree of stripe ${stripe + 1}`,
    above: (node) => senderOf(node, stripe),
    edge: (node) => dataEdge(nodes, node, stripe),
    planned: true,
  });
}
