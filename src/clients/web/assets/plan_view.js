// Draws all stripes of a relay plan at once: the root on top, the other peers in two columns, and
// the paths between them.
import {
  dataEdge, isFedByParent, senderOf, stripeNumbers, stripeTone, upstream,
} from './data_paths.js';
import { svg } from './dom.js';
import { byName } from './format.js';
import { peerPill, pillWidth } from './peer_pill.js';

const MARGIN = 20;
const ROOT_GAP = 56;
const ZONE_GAP_ROWS = 0.7;
const COLUMN_GAP_MIN = 160;
const ARROW = 7;
const SCALE_MIN = 0.6; // a wider drawing scrolls
const SPARSE_PEERS_MAX = 12; // with more, the last hops are drawn faintly

// Returns a map from each node to the stripes that it passes on.
function stripesSent(tree) {
  const sent = new Map(tree.nodes.map((node) => [node, new Set()]));
  for (const stripe of stripeNumbers(tree)) {
    for (const node of tree.nodes) sent.get(tree.nodes[senderOf(node, stripe)])?.add(stripe);
  }
  return sent;
}

// The peers of a zone are neighbours, and within it the relays of a stripe, which keeps paths
// short. The columns are split between two zones if that leaves them of similar length.
function columnsOf({ nodes, stripes }, sent) {
  const firstSent = (node) => Math.min(stripes, ...sent.get(node));
  const peers = nodes.slice(1).sort((a, b) => (
    a.zone.localeCompare(b.zone) || firstSent(a) - firstSent(b) || byName(a, b)));
  const imbalance = (split) => Math.abs(peers.length - 2 * split);
  const borders = [...peers.keys()]
    .filter((i) => i > 0 && peers[i].zone !== peers[i - 1].zone && imbalance(i) <= peers.length / 2)
    .sort((a, b) => imbalance(a) - imbalance(b));
  const split = borders[0] ?? Math.ceil(peers.length / 2);
  return [peers.slice(0, split), peers.slice(split)];
}

function rowsOf(column) {
  let row = -1;
  return column.map((node, i) => {
    row += i > 0 && node.zone !== column[i - 1].zone ? 1 + ZONE_GAP_ROWS : 1;
    return row;
  });
}

// Gives each peer the point where its paths start and end. A point's `side` is the direction of
// the middle: 1 on the left, -1 on the right, and 0 at the root.
function layOut(tree, sent, availableWidth) {
  const columns = columnsOf(tree, sent);
  const rows = columns.map(rowsOf);
  const lengths = rows.map((column) => (column.at(-1) ?? 0) + 1);
  const columnHeight = Math.max(400, 30 * Math.max(...lengths));
  const pill = {
    width: pillWidth(tree.nodes, true),
    height: Math.min(30, columnHeight / Math.max(...lengths) - 4),
  };
  const inset = MARGIN + pill.width;
  const width = Math.max(availableWidth, 2 * inset + COLUMN_GAP_MIN);
  const ports = new Map([[tree.nodes[0], { x: width / 2, y: MARGIN + pill.height, side: 0 }]]);
  columns.forEach((column, right) => column.forEach((node, i) => ports.set(node, {
    x: right ? width - inset : inset,
    y: MARGIN + ROOT_GAP + (rows[right][i] + 0.5) * columnHeight / lengths[right],
    side: right ? -1 : 1,
  })));
  const height = 2 * MARGIN + ROOT_GAP + columnHeight;
  return { ports, pill, width, height, gap: width - 2 * inset };
}

// Each stripe has its own offset from the port, so that paths between the same peers stay apart.
function pathShapes(from, to, offset, gap) {
  const [x1, y1] = from.side ? [from.x, from.y + offset] : [from.x + 2 * offset, from.y];
  const [x2, y2] = [to.x + to.side * ARROW, to.y + offset];
  const reach = from.side === to.side
    ? Math.min(0.55 * gap, 36 + 0.55 * Math.abs(y2 - y1)) + offset : Math.abs(x2 - x1) / 2;
  const start = from.side ? `${x1 + from.side * reach} ${y1}` : `${x1} ${y2}`;
  return {
    line: `M${x1} ${y1}C${start} ${x2 + to.side * reach} ${y2} ${x2} ${y2}`,
    arrow: `M${to.x} ${y2}l${to.side * ARROW} -3v6z`,
  };
}

// `traced` is the name of the peer whose paths are highlighted, if any.
export function planView(tree, traced, availableWidth) {
  const { nodes, stripes } = tree;
  const sent = stripesSent(tree);
  const { ports, pill, width, height, gap } = layOut(tree, sent, availableWidth);
  const tracedIndex = nodes.findIndex((node) => node.name === traced);
  const tracedPaths = stripeNumbers(tree).map((stripe) => (
    tracedIndex < 0 ? [] : upstream(nodes, tracedIndex, stripe)));

  function link(node, index, stripe) {
    const [sender, whole] = [senderOf(node, stripe), isFedByParent(node)];
    if (sender === null || (whole && stripe > 0)) return null;
    const lit = sender === tracedIndex
      || (whole ? tracedPaths.flat() : tracedPaths[stripe]).includes(index);
    const faint = nodes.length > SPARSE_PEERS_MAX && !whole && !sent.get(node).has(stripe);
    const offset = whole ? 0 : ((stripe + 0.5) / stripes - 0.5) * (pill.height - 2);
    const { line, arrow } = pathShapes(ports.get(nodes[sender]), ports.get(node), offset, gap);
    const classes = [whole ? 'plain' : stripeTone(stripe), lit ? 'lit' : faint && 'faint'];
    return svg('g', { class: classes.filter(Boolean).join(' ') },
      svg('path', { ...dataEdge(nodes, node, stripe), d: line }),
      svg('path', { class: 'arrow', d: arrow }));
  }

  const pills = [...ports].map(([node, { x, y, side }]) => {
    const position = [x - pill.width * (side + 1) / 2, side ? y : y - pill.height / 2];
    return peerPill(nodes, node, position, { ...pill, planned: true, tabindex: 0 });
  });
  const links = stripeNumbers(tree).map((stripe) => nodes.map((node, i) => link(node, i, stripe)));
  return svg('svg', {
    class: tracedIndex < 0 ? 'plan' : 'plan tracing',
    width: Math.max(availableWidth, width * SCALE_MIN),
    viewBox: `0 0 ${width} ${height}`,
    'aria-label': 'The paths of all stripes',
  }, svg('g', { class: 'links' }, links), pills);
}
