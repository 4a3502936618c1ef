import { getOverview, getSubscriptions, getTopics, listPause } from '../api/admin.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { ago, byteRate, bytes, compact, count, duration, millis, plural, rate, sentence } from '../lib/format.js';
import { links } from '../lib/links.js';
import { stateColumns, subscriptionKey, subscriptionLink } from '../ui/backlog.js';
import { chart } from '../ui/chart.js';
import { pageHead } from '../ui/page.js';
import { card, empty, figures, loading, notice, status, topicLink } from '../ui/parts.js';
import { figure, table } from '../ui/table.js';
import { welcome } from './welcome.js';

/** @import { Overview, Subscription, Topic } from '../api/types.js' */

const listed = 5;

/** @type {(Parameters<typeof chart>[0] & {of: (overview: Overview) => (number | undefined)[], superuser?: boolean})[]} */
const chartKinds = [
  { title: 'Messages a second', series: ['in', 'out'], format: compact, of: ({ totals }) => [totals.msgRateIn, totals.msgRateOut] },
  { title: 'Throughput', series: ['in', 'out'], format: byteRate, binary: true, of: ({ totals }) => [totals.bytesRateIn, totals.bytesRateOut] },
  { title: 'Publish latency', series: ['p99', 'mean'], format: millis, superuser: true, of: ({ publishLatency: l }) => [l?.p99Ms, l?.meanMs] },
  { title: 'Backlog', series: ['entries'], format: compact, of: ({ totals }) => [totals.backlog] },
  { title: 'Storage', series: ['in all', 'backlog'], format: bytes, binary: true, of: ({ totals }) => [totals.storageBytes, totals.backlogBytes] },
  { title: 'Clients', series: ['producers', 'consumers'], format: compact, of: ({ totals }) => [totals.producers, totals.consumers] },
];

/** They outlive the page, so that they keep their points while another page is shown. */
const charts = chartKinds.map((kind) => ({ ...kind, ...chart(kind) }));

/** @param {Overview['absentBrokers']} absent */
const missing = (absent = []) => absent.filter(({ state }) => state === 'missing');

/**
 * What is wrong with the cluster. Something that several brokers say is said once.
 * @param {Overview} overview
 * @returns {['bad' | 'warn', string][]}
 */
function troubles({ warnings, absentBrokers, backups, settingConflicts = [], brokers = [], bookies = [], groups = [] }) {
  /** @param {(broker: typeof brokers[number]) => string[]} said */
  function merged(said) {
    return [...new Set(brokers.flatMap(said))].map((text) => {
      const names = brokers.filter((broker) => said(broker).includes(text)).map(({ name }) => name);
      return names.length === brokers.length ? text : `${names.join(', ')}: ${text}`;
    });
  }
  const leaderless = groups.filter(({ state }) => state === 'leaderless').length;
  const bad = [
    ...missing(absentBrokers).map(({ name }) => `The broker ${name} is missing. Start it, or forget it on the page Brokers`),
    ...merged(({ reasons = [] }) => reasons.map(({ reason }) => `Not ready: ${reason}`)),
    ...(leaderless ? [`${plural(leaderless, 'group of bookies has', 'groups of bookies have')} no leader`] : []),
    ...(backups?.problems ?? []),
    ...settingConflicts,
  ];
  const doubtful = [
    ...warnings,
    ...merged((broker) => broker.warnings ?? []),
    ...bookies.filter(({ state }) => state !== 'writable').map(({ id, state }) => `The bookie ${id} ${state === 'silent' ? 'does not answer' : 'is read-only'}`),
  ];
  return [...bad, ...doubtful].map((text, i) => [i < bad.length ? 'bad' : 'warn', text]);
}

