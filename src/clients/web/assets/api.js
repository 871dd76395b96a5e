// Calls the daemon's HTTP API. URLs are relative, so the console works below a proxy's prefix.
import { sentence } from './format.js';

const TIMEOUT_MS = 35000;
const READING_ACTION = /^gateway\/(SNS\.)?(Get|List)/;
const BASE64URL = { '+': '-', '/': '_', '=': '' };
const TOKEN_ADVICE = 'give a listed token in the Canopy-Group-Token header or as group_token';

// The token lasts as long as the browser tab.
export const token = {
  get: () => sessionStorage.getItem('canopy-token'),
  set: (value) => sessionStorage.setItem('canopy-token', value),
};

// Leaves out the parameters that are empty.
function withQuery(path, query) {
  const given = Object.entries(query).filter(([, value]) => value || value === 0);
  return given.length ? `${path}?${new URLSearchParams(given)}` : path;
}

export const problemText = (message) => (
  sentence(message.replace(TOKEN_ADVICE, 'enter a group token that it lists')));

export async function open(path, options = {}) {
  const { query = {}, body, groupToken, signal } = options;
  const request = new Request(`v1/${withQuery(path, query)}`, {
    method: options.method ?? (body ? 'POST' : 'GET'),
    body: body && JSON.stringify(body),
    signal,
    headers: {
      ...(token.get() && { Authorization: `Bearer ${token.get()}` }),
      ...(groupToken && { 'Canopy-Group-Token': groupToken }),
    },
  });
  const response = await fetch(request).catch((error) => {
    const known = { TimeoutError: 'The daemon did not answer in time.', AbortError: 'Cancelled.' };
    throw new Error(known[error.name] ?? 'The daemon cannot be reached.');
  });
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  const message = problem.message || `The request failed with status ${response.status}.`;
  throw Object.assign(new Error(problemText(message)),
    { status: response.status, code: problem.error });
}

// The token goes as a subprotocol, which unlike a URL does not end up in a proxy's log.
export function openSocket() {
  const url = new URL('v1/ws', location.href);
  url.protocol = url.protocol.replace('http', 'ws');
  const bearer = btoa(token.get() ?? '').replace(/[+/=]/g, (sign) => BASE64URL[sign]);
  return new WebSocket(url, ['canopy', `bearer.${bearer}`]);
}

const reads = new Set();

// A browser opens only six connections to a server. While storage is away, the unanswered reads of
// a page that the user has left would occupy them.
export const abortReads = () => reads.forEach((read) => read.abort());

// Changes, and calls that are `lasting`, are not ended by abortReads().
export async function call(path, options = {}) {
  const request = new AbortController();
  const timer = setTimeout(() => request.abort(new DOMException('', 'TimeoutError')), TIMEOUT_MS);
  const isRead = options.body ? READING_ACTION.test(path) : !options.method;
  if (isRead && !options.lasting) reads.add(request);
  try {
    return await (await open(path, { ...options, signal: request.signal })).json();
  } finally {
    clearTimeout(timer);
    reads.delete(request);
  }
}

// A browser would resolve "." and ".." in a path. A trailing @ means the default creator.
export const groupPath = (name) => `groups/${encodeURIComponent(name.replace(/^\.\.?$/, '$&@'))}`;

export function changeGroup(name, verb, query, groupToken) {
  return call(`${groupPath(name)}/${verb}`, { method: 'POST', query, groupToken });
}

export function gateway(action, { account, region }, body, groupToken) {
  return call(`gateway/${action}`, { query: { account, region }, body, groupToken });
}

// The daemon cuts long lists short. Then it is also asked for the names that start with `prefix`.
export async function searchList(path, query, prefix, identify) {
  const list = await call(path, { query });
  if (list.complete || !prefix) return list;
  const more = await call(path, { query: { ...query, prefix } });
  const items = new Map([...list[path], ...more[path]].map((item) => [identify(item), item]));
  return { ...list, [path]: [...items.values()] };
}

// Yields the server-sent events of a response, as lists of { id, data }.
export async function* readEvents(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const blocks = (rest + chunk.value).split('\n\n');
    rest = blocks.pop();
    yield blocks.map((block) => ({
      id: block.match(/(?:^|\n)id: ([^\n]*)/)?.[1],
      data: block.match(/(?:^|\n)data: ([^\n]*)/)?.[1],
    }));
  }
}

export const pause = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
