import { getStats } from '../../api/admin.js';
import { h, render } from '../../lib/dom.js';
import { byteRate, bytes, rate } from '../../lib/format.js';
import { empty, loading, since } from '../../ui/parts.js';
import { figure, pages, table } from '../../ui/table.js';

/** @import { Client, Producer } from '../../api/types.js' */

/**
 * The name of a producer or consumer above where it comes from.
 * @param {string} name
 * @param {Client} client
 */
export const clientCell = (name, { address, clientVersion }) => [h('bdi', {}, name || 'unnamed'), ' ', h('small', {}, [address, clientVersion].filter(Boolean).join(' · '))];

/** @param {import('./topic.js').Context} context */
export function producersTab(context) {
  const body = h('section', { class: 'card' }, loading());
  const paged = pages(draw);
  /** @type {(Producer & {partition: number})[]} */
  let producers = [];

  function draw() {
    render(body, producers.length === 0 ? empty('send', 'No producer is connected') : paged(producers, (rows) => table({
      label: 'Producers',
      rows,
      key: (p) => `${p.partition} ${p.producerName}`,
      columns: [
        { title: 'Producer', kind: 'main', cell: (p) => clientCell(p.producerName, p) },
        context.detail.topic.partitions > 0 && { title: 'Partition', kind: 'number', cell: (p) => p.partition },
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
    producers = all.flatMap(({ partition, stats }) => (stats.publishers ?? []).map((producer) => ({ ...producer, partition })));
    draw();
  });
  return body;
}
