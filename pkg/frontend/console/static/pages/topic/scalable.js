import { getScalableStats, getTopic, paths } from '../../api/admin.js';
import { hasStatus } from '../../api/http.js';
import { h, render } from '../../lib/dom.js';
import { byteRate, bytes, count, plural, rate } from '../../lib/format.js';
import { links } from '../../lib/links.js';
import { pageHead } from '../../ui/page.js';
import { card, empty, figures, iconButton, loading, muted, tabs } from '../../ui/parts.js';
import { figure, table } from '../../ui/table.js';
import { copy } from '../../ui/toast.js';
import { forbidden } from '../missing.js';
import { permissions } from '../permissions.js';
import { policies } from '../policies.js';
import { graph, rangeOf } from './graph.js';

/** @import { ScalableStats } from '../../api/types.js' */

/** @param {ScalableStats} stats */
function segmentsTab(stats) {
  const segments = Object.entries(stats.layout.segments);
  return [
    h('section', { class: 'card graph' }, graph(segments)),
    h('section', { class: 'card' }, table({
      label: 'Segments',
      rows: segments.toReversed(),
      key: ([id]) => id,
      columns: [
        { title: 'Segment', cell: ([id, s]) => (s.name.startsWith('segment:') ? `Segment ${id}` : `Former partition ${id}`) },
        { title: 'Hashes', cell: ([, s]) => h('span', { class: 'mono' }, rangeOf(s)) },
        { title: 'State', cell: ([, s]) => (s.state === 'ACTIVE' ? 'active' : muted('sealed')) },
        { title: 'Broker', kind: 'wide', cell: ([, s]) => s.ownerBroker },
        { title: 'Buckets', kind: 'number wide', cell: ([, s]) => count(s.entryBuckets) },
        { title: 'In', kind: 'number wide', cell: ([, s]) => figure(s.load.msgRateIn, rate) },
        { title: 'Stored', kind: 'number', cell: ([, s]) => figure(s.storageSize, bytes) },
      ],
    })),
  ];
}

/** @param {ScalableStats} stats */
function subscriptionsTab(stats) {
  const rows = Object.entries(stats.subscriptions);
  if (rows.length === 0) return card('', '', empty('search', 'No subscriptions', 'A queue consumer or a stream consumer makes one.'));
  return h('section', { class: 'card' }, table({
    label: 'Subscriptions',
    rows,
    key: ([name]) => name,
    columns: [
      { title: 'Subscription', cell: ([name]) => h('bdi', {}, name) },
      { title: 'Type', cell: ([, s]) => s.type?.toLowerCase() ?? 'checkpoint' },
      { title: 'Consumers and their segments', kind: 'wide', cell: ([, s]) => s.consumers.map((c) => h('div', {}, h('bdi', {}, c.consumerName), `: ${c.segmentIds.join(', ') || 'none'}`)) },
      { title: 'Out', kind: 'number wide', cell: ([, s]) => figure(s.msgRateOut, rate) },
      { title: 'Backlog', kind: 'number', cell: ([, s]) => figure(s.msgBacklog) },
    ],
  }));
}

/** @param {ScalableStats} stats */
function summary(stats) {
  const segments = Object.values(stats.layout.segments);
  const active = segments.filter(({ state }) => state === 'ACTIVE').length;
  return figures([
    ['In', rate(stats.msgRateIn), byteRate(stats.byteRateIn)],
    ['Out', rate(stats.msgRateOut), byteRate(stats.byteRateOut)],
    ['Stored', bytes(stats.storageSize), plural(stats.producers.length, 'producer')],
    ['Active segments', count(active), `${count(segments.length - active)} sealed`],
    ['Scaling', stats.autoScale.policy.enabled ? 'automatic' : 'by hand', stats.controllerBroker],
  ]);
}

/**
 * @param {import('../../ui/page.js').Page} page
 * @param {import('../../lib/names.js').TopicName} name
 * @param {string} [wanted] the tab
 */
export function scalablePage(page, name, wanted) {
  const top = h('div', { class: 'stack' }, loading());
  const body = h('div', { class: 'stack' });
  /** @type {boolean | undefined} */
  let isAdmin;

  page.poll(2000, async (signal) => {
    let stats;
    const first = isAdmin === undefined;
    try {
      stats = await getScalableStats(name, signal);
      isAdmin ??= (await getTopic(name, signal)).topic.may.admin;
    } catch (error) {
      if (!hasStatus(error, 404) && !hasStatus(error, 403)) throw error;
      render(body);
      render(top, hasStatus(error, 403) ? forbidden('the permission to produce or consume') : card('', '', empty('search', 'No such topic', 'It was deleted, or never created.')));
      return;
    }
    const labels = ['Segments', 'Subscriptions', ...(isAdmin ? ['Policies', 'Permissions'] : [])];
    const tab = labels.find((label) => label.toLowerCase() === wanted) ?? 'Segments';
    render(top, summary(stats), tabs('Topic', labels.map((label) => ({ label, href: links.topic(name.full, label.toLowerCase()), current: label === tab }))));
    if (tab === 'Segments') render(body, segmentsTab(stats));
    else if (tab === 'Subscriptions') render(body, subscriptionsTab(stats));
    else if (first) render(body, tab === 'Policies' ? policies(page, 'topic', name.path) : permissions(page, paths.topic(name), 'this topic'));
  });

  /** @type {[string, string][]} */
  const crumbs = [['Topics', links.topics()], [name.namespace, links.namespace(name.namespace)]];
  const about = [h('bdi', { class: 'mono' }, name.full), ' ', iconButton('copy', 'Copy the topic’s name', () => copy(name.full))];
  return [pageHead({ title: h('bdi', {}, name.local), crumbs, about }), top, body];
}
