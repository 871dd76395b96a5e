// Formats values for display.

export const count = (value) => Math.round(value).toLocaleString('en');
export const compact = (value) => value.toLocaleString('en', { notation: 'compact' });
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
export const clock = (time) => new Date(time).toLocaleTimeString('en-GB');
export const rate = (value) => (value === undefined ? '–' : `${compact(value)}/s`);
export const copies = (value) => `${Number(value.toFixed(2))}×`;
export const latency = (us) => (us === undefined ? '–' : `${(us / 1000).toFixed(1)} ms`);
export const shorten = (text, max) => (text.length > max ? `${text.slice(0, max - 1)}…` : text);
export const byName = (a, b) => a.name.localeCompare(b.name, 'en', { numeric: true });

// Keeps both ends, because host names often differ only at one of them.
export function shortName(name, max) {
  return name.length > max ? `${name.slice(0, max / 2)}…${name.slice(1 - max / 2)}` : name;
}

export function duration(ms) {
  const units = [[86400e3, 'd'], [3600e3, 'h'], [60e3, 'min']];
  const [size, unit] = units.find(([length]) => ms >= 2 * length) ?? [1000, 's'];
  return `${Math.floor(ms / size)} ${unit}`;
}

export function parseArn(arn) {
  const [, , , region, account, name] = arn.split(':');
  return { region, account, name: name ?? arn };
}
