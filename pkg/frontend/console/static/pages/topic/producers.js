import { getStats } from '../../api/admin.js';
import { h, render } from '../../lib/dom.js';
import { byteRate, bytes, rate, sum } from '../../lib/format.js';
import { empty, loading, since } from '../../ui/parts.js';
import { figure, pages, table } from '../../ui/table.js';

/** @import { Client, Producer } from '../../api/types.js' */

/**
 * The name of a producer or consumer above where it comes from.
 * @param {string} name
 * @param {Client} client
 */
export const clientCell = (name, { address, clientVersion }) => [h('bdi', {}, name || 'unnamed'), ' ', h('small', {}, [address, clientVersion].filter(Boolean).join(' · '))];

/** @typedef {Producer & {key: string, partitions: number[]}} Row */

/**
 * Makes one row of what a Kafka producer has on all partitions. It is known by its host and its client.id, and several that have
 * both in common get a row each.
 * @param {{partition: number, stats: {publishers: Producer[] | null}}[]} all
 * @returns {Row[]}
 */
function rowsOf(all) {
  /** @type {Map<string, (Producer & {partition: number})[]>} */
  const byKey = new Map();
  for (const { partition, stats } of all) {
    /** @type {Map<string, number>} */
    const seen = new Map();
    for (const p of stats.publishers ?? []) {
      const id = p.metadata?.['client.id'];
      const host = p.address.replace(/:\d+$/, '');
      const name = id === undefined ? `${partition} ${p.producerName}` : `${host} ${id}`;
      seen.set(name, (seen.get(name) ?? 0) + 1);
      const key = `${seen.get(name)} ${name}`;
      const parts = byKey.get(key) ?? [];
      parts.push(id === undefined ? { ...p, partition } : { ...p, partition, producerName: id, address: host });
      byKey.set(key, parts);
    }
  }
  return [...byKey].flatMap(([key, parts]) => parts.slice(0, 1).map((first) => {
    const msgRateIn = sum(parts, (p) => p.msgRateIn);
    const msgThroughputIn = sum(parts, (p) => p.msgThroughputIn);
    const averageMsgSize = parts.length > 1 && msgRateIn > 0 ? msgThroughputIn / msgRateIn : first.averageMsgSize;
    return { ...first, key, msgRateIn, msgThroughputIn, averageMsgSize, partitions: parts.map((p) => p.partition) };
  }));
}

/** @param {import('./topic.js').Context} context */
export function producersTab(context) {
  const body = h('section', { class: 'card' }, loading());
  const paged = pages(draw);
  /** @type {Row[]} */
  let producers = [];

  function draw() {
    render(body, producers.length === 0 ? empty('send', 'No producer is connected') : paged(producers, (rows) => table({
      label: 'Producers',
      rows,
      key: (p) => p.key,
      columns: [
        { title: 'Producer', kind: 'main', cell: (p) => clientCell(p.producerName, p) },
        context.detail.topic.partitions > 0 && { title: 'Partition', kind: 'number', cell: ({ partitions }) => (partitions.length > 1 ? `${partitions.length} of them` : partitions[0]) },
        { title: 'Access', kind: 'wide muted', cell: (p) => p.accessMode },
        { title: 'Messages', kind: 'number', cell: (p) => figure(p.msgRateIn, rate) },
        { title: 'Throughput', kind: 'number wide', cell: (p) => figure(p.msgThroughputIn, byteRate) },
        { title: 'Mean size', kind: 'number wide', cell: (p) => figure(p.averageMsgSize, bytes) },
        { title: 'Connected', kind: 'number wide', cell: (p) => since(Date.parse(p.connectedSince)) },
      ],
    })));
  }

  context.page.poll(4000, async (signal) => {
    const { topic } = context.detail;
    const all = topic.producers > 0 ? await getStats(context.name, topic.partitions > 0, { excludeConsumers: 'true' }, signal) : [];
    producers = rowsOf(all);
    draw();
  });
  return body;
}
