// Who sends a busy group's data to whom. Nodes are named by their index in the tree's list, and
// the daemon guarantees that the paths of a stripe have no cycle.

const STRIPE_COLOURS = 4; // in console.css

export const stripeTone = (stripe) => `stripe-${stripe % STRIPE_COLOURS}`;
export const stripeNumbers = ({ stripes }) => [...Array(stripes).keys()];
export const isFedByParent = (node) => (
  node.answered && node.parent !== null && !node.sources.length);
export const isRelay = (node) => node.sources.length > 0 && node.copies > 0;

// Null for the root, and if the sender is unknown.
export function senderOf(node, stripe) {
  return isFedByParent(node) ? node.parent : node.sources[stripe] ?? null;
}

// The nodes that a stripe passes on its way to this one, nearest first and including itself.
export function upstream(nodes, index, stripe) {
  const path = [];
  for (let at = index; at !== null; at = senderOf(nodes[at], stripe)) path.push(at);
  return path;
}

// The attributes of the path over which a node gets a stripe.
export function dataEdge(nodes, node, stripe) {
  const whole = isFedByParent(node);
  return {
    class: `edge data ${whole ? 'whole plain' : stripeTone(stripe)}`,
    'data-from': nodes[senderOf(node, stripe)].name,
    'data-to': node.name,
    'data-stripe': whole ? 'all' : stripe + 1,
  };
}
