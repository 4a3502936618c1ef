import { session } from '../api/session.js';
import { h } from '../lib/dom.js';
import { code } from '../ui/code.js';
import { attempt } from '../ui/menu.js';
import { button, muted } from '../ui/parts.js';
import { createTopic } from './create-topic.js';

/** Leads from an empty cluster to a first message. */
export function welcome() {
  const steps = [
    ['Create a topic', 'A topic is a named log of messages.'],
    ['Send a message', 'From the browser, or with any client of Pulsar or Kafka.'],
    ['Watch it arrive', 'The topic’s page follows new messages as they come.'],
  ];
  return session.superuser && h('section', { class: 'card welcome', 'data-key': 'welcome' }, h('div', { class: 'card-body' },
    h('h2', {}, 'Welcome to Geminga'),
    muted('The cluster is running, and has no topics yet. A first message takes three steps.'),
    h('ol', { class: 'steps' }, steps.map(([title, text], i) => h('li', {}, h('strong', {}, title), muted(text),
      i === 0 && button('Create your first topic', () => attempt(() => createTopic({ first: true })), { kind: 'primary', icon: 'plus' }))))));
}

/**
 * What a newcomer can do after the first message.
 * @param {import('../lib/names.js').TopicName} topic
 */
export function nextSteps({ namespace, local, full }) {
  const name = namespace === 'public/default' && /^\w[\w.-]*$/.test(local) ? local : `'${full.replaceAll("'", "'\\''")}'`;
  return h('section', { class: 'card welcome' }, h('div', { class: 'card-body' },
    h('h2', {}, 'That was your first message'),
    muted('Send the next one from a terminal, or with any client of Pulsar, and it appears above. Then consume both with a subscription:'),
    code(`geminga produce ${name} 'Hello again'\ngeminga consume ${name} my-subscription`, 'Commands')));
}
