// The card that draws a group's tree. While the group has a relay plan, it draws the paths that
// the data takes instead, and offers a choice of views.
import { isFedByParent, isRelay, stripeNumbers, stripeTone } from './data_paths.js';
import { div, html, update } from './dom.js';
import { copies, count, plural } from './format.js';
import { planView } from './plan_view.js';
import { routeView, stripeView, treeView } from './tree_view.js';
import { card, legend, loading, notice } from './widgets.js';

// With more peers, all stripes together are too dense to read.
const OVERVIEW_PEERS_MAX = 128;

function caption({ nodes, stripes }, view) {
  if (view === 'tree') return 'This tree carries control, and data for peers outside the plan.';
  const most = nodes.reduce((max, node) => Math.max(max, node.copies), 0);
  const outside = nodes.filter(isFedByParent).length;
  return [`Relay plan: ${plural(stripes, 'stripe')} through`,
    `${plural(nodes.filter(isRelay).length, 'relay')}.`,
    `The busiest peer sends ${copies(most)} the stream.`,
    outside > 0 && `Outside the plan: ${count(outside)}.`,
    view === 'all' && 'Point at a peer to trace its paths.'].filter(Boolean).join(' ');
}

function routeSection(tree, width) {
  return [tree.routes_text && html('p', { class: 'muted padded' }, `Routes: ${tree.routes_text}.`),
    tree.nodes.some((node) => node.routed) && routeView(tree, width)];
}

function pathLegend(tree, view) {
  const stripes = view === 'all' ? stripeNumbers(tree) : [view];
  return div('legend padded',
    stripes.map((stripe) => (
      html('span', { class: `line ${stripeTone(stripe)}` }, `stripe ${stripe + 1}`))),
    tree.nodes.some(isFedByParent)
      && html('span', { class: 'line whole plain' }, 'everything, from the Scribe parent'),
    html('span', { class: 'bare' }, '1× = sends one copy of the stream'));
}

// Returns the card, with functions that make it show a tree or, in its place, a message.
export function treeCard() {
  const [controls, drawing] = [html('div', { id: 'views' }), loading('tree')];
  const routes = html('div', { id: 'routes' });
  let tree = null;
  let chosen = 'all'; // or 'tree', or a stripe; it is kept for the group's next plan
  let traced;

  function views() {
    return [...(tree.nodes.length <= OVERVIEW_PEERS_MAX ? [['all', 'All stripes']] : []),
      ...stripeNumbers(tree).map((stripe) => [stripe, `Stripe ${stripe + 1}`, stripeTone(stripe)]),
      ['tree', 'Scribe tree']];
  }

  function viewButtons(shown) {
    return html('div', { class: 'choices', role: 'group', 'aria-label': 'View' },
      views().map(([view, label, tone]) => html('button', {
        class: tone,
        'aria-pressed': String(view === shown),
        onclick: () => { chosen = view; draw(); },
      }, label)));
  }

  function picture(view, width) {
    if (view === 'tree') return treeView(tree, width);
    return view === 'all' ? planView(tree, traced, width) : stripeView(tree, view, width);
  }

  function draw() {
    const [view] = tree.stripes ? views().find(([one]) => one === chosen) ?? views()[0] : ['tree'];
    update(controls, tree.stripes > 0 && div('stack padded', viewButtons(view),
      html('p', { class: 'muted' }, caption(tree, view))));
    const fill = (width) => update(drawing, picture(view, width - 1),
      view !== 'tree' && pathLegend(tree, view),
      !tree.complete && div('padded', notice('Part of the tree did not answer.', 'warn')));
    const width = drawing.clientWidth;
    fill(width);
    // A wide picture changes the page's layout, and with it the available width.
    if (drawing.clientWidth !== width) fill(drawing.clientWidth);
    update(routes, ...routeSection(tree, drawing.clientWidth - 1));
  }

  function trace(element) {
    const name = element?.closest('.plan [data-peer]')?.dataset.peer;
    if (name === traced) return;
    traced = name;
    if (tree) draw();
  }
  drawing.addEventListener('pointerover', (event) => trace(event.target));
  drawing.addEventListener('focusin', (event) => trace(event.target));
  drawing.addEventListener('pointerleave', () => trace(null));
  drawing.addEventListener('focusout', () => trace(null));

  const key = legend({ root: 'info', member: 'good', forwarder: 'good hollow', slow: 'warn' });
  return {
    element: card('Multicast tree', [controls, drawing, routes], key),
    showTree(latest) {
      tree = latest;
      draw();
    },
    showInstead(message) {
      tree = null;
      update(controls);
      update(routes);
      update(drawing, message);
    },
  };
}
