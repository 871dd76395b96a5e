// The groups that this daemon takes part in.
import { call } from './api.js';
import { div, html, update } from './dom.js';
import { count } from './format.js';
import {
  badge, card, empty, form, heading, link, loading, notice, pageUrl, poll, submit, table,
} from './widgets.js';

function roles(group) {
  return [group.root && badge('root', 'info'), group.member && badge('member', 'good'),
    !group.root && !group.member && badge('forwarder'),
    !group.attached && badge('reconnecting', 'warn')];
}

export function groupsPage({ status, signal }) {
  const list = loading('groups');
  const name = html('input', {
    name: 'group', required: true, placeholder: 'Group name', 'aria-label': 'Group name',
  });
  const errors = poll(signal, 1000, async () => {
    const { groups, complete } = await call(`groups?prefix=${encodeURIComponent(name.value)}`);
    update(list, groups.length ? table(groups, [
      ['Group', (group) => link('groups', group.group)],
      ['Mode', (group) => group.mode],
      ['Role of this peer', roles],
      ['Children', (group) => count(group.children), 'number'],
      ['Local subscriptions', (group) => count(group.subscriptions), 'number'],
    ]) : empty('No groups here', 'Enter a name above to open any group in the cluster.'),
    !complete && notice('Only the first 1,000 are listed. Type a prefix to find others.', 'warn'));
  });
  const open = form(() => { location.hash = pageUrl('groups', name.value); },
    div('row', name, submit('Open')));
  return [heading('Groups', 'Open a group to see its tree and its messages', open), errors,
    card(`Groups whose tree includes ${status.name}`, list)];
}
