import { hasStatus } from '../../api/http.js';
import { getGroup } from '../../api/kafka.js';
import { session } from '../../api/session.js';
import { h, render } from '../../lib/dom.js';
import { count, plural } from '../../lib/format.js';
import { links } from '../../lib/links.js';
import { groupName, groupState, kafkaIsOff, offsetText } from '../../ui/kafka.js';
import { menu } from '../../ui/menu.js';
import { pageHead, warnings } from '../../ui/page.js';
import { button, card, empty, figures, loading, muted, topicLink } from '../../ui/parts.js';
import { figure, pages, table } from '../../ui/table.js';
import { forbidden } from '../missing.js';
import { removeGroup, removeOffsets, topicsWithOffsets } from './delete.js';
import { resetGroup } from './reset.js';

/** @import { Group, GroupMember, GroupPosition } from '../../api/types.js' */

/** @param {Group} g */
function summary(g) {
  const topics = new Set(g.partitions.map(({ topic }) => topic));
  return figures([
    ['State', groupState(g.state)],
    ['Members', count(g.memberCount)],
    g.owners !== undefined && ['Owner', h('bdi', {}, g.owners.join(', '))],
    ['Lag', g.lag === null ? '–' : count(g.lag)],
    ['Topics', count(topics.size), plural(g.partitions.length, 'partition')],
    ['Protocol', g.type, h('bdi', {}, [g.protocolType !== 'consumer' && g.protocolType, g.assignor].filter(Boolean).join(', '))],
  ]);
}

/**
 * The committed offset leads to the messages that the group reads next.
 * @param {GroupPosition} p
 */
function committed({ topic, partition, offset }) {
  return offset === null ? muted('–') : h('a', { href: links.topic(topic, 'messages', { from: `offset:${offset}`, partition }) }, String(offset));
}

/**
 * @param {Group} g
 * @param {GroupPosition[]} rows
 */
function offsetTable(g, rows) {
  const clients = new Map(g.members.map((m) => [m.id, m.clientId || m.id]));
  return table({
    label: 'Offsets',
    rows,
    key: (p) => `${p.partition} ${p.topic}`,
    columns: [
      { title: 'Topic', kind: 'main', cell: (p) => topicLink(p.topic) },
      { title: 'Partition', kind: 'number', cell: (p) => p.partition },
      { title: 'Start', kind: 'number wide', cell: (p) => offsetText(p.start) },
      { title: 'Offset', kind: 'number', cell: committed },
      { title: 'End', kind: 'number wide', cell: (p) => offsetText(p.end) },
      { title: 'Lag', kind: 'number', cell: (p) => (p.lag === null ? muted('–') : figure(p.lag)) },
      { title: 'Read by', kind: 'text wide', cell: (p) => (p.member ? h('bdi', {}, clients.get(p.member)) : muted('–')) },
    ],
  });
}

/** @param {GroupMember} m */
function shares({ partitions }) {
  const all = Object.entries(partitions);
  return all.length === 0 ? muted('none') : all.map(([topic, numbers]) => h('div', {}, `${numbers.join(', ')} of `, topicLink(topic)));
}

/** @param {GroupMember[]} rows */
function memberTable(rows) {
  return table({
    label: 'Members',
    rows,
    key: (m) => m.id,
    columns: [
      { title: 'Client', kind: 'main', cell: (m) => [h('bdi', {}, m.clientId || 'unnamed'), ' ', h('small', { class: 'wide' }, h('bdi', {}, m.id))] },
      rows.some((m) => m.instanceId) && { title: 'Instance', kind: 'text wide', cell: (m) => h('bdi', {}, m.instanceId) },
      { title: 'Host', kind: 'muted', cell: (m) => m.host },
      { title: 'Partitions', kind: 'text', cell: shares },
    ],
  });
}

/** @param {import('../../ui/page.js').Page} page */
export function groupPage(page) {
  const { id = '' } = page.query;
  page.title = groupName(id);
  const tools = h('div', { class: 'row' });
  const head = pageHead({ title: h('bdi', {}, page.title), crumbs: [['Kafka groups', links.groups]], tools });
  if (!session.kafka) return [head, kafkaIsOff()];
  const body = h('div', { class: 'stack' }, loading());
  const pagedOffsets = pages(draw);
  const pagedMembers = pages(draw);
  /** @type {Group | undefined} */
  let group;

  const refresh = page.poll(3000, async (signal) => {
    try {
      group = await getGroup(id, signal);
    } catch (error) {
      if (!hasStatus(error, 404) && !hasStatus(error, 403)) throw error;
      render(tools);
      render(body, hasStatus(error, 403) ? forbidden('the permission to consume each topic of the group')
        : card('', '', empty('search', 'No such group', 'It was deleted, or its offsets have expired.', h('a', { class: 'button', href: links.groups }, 'All groups'))));
      return;
    }
    draw();
  });

  function draw() {
    const g = group;
    if (!g) return;
    const hasOffsets = topicsWithOffsets(g).length > 0;
    render(tools,
      menu('Actions on the group', [
        hasOffsets && { label: 'Delete the offsets in a topic…', danger: true, run: () => removeOffsets(g, refresh) },
        { label: 'Delete the group…', danger: true, run: () => removeGroup(g) },
      ]),
      hasOffsets && button('Reset the offsets', () => resetGroup(g, refresh), { kind: 'primary' }));
    render(body, warnings(g.warnings), h('div', { class: 'stack', 'data-key': 'group' },
      summary(g),
      card('Members', '', g.members.length > 0 ? pagedMembers(g.members, memberTable) : empty('groups', 'No members', 'No consumer is in the group now.')),
      card('Offsets', '', g.partitions.length > 0 ? pagedOffsets(g.partitions, (rows) => offsetTable(g, rows)) : empty('inbox', 'No offsets'))));
  }

  return [head, body];
}
