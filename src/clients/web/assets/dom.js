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

function patch(node, wanted) {
  if (node.nodeName !== wanted.nodeName) {
    node.replaceWith(wanted);
  } else if (node instanceof Text) {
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
}

// Changes only what differs, so that a refresh keeps the focus, selection and scroll position.
export function update(parent, ...children) {
  const present = [...parent.childNodes];
  const wanted = toNodes(children);
  wanted.forEach((node, i) => (present[i] ? patch(present[i], node) : parent.append(node)));
  present.slice(wanted.length).forEach((node) => node.remove());
}
