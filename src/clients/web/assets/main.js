// Signs the user in, shows the daemon's state, and opens the page that the URL names.
import { call, pause, token } from './api.js';
import { clientsPage } from './clients_page.js';
import { div, html, update } from './dom.js';
import { groupPage } from './group_page.js';
import { groupsPage } from './groups_page.js';
import { queuePage } from './queue_page.js';
import { queuesPage } from './queues_page.js';
import { ringPage } from './ring_page.js';
import { storagePage } from './storage_page.js';
import { topicPage, topicsPage } from './topic_pages.js';
import { badge, card, empty, field, form, muted, notice, submit } from './widgets.js';

const SECTIONS = new Map([
  ['ring', { list: ringPage }],
  ['groups', { list: groupsPage, item: groupPage }],
  ['clients', { list: clientsPage }],
  ['queues', { list: queuesPage, item: queuePage, needsGateway: true }],
  ['topics', { list: topicsPage, item: topicPage, needsGateway: true }],
  ['storage', { list: storagePage, needsGateway: true }],
]);

const main = document.querySelector('main');
const problem = div('');
let status = null;
let page = new AbortController();

function show(render) {
  page.abort();
  page = new AbortController();
  main.replaceChildren(problem, ...render(page.signal));
}

function renderPage(section, encodedName, signal) {
  const pages = SECTIONS.get(section);
  const render = encodedName ? pages?.item : pages?.list;
  if (!render) return [div('card', empty('Page not found', 'Choose a page from the menu.'))];
  if (pages.needsGateway && !status.gateway) {
    return [div('card', empty(`This daemon serves no ${section}`,
      'Open the console of a daemon that runs with --gateway.'))];
  }
  // Unlike decodeURIComponent, this tolerates a stray percent sign.
  const name = new URLSearchParams(`name=${encodedName}`).get('name');
  return render({ name, status, signal });
}

function navigate() {
  if (!status) return;
  const [, section = 'ring', name = ''] = location.hash.match(/^#\/([^/]+)\/?(.*)/) ?? [];
  for (const item of document.querySelectorAll('nav a')) {
    item.ariaCurrent = item.hash === `#/${section}` ? 'page' : null;
  }
  show((signal) => renderPage(section, name, signal));
}

function signOut() {
  token.set('');
  location.reload();
}

function showDaemon(trouble) {
  update(problem, trouble && notice(trouble));
  update(document.querySelector('#daemon'), status && [
    html('span', {}, status.name), muted(`v${status.version}`),
    trouble ? badge('not ready', 'bad') : badge('ready', 'good'),
    token.get() && html('button', { onclick: signOut }, 'Sign out')]);
}

// Resolves once the user has entered a valid token.
function signIn() {
  return new Promise((resolve) => {
    const check = async (values) => {
      token.set(encodeURI(values.token.trim()));
      resolve(await call('status'));
    };
    show(() => [div('narrow', card('Sign in', div('padded', form(check,
      muted('Enter a token from this daemon’s --http-token-file. It needs the read right.'),
      field('Token', 'input', { name: 'token', type: 'password', required: true }),
      submit('Sign in')))))]);
    main.querySelector('input').focus();
  });
}

async function watchDaemon() {
  for (;;) {
    try {
      const first = !status;
      status = await call('status');
      showDaemon(status.problem && `This daemon is not ready: ${status.problem}`);
      if (first) navigate();
    } catch (error) {
      if (error.code === 'unauthorized' || error.code === 'forbidden') {
        status = null;
        showDaemon();
        await signIn();
        continue;
      }
      showDaemon(`${error.message} The page may be out of date. Retrying…`);
    }
    await pause(2000);
  }
}

addEventListener('hashchange', () => {
  navigate();
  main.focus({ preventScroll: true });
});
watchDaemon();
