// Browses and searches the stored messages of a durable group. It moves no consumer.
import { groupPath, open, readEvents } from './api.js';
import { div, html, update } from './dom.js';
import { eventView, isLoss, matches } from './events.js';
import { count, plural } from './format.js';
import { button, form, input, submit } from './forms.js';
import { START_FORMS, readGroup } from './group_actions.js';
import { typedPlace } from './typed_values.js';
import { card, empty, onChange } from './widgets.js';

const PAGE_MESSAGES = 50;
const SEARCHED_MAX = 200000; // in one step

// Reads until it has a page of matches, the log ends, or the signal aborts. `next` is where to
// continue, and `atEnd` says whether the log ended there.
async function readPage(group, { from, text, filter }, signal, showProgress) {
  const page = { found: [], searched: 0, next: from, atEnd: false };
  try {
    const response = await open(`${groupPath(group.name)}/events`,
      { query: { from, filter, until_end: true }, groupToken: group.token(), signal });
    for await (const events of readEvents(response)) {
      for (const event of events.filter(({ data }) => data).map(({ data }) => JSON.parse(data))) {
        if (event.complete && event.event === 'ended') return { ...page, atEnd: true };
        if (event.event === 'ended') throw new Error(event.message);
        if (event.event !== 'message' && !isLoss(event)) continue;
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

// Returns the card, and a function that keeps it in step with the group's history. New messages
// are fetched only after the user's own changes, so that a busy log can be read.
export function browseCard(group, firstHistory, pageSignal) {
  const list = html('div', { id: 'stored', class: 'scroll', tabindex: 0 });
  const state = html('span', { id: 'stored-state', class: 'muted', role: 'status' });
  let history = firstHistory;
  let reading = null; // { query, stop }
  let shown = null; // the page on view, with its `query`
  let requests = 0; // a later one overrides an earlier one

  const latest = async () => {
    const number = ++requests;
    history = await readGroup(group, 'history');
    const { first, last } = history;
    const from = last - first >= PAGE_MESSAGES ? last - PAGE_MESSAGES + 1 : 'earliest';
    if (number === requests) await browse({ from, text: '', isLatest: true });
  };
  const showLatest = () => latest().catch((error) => update(state, error.message));
  const stopButton = button('Stop', () => reading.stop.abort(), { class: 'small', hidden: true });
  const nextButton = button('Continue',
    () => browse({ ...shown.query, from: shown.next, isLatest: false }),
    { class: 'small', hidden: true });

  function drawList() {
    const { found, query, searched } = shown;
    list.replaceChildren(...found.map((event) => eventView(event, group.name)));
    if (found.length) return;
    list.append(empty(query.text ? `No match among ${plural(searched, 'message')}`
      : 'No messages here'));
  }

  function drawState() {
    const { found, query, searched, next, atEnd } = shown;
    const newer = atEnd ? Math.max(0, history.last - Math.max(next, history.first) + 1) : 0;
    const messages = found.filter((event) => !isLoss(event)).length;
    update(state, query.text ? `${count(messages)} of ${plural(searched, 'message')} match`
      : plural(messages, 'message'),
    atEnd && (newer ? `, and ${count(newer)} newer in the log` : ', up to the newest'));
    nextButton.hidden = atEnd && !newer;
  }

  // What is on view stays if the read fails.
  async function browse(query) {
    requests += 1;
    reading?.stop.abort();
    const [own, end] = [{ query, stop: new AbortController() }, history.last + 1];
    reading = own;
    [stopButton.hidden, nextButton.hidden] = [false, true];
    update(state, 'Reading…');
    try {
      const page = await readPage(group, query, own.stop.signal,
        ({ searched }) => update(state, `Searched ${count(searched)}…`));
      if (reading !== own) return;
      shown = { ...page, query };
      // The last messages may be before `from`, or outside the filter.
      if (page.atEnd) shown.next = Math.max(end, page.searched && page.next);
      drawList();
      list.scrollTop = 0;
    } finally {
      own.stop.abort();
      if (reading === own) {
        [reading, stopButton.hidden] = [null, true];
        if (shown) drawState();
      }
    }
  }

  function show(current) {
    const isReplaced = current.epoch !== history.epoch;
    history = current;
    if (isReplaced) showLatest();
    if (isReplaced || reading || !shown) return;
    const stored = shown.found.filter((event) => isLoss(event) || event.position >= history.first);
    if (stored.length < shown.found.length) {
      shown.found = stored;
      drawList();
    }
    drawState();
  }

  const start = (values) => browse({ ...values, from: typedPlace(values.from) || 'earliest' });
  const search = form(start, div('row',
    input('From', 'from', { placeholder: 'earliest, 1500 or 15min', title: START_FORMS }),
    input('Containing', 'text', { type: 'search', placeholder: 'payload or header' }),
    history.subjects.length > 0 && input('Names', 'filter', { placeholder: 'pattern' }),
    submit('Browse'), button('Latest', latest)));
  pageSignal.addEventListener('abort', () => reading?.stop.abort());
  onChange(pageSignal, () => (reading ?? shown)?.query.isLatest && showLatest());
  showLatest();
  const element = card('Stored messages', [div('padded toolbar', search), list],
    state, stopButton, nextButton);
  return { element, show };
}
