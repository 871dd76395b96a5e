// The live tail of a group. It subscribes only on request, because that changes the tree.
import { groupPath, open, pause, readEvents } from './api.js';
import { div, html, update } from './dom.js';
import { eventView, matches } from './events.js';
import { count } from './format.js';
import { filterInput } from './table.js';
import { badge, card, empty, notice } from './widgets.js';

const EVENTS_SHOWN = 200;
const EVENTS_KEPT = 2000; // for the filter to search
const CHARACTERS_KEPT = 16e6;
const REDRAW_MS = 100;
const WILDCARD = /(^|\.)[*>](\.|@|$)/;

// Reconnects until the signal aborts. Throws if the subscription is refused.
async function follow(name, options, showState, showEvents) {
  const headers = {};
  // Somebody who only looks at a name must not slow its publishers.
  const query = { name: 'web console', pattern: WILDCARD.test(name), flow: 'drop' };
  for (; !options.signal.aborted; await pause(1000)) {
    try {
      const response = await open(`${groupPath(name)}/events`, { ...options, headers, query });
      showState(badge('live', 'good'));
      for await (const events of readEvents(response)) {
        for (const { id } of events) if (id) headers['Last-Event-ID'] = id;
        showEvents(events.filter((event) => event.data));
        await pause(REDRAW_MS);
      }
    } catch (error) {
      if (error.status < 500) throw error;
    }
    if (!options.signal.aborted) showState(badge('reconnecting', 'warn'));
  }
}

export function tailCard(group, pageSignal) {
  const list = html('div', { id: 'tail', class: 'scroll', tabindex: 0 },
    empty('Not subscribed', 'Starting the tail makes this daemon a member of the group.'));
  const state = html('span', { id: 'tail-state', role: 'status' });
  const total = html('span', { id: 'tail-count', class: 'muted' });
  const filter = filterInput('Filter the tail', { oninput: redraw });
  const startButton = html('button', { onclick: () => (running ? stop() : start()) }, 'Start tail');
  const pauseButton = html('button', { onclick: () => setPaused(!paused) }, 'Pause');
  const tools = html('div', { class: 'row padded toolbar', hidden: true }, filter, pauseButton,
    html('button', { onclick: clear }, 'Clear'), total);
  let [running, paused, kept, received] = [null, false, [], 0];

  function prepend(events) {
    const shown = events.filter((event) => matches(event, filter.value)).slice(-EVENTS_SHOWN);
    if (shown.length) list.querySelector('.empty')?.remove();
    for (const event of shown) list.prepend(eventView(event, group.name));
    while (list.children.length > EVENTS_SHOWN) list.lastChild.remove();
  }

  function redraw() {
    list.replaceChildren(kept.length ? empty('Nothing matches the filter')
      : empty('No new messages yet', 'They appear here, the latest first.'));
    prepend(kept);
    update(total, `${count(received)} received`);
  }

  function showEvents(texts) {
    const events = texts.map(({ data }) => (
      { ...JSON.parse(data), size: data.length, seenAt: Date.now() }));
    received += events.filter(({ event }) => event === 'message').length;
    kept = [...kept, ...events].slice(-EVENTS_KEPT);
    let room = CHARACTERS_KEPT;
    kept = kept.slice(kept.findLastIndex(({ size }) => (room -= size) < 0) + 1);
    update(total, `${count(received)} received`);
    if (!paused) prepend(events);
  }

  function setPaused(wanted) {
    paused = wanted;
    update(pauseButton, paused ? 'Resume' : 'Pause');
    if (!paused) redraw();
  }

  function clear() {
    [kept, received] = [[], 0];
    redraw();
  }

  function stop() {
    running?.abort();
    running = null;
    update(state, badge('stopped'));
    update(startButton, 'Start tail');
  }

  function start() {
    running = new AbortController();
    tools.hidden = false;
    update(startButton, 'Stop tail');
    setPaused(false);
    const options = { groupToken: group.token(), signal: running.signal };
    follow(group.name, options, (shown) => update(state, shown), showEvents).catch((error) => {
      stop();
      list.replaceChildren(div('empty', notice(error.message)));
    });
  }

  pageSignal.addEventListener('abort', stop);
  return card('Live tail', [tools, list], state, startButton);
}
