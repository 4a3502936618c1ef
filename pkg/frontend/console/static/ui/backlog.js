import { h } from '../lib/dom.js';
import { duration } from '../lib/format.js';
import { links } from '../lib/links.js';
import { topicName } from '../lib/names.js';
import { muted, status } from './parts.js';

/** @import { State, Subscription } from '../api/types.js' */

/** @type {Record<State, [string, import('./parts.js').Tone]>} */
const states = { empty: ['Caught up', 'plain'], moving: ['Moving', 'good'], waiting: ['Waiting', 'warn'], stuck: ['Stuck', 'bad'] };

/** @param {State} state */
export const stateBadge = (state) => status(...states[state]);

/** @type {import('./table.js').Column<Subscription>[]} The state of a backlog and, in the broker's words, why it does not move. */
export const stateColumns = [
  { title: 'State', cell: (s) => stateBadge(s.state) },
  { title: 'Why it does not move', kind: 'text why', cell: (s) => (s.state === 'stuck' || s.state === 'waiting') && s.why },
];

/** @param {Subscription} s */
export const oldest = (s) => (s.backlogAgeSeconds >= 0 && s.backlog > 0 ? duration(s.backlogAgeSeconds) : muted('–'));

/** @param {Subscription} s */
export const subscriptionKey = (s) => JSON.stringify([s.topic, s.name, s.type === 'Kafka']);

/** @param {Subscription} s */
export const subscriptionHref = (s) => links.topic(s.topic, 'subscriptions', { [s.type === 'Kafka' ? 'group' : 'subscription']: s.name });

/**
 * The name of a subscription above that of its topic.
 * @param {Subscription} s
 */
export function subscriptionLink(s) {
  const { namespace, local } = topicName(s.topic);
  return [h('a', { href: subscriptionHref(s) }, h('bdi', {}, s.name)), ' ', h('small', {}, `${namespace}/${local}`)];
}
