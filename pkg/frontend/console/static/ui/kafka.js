import { h } from '../lib/dom.js';
import { links } from '../lib/links.js';
import { card, empty, mono, muted, status } from './parts.js';

/** What stands in the place of a page that needs the listener. */
export const kafkaIsOff = () => card('', '', empty('groups', 'The listener for Kafka’s protocol is off', ['Set ', mono('kafkaListeners'), ' on all brokers.']));

/** @param {string} id */
export const groupName = (id) => id || '(the empty name)';

/** @param {string} id */
export const groupLink = (id) => h('a', { href: links.group(id) }, h('bdi', {}, groupName(id)));

/** @param {string} state in Kafka's words */
export const groupState = (state) => status(state, state === 'Stable' ? 'good' : state === 'Empty' ? 'plain' : 'warn');

/**
 * An offset has no commas, so that it can be copied into a field or a command.
 * @param {number | null} offset
 */
export const offsetText = (offset) => (offset === null ? muted('–') : String(offset));
