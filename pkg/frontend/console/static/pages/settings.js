import { getOverview } from '../api/admin.js';
import { session } from '../api/session.js';
import { getSettings, removeSetting, storeSetting } from '../api/settings.js';
import { h, render } from '../lib/dom.js';
import { sentence } from '../lib/format.js';
import { setQuery } from '../lib/links.js';
import { formDialog } from '../ui/dialog.js';
import { field, input, searchBox } from '../ui/form.js';
import { pageHead } from '../ui/page.js';
import { badge, button, card, empty, loading, mono, muted, notice, row } from '../ui/parts.js';
import { pages, table } from '../ui/table.js';
import { forbidden } from './missing.js';

/** @import { Setting } from '../api/settings.js' */

const deleting = /^(defaultRetention|ttlDuration|subscriptionExpirationTime|backlogQuotaDefault|brokerDeleteInactiveTopics|kafkaFetchedRetention)/;

/**
 * What a change of a setting can do that cannot be undone.
 * @param {string} name
 */
function consequence(name) {
  if (deleting.test(name)) return notice('bad', 'A stricter value deletes messages in all topics that have no policy of their own.');
  return name === 'superUserRoles' && notice('bad', 'If your role is not among the superusers afterwards, you cannot change this back.');
}

/** @type {(setting: Setting, done: () => void) => void} */
function edit({ name, value }, done) {
  const warning = consequence(name);
  formDialog({
    title: `Change ${name}`, verb: 'Store', danger: !!warning, done,
    fields: [warning, field('Value', input('value', { value }), 'All brokers apply it at once, and keep it when they restart.')],
    async submit(values) {
      await storeSetting(name, values('value').trim());
      return `Stored ${name}.`;
    },
  });
}

/** @type {(setting: Setting, done: () => void) => void} */
function reset({ name }, done) {
  const warning = consequence(name);
  formDialog({
    title: `Reset ${name}`, verb: 'Reset', danger: !!warning, done,
    fields: [warning, h('p', {}, 'Each broker goes back to the value in its own settings.')],
    async submit() {
      await removeSetting(name);
      return `Reset ${name}.`;
    },
  });
}

/**
 * @param {Setting[]} rows
 * @param {() => void} refresh
 */
function settingTable(rows, refresh) {
  /** @param {Setting} s */
  const tools = (s) => row(
    s.stored && button('Reset', () => { reset(s, refresh); }, { kind: 'small', 'aria-label': `Reset ${s.name}` }),
    s.dynamic && button('Change', () => { edit(s, refresh); }, { kind: 'small', 'aria-label': `Change ${s.name}` }));
  return table({
    label: 'Settings',
    rows,
    key: ({ name }) => name,
    columns: [
      { title: 'Setting', kind: 'main', cell: (s) => mono(s.name) },
      { title: 'Value', kind: 'main', cell: (s) => (s.value ? mono(s.value) : muted('empty')) },
      { title: 'From', kind: 'wide', cell: (s) => (s.stored ? badge('the cluster', 'accent') : muted(s.dynamic ? 'this broker' : 'this broker, at its start')) },
      { title: 'Actions', kind: 'tools', cell: tools },
    ],
  });
}

/** @param {import('../ui/page.js').Page} page */
export function settingsPage(page) {
  page.title = 'Settings';
  const head = pageHead({ title: page.title, about: 'The values in force on this broker. Those that you can change here apply to all brokers.' });
  if (!session.superuser) return [head, forbidden('a superuser')];
  const conflicts = h('div', { class: 'stack' });
  const body = h('div', {}, loading());
  const paged = pages(draw);
  /** @type {Setting[]} */
  let settings = [];
  let wanted = page.query.q ?? '';

  const refresh = page.poll(3000, async (signal) => {
    const rank = (/** @type {Setting} */ s) => Number(s.stored) + Number(s.dynamic);
    settings = (await getSettings(signal)).sort((a, b) => rank(b) - rank(a) || a.name.localeCompare(b.name));
    draw();
  });
  page.poll(10_000, async (signal) => {
    const { settingConflicts = [] } = await getOverview(signal);
    render(conflicts, settingConflicts.map((text) => notice('bad', sentence(text))));
  });

  function draw() {
    const found = settings.filter(({ name }) => name.toLowerCase().includes(wanted.toLowerCase()));
    render(body, found.length === 0 ? empty('settings', 'No setting matches') : paged(found, (rows) => settingTable(rows, refresh)));
  }

  const search = searchBox('Filter', wanted, ({ target }) => {
    if (target instanceof HTMLInputElement) wanted = target.value.trim();
    setQuery({ q: wanted });
    draw();
  });
  return [head, conflicts, card('In force', search, body)];
}
