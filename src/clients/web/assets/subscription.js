// A lasting subscription, which resumes after a lost connection.
//
// It uses a WebSocket. An event stream would occupy one of the six connections that all tabs of a
// browser share, and could not ask a silent daemon whether it is still there.
import { openSocket, pause, problemText } from './api.js';

// After so many seconds without a frame, the daemon is asked for one, and then counts as silent.
const PROBE_AFTER_S = 2;
const SILENT_AFTER_S = 6;
const RECONNECT_MS = 1000;
// The errors for which the HTTP API has a status of 503 or 504.
const TEMPORARY_ERRORS = new Set(['no_storage', 'not_active', 'shutting_down', 'overloaded',
  'lost_root', 'timed_out', 'unavailable']);
// The state that each event begins.
const STATE_AFTER = {
  ok: 'live', caught_up: 'live', daemon_unreachable: 'silent',
  log_unreachable: 'log_unreachable', no_majority: 'no_majority',
};

// Resolves when another connection should follow. It moves `command.after` along. A connection to a
// silent daemon stays open, because the daemon can then count what it has missed.
function followConnection(command, signal, { onState, onEvent }) {
  const { promise, resolve, reject } = Promise.withResolvers();
  const socket = openSocket();
  let [state, quietSeconds] = ['connecting', 0];
  const watchdog = setInterval(() => {
    quietSeconds += 1;
    if (quietSeconds === SILENT_AFTER_S) onState('silent');
    if (quietSeconds === PROBE_AFTER_S && socket.readyState === WebSocket.OPEN) {
      socket.send(JSON.stringify({ op: 'status', ref: 'probe' }));
    }
  }, 1000);

  function receive(event, size) {
    command.after = event.after ?? command.after;
    if (event.event === 'error' || event.event === 'ended') {
      if (TEMPORARY_ERRORS.has(event.error)) resolve();
      else reject(new Error(problemText(event.message)));
    } else if (STATE_AFTER[event.event]) {
      state = STATE_AFTER[event.event];
    } else {
      onEvent(event, size);
    }
  }

  socket.onopen = () => {
    quietSeconds = 0;
    socket.send(JSON.stringify({ op: 'subscribe', ref: 'subscribe', ...command }));
  };
  socket.onmessage = ({ data }) => {
    const event = JSON.parse(data);
    quietSeconds = 0;
    if (event.ref !== 'probe') receive(event, data.length);
    onState(state);
  };
  socket.onclose = resolve;
  signal.addEventListener('abort', resolve);
  return promise.finally(() => {
    signal.removeEventListener('abort', resolve);
    clearInterval(watchdog);
    socket.close();
  });
}

// `fields` are those of the WebSocket command. `listener.onState` gets connecting, reconnecting or
// a state of STATE_AFTER, also repeatedly. Ends when the signal aborts, and throws if the
// subscription is refused or ended.
export async function follow(fields, signal, listener) {
  const command = { ...fields };
  for (; !signal.aborted; await pause(RECONNECT_MS)) {
    await followConnection(command, signal, listener);
    if (!signal.aborted) listener.onState('reconnecting');
  }
}
