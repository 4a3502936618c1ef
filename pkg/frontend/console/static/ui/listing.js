import { listPause } from '../api/admin.js';
import { h, render, valueOf } from '../lib/dom.js';
import { ago, plural } from '../lib/format.js';
import { setQuery } from '../lib/links.js';
import { debounce } from '../lib/poll.js';
import { searchBox, select } from './form.js';
import { warnings } from './page.js';
import { empty, loading } from './parts.js';
import { pager, table } from './table.js';

/** @import { Child } from '../lib/dom.js' */
/** @import { Query } from '../lib/links.js' */

const size = 50;

/**
 * A table that the broker searches, sorts and pages. The state of all three is in the address.
 * @template T
 * @param {import('./page.js').Page} page
 * @param {object} o
 * @param {string} o.noun what a row is
 * @param {string} o.label
 * @param {(query: Query, signal: AbortSignal) => Promise<{rows: T[], total: number, asOf?: number, warnings?: string[]}>} o.load
 * @param {(import('./table.js').Column<T> | false)[]} o.columns
 * @param {(row: T) => string} o.key
 * @param {() => Child} o.none what is shown if there are no rows even without a filter
 * @param {{name: string, label: string, options: () => [value: string, label: string][]}[]} [o.filters]
 * @param {string} [o.kind] of the table
 * @param {number | (() => number)} [o.pause]
 */
export function listing(page, { noun, label, load, columns, key, none, kind, filters = [], pause = listPause }) {
  const names = ['search', 'sort', 'order', 'offset', ...filters.map(({ name }) => name)];
  /** @type {Query} */
  const query = Object.fromEntries(names.map((name) => [name, page.query[name]]));
  const notes = h('div', { class: 'stack' });
  const choices = h('div', { class: 'filters' });
  const total = h('span', { class: 'muted total', role: 'status' });
  const age = h('small');
  const body = h('div', {}, loading());

  /** @param {Query} changes */
  function set(changes) {
    setQuery(Object.assign(query, { offset: undefined }, changes));
  }

  /** @param {Query} changes */
  function move(changes) {
    set(changes);
    refresh();
  }

  const refresh = page.poll(pause, async (signal) => {
    const answer = await load({ ...query, limit: size }, signal);
    const offset = Number(query.offset ?? 0);
    if (offset > 0 && answer.rows.length === 0) {
      move({});
      return;
    }
    const filtered = query.search || filters.some(({ name }) => query[name]);
    render(notes, warnings(answer.warnings ?? []));
    render(total, plural(answer.total, noun));
    render(age, answer.asOf !== undefined && Date.now() - answer.asOf > 10_000 && `figures from ${ago(answer.asOf)}`);
    render(choices, filters.map((filter) => select(filter.name, filter.options(), String(query[filter.name] ?? ''),
      { 'aria-label': filter.label, onchange: (event) => move({ [filter.name]: valueOf(event) }) })));
    if (answer.total === 0) {
      render(body, filtered ? empty('search', `No ${noun} matches`, 'Try fewer words, or another filter.') : none());
      return;
    }
    render(body,
      table({
        label, kind, columns, key, rows: answer.rows,
        order: { by: String(query.sort ?? 'name'), descending: query.order === 'desc', change: (sort, down) => move({ sort, order: down ? 'desc' : 'asc' }) },
      }),
      pager({ offset, size, total: answer.total }, (to) => move({ offset: to || undefined })));
  });

  const searchSoon = debounce(refresh, 100);
  const search = searchBox(`Search ${noun}s`, String(query.search ?? ''), (event) => {
    set({ search: valueOf(event) });
    searchSoon();
  });
  return { refresh, content: [notes, h('section', { class: 'card' }, h('div', { class: 'toolbar' }, search, choices, total, age), body)] };
}
