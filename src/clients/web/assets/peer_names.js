// Names the peers of a group's access list, which holds only their ids.
import { call } from './api.js';

const GRANTS = ['publish', 'join', 'manage'];
// Reading the ring asks every peer, and a listed peer may never join it.
const ASK_AGAIN_MS = 60e3;

const names = new Map(); // by entry, such as id:ba92…
const askedAt = new Map();

const entriesOf = (grant) => grant.split(', ');

// Never fails, because the ids can be shown instead.
export async function learnPeerNames(access) {
  if (access.created_by) names.set(`id:${access.created_by_id}`, access.created_by);
  const unknown = GRANTS.flatMap((grant) => entriesOf(access[grant]))
    .filter((entry) => entry.startsWith('id:') && !names.has(entry));
  if (unknown.every((entry) => Date.now() - askedAt.get(entry) < ASK_AGAIN_MS)) return;
  for (const entry of unknown) askedAt.set(entry, Date.now());
  const ring = await call('ring', { lasting: true }).catch(() => ({ peers: [], gone: [] }));
  for (const { id, name } of [...ring.peers, ...ring.gone]) names.set(`id:${id}`, name);
}

// Returns the grant as `canopy access` prints it, with the peers whose names are known first.
export function withPeerNames(grant, accepts = () => true) {
  const isNamed = (entry) => names.has(entry) && accepts(names.get(entry));
  const entries = entriesOf(grant);
  return [...entries.filter(isNamed).map((entry) => `peer:${names.get(entry)}`),
    ...entries.filter((entry) => !isNamed(entry))].join(', ');
}
