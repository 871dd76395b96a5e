// The building blocks that the pages share. Forms, tables and charts have their own modules.
import { div, html, update } from './dom.js';
import { shorten } from './format.js';

const BODY_CHARACTERS_MAX = 2000;
const SLOW_MS = 5000;

export const muted = (text) => html('span', { class: 'muted' }, text);
// On a phone, a table leaves out a cell that holds only this.
export const absent = (text = '–') => html('span', { class: 'muted absent' }, text);
export const code = (text) => html('code', {}, text);
export const badge = (text, tone = 'plain') => html('span', { class: `badge ${tone}` }, text);
export const toned = (text, tone) => html('span', { class: tone ? `toned ${tone}` : '' }, text);
export const pageUrl = (page, name) => `#/${page}/${encodeURIComponent(name)}`;
export const link = (page, name, text = name) => html('a', { href: pageUrl(page, name) }, text);
export const loading = (id) => html('div', { id }, div('empty loading muted', 'Loading…'));
export const isAdmin = (status) => status.rights.includes('admin');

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
    div('row spread', html('h2', {}, title), div('row', actions)), content);
}

// Each item is [label, value, tone], or false.
export function stats(...items) {
  return div('stats', items.filter(Boolean).map(([label, value, tone]) => (
    div(`card ${tone || ''}`, muted(label), html('strong', {}, value)))));
}

// Each item is [label, value]. Those without a value are left out.
export function facts(items) {
  return html('dl', {}, items.filter((item) => item?.[1])
    .map(([label, value]) => [html('dt', {}, label), html('dd', {}, value)]));
}

export function legend(tones) {
  return div('legend',
    Object.entries(tones).map(([label, tone]) => html('span', { class: tone }, label)));
}

export function messageView(details, attributes, body) {
  const text = html('pre', {}, body ? shorten(body, BODY_CHARACTERS_MAX) : muted('(empty)'));
  const showAll = ({ target }) => {
    update(text, body);
    target.remove();
  };
  return div('message',
    div('row', details,
      attributes.map(([key, value]) => badge(shorten(`${key}: ${value}`, 200), 'info')),
      body?.length > BODY_CHARACTERS_MAX
        && html('button', { class: 'small', onclick: showAll }, 'Show all')),
    text);
}

export function needsRight(right) {
  return empty('Not allowed', `Sign in with a token that has the ${right} right.`);
}

const refreshes = new EventTarget();

// Makes every poll() refresh at once.
export const refreshNow = () => refreshes.dispatchEvent(new Event('refresh'));
document.addEventListener('visibilitychange', refreshNow);

// For when the user has changed something. It also renews the lists that are too costly to poll.
export function noteChange() {
  refreshNow();
  refreshes.dispatchEvent(new Event('change'));
}

export const onChange = (signal, renew) => refreshes.addEventListener('change', renew, { signal });

let links = 0;
export const noteLinks = (count) => { links = count; };

// The interval of a refresh that asks many peers. It grows so that it causes about 50 calls a
// second at most. After asking all peers, the daemon has a link to each.
export function paced(intervalMs, peers = () => links) {
  return () => Math.max(intervalMs, 20 * peers());
}

// Refreshes until the signal aborts. The interval may be a function. Returns the element that shows
// the current error. The style sheet dims whatever follows that element, because it is then out of
// date.
export function poll(signal, intervalMs, refresh) {
  const output = div('refresh-error');
  (async () => {
    await null; // lets the caller finish the page
    while (!signal.aborted) {
      let wake;
      const woken = new Promise((resolve) => { wake = resolve; });
      refreshes.addEventListener('refresh', wake);
      if (!document.hidden) {
        const slow = setTimeout(() => output.firstChild
          || update(output, notice('Still waiting for the daemon’s answer…', 'warn')), SLOW_MS);
        await refresh().then(() => update(output),
          (error) => update(output, notice(error.message)));
        clearTimeout(slow);
      }
      setTimeout(wake, typeof intervalMs === 'function' ? intervalMs() : intervalMs);
      await woken;
      refreshes.removeEventListener('refresh', wake);
    }
  })();
  return output;
}
