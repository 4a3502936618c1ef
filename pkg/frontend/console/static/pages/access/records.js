import { h, render } from '../../lib/dom.js';
import { searchBox } from '../../ui/form.js';
import { button, card, empty, loading } from '../../ui/parts.js';
import { pages, table } from '../../ui/table.js';

/**
 * A list that can be searched, added to and deleted from.
 * @template T
 * @param {import('../../ui/page.js').Page} page
 * @param {object} o
 * @param {string} o.label
 * @param {(signal: AbortSignal) => Promise<T[]>} o.load
 * @param {(record: T) => string} o.describe tells a record from all others, in words
 * @param {import('../../ui/table.js').Column<T>[]} o.columns
 * @param {string} o.addLabel
 * @param {(done: () => void) => void} o.add
 * @param {(record: T, done: () => void) => void} o.remove
 */
export function recordList(page, { label, load, describe, columns, addLabel, add, remove }) {
  const body = h('div', {}, loading());
  const paged = pages(draw);
  /** @type {T[]} */
  let records = [];
  let wanted = '';

  const refresh = page.poll(15_000, async (signal) => {
    records = await load(signal);
    draw();
  });

  /** @param {T} record */
  const tools = (record) => button('Delete', () => { remove(record, refresh); }, { kind: 'small', 'aria-label': `Delete ${describe(record)}` });

  function draw() {
    const found = records.filter((record) => describe(record).toLowerCase().includes(wanted));
    render(body, found.length === 0
      ? empty('lock', wanted ? 'None matches' : 'There are none')
      : paged(found, (rows) => table({ label, rows, key: describe, columns: [...columns, { title: 'Actions', kind: 'tools', cell: tools }] })));
  }

  const search = searchBox('Filter', '', ({ target }) => {
    if (target instanceof HTMLInputElement) wanted = target.value.trim().toLowerCase();
    draw();
  });
  return card(label, [search, button(addLabel, () => { add(refresh); }, { kind: 'small', icon: 'plus' })], body);
}
