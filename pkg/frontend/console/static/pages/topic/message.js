import { h } from '../../lib/dom.js';
import { bytes, localTime } from '../../lib/format.js';
import { links } from '../../lib/links.js';
import { code, hexDump, preview } from '../../ui/code.js';
import { badge, button, facts, mono, muted, notice, row, stack } from '../../ui/parts.js';
import { copy } from '../../ui/toast.js';

/** @import { Data, Message } from '../../api/types.js' */

const maxKeyInLine = 100;

/** @param {Data} data */
const bytesOf = ({ encoding, data }) => (encoding === 'base64' ? Uint8Array.from(atob(data), (c) => c.charCodeAt(0)) : new TextEncoder().encode(data));

/** @param {Uint8Array} content */
const hex = (content) => [badge('hex'), ' ', mono(Array.from(content, (byte) => byte.toString(16).padStart(2, '0')).join(' '))];

/** @param {number} time */
export const exactTime = (time) => localTime(time).replace('T', ' ');

/**
 * A key or value in one line of a table.
 * @param {Data | undefined} data
 */
export function brief(data) {
  if (!data) return muted('–');
  if (data.encoding === 'null') return muted('no value');
  if (data.size === 0 && !data.data) return muted('empty');
  if (data.encoding !== 'base64') return preview(data.data, data.encoding === 'json');
  return hex(bytesOf({ ...data, data: data.data.slice(0, 64) }));
}

/**
 * @param {string} label
 * @param {Data} data
 */
function whole(label, data) {
  return h('div', { class: 'field' },
    h('h3', {}, label, ' ', h('small', {}, bytes(data.size), data.truncated && ', of which only the beginning is shown')),
    data.error && notice('warn', `The schema does not decode it: ${data.error}`),
    data.encoding === 'null' ? muted('None. On a compacted topic, this deletes the key.')
      : code(data.encoding === 'base64' ? hexDump(bytesOf(data)) : data.data, label, { plain: data.encoding !== 'json' }));
}

/** @param {import('../../api/types.js').Header} header */
function property({ key, keyEncoding, value, encoding }) {
  const part = (/** @type {string} */ data, /** @type {'base64' | undefined} */ as) => (as ? hex(bytesOf({ encoding: as, data, size: 0 })) : mono(data));
  return h('div', {}, muted(part(key, keyEncoding), ' = '), part(value, encoding));
}

/**
 * All that is known of a message.
 * @param {import('../../lib/names.js').TopicName} topic
 * @param {Message} m
 */
export function messageDetail(topic, m) {
  const stored = topic.domain === 'persistent';
  const link = links.topic(topic.full, 'messages', { from: m.id, partition: m.partition >= 0 && !/-partition-\d+$/.test(topic.full) ? m.partition : '' });
  const properties = m.headers ?? Object.entries(m.properties ?? {}).map(([key, value]) => ({ key, value }));
  const longKey = m.key && (m.key.encoding !== 'text' || m.key.size > maxKeyInLine) ? m.key : undefined;
  const about = facts([
    ['Key', m.key && !longKey && brief(m.key)],
    ['Message id', stored && mono(m.id)],
    ['Partition', m.partition >= 0 && m.partition],
    ['Offset', m.offset],
    ['Sequence id', m.sequenceId],
    ['Published', exactTime(m.publishTime)],
    ['Event time', m.eventTime ? exactTime(m.eventTime) : ''],
    ['Deliver at', m.deliverAt ? exactTime(m.deliverAt) : ''],
    ['Schema', m.schemaType && h('a', { href: links.topic(topic.full, 'schema', { version: m.schemaVersion }) }, m.schemaType, m.schemaVersion !== undefined && `, version ${m.schemaVersion}`)],
    ['Id in the schema registry', m.schemaId],
    ['Chunks', m.chunks],
    ['Producer', m.producer && h('bdi', {}, m.producer)],
  ]);
  return h('div', { class: 'columns message' },
    stack(
      m.encrypted && notice('accent', 'The producer has encrypted this message. It is shown as it is stored.'),
      whole('Value', m.value),
      longKey && whole('Key', longKey)),
    stack(
      about,
      properties.length > 0 && h('div', { class: 'field' }, h('h3', {}, 'Properties'),
        properties.map(property)),
      stored && row(button('Copy a link to this message', () => copy(new URL(link, location.href).href), { kind: 'small', icon: 'link' }))));
}
