import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { icon } from './icons.js';
import { iconButton, muted } from './parts.js';

/** @import { Child } from '../lib/dom.js' */

/**
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: T) => Child} cell
 * @property {string} [kind] classes: number, main (takes the spare width), wide (hidden on a phone), tools (has no visible title)
 * @property {string} [sort] the name by which it is sorted
 */

/**
 * @template T
 * @param {object} o
 * @param {string} o.label
 * @param {(Column<T> | false)[]} o.columns
 * @param {T[]} o.rows
 * @param {(row: T) => string} o.key
 * @param {{by: string, descending: boolean, change: (by: string, descending: boolean) => void}} [o.order]
 * @param {(row: T) => Child} [o.detail] what is shown below a row, over the whole width
 * @param {(row: T) => void} [o.onrow] a click on the row; some cell must offer the same to the keyboard
 * @param {string} [o.kind]
 */
export function table({ label, rows, key, order, detail, onrow, kind, ...o }) {
  const columns = o.columns.filter((column) => column !== false);

  /** @param {Column<T>} column */
  function heading({ title, kind: classes = '', sort }) {
    if (!order || !sort) return h('th', { scope: 'col', class: classes }, h('span', {}, title));
    const sorted = order.by === sort;
    const direction = order.descending ? 'descending' : 'ascending';
    const onclick = () => order.change(sort, sorted ? !order.descending : classes.includes('number'));
    return h('th', { scope: 'col', class: classes, 'aria-sort': sorted ? direction : null },
      h('button', { type: 'button', onclick }, title, sorted && icon(order.descending ? 'down' : 'up')));
  }

  /** @param {T} row */
  function lines(row) {
    const below = detail?.(row);
    /** @param {Event} event */
    const onclick = ({ target }) => {
      if (target instanceof Element && !target.closest('a, button') && !String(getSelection())) onrow?.(row);
    };
    return [
      h('tr', { 'data-key': `row ${key(row)}`, class: `${onrow ? 'clickable' : ''} ${below ? 'open' : ''}`, onclick },
        columns.map((column) => h('td', { class: column.kind }, column.cell(row)))),
      below && h('tr', { 'data-key': `detail ${key(row)}`, class: 'detail' }, h('td', { colspan: columns.length }, below)),
    ];
  }

  return h('div', { class: 'table-scroll', tabindex: 0, role: 'group', 'aria-label': label },
    h('table', { 'aria-label': label, class: kind }, h('thead', {}, h('tr', {}, columns.map(heading))), h('tbody', {}, rows.map(lines))));
}

/**
 * @param {{offset: number, size: number, total: number}} at
 * @param {(offset: number) => void} move
 */
export function pager({ offset, size, total }, move) {
  return total > size && h('div', { class: 'card-foot' },
    muted(`${count(offset + 1)}–${count(Math.min(offset + size, total))} of ${count(total)}`),
    iconButton('left', 'Previous page', () => move(Math.max(0, offset - size)), { disabled: offset === 0 }),
    iconButton('right', 'Next page', () => move(offset + size), { disabled: offset + size >= total }));
}

/**
 * Shows a list that the browser has in full a page at a time, and remembers the page between updates.
 * @param {() => void} redraw
 * @param {number} [size]
 */
export function pages(redraw, size = 50) {
  let offset = 0;
  /**
   * @template T
   * @param {T[]} all
   * @param {(rows: T[]) => Child} draw
   */
  return (all, draw) => {
    if (offset >= all.length) offset = 0;
    return [draw(all.slice(offset, offset + size)), pager({ offset, size, total: all.length }, (to) => {
      offset = to;
      redraw();
    })];
  };
}

/**
 * A number in a table, where zeros recede.
 * @param {number} n
 * @param {(n: number) => string} [format]
 */
export const figure = (n, format = count) => (n ? format(n) : muted(format(0)));
