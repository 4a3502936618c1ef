import { h } from '../lib/dom.js';
import { count, cut } from '../lib/format.js';
import { isJSON, tokens } from '../lib/json.js';
import { iconButton, muted } from './parts.js';
import { copy } from './toast.js';

const maxColoured = 50_000;
const maxShown = 200_000;
const previewLength = 240;

/**
 * @param {string} json
 * @param {boolean} indented
 */
const coloured = (json, indented) => tokens(json, indented).map(({ kind, text }) => (kind ? h('span', { class: `json-${kind}` }, text) : text));

/**
 * A block of text with a button that copies all of it. JSON is laid out and coloured.
 * @param {string} text
 * @param {string} label
 * @param {{plain?: boolean}} [options]
 */
export function code(text, label, { plain = false } = {}) {
  const json = !plain && text.length <= maxColoured && isJSON(text);
  return h('div', { class: 'code' },
    h('pre', { tabindex: 0, role: 'group', 'aria-label': label }, json ? coloured(text, true) : cut(text, maxShown)),
    text.length > maxShown && muted(`The first ${count(maxShown)} of ${count(text.length)} characters are shown. Copying takes all.`),
    iconButton('copy', `Copy: ${label}`, () => copy(text)));
}

/**
 * The beginning of a text, on one line.
 * @param {string} text
 * @param {boolean} json
 */
export function preview(text, json) {
  const start = text.slice(0, previewLength);
  return h('bdi', { class: 'mono' }, json ? coloured(start, false) : start, text.length > previewLength && '…');
}

/**
 * Offsets, bytes and their characters, 16 to a line.
 * @param {Uint8Array} data
 */
export function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const some = [...data.subarray(at, at + 16)];
    const hex = some.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const text = some.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(47)}  ${text}`);
  }
  return lines.join('\n');
}
