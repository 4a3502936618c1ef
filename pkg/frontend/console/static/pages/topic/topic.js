import { getStats, getTopic, paths } from '../../api/admin.js';
import { hasStatus } from '../../api/http.js';
import { session } from '../../api/session.js';
import { h, render } from '../../lib/dom.js';
import { byteRate, bytes, count, plural, rate } from '../../lib/format.js';
import { links } from '../../lib/links.js';
import { baseOf, topicName } from '../../lib/names.js';
import { subscriptionHref } from '../../ui/backlog.js';
import { attempt, menu } from '../../ui/menu.js';
import { pageHead, warnings } from '../../ui/page.js';
import { button, card, empty, figures, iconButton, loading, notice, row, tabs } from '../../ui/parts.js';
import { copy } from '../../ui/toast.js';
import { forbidden } from '../missing.js';
import { permissions } from '../permissions.js';
import { policies } from '../policies.js';
import { topicActions } from './actions.js';
import { kafkaTab } from './kafka.js';
import { messagesTab } from './messages.js';
import { partitionsTab } from './partitions.js';
import { producersTab } from './producers.js';
import { scalablePage } from './scalable.js';
import { schemaTab } from './schema.js';
import { openSend } from './send.js';
import { subscriptionsTab } from './subscriptions.js';

/** @import { TopicDetail } from '../../api/types.js' */
/** @import { Child } from '../../lib/dom.js' */

/**
 * What the tabs of a topic share.
 * @typedef {object} Context
 * @property {import('../../ui/page.js').Page} page
 * @property {import('../../lib/names.js').TopicName} name
 * @property {TopicDetail} detail the newest answer of the broker
 * @property {() => void} refresh
 * @property {() => void} [onDetail] is called when detail has changed
 * @property {() => void} [onSent] is called when a message has been sent from this page
 */

/** @type {{label: string, build: (c: Context) => Child, needs?: 'consume' | 'admin', count?: (d: TopicDetail) => number}[]} */
const allTabs = [
  { label: 'Messages', build: messagesTab, needs: 'consume' },
  { label: 'Subscriptions', build: subscriptionsTab, count: (d) => d.subscriptions.length },
  { label: 'Producers', build: producersTab, count: (d) => d.topic.producers },
  { label: 'Partitions', build: partitionsTab, count: (d) => d.topic.partitions },
  { label: 'Kafka', build: kafkaTab },
  { label: 'Schema', build: schemaTab },
  { label: 'Policies', build: ({ page, name }) => policies(page, 'topic', baseOf(name).path), needs: 'admin' },
  { label: 'Permissions', build: ({ page, name }) => permissions(page, paths.topic(baseOf(name)), 'this topic'), needs: 'admin' },
];

/** @param {TopicDetail} detail */
function summary({ topic: t }) {
  const known = (/** @type {string} */ text) => (t.incomplete ? '?' : text);
  return figures([
    ['In', rate(t.msgRateIn), byteRate(t.bytesRateIn)],
    ['Out', rate(t.msgRateOut), byteRate(t.bytesRateOut)],
    ['Backlog', known(count(t.backlog)), known(bytes(t.backlogBytes))],
    ['Stored', known(bytes(t.storageBytes)), t.partitions > 0 && plural(t.partitions, 'partition')],
    !!t.offloadedBytes && ['In an object store', bytes(t.offloadedBytes), `${bytes(t.storageBytes - (t.storeOnlyBytes ?? 0))} on the bookies`],
    ['Consumers', count(t.consumers), plural(t.subscriptions, 'subscription')],
    ['Brokers', t.open ? count(t.brokers.length) : '–', t.open ? t.brokers.length === 1 && t.brokers[0] : 'nobody has it open'],
  ]);
}

/** @param {TopicDetail} detail */
function stuckNotice({ subscriptions }) {
  const [first, ...more] = subscriptions.filter(({ state }) => state === 'stuck');
  return first && notice('bad', h('a', { href: subscriptionHref(first) }, h('bdi', {}, first.name)), ` is stuck with a backlog of ${count(first.backlog)}. `, first.why,
    more.length > 0 && ` ${plural(more.length, 'other is', 'others are')} stuck too.`);
}

