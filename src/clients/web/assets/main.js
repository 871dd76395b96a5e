// Signs the user in, shows the daemon's state, and opens the page that the URL names.
import { abortReads, call, pause, token } from './api.js';
import { bridgesPage } from './bridges_page.js';
import { clientsPage } from './clients_page.js';
import { div, html, update } from './dom.js';
import { filesPage } from './files_page.js';
import { form, input, submit, toasts } from './forms.js';
import { groupPage } from './group_page.js';
import { groupsPage } from './groups_page.js';
import { healthBadge, healthBanner, readHealth } from './health.js';
import { overviewPage } from './overview_page.js';
import { queuePage } from './queue_page.js';
import { queuesPage } from './queues_page.js';
import { ringPage } from './ring_page.js';
import { storagePage } from './storage_page.js';
import { topicPage } from './topic_page.js';
import { topicsPage } from './topics_page.js';
import { badge, card, empty, heading, isAdmin, muted, noteLinks, notice } from './widgets.js';

// `changes` says what the section's controls do. They are shown only with the admin right.
const SECTIONS = new Map([
  ['overview', { list: overviewPage }],
  ['ring', { list: ringPage, changes: 'forget failed peers' }],
  ['groups', { list: groupsPage, item: groupPage, changes: 'manage groups and consumers' }],
  ['queues', { list: queuesPage, item: queuePage, needsGateway: true, changes: 'manage queues' }],
  ['topics', { list: topicsPage, item: topicPage, needsGateway: true, changes: 'manage topics' }],
  ['bridges', { list: bridgesPage, needsGateway: true, changes: 'add or remove bridges' }],
  ['files', { list: filesPage }],
  ['clients', { list: clientsPage }],
  ['storage', { list: storagePage, needsGateway: true }],
]);

const main = document.querySelector('main');
const problems = html('div', { id: 'problems' });
let status = null;
let page = new AbortController();

function show(render) {
  page.abort();
  abortReads();
  page = new AbortController();
  main.replaceChildren(problems, ...render(page.signal).filter(Boolean), toasts);
}

function gatewayAdvice(section) {
  const others = div('');
  call('peers').then(({ peers }) => peers.filter((peer) => peer.gateway), () => [])
    .then((gateways) => update(others, gateways.length > 0
      && `These peers do: ${gateways.map((peer) => peer.name).join(', ')}.`));
  return [heading('No gateway'), div('card', empty(`This daemon serves no ${section}`,
    ['Open the console of a daemon that runs with --gateway.', others]))];
}

function rightsNotice(changes) {
  const limit = status.rights.includes('publish') ? 'You may look and publish' : 'Read-only';
  return html('div', { id: 'rights' },
    notice(`${limit}. To ${changes}, sign in with a token that has the admin right.`, 'info'));
}

function renderPage(section, encodedName, signal) {
  const pages = SECTIONS.get(section);
  const render = encodedName ? pages?.item : pages?.list;
  if (!render) return [div('card', empty('Page not found', 'Choose a page from the menu.'))];
  if (pages.needsGateway && !status.gateway) return gatewayAdvice(section);
  // Unlike decodeURIComponent, this tolerates a stray percent sign.
  const name = new URLSearchParams(`name=${encodedName}`).get('name');
  const [title, ...content] = render({ name, status, signal });
  return [title, pages.changes && !isAdmin(status) && rightsNotice(pages.changes), ...content];
}

function navigate() {
  if (!status) return;
  const [, section = 'overview', name = ''] = location.hash.match(/^#\/([^/]+)\/?(.*)/) ?? [];
  for (const item of document.querySelectorAll('nav a')) {
    item.ariaCurrent = item.hash === `#/${section}` ? 'page' : null;
  }
  main.dataset.page = section;
  show((signal) => renderPage(section, name, signal));
}

function signOut() {
  token.set('');
  location.reload();
}

function showDaemon(state, trouble) {
  update(problems, trouble);
  update(document.querySelector('#daemon'), status && [
    html('span', {}, status.name), muted(`v${status.version}`),
    html('a', { href: '#/overview' }, state),
    token.get() && html('button', { class: 'small', onclick: signOut }, 'Sign out')]);
}

// Resolves once the user has entered a valid token.
function signIn() {
  return new Promise((resolve) => {
    const check = async (values) => {
      token.set(values.token.trim().replace(/[^!-~]+/g, encodeURI));
      resolve(await call('status'));
    };
    show(() => [div('narrow', card('Sign in', div('padded', form(check,
      muted('Enter a token from this daemon’s --http-token-file. It needs the inspect right, '
        + 'without a pattern.'),
      input('Token', 'token', { type: 'password', required: true }), submit('Sign in')))))]);
    main.querySelector('input').focus();
  });
}

async function watchDaemon() {
  for (;;) {
    try {
      const first = !status;
      status = await call('status', { lasting: true });
      noteLinks(status.links);
      if (first) navigate();
      const health = await readHealth(status);
      showDaemon(healthBadge(health), healthBanner(health));
    } catch (error) {
      if (error.code === 'unauthorized' || error.code === 'forbidden') {
        status = null;
        showDaemon();
        await signIn();
        continue;
      }
      showDaemon(badge('unreachable', 'bad'),
        notice(`${error.message} The page may be out of date. Retrying…`));
    }
    await pause(2000);
  }
}

addEventListener('hashchange', () => {
  navigate();
  scrollTo(0, 0);
  main.focus({ preventScroll: true });
});
watchDaemon();
