// Builds and updates elements. Strings always become text nodes, never markup.

function toNodes(children) {
  return children.flat(Infinity)
    .filter((child) => child || child === 0)
    .map((child) => (child instanceof Node ? child : document.createTextNode(child)));
}

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element[name] = value;
    else if (value !== false && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...toNodes(children));
  return element;
}

export function html(tag, attributes = {}, ...children) {
  return build(document.createElement(tag), attributes, children);
}

export function svg(tag, attributes = {}, ...children) {
  return build(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

export const div = (classes, ...children) => html('div', { class: classes }, children);

// Returns the node that stands in the place of `node` afterwards.
function patch(node, wanted) {
  if (node.nodeName !== wanted.nodeName) {
    node.replaceWith(wanted);
    return wanted;
  }
  if (node instanceof Text) {
    if (node.data !== wanted.data) node.data = wanted.data;
  } else {
    for (const name of node.getAttributeNames()) {
      if (!wanted.hasAttribute(name)) node.removeAttribute(name);
    }
    for (const { name, value } of wanted.attributes) {
      if (node.getAttribute(name) !== value) node.setAttribute(name, value);
    }
    node.onclick = wanted.onclick;
    update(node, [...wanted.childNodes]);
  }
  return node;
}

const keyOf = (node) => node.dataset?.key;

// Changes only what differs, so that a refresh keeps the focus, selection and scroll position. An
// element with a `data-key` is only ever reused for the same key, and moves with it.
export function update(parent, ...children) {
  const focused = document.activeElement;
  const unused = Map.groupBy(parent.childNodes, keyOf);
  const nodes = toNodes(children).map((wanted) => {
    const present = unused.get(keyOf(wanted))?.shift();
    return present ? patch(present, wanted) : wanted;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
  // Moving an element takes the focus away from it.
  if (focused !== document.activeElement) focused?.focus({ preventScroll: true });
}
