// The building blocks that the pages share.
import { pause } from './api.js';
import { div, html, update } from './dom.js';
import { shorten } from './format.js';

const BODY_CHARACTERS_MAX = 4000;

export const muted = (text) => html('span', { class: 'muted' }, text);
export const code = (text) => html('code', {}, text);
export const badge = (text, tone = 'plain') => html('span', { class: `badge ${tone}` }, text);
export const pageUrl = (page, name) => `#/${page}/${encodeURIComponent(name)}`;
export const link = (page, name, text = name) => html('a', { href: pageUrl(page, name) }, text);
export const submit = (text) => html('button', { class: 'solid good' }, text);
export const loading = (id) => html('div', { id }, div('empty muted', 'Loading…'));

export function notice(text, tone = 'bad') {
  return html('p', { class: `notice ${tone}`, role: tone === 'bad' ? 'alert' : 'status' }, text);
}

export function empty(title, advice) {
  return div('empty', html('strong', {}, title), html('p', { class: 'muted' }, advice));
}

export function heading(title, subtitle, ...actions) {
  document.title = `${title} · Canopy`;
  return div('row spread',
    div('', html('h1', {}, title), html('p', { class: 'muted' }, subtitle)), div('row', actions));
}

export function card(title, content, ...actions) {
  return html('section', { class: 'card', 'aria-label': title },
    div('row spread', html('h2', {}, title), actions), content);
}

// Each item is [label, value, tone].
export function stats(...items) {
  return div('stats', items.map(([label, value, tone]) => (
    div(`card ${tone || ''}`, muted(label), html('strong', {}, value)))));
}

export function legend(tones) {
  return div('legend',
    Object.entries(tones).map(([label, tone]) => html('span', { class: tone }, label)));
}

// Each column is [title, function that renders a row's cell, class].
export function table(rows, columns) {
  const titles = columns.map(([title, , kind]) => html('th', { class: kind }, title));
  const cells = (row) => columns.map(([, cell, kind]) => html('td', { class: kind }, cell(row)));
  return html('div', { class: 'scroll', tabindex: 0 }, html('table', {},
    html('thead', {}, html('tr', {}, titles)),
    html('tbody', {}, rows.map((row) => html('tr', {}, cells(row))))));
}

export function messageView(details, attributes, body) {
  return div('message',
    div('row', details,
      attributes.map(([key, value]) => badge(shorten(`${key}: ${value}`, 200), 'info'))),
    html('pre', {}, body ? shorten(body, BODY_CHARACTERS_MAX) : muted('(empty)')));
}

export function field(label, tag, attributes, ...children) {
  return html('label', {}, label, html(tag, { autocomplete: 'off', ...attributes }, children));
}

// Shows the text that the action returns, or its error.
export async function report(output, action) {
  update(output);
  try {
    const text = await action();
    update(output, text && notice(text, 'good'));
  } catch (error) {
    update(output, notice(error.message));
  }
}

// Calls the action with the fields' values, one submission at a time.
export function form(action, ...children) {
  const output = div('');
  const element = html('form', {}, html('fieldset', { class: 'stack' }, children, output));
  element.onsubmit = async (event) => {
    event.preventDefault();
    if (element.hasAttribute('aria-busy')) return;
    element.setAttribute('aria-busy', true);
    await report(output, () => action(Object.fromEntries(new FormData(element))));
    element.removeAttribute('aria-busy');
  };
  return element;
}

// Resolves to true if the user agrees. The focus starts on Cancel.
export function confirmAction(question, consequence, verb) {
  const dialog = html('dialog', { 'aria-label': question }, div('stack',
    html('h2', {}, question), html('p', { class: 'muted' }, consequence),
    div('row', html('button', { autofocus: true, onclick: () => dialog.close() }, 'Cancel'),
      html('button', { class: 'solid bad', onclick: () => dialog.close('yes') }, verb))));
  document.querySelector('main').append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => {
      dialog.remove();
      resolve(dialog.returnValue === 'yes');
    };
  });
}

// Refreshes until the signal aborts. Returns the element that shows the current error.
export function poll(signal, intervalMs, refresh) {
  const output = div('');
  (async () => {
    for (; !signal.aborted; await pause(intervalMs)) {
      if (document.hidden) continue;
      await refresh().then(() => update(output), (error) => update(output, notice(error.message)));
    }
  })();
  return output;
}

export function needsRight(right) {
  return empty('Not allowed', `Sign in with a token that has the ${right} right.`);
}
