import { getStats } from '../../api/admin.js';
import { h, render } from '../../lib/dom.js';
import { bytes, count, rate } from '../../lib/format.js';
import { links, setQuery } from '../../lib/links.js';
import { oldest, stateColumns, subscriptionKey } from '../../ui/backlog.js';
import { menu } from '../../ui/menu.js';
import { badge, button, card, empty, facts, iconButton, muted, notice, since, stack } from '../../ui/parts.js';
import { figure, pages, table } from '../../ui/table.js';
import { clientCell } from './producers.js';
import { createSubscription, subscriptionActions } from './subscription-actions.js';

/** @import { Consumer, Subscription } from '../../api/types.js' */
/** @typedef {Consumer & {partition: number}} PlacedConsumer */

/**
 * @param {PlacedConsumer[]} rows
 * @param {boolean} partitioned
 */
function consumerTable(rows, partitioned) {
  return table({
    label: 'Consumers',
    rows,
    key: (c) => String(rows.indexOf(c)),
    columns: [
      { title: 'Consumer', kind: 'main', cell: (c) => clientCell(c.consumerName, c) },
      partitioned && { title: 'Partition', kind: 'number', cell: (c) => c.partition },
      { title: 'Out', kind: 'number wide', cell: (c) => figure(c.msgRateOut, rate) },
      { title: 'Unacknowledged', kind: 'number', cell: (c) => [c.blockedConsumerOnUnackedMsgs && badge('at its limit', 'bad'), ' ', figure(c.unackedMessages)] },
      { title: 'Permits', kind: 'number wide', cell: (c) => figure(c.availablePermits) },
      { title: 'Last acknowledgement', kind: 'number wide', cell: (c) => since(c.lastAckedTimestamp) },
      { title: 'Connected', kind: 'number wide', cell: (c) => since(Date.parse(c.connectedSince)) },
    ],
  });
}

/** @param {Subscription} s a Kafka group */
function memberTable({ members = [], consumers }) {
  if (consumers === 0) return muted('No member of the group subscribes to this topic.');
  return [
    members.length > 0 && card('', '', table({
      label: 'Members',
      rows: members,
      key: (m) => String(members.indexOf(m)),
      columns: [
        { title: 'Member', kind: 'main', cell: (m) => h('bdi', {}, m.clientId || 'unnamed') },
        { title: 'Host', kind: 'muted', cell: (m) => m.host.replace(/^\//, '') },
      ],
    })),
    consumers > members.length && muted(`${count(members.length)} of its ${count(consumers)} members are named here.`),
  ];
}

/** @param {Subscription} s */
function explanation(s) {
  const kafka = s.type === 'Kafka';
  return [
    s.advice && notice(s.state === 'stuck' ? 'bad' : 'accent', h('strong', {}, 'What to do. '), s.advice),
    kafka && memberTable(s),
    kafka ? h('a', { href: links.group(s.group ?? s.name) }, 'The group’s page, with its offsets') : facts([
      ['Size of the backlog', bytes(s.backlogBytes)],
      ['Oldest in it', oldest(s)],
      ['Delivered, not acknowledged', count(s.unacked)],
      ...(s.shareGroup ? shareFacts(s) : [/** @type {[string, string]} */ (['Delayed', count(s.delayed)])]),
      ['Acknowledgements', rate(s.ackRate)],
      ['Durable', s.durable ? 'yes' : 'no'],
    ]),
  ];
}

/** @param {import('./topic.js').Context} context */
export function subscriptionsTab(context) {
  const { page, name } = context;
  const body = h('div');
  const paged = pages(draw);
  const pagedConsumers = pages(draw, 10);
  const { subscription, group } = page.query;
  const linked = context.detail.subscriptions.find((s) => s.name === (s.type === 'Kafka' ? group : subscription));
  const pinned = linked && context.detail.subscriptions.indexOf(linked) >= 50 ? subscriptionKey(linked) : '';
  const firstOpen = linked ?? context.detail.subscriptions.find(({ state }) => state === 'stuck');
  let open = firstOpen ? subscriptionKey(firstOpen) : '';
  /** @type {PlacedConsumer[]} of the open subscription */
  let consumers = [];

  const loadConsumers = page.poll(4000, async (signal) => {
    const { topic, subscriptions } = context.detail;
    const s = subscriptions.find((one) => subscriptionKey(one) === open);
    const all = s && s.consumers > 0 && s.type !== 'Kafka' ? await getStats(name, topic.partitions > 0, { excludePublishers: 'true' }, signal) : [];
    consumers = all.flatMap(({ partition, stats }) => (stats.subscriptions?.[s?.name ?? '']?.consumers ?? []).map((consumer) => ({ ...consumer, partition })));
    draw();
  });

  /** @param {Subscription} s */
  function toggle(s) {
    open = open === subscriptionKey(s) ? '' : subscriptionKey(s);
    setQuery({ subscription: '', group: '', [s.type === 'Kafka' ? 'group' : 'subscription']: open && s.name });
    consumers = [];
    draw();
    loadConsumers();
  }

  const isOpen = (/** @type {Subscription} */ s) => subscriptionKey(s) === open;

  function draw() {
    const { topic, subscriptions } = context.detail;
    // The one that a link names is on the first page, however many there are.
    const all = subscriptions.toSorted((a, b) => Number(subscriptionKey(b) === pinned) - Number(subscriptionKey(a) === pinned));
    const none = empty('inbox', topic.incomplete ? 'No subscriptions are known' : 'No subscriptions', 'Without one, messages are kept only as long as the topic’s retention says.');
    render(body, all.length === 0 ? none : paged(all, (rows) => table({
      label: 'Subscriptions',
      kind: 'backlogs',
      rows,
      key: subscriptionKey,
      onrow: toggle,
      detail: (s) => isOpen(s) && stack(explanation(s),
        consumers.length > 0 && card('', '', pagedConsumers(consumers, (some) => consumerTable(some, topic.partitions > 0)))),
      columns: [
        { title: 'Details', kind: 'tools opener', cell: (s) => iconButton(isOpen(s) ? 'down' : 'right', `Details of ${s.name}`, () => toggle(s), { 'aria-expanded': isOpen(s) }) },
        { title: 'Subscription', kind: 'main', cell: (s) => [h('strong', {}, h('bdi', {}, s.name)), ' ', h('small', {}, s.type === 'Kafka' ? 'Kafka group' : s.type)] },
        { title: 'Consumers', kind: 'number wide', cell: (s) => figure(s.consumers) },
        { title: 'Out', kind: 'number wide', cell: (s) => figure(s.msgRateOut, rate) },
        { title: 'Backlog', kind: 'number', cell: (s) => figure(s.backlog) },
        ...stateColumns,
        { title: 'Actions', kind: 'tools', cell: (s) => menu(`Actions on ${s.name}`, subscriptionActions(context, s), 'small') },
      ],
    })));
  }

  context.onDetail = draw;
  const mayCreate = context.detail.topic.may.consume && name.domain === 'persistent';
  return card('Subscriptions', mayCreate && button('Create a subscription', () => createSubscription(context), { kind: 'small', icon: 'plus' }), body);
}

/**
 * @param {Subscription} s
 * @returns {[string, string][]}
 */
function shareFacts(s) {
  return [
    ['Kept beyond the retention', bytes(s.bytesBeyondRetention ?? 0)],
    ['Waiting for the dead-letter topic', count(s.deadLettersWaiting ?? 0)],
  ];
}
