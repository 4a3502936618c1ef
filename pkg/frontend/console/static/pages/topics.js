import { getTenants, getTopics } from '../api/admin.js';
import { h, render } from '../lib/dom.js';
import { bytes, rate } from '../lib/format.js';
import { links } from '../lib/links.js';
import { stateBadge } from '../ui/backlog.js';
import { listing } from '../ui/listing.js';
import { attempt } from '../ui/menu.js';
import { pageHead } from '../ui/page.js';
import { badge, button, empty, muted, topicLink } from '../ui/parts.js';
import { figure } from '../ui/table.js';
import { createTopic } from './create-topic.js';

/** @import { Topic } from '../api/types.js' */
/** @import { Page } from '../ui/page.js' */

/**
 * A figure that a closed topic may not have.
 * @param {Topic} topic
 * @param {import('../lib/dom.js').Child} value
 */
const ifKnown = (topic, value) => (topic.incomplete ? h('span', { class: 'muted', title: 'Not known until the topic is opened' }, '?') : value);

/** @type {import('../ui/table.js').Column<Topic>[]} The columns that topics and partitions share. */
export const figureColumns = [
  { title: 'In', kind: 'number wide', sort: 'msgRateIn', cell: (t) => figure(t.msgRateIn, rate) },
  { title: 'Out', kind: 'number wide', sort: 'msgRateOut', cell: (t) => figure(t.msgRateOut, rate) },
  { title: 'Producers', kind: 'number wide', sort: 'producers', cell: (t) => figure(t.producers) },
  { title: 'Consumers', kind: 'number wide', sort: 'consumers', cell: (t) => figure(t.consumers) },
  { title: 'Stored', kind: 'number wide', sort: 'storageBytes', cell: (t) => ifKnown(t, figure(t.storageBytes, bytes)) },
  { title: 'Backlog', kind: 'number', sort: 'backlog', cell: (t) => ifKnown(t, figure(t.backlog)) },
  {
    title: 'State',
    sort: 'state',
    cell: (t) => (t.subscriptions === 0 ? muted('–') : h('a', { href: links.topic(t.name, 'subscriptions') }, stateBadge(t.state))),
  },
];

/**
 * @param {Page} page
 * @param {{namespace?: string, namespaces?: () => Promise<string[]>, none: () => import('../lib/dom.js').Child}} o
 */
export function topicList(page, { namespace, namespaces, none }) {
  /** @type {string[] | undefined} */
  let choices;
  return listing(page, {
    noun: 'topic',
    label: 'Topics',
    none,
    key: (/** @type {Topic} */ t) => t.name,
    async load(query, signal) {
      const [{ topics, ...rest }, names] = await Promise.all([getTopics({ namespace, ...query }, signal), choices ?? namespaces?.()]);
      choices = names;
      return { rows: topics, ...rest };
    },
    filters: [
      ...(namespaces ? [{ name: 'namespace', label: 'Namespace', options: () => ['', ...choices ?? []].map(namespaceOption) }] : []),
      { name: 'state', label: 'State', options: stateOptions },
    ],
    columns: [
      { title: 'Topic', kind: 'main', sort: 'name', cell: (t) => [topicLink(t.name), t.name.startsWith('non-') && badge('non-persistent'), !!t.segments && badge('scalable')] },
      { title: 'Partitions', kind: 'number wide', sort: 'partitions', cell: (t) => figure(t.partitions, (n) => String(n || '–')) },
      ...figureColumns,
    ],
  }).content;
}

/** @type {(name: string) => [string, string]} */
const namespaceOption = (name) => [name, name || 'All namespaces'];

/** @type {() => [string, string][]} */
export const stateOptions = () => [['', 'Any state'], ['stuck', 'Stuck'], ['waiting', 'Waiting'], ['moving', 'Moving']];

/** @param {Page} page */
export function topicsPage(page) {
  page.title = 'Topics';
  const tools = h('div');
  let mayCreate = false;

  async function namespaces() {
    const { tenants } = await getTenants(page.signal);
    mayCreate = tenants.some(({ admin }) => admin);
    render(tools, mayCreate && button('Create a topic', () => attempt(() => createTopic({ namespace: page.query.namespace })), { kind: 'primary', icon: 'plus' }));
    return tenants.flatMap((tenant) => tenant.namespaces.map(({ name }) => name));
  }

  const none = () => (mayCreate
    ? empty('topics', 'No topics yet', 'Create one here, or let a client do it by sending a message.',
      button('Create your first topic', () => attempt(() => createTopic({ first: true }))))
    : empty('lock', 'No topics for your role', 'An administrator of a tenant can grant it the right to produce or consume.'));
  return [pageHead({ title: page.title, tools }), topicList(page, { namespaces, none })];
}
