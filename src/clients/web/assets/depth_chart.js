// Records the depth of queues while the console shows them, and draws it.
import { call } from './api.js';
import { svg } from './dom.js';
import { clock, compact } from './format.js';

const HISTORY_MS = 5 * 60e3;
const SERIES = { delayed: 'warn', in_flight: 'info', visible: 'good' };

let histories = new Map();

// Lists the queues, each with its `history` and the `sources` whose dead letters it takes.
export async function sampleQueues() {
  const survey = await call('queues');
  const time = Date.now();
  for (const queue of survey.queues) {
    const { visible, in_flight, delayed } = queue;
    const recent = (histories.get(queue.arn) ?? []).filter((old) => time - old.time < HISTORY_MS);
    queue.history = [...recent, { time, visible, in_flight, delayed }];
    queue.sources = survey.queues.filter((other) => other.dead_letter_arn === queue.arn);
  }
  histories = new Map(survey.queues.map((queue) => [queue.arn, queue.history]));
  return survey;
}

function seriesView(history, key, max, { left, right, top, bottom }) {
  const span = history.at(-1).time - history[0].time || 1;
  const line = history.map((sample) => [
    left + (sample.time - history[0].time) / span * (right - left),
    bottom - sample[key] / max * (bottom - top)].map((value) => value.toFixed(1))).join('L');
  return svg('g', { class: SERIES[key] },
    svg('path', { class: 'area', d: `M${line}H${right}V${bottom}H${left}Z` }),
    svg('path', { class: 'series', d: `M${line}H${right}` }));
}

export function sparkline(history) {
  const max = Math.max(1, ...history.map((sample) => sample.visible));
  return svg('svg', { class: 'sparkline', width: 140, height: 26, 'aria-hidden': true },
    seriesView(history, 'visible', max, { left: 0, right: 140, top: 2, bottom: 24 }));
}

export function depthChart(history, width) {
  const keys = Object.keys(SERIES);
  const peak = Math.max(4, ...history.flatMap((sample) => keys.map((key) => sample[key])));
  const magnitude = 10 ** Math.floor(Math.log10(peak / 4));
  const step = Math.ceil(peak / 4 / magnitude) * magnitude;
  const box = { left: 56, right: width - 20, top: 20, bottom: 180 };
  const label = (x, y, anchor, text) => (
    svg('text', { class: 'muted', x, y, 'text-anchor': anchor }, text));
  const grid = [0, 1, 2, 3, 4].map((i) => {
    const y = box.bottom - i * (box.bottom - box.top) / 4;
    return [svg('path', { class: 'grid', d: `M${box.left} ${y}H${box.right}` }),
      label(box.left - 10, y, 'end', compact(i * step))];
  });
  return svg('svg', { width, height: 216, role: 'img', 'aria-label': 'Queue depth over time' },
    grid, keys.map((key) => seriesView(history, key, 4 * step, box)),
    label(box.left, 198, 'start', clock(history[0].time)),
    label(box.right, 198, 'end', clock(history.at(-1).time)));
}
