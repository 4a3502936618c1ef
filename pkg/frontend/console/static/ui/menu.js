import { explain } from '../api/http.js';
import { h } from '../lib/dom.js';
import { icon } from './icons.js';
import { toast } from './toast.js';

/** @typedef {{label: string, run: () => unknown, danger?: boolean}} Action */

/**
 * Runs an action that reads something before it opens its dialog, and says so if that fails.
 * @param {() => unknown} run
 */
export async function attempt(run) {
  try {
    await run();
  } catch (error) {
    toast(explain(error), true);
  }
}

/**
 * The menu lives outside the page, so that an update of the page does not close it.
 * @param {HTMLElement} opener
 * @param {Action[]} actions
 */
function open(opener, actions) {
  const items = actions.map(({ label, run, danger }) => h('button', {
    type: 'button', role: 'menuitem', tabindex: -1, class: danger ? 'bad' : null,
    onclick() {
      close();
      void attempt(run);
    },
  }, label));
  /** @type {HTMLElement} */
  const list = h('div', { class: 'menu', role: 'menu', popover: 'auto', onkeydown, ontoggle: () => list.matches(':popover-open') || list.remove() }, items);

  function close() {
    list.remove();
    opener.focus();
  }

  /** @param {Event} event */
  function onkeydown(event) {
    const { key } = /** @type {KeyboardEvent} */ (event);
    const at = items.findIndex((item) => item === document.activeElement);
    const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[key];
    if (key === 'Escape' || key === 'Tab') close();
    if (to === undefined) return;
    event.preventDefault();
    items.at(to % items.length)?.focus();
  }

  opener.closest('main')?.append(list);
  list.showPopover();
  const box = opener.getBoundingClientRect();
  const fitsBelow = box.bottom + list.offsetHeight + 8 < innerHeight;
  list.style.top = `${scrollY + (fitsBelow ? box.bottom + 4 : box.top - list.offsetHeight - 4)}px`;
  list.style.left = `${Math.max(8, box.right - list.offsetWidth)}px`;
  items[0]?.focus();
}

/**
 * A button that opens a list of actions; nothing if there are none.
 * @param {string} label for screen readers
 * @param {(Action | false)[]} actions
 * @param {string} [kind]
 */
export function menu(label, actions, kind = '') {
  const offered = actions.filter((action) => action !== false);
  return offered.length > 0 && h('button', {
    type: 'button', class: `button ${kind}`, 'aria-haspopup': 'menu', 'aria-label': label,
    onclick: (event) => open(/** @type {HTMLElement} */ (event.currentTarget), offered),
  }, 'Actions', icon('down'));
}
