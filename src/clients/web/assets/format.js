// Formats values for display.

const MISSING_PEERS_MAX = 10;

export const count = (value) => Math.round(value).toLocaleString('en');
export const compact = (value) => value?.toLocaleString('en', { notation: 'compact' }) ?? '–';
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
export const clock = (time) => new Date(time).toLocaleTimeString('en-GB');
export const date = (time) => new Date(time).toLocaleString('sv');
export const rate = (value) => (value === undefined ? '–' : `${compact(value)}/s`);
export const copies = (value) => `${Number(value.toFixed(2))}×`;
export const latency = (us) => (us === undefined ? '–' : `${(us / 1000).toFixed(1)} ms`);
export const shorten = (text, max) => (text.length > max ? `${text.slice(0, max - 1)}…` : text);
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const compareText = new Intl.Collator('en', { numeric: true }).compare;
export const byName = (a, b) => compareText(a.name, b.name);
export const sum = (items, key) => items.reduce((total, item) => total + (item[key] ?? 0), 0);

// Keeps both ends, because host names often differ only at one of them.
export function shortName(name, max) {
  return name.length > max ? `${name.slice(0, max / 2)}…${name.slice(1 - max / 2)}` : name;
}

export function duration(ms) {
  const units = [[86400e3, 'd'], [3600e3, 'h'], [60e3, 'min']];
  const [size, unit] = units.find(([length]) => ms >= 2 * length) ?? [1000, 's'];
  return `${Math.floor(ms / size)} ${unit}`;
}

// Returns a whole number of the largest unit that divides the value.
function exactly(value, units) {
  const [size, unit] = units.find(([one]) => value % one === 0);
  return value ? `${value / size}${unit}` : '0';
}

// Both have a form that the dialogs accept.
export const exactAge = (ms) => exactly(ms,
  [[86400e3, 'd'], [3600e3, 'h'], [60e3, 'min'], [1000, 's'], [1, 'ms']]);
export const exactSize = (size) => exactly(size,
  [[2 ** 30, 'GiB'], [2 ** 20, 'MiB'], [2 ** 10, 'KiB'], [1, 'B']]);

export const period = (ms) => (ms ? exactAge(ms).replace(/\d+/, '$& ') : '0 s');

export function bytes(size) {
  const power = Math.min(4, Math.floor(Math.log2(size || 1) / 10));
  const value = size / 1024 ** power;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export const byteRate = (value) => `${bytes(Math.round(value))}/s`;

// Lists the peers that did not contribute to an answer of the whole cluster.
export function missingPeers({ missing, reasons = {} }) {
  const why = (name) => (
    Object.hasOwn(reasons, name) ? `${name} (${reasons[name].replaceAll('_', ' ')})` : name);
  const others = missing.length - MISSING_PEERS_MAX;
  return missing.slice(0, MISSING_PEERS_MAX).map(why).join(', ')
    + (others > 0 ? ` and ${count(others)} more` : '');
}

export const makeArn = (service, { region, account }, name) => (
  name.startsWith('arn:') ? name : `arn:aws:${service}:${region}:${account}:${name}`);

export function parseArn(arn) {
  const [, , , region, account, name] = arn.split(':');
  return { region, account, name: name ?? arn };
}
