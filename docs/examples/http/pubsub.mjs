// Subscribes, publishes one message and prints it. Needs Node 18 and no packages.
//   API_TOKEN=... node pubsub.mjs http://127.0.0.1:7480
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';

const group = `${process.argv[2] ?? 'http://127.0.0.1:7480'}/v1/groups/greetings`;
const headers = { Authorization: `Bearer ${process.env.API_TOKEN}` };

async function call(route, options) {
  const response = await fetch(`${group}/${route}`, { headers, ...options });
  if (!response.ok) throw new Error((await response.json()).message);
  return response;
}

// The response starts once the subscription is active.
const events = Readable.fromWeb((await call('events')).body);
await call('messages', { method: 'POST', body: 'hello from Node' });

for await (const line of createInterface({ input: events })) {
  if (!line.startsWith('data:')) continue;
  const event = JSON.parse(line.slice('data:'.length));
  if (event.event === 'message') {
    console.log(event.payload);
    break;
  }
  console.error(event); // a loss, or the end of the subscription
}
events.destroy();