/** @param {Context} context */
function incompleteNotice({ page, name, detail: { topic }, refresh }) {
  const open = () => attempt(() => getStats(name, topic.partitions > 0, {}, page.signal).then(refresh));
  return topic.incomplete && notice('accent', row('Its size, subscriptions and backlogs are not all known while it is closed.', button('Open the topic', open, { kind: 'small' })));
}

/**
 * @param {Context} context
 * @param {string} tab
 */
function tabBar({ name, detail }, tab) {
  /** @type {Record<string, boolean>} */
  const applies = { Partitions: detail.topic.partitions > 0, Kafka: Boolean(session.kafka) && name.domain === 'persistent' };
  const offered = allTabs.filter(({ label, needs }) => (!needs || detail.topic.may[needs]) && (applies[label] ?? true));
  return tabs('Topic', offered.map(({ label, count: of }) => (
    { label, href: links.topic(name.full, label.toLowerCase()), current: label.toLowerCase() === tab, count: of?.(detail) })));
}

/**
 * @param {Context} context
 * @param {string} tab
 */
function tabContent(context, tab) {
  const { build, needs } = allTabs.find(({ label }) => label.toLowerCase() === tab) ?? {};
  if (needs && !context.detail.topic.may[needs]) return forbidden(needs === 'admin' ? 'an admin of the tenant' : 'the permission to consume');
  return build?.(context);
}

/** @param {import('../../ui/page.js').Page} page */
export function topicPage(page) {
  const [domain, tenant, namespace, local, wanted] = page.parts;
  const name = topicName(`${domain}://${tenant}/${namespace}/${local}`);
  const base = baseOf(name);
  page.title = name.local;
  if (domain === 'topic') return scalablePage(page, name, wanted);
  const tools = h('div', { class: 'row' });
  const top = h('div', { class: 'stack' }, loading());
  const body = h('div', { class: 'stack' });
  /** @type {Context | undefined} */
  let context;

  /** @param {AbortSignal} signal */
  async function load(signal) {
    try {
      return await getTopic(name, signal);
    } catch (error) {
      if (!hasStatus(error, 404) && !hasStatus(error, 403)) throw error;
      body.hidden = true;
      render(tools);
      render(top, hasStatus(error, 403) ? forbidden('the permission to produce or consume') : card('', '', empty('search', 'No such topic',
        'It was deleted, or never created. By default a topic without subscriptions and retention is deleted when it has been unused for a minute.',
        h('a', { class: 'button', href: links.topics() }, 'All topics'))));
      return undefined;
    }
  }

  const refresh = page.poll(2000, async (signal) => {
    const detail = await load(signal);
    if (!detail) return;
    if (detail.topic.segments) {
      location.replace(links.topic(detail.topic.name));
      return;
    }
    const first = !context;
    const tab = allTabs.map(({ label }) => label.toLowerCase()).find((id) => id === wanted) ?? (detail.topic.may.consume ? 'messages' : 'producers');
    const c = (context ??= { page, name, detail, refresh });
    c.detail = detail;
    body.hidden = false;
    render(tools,
      menu('Actions on the topic', topicActions(c)),
      detail.topic.may.produce && button('Send a message', () => openSend(c), { kind: 'primary', icon: 'send' }));
    render(top, warnings(detail.warnings), incompleteNotice(c), tab !== 'subscriptions' && stuckNotice(detail),
      h('div', { class: 'stack', 'data-key': 'tabs' }, summary(detail), tabBar(c, tab)));
    if (first) render(body, tabContent(c, tab));
    else c.onDetail?.();
  });

  /** @type {[string, string][]} */
  const crumbs = [['Topics', links.topics()], [name.namespace, links.namespace(name.namespace)]];
  if (base.full !== name.full) crumbs.push([base.local, links.topic(base.full, 'partitions')]);
  const about = [h('bdi', { class: 'mono' }, name.full), ' ', iconButton('copy', 'Copy the topic’s name', () => copy(name.full))];
  return [pageHead({ title: h('bdi', {}, name.local), crumbs, about, tools }), top, body];
}
