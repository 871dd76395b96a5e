// The messages of a queue: a look at the first ones, and receiving and deleting single ones.
import { div, html, update } from './dom.js';
import { clock, date, plural } from './format.js';
import { button, input, openDialog, pair, rowButton } from './forms.js';
import { act } from './queue_actions.js';
import { filterInput } from './table.js';
import { badge, card, empty, messageView, muted, noteChange, onChange } from './widgets.js';

const PEEKED_MAX = 100;
const DELETION_S = 30;

function queuedView({ Attributes: system, MessageAttributes: own = {}, MessageId, Body }, actions) {
  const received = Number(system.ApproximateReceiveCount);
  const details = [muted(date(Number(system.SentTimestamp))), muted(MessageId),
    received > 0 && badge(`received ${plural(received, 'time')}`),
    system.IsVisible === 'false' && badge('in flight', 'info'),
    system.IsDelayed === 'true' && badge('delayed', 'warn'), actions];
  const attributes = Object.entries(own)
    .map(([key, value]) => [key, value.StringValue ?? value.BinaryValue]);
  return messageView(details, attributes, Body);
}

// Fails if the message is no longer in flight with this receipt handle.
const hideFor = (queue, { ReceiptHandle }, VisibilityTimeout) => (
  act(queue, 'ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout }));

function receiveMessages(queue, keep) {
  openDialog({
    title: `Receive from ${queue.name}?`,
    text: 'Workers do not get these messages until you return them or the time is over. This '
      + 'counts as a receive, so it brings them closer to a dead-letter queue.',
    fields: pair(
      input('Messages', 'most', { type: 'number', min: 1, max: 10, value: 10, required: true }),
      input('Hide them for (seconds)', 'seconds',
        { type: 'number', min: 1, value: 60, required: true })),
    verb: 'Receive',
    async action({ most, seconds }) {
      const { Messages = [] } = await act(queue, 'ReceiveMessage', {
        MaxNumberOfMessages: Number(most), VisibilityTimeout: Number(seconds), WaitTimeSeconds: 1,
        AttributeNames: ['All'], MessageAttributeNames: ['All'],
      });
      keep(Messages, seconds);
      return `Received ${plural(Messages.length, 'message')}.`;
    },
  });
}

function deleteMessage(queue, message, release) {
  openDialog({
    title: 'Delete this message?',
    text: `The message ${message.MessageId} is deleted. This cannot be undone.`,
    verb: 'Delete',
    dangerous: true,
    async action() {
      // With an outdated handle, DeleteMessage would succeed without deleting anything.
      await hideFor(queue, message, DELETION_S);
      await act(queue, 'DeleteMessage', { ReceiptHandle: message.ReceiptHandle });
      release(message);
      return 'The message was deleted.';
    },
  });
}

export function messagesCard(queue, signal) {
  const list = html('div', { id: 'peeked', class: 'scroll', tabindex: 0 },
    empty('Look without receiving', `Peek shows up to ${PEEKED_MAX} messages and changes none.`));
  const state = html('span', { id: 'peeked-state', class: 'muted', role: 'status' });
  const filter = filterInput('Filter messages', { oninput: draw });
  const held = new Set(); // the received messages whose visibility timeout is running
  let [peeked, peeks] = [null, 0];

  const release = (message) => held.delete(message);
  const actions = (message) => held.has(message) && [
    rowButton('Return', message.MessageId, async () => {
      await hideFor(queue, message, 0);
      release(message);
      noteChange();
    }),
    rowButton('Delete…', message.MessageId, () => deleteMessage(queue, message, release), 'bad')];

  function draw() {
    if (!peeked) return;
    const heldIds = new Set([...held].map((message) => message.MessageId));
    const all = [...held, ...peeked.filter((message) => !heldIds.has(message.MessageId))];
    const wanted = filter.value.toLowerCase();
    const shown = all.filter((message) => (
      [message.Body, message.MessageId, JSON.stringify(message.MessageAttributes ?? '')]
        .some((text) => text.toLowerCase().includes(wanted))));
    list.replaceChildren(...shown.map((message) => queuedView(message, actions(message))));
    if (!all.length) list.append(empty('No messages'));
    else if (!shown.length) {
      list.append(empty(`No match among the first ${plural(all.length, 'message')}`,
        'The filter searches only the messages that were peeked at or received.'));
    }
  }

  async function peek() {
    const number = ++peeks;
    const options = { MaxNumberOfMessages: PEEKED_MAX, ShowInvisible: true, ShowDelayed: true };
    const { Messages = [] } = await act(queue, 'PeekMessage', options);
    if (number !== peeks) return;
    peeked = Messages;
    update(state, `As of ${clock(Date.now())}`);
    draw();
  }

  function keep(messages, seconds) {
    peeked ??= [];
    for (const message of messages) held.add(message);
    setTimeout(() => messages.filter(release).length && refresh(), seconds * 1000);
  }

  function refresh() {
    if (!peeked || signal.aborted) return;
    draw();
    peek().catch((error) => update(state, error.message));
  }

  onChange(signal, refresh);
  return {
    element: card('Messages', [div('row padded toolbar', filter, state), list],
      button('Peek', peek), button('Receive…', () => receiveMessages(queue, keep))),
    releaseAll: () => held.clear(),
  };
}
