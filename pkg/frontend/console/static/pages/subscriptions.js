import { getSubscriptions } from '../api/admin.js';
import { rate } from '../lib/format.js';
import { oldest, stateColumns, subscriptionKey, subscriptionLink } from '../ui/backlog.js';
import { listing } from '../ui/listing.js';
import { pageHead } from '../ui/page.js';
import { empty } from '../ui/parts.js';
import { figure } from '../ui/table.js';
import { stateOptions } from './topics.js';

/** @import { Page } from '../ui/page.js' */

/** @param {Page} page */
export function subscriptionsPage(page) {
  page.title = 'Subscriptions';
  const { content } = listing(page, {
    noun: 'subscription',
    label: page.title,
    kind: 'backlogs',
    none: () => empty('inbox', 'No subscriptions yet', 'A consumer creates one when it connects. It keeps the topic’s messages until they are acknowledged.'),
    key: subscriptionKey,
    async load(query, signal) {
      const { subscriptions, ...rest } = await getSubscriptions(query, signal);
      return { rows: subscriptions, ...rest };
    },
    filters: [{ name: 'state', label: 'State', options: stateOptions }],
    columns: [
      { title: 'Subscription', kind: 'main', cell: subscriptionLink },
      { title: 'Type', kind: 'wide muted', cell: (s) => s.type || '–' },
      { title: 'Consumers', kind: 'number wide', cell: (s) => figure(s.consumers) },
      { title: 'Out', kind: 'number wide', cell: (s) => figure(s.msgRateOut, rate) },
      { title: 'Backlog', kind: 'number', cell: (s) => figure(s.backlog) },
      { title: 'Oldest', kind: 'number wide', cell: oldest },
      ...stateColumns,
    ],
  });
  return [pageHead({ title: page.title, about: 'Of all topics, with each Kafka group once for each of its topics. Those that need attention come first.' }), content];
}
