// The clients of failover_test.py. Each is given one daemon, and must learn of the others.
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';

import { connect } from '@nats-io/transport-node';

const [role, ...urls] = process.argv.slice(2);
const open = (servers) => connect({ servers, reconnectTimeWait: 100, maxReconnectAttempts: -1 });
const ATTEMPTS_MAX = 20;

async function listen() {
  const nats = await open(urls[0]);
  for (const [kind, filter, queue] of [['plain', 'news.eu'], ['wildcard', 'news.*'],
    ['queue', 'news.eu', 'q']]) {
    nats.subscribe(filter, { queue, callback: (_, news) => console.log(kind, news.string()) });
  }
  await nats.flush();
  console.log('ready');
  for await (const status of nats.status()) {
    if (status.type === 'reconnect') await nats.flush().then(() => console.log('reconnected'));
  }
}

async function request() {
  const workers = await Promise.all(urls.slice(1).map(open));
  for (const worker of workers) {
    worker.subscribe('echo', { queue: 'q', callback: (_, job) => job.respond(job.data) });
    await worker.flush();
  }
  const nats = await open(urls[0]);
  let running = true;
  let sent = 0;
  let retries = 0;
  process.stdin.on('end', () => { running = false; }).resume();
  console.log('ready');
  const ask = async (text) => {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1, retries += 1) {
      const reply = await nats.request('echo', text, { timeout: 1000 }).catch(() => pause(100));
      if (reply) return reply.string();
    }
    throw new Error(`request ${text} got no reply`);
  };
  await Promise.all(Array.from({ length: 8 }, async () => {
    for (; running; await pause(2)) {
      const text = `${sent += 1}`;
      assert.equal(await ask(text), text);
      if (Number(text) % 200 === 0) console.log('progress');
    }
  }));
  console.log(`${sent} requests were all answered, with ${retries} retries`);
  await Promise.all([nats, ...workers].map((each) => each.close()));
}

await { listen, request }[role]();
