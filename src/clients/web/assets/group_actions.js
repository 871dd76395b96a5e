// The dialogs that create, change and delete a group. `group` is { name, token(), useToken() }.
import { call, changeGroup, groupPath, open, readEvents } from './api.js';
import { exactAge, exactSize, plural } from './format.js';
import {
  changed, checkbox, input, more, onlyFor, openDialog, pair, select, toast,
} from './forms.js';
import { learnPeerNames, withPeerNames } from './peer_names.js';
import { typedAge, typedPlace, typedSize } from './typed_values.js';
import { pageUrl } from './widgets.js';

const GRANTS = { publish: 'Who may publish', join: 'Who may subscribe', manage: 'Who may manage' };
const GRANT_FORMS = 'Each is anyone, nobody, or a list of peer:NAME, id:HEX and key:HEX.';
const TOKEN_USE = 'The console needs one to manage a restricted group. The command canopy token '
  + 'makes one.';

export const START_FORMS = 'earliest, a position, a time such as 2030-01-31T12:00Z, or an age such '
  + 'as 15min';

const change = (group, verb, query) => changeGroup(group.name, verb, query, group.token());

export const readGroup = (group, verb) => (
  call(`${groupPath(group.name)}/${verb}`, { groupToken: group.token() }));

function retentionFields({ max_age: age, max_size: size }) {
  return pair(
    input('Keep messages for', 'max_age',
      { value: age, required: true, hint: 'Such as 12h or 7d, or 0 for ever' }),
    input('Keep at most', 'max_size',
      { value: size, required: true, hint: 'Such as 500MiB, or 0 for no limit' }));
}

function retentionQuery({ max_age: age, max_size: size }) {
  return { max_age: age && typedAge(age), max_size: size && typedSize(size) };
}

function safeguardFields(token, hint) {
  return [input('Group token', 'token', { type: 'password', value: token, hint }),
    checkbox('Add this token to the managers', 'manages', false),
    checkbox('Accept peers that are not in the ring now', 'absent', false)];
}

// The daemon then refuses a mistyped peer, and any list that the user could not change again.
const safeguards = (manages, absent) => (
  { keep_manage: true, token_manages: manages === 'true', check_peers: absent !== 'true' });

let creator = null; // { name, token } on the way from the dialog to the new group's page

export function takeCreatorToken(name) {
  const token = creator?.name === name ? creator.token : '';
  creator = null;
  return token;
}

// On the group's own page, `useToken` takes the token that the user has entered.
export function createGroup(name = '', useToken = undefined) {
  const mode = select('Mode', 'mode', {
    'best-effort': 'Best effort', ordered: 'Ordered', durable: 'Durable',
  }, { hint: 'It cannot be changed later.' });
  openDialog({
    title: 'Create a group',
    fields: [pair(input('Name', 'name', { required: true, value: name }), mode),
      onlyFor(mode, ['durable'], retentionFields({ max_age: '7d', max_size: '0' }),
        input('Subjects', 'subjects',
          { hint: 'Patterns of other names to store, such as orders.>, separated by commas' })),
      more('Access list', Object.entries(GRANTS).map(([grant, label]) => input(label, grant,
        grant === 'manage' ? { placeholder: 'this daemon', hint: GRANT_FORMS }
          : { placeholder: 'anyone' })),
      safeguardFields('', `${TOKEN_USE} A log also needs one for restricted subjects.`))],
    verb: 'Create',
    async action({ name: chosen, token, manages, absent, ...values }) {
      const query = { ...values, ...retentionQuery(values), ...safeguards(manages, absent) };
      const { existed, warning } = await changeGroup(chosen, 'create', query, token.trim());
      if (chosen !== name) creator = { name: chosen, token };
      else if (token) useToken(token);
      location.hash = pageUrl('groups', chosen);
      if (existed || warning) toast(`${chosen}: ${warning ?? 'the group already exists'}.`, 'warn');
      return !existed && `The group ${chosen} was created.`;
    },
  });
}

// Other names would be read back as different peers, so the dialog shows their ids.
const fitsInList = (name) => !name.includes(',') && name === name.trim();