/** @param {Overview} overview */
function summary({ totals, brokers, absentBrokers, bookies, backups }) {
  const link = (/** @type {string} */ href, /** @type {number} */ n) => h('a', { href }, count(n));
  const stuck = totals.stuckSubscriptions ? h('a', { class: 'bad', href: links.subscriptions({ state: 'stuck' }) }, `${count(totals.stuckSubscriptions)} stuck`) : 'none stuck';
  const groups = totals.kafkaGroups > 0 && h('div', {}, 'with ', h('a', { href: links.groups }, plural(totals.kafkaGroups, 'Kafka group')));
  return figures([
    !!brokers && ['Brokers', link(links.brokers, brokers.length + missing(absentBrokers).length), `${brokers.filter(({ ready }) => ready).length} ready`],
    !!bookies && ['Bookies', link(links.bookies, bookies.length), `${bookies.filter(({ state }) => state === 'writable').length} writable`],
    ['Topics', link(links.topics(), totals.topics), [`${bytes(totals.storageBytes)} stored`, !!totals.offloadedBytes && h('div', {}, `${bytes(totals.offloadedBytes)} in an object store`)]],
    ['Subscriptions', link(links.subscriptions(), totals.subscriptions), [groups, stuck]],
    ['Producers', count(totals.producers), `${rate(totals.msgRateIn)} in`],
    ['Consumers', count(totals.consumers), `${rate(totals.msgRateOut)} out`],
    !!backups && ['Last backup', h('a', { href: links.backups }, backups.last ? ago(backups.last) : 'none'), backups.intervalSeconds ? `every ${duration(backups.intervalSeconds)}` : 'not scheduled'],
  ]);
}

/** @param {Subscription[]} subscriptions the worst */
function backlogs(subscriptions) {
  const rows = subscriptions.filter(({ state }) => state === 'stuck' || state === 'waiting');
  return card('Backlogs that do not move', h('a', { href: links.subscriptions() }, 'All subscriptions'), rows.length === 0
    ? empty('check', 'None', 'Every subscription is caught up or moving.')
    : table({
      label: 'Backlogs that do not move',
      kind: 'backlogs',
      rows,
      key: subscriptionKey,
      columns: [
        { title: 'Subscription', kind: 'main', cell: subscriptionLink },
        { title: 'Backlog', kind: 'number', cell: (s) => count(s.backlog) },
        ...stateColumns,
      ],
    }));
}

/** @param {Topic[]} rows */
function busiest(rows) {
  return card('Busiest topics', h('a', { href: links.topics({ sort: 'msgRateIn', order: 'desc' }) }, 'All topics'), table({
    label: 'Busiest topics',
    rows,
    key: ({ name }) => name,
    columns: [
      { title: 'Topic', kind: 'main', cell: ({ name }) => topicLink(name) },
      { title: 'In', kind: 'number', cell: (t) => figure(t.msgRateIn, rate) },
    ],
  }));
}

/** @param {import('../ui/page.js').Page} page */
export function overviewPage(page) {
  page.title = 'Overview';
  const health = h('span', { role: 'status' });
  const top = h('div', { class: 'stack' }, loading());
  const lists = h('div', { class: 'columns uneven' });
  const drawn = charts.filter(({ superuser }) => !superuser || session.superuser);

  page.poll(2000, async (signal) => {
    const overview = await getOverview(signal);
    for (const { add, of } of drawn) add(of(overview));

    const found = troubles(overview);
    const [tone] = found[0] ?? [];
    render(health, tone ? status(tone === 'bad' ? 'Not healthy' : plural(found.length, 'warning'), tone) : overview.brokers && status('Healthy', 'good'));
    render(top, found.map(([kind, text]) => notice(kind, sentence(text))), overview.totals.topics === 0 && !tone && welcome(), summary(overview));
  });

  page.poll(listPause, async (signal) => {
    const { topics } = await getTopics({ sort: 'msgRateIn', limit: listed }, signal);
    const { subscriptions } = await getSubscriptions({ limit: listed }, signal);
    render(lists, topics.length > 0 && [backlogs(subscriptions), busiest(topics)]);
  });

  return [
    pageHead({ title: 'Overview', about: !session.superuser && 'Of the topics that your role may use.', tools: health }),
    top,
    h('div', { class: 'charts' }, drawn.map(({ element }) => element)),
    lists,
  ];
}
