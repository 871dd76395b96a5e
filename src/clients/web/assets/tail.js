// The live tail of a group. It subscribes only on request, because that changes the tree.
import { groupPath, open, pause, readEvents } from './api.js';
import { div, html, update } from './dom.js';
import { clock, plural } from './format.js';
import { badge, card, empty, messageView, muted, notice } from './widgets.js';

const EVENTS_SHOWN = 100;
const REDRAW_MS = 100;

function eventView(event) {
  if (event.event === 'ended') return div('message', notice(event.message));
  if (event.event !== 'message') {
    const what = event.count ? `${plural(event.count, 'message')} lost` : 'Messages may be missing';
    return div('message', notice(`${what}: ${event.cause.replace('_', ' ')}`, 'warn'));
  }
  const headers = (event.headers ?? [])
    .map((header) => [header.key ?? header.key_base64, header.value ?? header.value_base64]);
  return messageView([muted(clock(Date.now())), event.position && muted(`#${event.position}`),
    event.payload_base64 && badge('Base64')], headers, event.payload ?? event.payload_base64);
}

// Reconnects until the signal aborts. Throws if the subscription is refused.
async function follow(name, options, showState, showEvents) {
  const headers = {};
  for (; !options.signal.aborted; await pause(1000)) {
    try {
      const response = await open(`${groupPath(name)}/events`, { ...options, headers });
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

export function tailCard(name, groupToken, pageSignal) {
  const list = html('div', { id: 'tail', class: 'scroll', tabindex: 0 },
    empty('Not subscribed', 'Starting the tail makes this daemon a member of the group.'));
  const state = html('span', { id: 'tail-state', role: 'status' });
  const button = html('button', { onclick: () => (running ? stop() : start()) }, 'Start tail');
  let running = null;

  function showEvents(events) {
    if (events.length) list.querySelector('.empty')?.remove();
    for (const { data } of events.slice(-EVENTS_SHOWN)) list.prepend(eventView(JSON.parse(data)));
    while (list.children.length > EVENTS_SHOWN) list.lastChild.remove();
  }

  function stop() {
    running?.abort();
    running = null;
    update(state, badge('stopped'));
    update(button, 'Start tail');
  }

  function start() {
    running = new AbortController();
    update(button, 'Stop tail');
    update(list, empty('No messages yet', 'New messages appear here, the latest first.'));
    const options = { groupToken: groupToken(), signal: running.signal };
    follow(name, options, (shown) => update(state, shown), showEvents).catch((error) => {
      stop();
      update(list, div('padded', notice(error.message)));
    });
  }

  pageSignal.addEventListener('abort', stop);
  return card('Live tail', list, div('row spread', state, button));
}
