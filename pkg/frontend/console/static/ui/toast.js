import { h } from '../lib/dom.js';
import { icon } from './icons.js';

export const toasts = h('div', { class: 'toasts', role: 'status' });

/**
 * Says for some seconds how an action went.
 * @param {string} text
 * @param {boolean} [failed]
 */
export function toast(text, failed = false) {
  const element = h('div', { class: `toast ${failed ? 'bad' : 'good'}` }, icon(failed ? 'warning' : 'check'), h('span', {}, text));
  toasts.append(element);
  setTimeout(() => element.remove(), failed ? 10_000 : 4000);
}

/** @param {string} text */
export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // A page without TLS has no clipboard API, unless it is on localhost.
    const field = h('textarea', { class: 'unseen' }, text);
    const focused = document.activeElement;
    document.body.append(field);
    field.select();
    const copied = document.execCommand('copy');
    field.remove();
    if (focused instanceof HTMLElement) focused.focus();
    if (!copied) {
      toast('The browser does not allow copying. Select the text instead.', true);
      return;
    }
  }
  toast('Copied.');
}
