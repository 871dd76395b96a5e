// Fields, forms and dialogs. No refresh touches them, so what the user has typed stays.
//
// An action gets the fields' values. It returns a message for the user, or throws an error.
import { div, html, update } from './dom.js';
import { noteChange, notice } from './widgets.js';

const TOAST_MS = 8000;

let lastId = 0;

export const submit = (text, tone = 'good') => html('button', { class: `solid ${tone}` }, text);
export const pair = (...fields) => div('pair', fields);

// `hint` is shown below the control, and `suggestions` are offered while the user types.
export function field(label, tag, { hint, suggestions, ...attributes }, ...children) {
  const id = `field-${++lastId}`;
  return div('field', html('label', { for: id }, label),
    html(tag, {
      id, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false',
      'aria-describedby': hint && `${id}-hint`, list: suggestions && `${id}-list`, ...attributes,
    }, children),
    hint && html('small', { id: `${id}-hint`, class: 'muted' }, hint),
    suggestions && html('datalist', { id: `${id}-list` },
      suggestions.map((value) => html('option', { value }))));
}

export const input = (label, name, attributes) => field(label, 'input', { name, ...attributes });

export function textarea(label, name, { value, ...attributes } = {}) {
  return field(label, 'textarea', { name, rows: 3, ...attributes }, value);
}

// `options` maps each value to its text.
export function select(label, name, options, { value: chosen, ...attributes } = {}) {
  return field(label, 'select', { name, ...attributes }, Object.entries(options)
    .map(([value, text]) => html('option', { value, selected: value === chosen }, text)));
}

// Its value is "true" or "false", as in AWS's attributes.
export function checkbox(label, name, checked) {
  return html('label', { class: 'check' },
    html('input', { type: 'hidden', name, value: 'false' }),
    html('input', { type: 'checkbox', name, value: 'true', checked: Boolean(checked) }), label);
}

// Shows and submits the children only while the control in `chooser` has one of the values.
export function onlyFor(chooser, values, ...children) {
  const control = chooser.querySelector('select');
  const group = html('fieldset', { class: 'stack' }, children);
  const adapt = () => {
    group.disabled = !values.includes(control.value);
    group.hidden = group.disabled;
  };
  control.addEventListener('change', adapt);
  adapt();
  return group;
}

export function more(title, ...children) {
  const details = html('details', {}, html('summary', {}, title), div('stack', children));
  details.addEventListener('invalid', () => { details.open = true; }, true);
  return details;
}

// Returns the text. Unlike the daemon's answer, the browser's error says where the mistake is.
export function checkedJson(label, text) {
  try {
    if (text.trim()) JSON.parse(text);
  } catch (error) {
    throw new Error(`${label} is not valid JSON: ${error.message}`, { cause: error });
  }
  return text.trim();
}

// Returns [key, value] for each line of the form "key: value".
export function parsePairs(text) {
  return text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
    const [, key, value] = line.match(/^([^:]+):(.*)$/s) ?? [];
    if (!key) throw new Error(`Write “${line}” as key: value.`);
    return [key.trim(), value.trim()];
  });
}

// Keeps the values that differ, so that an edit does not undo somebody else's change.
export function changed(values, before) {
  return Object.fromEntries(
    Object.entries(values).filter(([name, value]) => value !== (before[name] ?? '')));
}

// Calls the action one submission at a time, and shows its outcome above the last child.
export function form(action, ...children) {
  const output = div('');
  const element = html('form', {},
    html('fieldset', { class: 'stack' }, children.slice(0, -1), output, children.at(-1)));
  element.onsubmit = async (event) => {
    event.preventDefault();
    if (element.hasAttribute('aria-busy')) return;
    element.setAttribute('aria-busy', true);
    update(output);
    try {
      const text = await action(Object.fromEntries(new FormData(element)));
      update(output, text && notice(text, 'good'));
    } catch (error) {
      update(output, notice(error.message));
      output.scrollIntoView({ block: 'nearest' });
      if (!element.isConnected) toast(error.message, 'bad');
    }
    element.removeAttribute('aria-busy');
  };
  return element;
}

// The outcomes of actions. They stay when the page changes.
export const toasts = html('div', { id: 'toasts', 'aria-live': 'polite' });

// Only good news disappears by itself.
export function toast(text, tone = 'good') {
  const item = div(`toast ${tone}`, html('span', {}, text),
    html('button', { class: 'small', onclick: () => item.remove() }, 'Dismiss'));
  toasts.querySelector('.good')?.remove();
  toasts.append(item);
  if (tone === 'good') setTimeout(() => item.remove(), TOAST_MS);
}

// Stays open, with the error, until the action succeeds. In a dangerous one, the focus starts on
// Cancel.
export function openDialog({ title, text, fields = [], verb, dangerous = false, action }) {
  const finish = async (values) => {
    const outcome = await action(values);
    dialog.close();
    if (outcome) toast(outcome);
    noteChange();
  };
  const cancel = html('button',
    { type: 'button', autofocus: dangerous, onclick: () => dialog.close() }, 'Cancel');
  const dialog = html('dialog', { 'aria-label': title, onclose: () => dialog.remove() },
    form(finish, html('h2', {}, title), text && html('p', { class: 'muted' }, text), fields,
      div('row', cancel, submit(verb, dangerous ? 'bad' : 'good'))));
  document.querySelector('main').append(dialog);
  dialog.showModal();
}

// A button whose handler may fail, as when it reads the values for a dialog.
export function button(text, handler, attributes = {}) {
  let busy = false;
  const onclick = async () => {
    if (busy) return;
    busy = true;
    try {
      await handler();
    } catch (error) {
      toast(error.message, 'bad');
    }
    busy = false;
  };
  return html('button', { type: 'button', onclick, ...attributes }, text);
}

// A button in a table's row. Its accessible name says what it acts on.
export function rowButton(text, subject, handler, tone = '') {
  return button(text, handler, { class: `small ${tone}`, 'aria-label': `${text} ${subject}` });
}
