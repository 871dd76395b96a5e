// Turns running totals into rates, and draws values over the time that a page has been open.
import { div, html, svg, update } from './dom.js';
import { clock, compact } from './format.js';
import { card, loading } from './widgets.js';

const HISTORY_MS = 5 * 60e3;
const SPAN_MIN_MS = 30e3;
const RATE_SAMPLES = 3;

// Returns a function that takes the latest [key, total] pairs, and returns a function from a key to
// its rate. A total that is new, or has gone back as after a restart, has no rate yet.
export function rateMeter() {
  let samples = [];
  return (entries) => {
    const [time, totals] = [performance.now(), new Map(entries)];
    const earlier = samples.slice(-RATE_SAMPLES);
    samples = [...earlier, { time, totals }];
    return (key) => {
      const base = earlier.find((sample) => sample.totals.get(key) <= totals.get(key));
      return base && (totals.get(key) - base.totals.get(key)) * 1000 / (time - base.time);
    };
  };
}

function seriesView(history, key, tone, x, y) {
  const known = history.filter((sample) => sample[key] !== undefined);
  if (!known.length) return svg('g');
  const line = known.map((sample) => [x(sample.time), y(sample[key])].map((at) => at.toFixed(1)));
  return svg('g', { class: tone },
    svg('path', { class: 'area', d: `M${line.join('L')}V${y(0)}H${line[0][0]}Z` }),
    svg('path', { class: 'series', d: `M${line.join('L')}h0` }));
}

function chartView(title, history, series, width) {
  const keys = Object.keys(series);
  const peak = Math.max(4, ...history.flatMap((sample) => keys.map((key) => sample[key] ?? 0)));
  const magnitude = 10 ** Math.floor(Math.log10(peak / 4));
  const step = Math.ceil(peak / 4 / magnitude) * magnitude;
  const end = history.at(-1).time;
  const start = Math.min(history[0].time, end - SPAN_MIN_MS);
  const [left, right] = [52, Math.max(100, width - 18)];
  const x = (time) => left + (time - start) / (end - start) * (right - left);
  const y = (value) => 148 - value / step * 32;
  const label = (atX, atY, anchor, text) => (
    svg('text', { class: 'muted', x: atX, y: atY, 'text-anchor': anchor }, text));
  return svg('svg', { width: '100%', height: 180, role: 'img', 'aria-label': `${title} over time` },
    [0, 1, 2, 3, 4].map((i) => [
      svg('path', { class: 'grid', d: `M${left} ${y(i * step)}H${right}` }),
      label(left - 10, y(i * step), 'end', compact(i * step))]),
    keys.reverse().map((key) => seriesView(history, key, series[key][1], x, y)),
    label(left, 165, 'start', clock(start)), label(right, 165, 'end', clock(end)));
}

// `series` maps each key of a sample to [label, tone]. The legend has the latest values.
export function chartCard(id, title, series, format = compact) {
  const [drawing, key] = [loading(id), div('legend')];
  let history = [];
  const draw = () => history.length
    && update(drawing, chartView(title, history, series, drawing.clientWidth));
  new ResizeObserver(() => requestAnimationFrame(draw)).observe(drawing);
  return {
    element: card(title, drawing, key),
    add(sample) {
      const time = Date.now();
      history = [...history.filter((old) => time - old.time < HISTORY_MS), { ...sample, time }];
      draw();
      update(key, Object.entries(series).map(([name, [label, tone]]) => (
        html('span', { class: tone }, `${label} `, html('strong', {}, format(sample[name]))))));
    },
  };
}
