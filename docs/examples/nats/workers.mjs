import { connect } from '@nats-io/transport-node';

const nats = await connect({ servers: process.argv[2] });
nats.subscribe('upper', {
  queue: 'workers',
  callback: (error, request) => request.respond(request.string().toUpperCase()),
});
const reply = await nats.request('upper', 'hello', { timeout: 5000 });
console.log(reply.string());
await nats.drain();
