// Behaviour tests with the Node client. The arguments are the URLs for three connections.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { connect, createInbox, headers } from '@nats-io/transport-node';

const timeout = 20000;
const urls = process.argv.slice(2);
const open = (number, options) => connect({ servers: urls[number], ...options });
const [a, b, c] = await Promise.all([0, 1, 2].map((number) => open(number)));
after(() => Promise.all([a, b, c].map((each) => each.close())));

const range = (size) => Array.from({ length: size }, (_, index) => index);

async function collect(subscription) {
  const messages = [];
  for await (const message of subscription) messages.push(message);
  return messages;
}

function respond(connection, filter, reply, queue) {
  connection.subscribe(filter, {
    queue, callback: (_, message) => message.respond(reply(message), { headers: message.headers }),
  });
  return connection.flush();
}

test('a wildcard keeps the order across subjects', { timeout }, async () => {
  const received = collect(b.subscribe('*.order.>', { max: 5000 }));
  await b.flush();
  for (const n of range(5000)) a.publish(`eu.order.${n % 50}`, `${n}`);
  assert.deepEqual((await received).map((message) => Number(message.string())), range(5000));
});

test('the largest payload arrives', { timeout }, async () => {
  const payload = new Uint8Array(a.info.max_payload).map((_, index) => index);
  await respond(c, 'large', (message) => message.data);
  assert.deepEqual(new Uint8Array((await a.request('large', payload, { timeout })).data), payload);
});

test('requests carry headers and a status', { timeout }, async () => {
  await respond(b, 'upper.*', (message) => message.string().toUpperCase(), 'workers');
  const sent = headers(404, 'Not Found');
  sent.append('Trace', 'one');
  sent.append('Trace', 'two');
  const reply = await c.request('upper.x', 'hi', { headers: sent, timeout });
  assert.deepEqual([reply.string(), reply.headers.values('Trace'), reply.headers.code],
    ['HI', ['one', 'two'], 404]);
});

test('concurrent requests get their own replies', { timeout }, async () => {
  await Promise.all([b, c].map((each) => respond(each, 'same', (message) => message.data, 'q')));
  for (const noMux of [false, true]) {
    const replies = await Promise.all(range(500).map((n) => a.request('same', `${n}`, {
      timeout, noMux,
    })));
    assert.deepEqual(replies.map((reply) => Number(reply.string())), range(500));
  }
});

test('a request reaches every plain subscriber', { timeout }, async () => {
  await Promise.all([a, b, c].map((each, n) => respond(each, 'survey', () => `${n}`)));
  const replies = await collect(await a.requestMany('survey', '', {
    strategy: 'count', maxMessages: 3, maxWait: timeout,
  }));
  assert.deepEqual(replies.map((reply) => reply.string()).sort(), ['0', '1', '2']);
});

test('another service may answer a request', { timeout }, async () => {
  b.subscribe('front', { callback: (_, { reply }) => b.publish('back', '', { reply }) });
  await Promise.all([b.flush(), respond(c, 'back', () => 'done')]);
  const custom = await open(0, { inboxPrefix: 'replies' });
  assert.equal((await custom.request('front', '', { timeout })).string(), 'done');
  await custom.close();
});

test('a request without a subscriber fails at once', { timeout }, async () => {
  for (const subject of ['nobody', createInbox(), '$JS.API.INFO']) {
    await assert.rejects(a.request(subject, '', { timeout }), (error) => error.isNoResponders());
  }
});

test('each queue group and each plain subscriber gets a copy', { timeout }, async () => {
  const received = [['one', a], ['two', b], [undefined, c]].map(
    ([queue, each]) => collect(each.subscribe('both', { queue, max: 100 })));
  await Promise.all([a, b, c].map((each) => each.flush()));
  for (const n of range(100)) b.publish('both', `${n}`);
  for (const messages of await Promise.all(received)) {
    assert.deepEqual(messages.map((message) => Number(message.string())), range(100));
  }
});

test('draining workers loses no message', { timeout: 3 * timeout }, async () => {
  const seen = [];
  const hire = async (number) => {
    const worker = await open(number % 3);
    worker.subscribe('work', { queue: 'q', callback: (_, job) => seen.push(Number(job.string())) });
    await worker.flush();
    return worker;
  };
  let sent = 0;
  let sending = true;
  const last = await hire(1);
  const sender = (async () => {
    for (; sending; await a.flush()) range(200).forEach(() => a.publish('work', `${sent++}`));
  })();
  for (const number of range(30)) await (await hire(number)).drain();
  sending = false;
  await sender;
  await last.drain();
  assert.equal(seen.length, sent);
  assert.equal(new Set(seen).size, sent);
});

test('a verbose client without echo works', { timeout }, async () => {
  const quiet = await open(2, { noEcho: true, verbose: true, pedantic: true });
  const received = collect(quiet.subscribe('echo', { max: 1 }));
  quiet.publish('echo', 'own');
  await quiet.flush();
  a.publish('echo', 'other');
  assert.deepEqual((await received).map((message) => message.string()), ['other']);
  await quiet.close();
});
