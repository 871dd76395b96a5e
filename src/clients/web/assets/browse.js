// Browses and searches the stored messages of a durable group. It moves no consumer.
import { groupPath, open, readEvents } from './api.js';
import { div, html, update } from './dom.js';
import { eventView, matches } from './events.js';
import { count, plural } from './format.js';
import { button, form, input, submit } from './forms.js';
import { START_FORMS, readGroup } from './group_actions.js';
import { card, empty } from './widgets.js';

const PAGE_MESSAGES = 50;
const SEARCHED_MAX = 200000; // in one step

// Reads until it has a page of matches, the log ends, or the signal aborts. `next` is the position
// at which to continue, or null at the end.
async function readPage(group, { from, text, filter }, signal, showProgress) {
  const page = { found: [], searched: 0, next: from };
  try {
    const response = await open(`${groupPath(group.name)}/events`,
      { query: { from, filter, until_end: true }, groupToken: group.token(), signal });
    for await (const events of readEvents(response)) {
      for (const event of events.filter(({ data }) => data).map(({ data }) => JSON.parse(data))) {
        if (event.complete && event.event === 'ended') return { ...page, next: null };
        if (event.event === 'ended') throw new Error(event.message);
        if (event.event === 'skipped') continue;
        if (page.found.length === PAGE_MESSAGES || page.searched === SEARCHED_MAX) return page;
        if (matches(event, text)) page.found.push(event);
        if (event.event !== 'message') continue;
        page.searched += 1;
        page.next = event.position + 1;
      }
      showProgress(page);
    }
    throw new Error('The connection ended before the last message.');
  } catch (error) {
    if (signal.aborted) return page;
    throw error;
  }
}

export function browseCard(group, hasSubjects, pageSignal) {
  const list = html('div', { id: 'stored', class: 'scroll', tabindex: 0 });
  const state = html('span', { id: 'stored-state', class: 'muted', role: 'status' });
  let [reading, rest] = [null, null]; // the current read, and the query that continues the last

  const latest = async () => {
    const before = reading;
    const { first, last } = await readGroup(group, 'history');
    const from = last - first >= PAGE_MESSAGES ? last - PAGE_MESSAGES + 1 : 'earliest';
    if (reading === before) await browse({ from, text: '' });
  };
  const stopButton = button('Stop', () => reading.abort(), { class: 'small', hidden: true });
  const nextButton = button('Continue', () => browse(rest), { class: 'small', hidden: true });

  async function browse(query) {
    reading?.abort();
    const own = new AbortController();
    reading = own;
    [stopButton.hidden, nextButton.hidden] = [false, true];
    update(state, 'Reading…');
    list.replaceChildren();
    try {
      const page = await readPage(group, query, own.signal,
        ({ searched }) => update(state, `Searched ${count(searched)}…`));
      if (reading !== own) return;
      list.replaceChildren(...page.found.map((event) => eventView(event, group.name)));
      if (!page.found.length) list.append(empty(query.text ? 'No match' : 'No messages'));
      list.scrollTop = 0;
      const read = plural(page.searched, 'message');
      update(state, query.text ? `${count(page.found.length)} of ${read} match` : read,
        page.next === null && ', up to the newest');
      rest = { ...query, from: page.next };
      nextButton.hidden = page.next === null;
    } catch (error) {
      update(state);
      throw error;
    } finally {
      own.abort();
      if (reading === own) stopButton.hidden = true;
    }
  }

  const start = (values) => browse({ ...values, from: values.from.trim() || 'earliest' });
  const search = form(start, div('row',
    input('From', 'from', { placeholder: 'earliest, 1500 or 15min', title: START_FORMS }),
    input('Containing', 'text', { type: 'search', placeholder: 'payload or header' }),
    hasSubjects && input('Names', 'filter', { placeholder: 'pattern' }),
    submit('Browse'), button('Latest', latest)));
  pageSignal.addEventListener('abort', () => reading?.abort());
  latest().catch((error) => update(state, error.message));
  return card('Stored messages', [div('padded toolbar', search), list],
    state, stopButton, nextButton);
}
