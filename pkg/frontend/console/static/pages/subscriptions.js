import { getSubscriptions } from '../api/admin.js';
import { rate } from '../lib/format.js';
import { oldest, stateColumns, subscriptionKey, subscriptionLink, unlessGroup } from '../ui/backlog.js';
import { listing } from '../ui/listing.js';
import { pageHead } from '../ui/page.js';
import { empty } from '../ui/parts.js';
import { figure } from '../ui/table.js';
import { stateOptions } from './topics.js';

/** @import { Page } from '../ui/page.js' */

/**
 * @param {Page} page
 * @param {boolean} kafka
 * @param {() => import('../lib/dom.js').Child} none
 */
function list(page, kafka, none) {
  return listing(page, {
    noun: kafka ? 'group' : 'subscription',
    label: page.title,
    kind: 'backlogs',
    none,
    key: subscriptionKey,
    async load(query, signal) {
      const { subscriptions, ...rest } = await getSubscriptions({ ...query, type: kafka ? 'Kafka' : '' }, signal);
      return { rows: subscriptions, ...rest };
    },
    filters: [{ name: 'state', label: 'State', options: stateOptions }],
    columns: [
      { title: kafka ? 'Group and topic' : 'Subscription', kind: 'main', cell: subscriptionLink },
      !kafka && { title: 'Type', kind: 'wide muted', cell: (s) => s.type || '–' },
      { title: kafka ? 'Members' : 'Consumers', kind: 'number wide', cell: (s) => figure(s.consumers) },
      !kafka && { title: 'Out', kind: 'number wide', cell: (s) => unlessGroup(s, figure(s.msgRateOut, rate)) },
      { title: kafka ? 'Lag' : 'Backlog', kind: 'number', cell: (s) => figure(s.backlog) },
      !kafka && { title: 'Oldest', kind: 'number wide', cell: oldest },
      ...stateColumns,
    ],
  }).content;
}

/** @param {Page} page */
export function subscriptionsPage(page) {
  page.title = 'Subscriptions';
  return [
    pageHead({ title: page.title, about: 'Of all topics. Those that need attention come first.' }),
    list(page, false, () => empty('inbox', 'No subscriptions yet', 'A consumer creates one when it connects. It keeps the topic’s messages until they are acknowledged.')),
  ];
}

/** @param {Page} page */
export function groupsPage(page) {
  page.title = 'Kafka groups';
  return [
    pageHead({ title: page.title, about: 'The members and the lag of each consumer group on each of its topics.' }),
    list(page, true, () => empty('groups', 'No Kafka groups yet', 'A group shows here once it has committed an offset. Kafka’s clients need the setting kafkaListeners.')),
  ];
}