export async function editAccess(group) {
  const access = await readGroup(group, 'access');
  learnPeerNames(access); // without waiting for the ring, which a silent peer can delay
  const before = Object.fromEntries(
    Object.keys(GRANTS).map((grant) => [grant, withPeerNames(access[grant], fitsInList)]));
  openDialog({
    title: `Access to ${group.name}`,
    text: GRANT_FORMS,
    fields: [Object.entries(GRANTS).map(([grant, label]) => (
      input(label, grant, { value: before[grant], required: true }))),
    safeguardFields(group.token(), TOKEN_USE)],
    verb: 'Save',
    async action({ token, manages, absent, ...values }) {
      const changes = changed(values, before);
      if (!Object.keys(changes).length && manages !== 'true') return 'Nothing was changed.';
      const { warning } = await changeGroup(group.name, 'set-access',
        { ...changes, ...safeguards(manages, absent) }, token.trim());
      group.useToken(token);
      if (warning) toast(`${group.name}: ${warning}.`, 'warn');
      return 'The access list was changed.';
    },
  });
}

export async function editRetention(group) {
  const history = await readGroup(group, 'history');
  const before = { max_age: exactAge(history.max_age_ms), max_size: exactSize(history.max_size) };
  openDialog({
    title: `Retention of ${group.name}`,
    text: 'Messages beyond the new limits are removed at once, whether or not they have been read.',
    fields: retentionFields(before),
    verb: 'Save',
    async action(values) {
      const changes = changed(values, before);
      if (!Object.keys(changes).length) return 'Nothing was changed.';
      await change(group, 'set-retention', retentionQuery(changes));
      return 'The retention was changed.';
    },
  });
}

export function purgeGroup(group) {
  openDialog({
    title: `Purge ${group.name}?`,
    text: 'Stored messages are removed, whether or not they have been read. This cannot be undone.',
    fields: input('Only those before', 'before',
      { placeholder: 'all messages',
        hint: 'A position such as #15, a time, or an age such as 7d' }),
    verb: 'Purge',
    dangerous: true,
    async action({ before }) {
      const { removed } = await change(group, 'purge', { before: typedPlace(before) });
      return `Removed ${plural(removed, 'message')}.`;
    },
  });
}

export function deleteGroup(group) {
  openDialog({
    title: `Delete ${group.name}?`,
    text: 'The group is deleted with its access list, and with any stored messages and consumers. '
      + 'This cannot be undone.',
    verb: 'Delete',
    dangerous: true,
    async action() {
      await change(group, 'delete');
      location.hash = '#/groups';
      return `The group ${group.name} was deleted.`;
    },
  });
}

// A stream's first id is the position before its first message, with the epoch that belongs to it.
async function positionBefore(group, from) {
  const stream = new AbortController();
  try {
    const response = await open(`${groupPath(group.name)}/events`,
      { query: { from }, groupToken: group.token(), signal: stream.signal });
    for await (const events of readEvents(response)) if (events[0]?.id) return events[0].id;
    throw new Error('The daemon did not report a position.');
  } finally {
    stream.abort();
  }
}

// Without a name, it adds a consumer.
export function moveConsumer(group, name) {
  openDialog({
    title: name ? `Move ${name}?` : 'Add a consumer',
    text: name && 'It skips or repeats messages. Stop its subscriber first, or that will store its '
      + 'own position again.',
    fields: [!name && input('Name', 'consumer', { required: true }),
      input('Next message', 'from', { placeholder: 'the next one published', hint: START_FORMS })],
    verb: name ? 'Move' : 'Add',
    dangerous: Boolean(name),
    async action({ consumer = name, from }) {
      if (!name && Object.hasOwn((await readGroup(group, 'history')).consumers, consumer)) {
        throw new Error('A consumer of this name exists.');
      }
      const position = await positionBefore(group, typedPlace(from));
      await change(group, 'commit', { consumer, position });
      return `The position of ${consumer} was stored.`;
    },
  });
}

export function forgetConsumer(group, consumer) {
  openDialog({
    title: `Forget ${consumer}?`,
    text: 'Its position is removed. If it returns, it starts as a new consumer.',
    verb: 'Forget',
    dangerous: true,
    action: () => change(group, 'forget', { consumer }).then(() => `${consumer} was forgotten.`),
  });
}
