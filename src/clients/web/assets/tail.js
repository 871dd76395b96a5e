// The live tail of a group. It subscribes only on request, because that changes the tree.
import { html, update } from './dom.js';
import { eventView, isLoss, matches } from './events.js';
import { count, plural } from './format.js';
import { follow } from './subscription.js';
import { filterInput } from './table.js';
import { badge, card, empty } from './widgets.js';

const EVENTS_SHOWN = 200;
const EVENTS_KEPT = 2000; // for the filter to search
const CHARACTERS_KEPT = 16e6;
const REDRAW_MS = 100;
const WILDCARD = /(^|\.)[*>](\.|@|$)/;

// The label and tone of each state, and the note that marks its beginning among the messages.
const STATES = {
  connecting: ['connecting', 'plain'],
  live: ['live', 'good'],
  silent: ['no answer', 'warn', 'The daemon has stopped answering.'],
  log_unreachable: ['log unreachable', 'warn', 'The tail is out of touch with the group’s log.'],
  no_majority: ['no majority', 'warn', 'The daemon is out of touch with most of its cluster.'],
  reconnecting: ['reconnecting', 'warn', 'The tail is not connected. If that lasts although the '
    + 'daemon is ready, check that your proxy passes WebSockets on.'],
  stopped: ['stopped', 'plain', 'The tail was stopped, and misses what is published meanwhile.'],
  ended: ['ended', 'bad'],
};

// A gap is a hole of unknown size.
const noTotals = () => ({ received: 0, lost: 0, gaps: 0 });

export function tailCard(group, pageSignal) {
  const list = html('div', { id: 'tail', class: 'scroll', tabindex: 0 },
    empty('Not subscribed', 'Starting the tail makes this daemon a member of the group.'));
  const stateBadge = html('span', { id: 'tail-state', role: 'status' });
  const losses = html('span', { id: 'tail-losses', class: 'row', role: 'status' });
  const total = html('span', { id: 'tail-count', class: 'muted' });
  const filter = filterInput('Filter the tail', { oninput: redraw });
  const startButton = html('button',
    { onclick: () => (running ? stop('stopped') : start()) }, 'Start tail');
  const pauseButton = html('button', { onclick: () => setPaused(!paused) }, 'Pause');
  const tools = html('div', { class: 'row padded toolbar', hidden: true }, filter, pauseButton,
    html('button', { onclick: clear }, 'Clear'), total);
  let [running, state, paused, totals] = [null, null, false, noTotals()];
  let [kept, keptCharacters] = [[], 0];
  let undrawn = 0; // how many events have come since the last drawing

  function draw(events) {
    const shown = events.filter((event) => matches(event, filter.value)).slice(-EVENTS_SHOWN);
    if (shown.length) list.querySelector('.empty')?.remove();
    for (const event of shown) list.prepend(eventView(event, group.name));
    while (list.children.length > EVENTS_SHOWN) list.lastChild.remove();
    undrawn = 0;
    update(total, `${count(totals.received)} received`);
    update(losses, totals.lost > 0 && badge(`${count(totals.lost)} lost`, 'bad'),
      totals.gaps > 0 && badge(`${plural(totals.gaps, 'gap')} of unknown size`, 'warn'));
  }

  function redraw() {
    const searched = kept.filter(({ event }) => event === 'message').length;
    list.replaceChildren(searched ? empty(`No match among the last ${plural(searched, 'message')}`)
      : empty('No new messages yet', 'They appear here, the latest first.'));
    draw(kept);
  }

  function add(event, size = 0) {
    kept.push({ ...event, size, seenAt: Date.now() });
    keptCharacters += size;
    while (kept.length > EVENTS_KEPT || (keptCharacters > CHARACTERS_KEPT && kept.length > 1)) {
      keptCharacters -= kept.shift().size;
    }
    undrawn += 1;
    if (undrawn > 1) return;
    setTimeout(() => draw(paused || !undrawn ? [] : kept.slice(-undrawn)), REDRAW_MS);
  }

  function onEvent(event, size) {
    if (event.event === 'message') totals.received += 1;
    else if (!isLoss(event)) return;
    else if (event.count) totals.lost += event.count;
    else totals.gaps += 1;
    add(event, size);
  }

  // Failed attempts to reconnect add no further notes.
  function onState(next, note = STATES[next][2]) {
    if (next === state) return;
    const repeats = running && kept.at(-1)?.event === 'note' && state !== 'live';
    state = next;
    update(stateBadge, badge(STATES[next][0], STATES[next][1]));
    if (note && !repeats) add({ event: 'note', note });
  }

  function setPaused(wanted) {
    paused = wanted;
    update(pauseButton, paused ? 'Resume' : 'Pause');
    if (!paused) redraw();
  }

  function clear() {
    [kept, keptCharacters, totals] = [[], 0, noTotals()];
    redraw();
  }

  function stop(next, note) {
    running.abort();
    running = null;
    onState(next, note);
    update(startButton, 'Start tail');
  }

  function start() {
    running = new AbortController();
    if (totals.received) totals.gaps += 1;
    tools.hidden = false;
    update(startButton, 'Stop tail');
    setPaused(false);
    onState('connecting');
    // Somebody who only looks at a name must not slow its publishers.
    const fields = { group: group.name, group_token: group.token(), name: 'web console',
      pattern: WILDCARD.test(group.name), flow: 'drop' };
    follow(fields, running.signal, { onState, onEvent })
      .catch((error) => stop('ended', `The tail has ended. ${error.message}`));
  }

  pageSignal.addEventListener('abort', () => running?.abort());
  return card('Live tail', [tools, list], losses, stateBadge, startButton);
}
