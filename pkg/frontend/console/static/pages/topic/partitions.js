import { h, render } from '../../lib/dom.js';
import { links } from '../../lib/links.js';
import { muted } from '../../ui/parts.js';
import { pages, table } from '../../ui/table.js';
import { figureColumns } from '../topics.js';

/** @param {import('./topic.js').Context} context */
export function partitionsTab(context) {
  const body = h('section', { class: 'card' });
  const paged = pages(draw);

  function draw() {
    render(body, paged(context.detail.partitions, (rows) => table({
      label: 'Partitions',
      rows,
      key: ({ name }) => name,
      columns: [
        { title: 'Partition', cell: ({ name }) => h('a', { href: links.topic(name) }, `Partition ${name.slice(name.lastIndexOf('-') + 1)}`) },
        { title: 'Broker', kind: 'wide', cell: ({ open, brokers }) => (open ? brokers.join(', ') : muted('not open')) },
        ...figureColumns,
      ],
    })));
  }

  context.onDetail = draw;
  draw();
  return body;
}
