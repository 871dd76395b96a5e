// The file transfers of the commands that use this daemon.
import { call } from './api.js';
import { rateMeter } from './chart.js';
import { bytes } from './format.js';
import { dataTable, filterInput, numberColumn, optionalColumn, textColumn } from './table.js';
import { badge, card, empty, heading, link, poll } from './widgets.js';

const TONES = { complete: 'good', failed: 'bad' };

const keyOf = (row) => row.id + row.instance;
const isActive = (row) => !TONES[row.state];
const percent = (row) => (
  row.state === 'complete' ? 100 : Math.floor((100 * row.done_bytes) / (row.bytes || 1)));
const direction = (row) => (
  row.role === 'send' ? `to ${row.receivers_complete} of ${row.receivers}` : `from ${row.sender}`);

const COLUMNS = [
  textColumn('Name', (row) => row.label),
  textColumn('Group', (row) => row.group, (row) => link('groups', row.group)),
  textColumn('Hosts', direction),
  textColumn('State', (row) => row.state, (row) => badge(row.state, TONES[row.state])),
  numberColumn('Verified', percent, (value) => `${value} %`),
  numberColumn('Files', (row) => row.files),
  numberColumn('Size', (row) => row.bytes, bytes),
  numberColumn('Moved', (row) => row.moved_bytes, bytes),
  numberColumn('Rate', (row) => row.rate, (value) => `${bytes(Math.round(value))}/s`),
  optionalColumn('Problem', (row) => row.problem),
];

export function filesPage({ status, signal }) {
  const [filter, meter] = [filterInput('Filter transfers'), rateMeter()];
  const table = dataTable({
    id: 'transfers', columns: COLUMNS, filter, trouble: isActive, key: keyOf,
    nothing: () => empty('No transfers here', 'Start one with canopy file send GROUP PATH.'),
  });
  const errors = poll(signal, 1000, async () => {
    const { transfers } = await call('transfers');
    const rateOf = meter(transfers.map((row) => [keyOf(row), row.moved_bytes]));
    table.show(transfers.map((row) => (
      { ...row, rate: isActive(row) ? rateOf(keyOf(row)) : undefined })));
  });
  return [heading('Files', `Sent and received through ${status.name}`), errors,
    card('Transfers', table.element, filter)];
}
