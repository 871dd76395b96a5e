// Shows and searches the events of a group's stream.
import { div, html } from './dom.js';
import { clock, count, date, plural } from './format.js';
import { badge, messageView, muted, notice } from './widgets.js';

function headersOf(event) {
  return (event.headers ?? [])
    .map((header) => [header.key ?? header.key_base64, header.value ?? header.value_base64]);
}

export const isLoss = ({ event }) => event === 'lost' || event === 'gap';

// Searches the payload, the headers and the name, ignoring case. Losses and notes always match.
export function matches(event, text) {
  const wanted = text.toLowerCase();
  return event.event !== 'message' || !wanted
    || [event.payload ?? event.payload_base64, event.group,
      ...headersOf(event).map((header) => header.join(': '))]
      .some((part) => part.toLowerCase().includes(wanted));
}

// Shows a message, a loss, or a `note` of the tail.
export function eventView(event, groupName) {
  if (event.note) return div('message', notice(`${clock(event.seenAt)} ${event.note}`, 'warn'));
  if (isLoss(event)) {
    const what = event.count ? `${plural(event.count, 'message')} lost` : 'Messages may be missing';
    return div('message', notice(`${what}: ${event.cause?.replace('_', ' ')}`, 'warn'));
  }
  return messageView([event.position && html('strong', {}, `#${count(event.position)}`),
    event.stored_at_ms ? muted(date(event.stored_at_ms))
      : event.seenAt && muted(clock(event.seenAt)),
    event.group !== groupName && badge(event.group), event.payload_base64 && badge('Base64')]
    .filter(Boolean), headersOf(event), event.payload ?? event.payload_base64);
}
