// The first page: what is wrong, then the cluster's totals and rates, then the checks that passed.
import { call } from './api.js';
import { chartCard } from './chart.js';
import { div, html, update } from './dom.js';
import { LAG_NOTABLE } from './durable_cards.js';
import { clock, count, parseArn, plural, rate, sum } from './format.js';
import { button } from './forms.js';
import { findingView, problemsOf, readHealth } from './health.js';
import { DEPTHS } from './queue_page.js';
import { withDeadLetters } from './queues_page.js';
import { QUEUE_RATES, TOPIC_RATES, rateReader } from './rates.js';
import { card, heading, link, loading, muted, notice, poll, stats } from './widgets.js';

const FINDINGS_PER_KIND_MAX = 5;
const GROUP_PAGES_MAX = 20;

// A page of many sources shows what it can get.
const optional = (path, query) => call(path, { query }).catch(() => null);

// Returns null if a page cannot be read.
async function readAllGroups() {
  const groups = [];
  let [after, whole] = [undefined, true];
  for (let page = 0; page < GROUP_PAGES_MAX; page += 1) {
    const list = await optional('groups', { all: true, ...(after && { after }) });
    if (!list) return null;
    groups.push(...list.groups);
    whole &&= list.page_complete ?? list.complete;
    after = list.next;
    if (!after) break;
  }
  return { groups, complete: whole && !after };
}

// `describe` returns [severity, message], or false for a row that is well.
function findings(check, rows, describe) {
  const found = (rows ?? []).map(describe).filter(Boolean)
    .map(([severity, message]) => ({ check, severity, message }));
  const others = found.splice(FINDINGS_PER_KIND_MAX);
  const more = { check, severity: 'warning', message: `${count(others.length)} more` };
  return others.length ? [...found, more] : found;
}

// Trouble with single objects, which the daemon's assessment leaves out.
function objectFindings({ queues, topics, groups, bridges, cut }) {
  const consumers = groups?.flatMap(({ group, consumers: lags = {} }) => (
    Object.entries(lags).map(([name, lag]) => ({ group, name, ...lag }))));
  return [
    ...findings('topic', topics, ({ arn, dropped }) => dropped > 0 && ['warning',
      [link('topics', arn, parseArn(arn).name),
        ` has dropped ${plural(dropped, 'message')} since this daemon started`]]),
    ...findings('bridge', bridges, ({ group, queue, lost, refused }) => lost + refused > 0 && [
      'warning', [html('a', { href: '#/bridges' }, `${group} to ${queue}`),
        ` has lost or refused ${plural(lost + refused, 'message')}`]]),
    ...findings('group', groups, ({ group, problem }) => problem && ['error',
      [link('groups', group), `: ${problem.replace('_', ' ')}`]]),
    ...findings('consumer', consumers, ({ group, name, behind, expired }) => (
      expired > 0 || behind >= LAG_NOTABLE) && ['warning', [`${name} of `, link('groups', group),
      expired ? ` has missed ${plural(expired, 'message')}` : ` is ${count(behind)} behind`]]),
    ...findings('queue', queues, ({ arn, name, dead }) => dead > 0 && ['warning',
      [link('queues', arn, name), ` holds ${plural(dead, 'dead letter')}`]]),
    ...findings('overview', [['groups', groups], ['queues', queues]], ([kind, rows]) => (
      rows && cut.has(kind) && ['warning',
        `only ${count(rows.length)} of the ${kind} could be checked for this page`])),
  ];
}

function doctorCard() {
  const [list, time] = [loading('checks'), muted('')];
  let hasRun = false;
  const run = async () => {
    update(time, 'Checking…');
    const report = await call('doctor').finally(() => update(time));
    hasRun = true;
    update(time, `As of ${clock(Date.now())}`);
    update(list, report.findings.map(findingView));
  };
  return {
    element: card('Checks', list, time, button('Run doctor', run)),
    showPassed(passed) {
      if (!hasRun) update(list, passed.map(findingView));
    },
  };
}

export function overviewPage({ status, signal }) {
  const [attention, summary] = [html('div', { id: 'attention' }), div('')];
  const doctor = doctorCard();
  const charts = {
    depth: chartCard('depth', 'Queued messages', DEPTHS),
    queues: chartCard('queue-rates', 'Queue rates', QUEUE_RATES, rate),
    topics: chartCard('topic-rates', 'Topic rates', TOPIC_RATES, rate),
  };
  const readRates = rateReader();
  // Each source refreshes on its own, because a broken one can be slow.
  const seen = { cut: new Set() };

  async function readList(name, read = optional) {
    const list = await read(name);
    seen.cut[list?.complete === false ? 'add' : 'delete'](name);
    return list;
  }

  function draw() {
    const { health, ring, groups, queues, clients } = seen;
    if (!health) return;
    const problems = problemsOf({ findings: [...health.findings, ...objectFindings(seen)] });
    update(attention, problems.length ? card('Needs attention', problems.map(findingView))
      : notice('No problems found.', 'good'));
    const figure = (page, value) => (
      html('a', { href: `#/${page}` }, value === undefined ? '–' : count(value),
        seen.cut.has(page) && '+'));
    update(summary, stats(['Peers', figure('ring', ring?.peers.length)],
      ['Created groups', figure('groups', groups?.length)],
      status.gateway && ['Queues', figure('queues', queues?.length)],
      status.gateway && ['Bridges', figure('bridges', seen.bridges?.length)],
      ['Clients of this daemon', figure('clients', clients?.length)]));
  }

  const watch = (intervalMs, read) => poll(signal, intervalMs, () => read().then(draw));
  const errors = watch(2000, async () => {
    seen.health = await readHealth(await call('status'));
    doctor.showPassed(seen.health.findings.filter(({ severity }) => severity === 'ok'));
  });
  watch(5000, async () => { seen.ring = await readList('ring'); });
  watch(5000, async () => { seen.clients = (await readList('clients'))?.clients; });
  watch(10000, async () => { seen.groups = (await readList('groups', readAllGroups))?.groups; });
  if (status.gateway) {
    watch(5000, async () => { seen.bridges = (await optional('bridges'))?.bridges; });
    watch(2000, async () => {
      const survey = await readList('queues');
      seen.queues = survey ? withDeadLetters(survey.queues) : undefined;
      charts.depth.add(Object.fromEntries(
        Object.keys(DEPTHS).map((key) => [key, seen.queues && sum(seen.queues, key)])));
    });
    watch(2000, async () => {
      const rates = await readRates();
      seen.topics = rates.topics;
      charts.queues.add(rates.ofQueue());
      charts.topics.add(rates.ofTopic());
    });
  }
  return [heading('Overview', `Cluster ${status.cluster}, as ${status.name} sees it`), errors,
    attention, summary,
    status.gateway && div('columns thirds', Object.values(charts).map((chart) => chart.element)),
    doctor.element];
}
