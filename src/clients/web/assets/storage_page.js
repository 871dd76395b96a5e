// Pools, their partitions, and the places of a queue's shards.
import { call } from './api.js';
import { div, update } from './dom.js';
import { count } from './format.js';
import { badge, card, heading, loading, muted, notice, poll, stats, table } from './widgets.js';

const state = ({ problem }) => (problem ? [badge('unavailable', 'bad'), ' ', muted(problem)]
  : badge('available', 'good'));

const PLACE = [
  ['Pool', (row) => row.pool],
  ['Partition', (row) => String(row.partition)],
  ['Owner', (row) => row.owner || '–'],
  ['Zone', (row) => row.zone || '–'],
  ['State', state],
];

export function placementCard({ region, account, name }, signal) {
  const list = loading('placement');
  const query = new URLSearchParams({ queue: `/queue/${region}/${account}/${name}` });
  const errors = poll(signal, 3000, async () => {
    update(list, table((await call(`placement?${query}`)).shards, PLACE));
  });
  return card('Placement', div('', errors, list));
}

export function storagePage({ signal }) {
  const [summary, poolList, partitionList] = [div(''), loading('pools'), loading('partitions')];
  const errors = poll(signal, 3000, async () => {
    const { pools, partitions, pins, twins } = await call('storage');
    const away = partitions.filter((row) => row.problem).length;
    const owners = new Set(partitions.map((row) => row.owner).filter(Boolean));
    const pinned = (pool) => Object.keys(pins).filter((account) => pins[account] === pool.name);
    update(summary, stats(['Pools', count(pools.length)], ['Partitions', count(partitions.length)],
      ['Owners', count(owners.size)], ['Unavailable', count(away), away && 'bad']),
    twins.length > 0 && notice(`These queues exist twice: ${twins.join(', ')}`, 'warn'));
    update(poolList, table(pools, [
      ['Pool', (pool) => pool.name],
      ['Database', (pool) => muted(pool.url || 'embedded')],
      ['Zone', (pool) => pool.zone || '–'],
      ['Pinned accounts', (pool) => pinned(pool).join(', ') || '–'],
      ['State', (pool) => state(pool.problem ? pool
        : partitions.find((row) => row.pool === pool.name && row.problem) ?? pool)],
      ['Weight', (pool) => count(pool.weight), 'number'],
    ]));
    update(partitionList, table(partitions, [...PLACE,
      ['Queues and topics', (row) => (row.queues === null ? '–' : count(row.queues)), 'number'],
      ['Files', (row) => (row.bytes === null ? '–' : `${count(row.bytes / 1e6)} MB`), 'number'],
    ]));
  });
  return [heading('Storage', 'Where queues are kept, and which gateways own them'), errors, summary,
    card('Pools', poolList), card('Partitions', partitionList)];
}
