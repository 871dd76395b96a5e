// The first page: what is wrong, then the cluster's totals and rates, then the checks that passed.
import { call } from './api.js';
import { chartCard } from './chart.js';
import { div, html, update } from './dom.js';
import { byteRate, clock, count, rate, sum } from './format.js';
import { button } from './forms.js';
import { isForClients, needsAttention } from './groups_page.js';
import { findingView, problemsOf, readHealth } from './health.js';
import { DEPTHS } from './queue_page.js';
import { QUEUE_RATES, TOPIC_RATES, rateReader } from './rates.js';
import { trafficChart } from './traffic.js';
import { card, heading, loading, muted, notice, paced, poll, stats } from './widgets.js';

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
    groups.push(...list.groups.filter(isForClients));
    whole &&= list.page_complete ?? list.complete;
    after = list.next;
    if (!after) break;
  }
  return { groups, complete: whole && !after };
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
    const { health, ring, groups, queues, clients, traffic } = seen;
    if (!health) return;
    const problems = problemsOf(health);
    update(attention, problems.length ? card('Needs attention', problems.map(findingView))
      : notice('No problems found.', 'good'));
    const figure = (page, value) => (
      html('a', { href: `#/${page}` }, value === undefined ? '–' : count(value),
        seen.cut.has(page) && '+'));
    // The findings about a log are those of its gateway, which may be another daemon.
    const troubled = groups?.filter(needsAttention).length;
    const throughput = traffic?.bytes_per_s === undefined ? '–'
      : byteRate(traffic.bytes_per_s) + (traffic.complete ? '' : '+');
    const toGroups = (text) => html('a', { href: '#/groups' }, text);
    update(summary, stats(['Peers', figure('ring', ring?.peers.length)],
      ['Created groups', figure('groups', groups?.length)],
      troubled > 0 && ['Groups to look at', figure('groups', troubled), 'warn'],
      ['Published to groups', toGroups(throughput)],
      traffic?.slow.length > 0
        && ['Slow subscribers', toGroups(count(traffic.slow.length)), 'warn'],
      status.gateway && ['Queues', figure('queues', queues?.length)],
      status.gateway && ['Bridges', figure('bridges', seen.bridges?.length)],
      ['Clients of this daemon', figure('clients', clients?.length)]));
  }

  const watch = (intervalMs, read) => poll(signal, intervalMs, () => read().then(draw));
  const errors = watch(2000, async () => {
    seen.health = await readHealth(await call('status'));
    doctor.showPassed(seen.health.findings.filter(({ severity }) => severity === 'ok'));
  });
  watch(paced(5000), async () => { seen.ring = await readList('ring'); });
  watch(5000, async () => { seen.clients = (await readList('clients'))?.clients; });
  watch(paced(10000), async () => {
    seen.groups = (await readList('groups', readAllGroups))?.groups;
  });
  const groupRates = trafficChart(signal, (traffic) => {
    seen.traffic = traffic;
    draw();
  });
  if (status.gateway) {
    watch(5000, async () => { seen.bridges = (await optional('bridges'))?.bridges; });
    watch(2000, async () => {
      const survey = await readList('queues');
      seen.queues = survey?.queues;
      charts.depth.add(Object.fromEntries(
        Object.keys(DEPTHS).map((key) => [key, seen.queues && sum(seen.queues, key)])));
    });
    watch(2000, async () => {
      const rates = await readRates();
      charts.queues.add(rates.ofQueue());
      charts.topics.add(rates.ofTopic());
    });
  }
  return [heading('Overview', `Cluster ${status.cluster}, as ${status.name} sees it`), errors,
    attention, summary,
    status.gateway
      ? div('columns even', [groupRates, ...Object.values(charts)].map((chart) => chart.element))
      : groupRates.element,
    doctor.element];
}
