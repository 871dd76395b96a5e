// Reads this gateway's running totals for queues and topics, and derives their rates.
import { call } from './api.js';
import { rateMeter } from './chart.js';
import { makeArn } from './format.js';

// The series of a chart: [label, tone] for each total.
export const QUEUE_RATES = {
  sent: ['sent', 'good'], received: ['received', 'info'], deleted: ['deleted', 'plain'],
};
export const TOPIC_RATES = {
  published: ['published', 'good'], delivered: ['delivered', 'info'],
  retried: ['retried', 'warn'], dropped: ['dropped', 'bad'],
};

// Returns a function that resolves to the latest `topics` with their totals, and to functions from
// an ARN to its rates. Without an ARN they sum over all. If the call fails, the rates are unknown.
export function rateReader() {
  const meter = rateMeter();
  return async () => {
    const totals = await call('rates').catch(() => null);
    const withArns = (service, rows = []) => rows.map((row) => (
      { ...row, arn: makeArn(service, row, row.name) }));
    const [queues, topics] = [withArns('sqs', totals?.queues), withArns('sns', totals?.topics)];
    const entries = (rows, series) => rows.flatMap((row) => (
      Object.keys(series).map((key) => [`${key} ${row.arn}`, row[key]])));
    const rateOf = meter([...entries(queues, QUEUE_RATES), ...entries(topics, TOPIC_RATES)]);
    const sumOf = (key, rows) => {
      const known = rows.map(({ arn }) => rateOf(`${key} ${arn}`)).filter(Number.isFinite);
      return known.length ? known.reduce((a, b) => a + b) : undefined;
    };
    const reader = (rows, series) => (arn) => Object.fromEntries(
      Object.keys(series).map((key) => [key, sumOf(key, arn ? [{ arn }] : rows)]));
    return { topics, ofQueue: reader(queues, QUEUE_RATES), ofTopic: reader(topics, TOPIC_RATES) };
  };
}
