// Pools, their partitions, and the places of a queue's shards.
import { call } from './api.js';
import { div, update } from './dom.js';
import { bytes, count } from './format.js';
import { dataTable, numberColumn, optionalColumn, textColumn } from './table.js';
import { badge, card, heading, muted, notice, poll, stats } from './widgets.js';

const trouble = (row) => Boolean(row.problem);

// `cause` is left out where the row's pool already shows it.
const STATE = textColumn('State', (row) => row.problem, ({ problem, cause = problem }) => (
  problem ? [badge('unavailable', 'bad'), ' ', muted(cause)] : badge('available', 'good')));

const PLACE = [
  textColumn('Pool', (row) => `${row.pool} ${row.partition}`, (row) => row.pool),
  textColumn('Partition', (row) => String(row.partition)),
  optionalColumn('Owner', (row) => row.owner),
  optionalColumn('Zone', (row) => row.zone),
  STATE,
];

export function placementCard({ region, account, name }, signal) {
  const table = dataTable({ id: 'placement', columns: PLACE, trouble });
  const query = { queue: `/queue/${region}/${account}/${name}` };
  const errors = poll(signal, 3000, async () => {
    let shards = [];
    try {
      ({ shards } = await call('placement', { query }));
    } finally {
      table.show(shards); // an old row would call the partition available
    }
  });
  return card('Placement', div('', errors, table.element));
}

export function storagePage({ signal }) {
  const summary = div('stack');
  const poolTable = dataTable({
    id: 'pools', trouble,
    columns: [textColumn('Pool', (pool) => pool.name),
      textColumn('Database', (pool) => pool.url, (pool) => muted(pool.url || 'embedded')),
      optionalColumn('Zone', (pool) => pool.zone),
      optionalColumn('Pinned accounts', (pool) => pool.pinned.join(', ')), STATE,
      numberColumn('Weight', (pool) => pool.weight)],
  });
  const partitionTable = dataTable({
    id: 'partitions', trouble,
    columns: [...PLACE, numberColumn('Queues and topics', (row) => row.queues),
      numberColumn('Files', (row) => row.bytes, bytes)],
  });
  const errors = poll(signal, 3000, async () => {
    const { pools, partitions: listed, pins, twins } = await call('storage');
    const failing = new Set(pools.filter(trouble).map((pool) => pool.name));
    const partitions = listed.map((row) => (
      failing.has(row.pool) ? { ...row, problem: 'pool', cause: 'with its pool' } : row));
    const away = partitions.filter(trouble);
    const owners = new Set(partitions.map((row) => row.owner).filter(Boolean));
    update(summary,
      twins.length > 0 && notice(`These queues exist twice: ${twins.join(', ')}`, 'warn'),
      stats(['Unavailable partitions', count(away.length), away.length && 'bad'],
        ['Partitions', count(partitions.length)], ['Pools', count(pools.length)],
        ['Owners', count(owners.size)]));
    poolTable.show(pools.map((pool) => ({
      ...pool,
      problem: pool.problem || (away.find((row) => row.pool === pool.name)?.problem ?? ''),
      pinned: Object.keys(pins).filter((account) => pins[account] === pool.name),
    })));
    partitionTable.show(partitions);
  });
  return [heading('Storage', 'Where queues are kept, and which gateways own them'), errors, summary,
    card('Pools', poolTable.element), card('Partitions', partitionTable.element)];
}
