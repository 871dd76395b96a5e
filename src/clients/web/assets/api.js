// Calls the daemon's HTTP API. URLs are relative, so the console works below a proxy's prefix.

const TIMEOUT_MS = 35000;

// The token lasts as long as the browser tab.
export const token = {
  get: () => sessionStorage.getItem('canopy-token'),
  set: (value) => sessionStorage.setItem('canopy-token', value),
};

export async function open(path, { body, groupToken, signal, headers = {} } = {}) {
  const request = new Request(`v1/${path}`, {
    method: body ? 'POST' : 'GET',
    body: body && JSON.stringify(body),
    signal: signal ?? AbortSignal.timeout(TIMEOUT_MS),
    headers: {
      ...headers,
      ...(token.get() && { Authorization: `Bearer ${token.get()}` }),
      ...(groupToken && { 'Canopy-Group-Token': groupToken }),
    },
  });
  const response = await fetch(request).catch(() => {
    throw new Error('The daemon cannot be reached.');
  });
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  const message = problem.message || `The request failed with status ${response.status}.`;
  throw Object.assign(new Error(message[0].toUpperCase() + message.slice(1)),
    { status: response.status, code: problem.error });
}

export const call = async (path, options) => (await open(path, options)).json();

// A browser would resolve "." and ".." in a path. A trailing @ means the default creator.
export const groupPath = (name) => `groups/${encodeURIComponent(name.replace(/^\.\.?$/, '$&@'))}`;

export function gateway(action, { account, region }, body) {
  return call(`gateway/${action}?${new URLSearchParams({ account, region })}`, { body });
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
