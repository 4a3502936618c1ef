// A browser's first Intl.NumberFormat takes as long to make as a page takes to draw, so the common numbers do without.
/** @type {Intl.NumberFormat | undefined} */
let short;

/** @param {number} n */
export const count = (n) => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ',');

/** @param {number} n */
const threeDigits = (n) => (n < 100 ? String(Number(n.toPrecision(3))) : count(Number(n.toPrecision(3))));

/** @param {number} n */
export function compact(n) {
  if (n < 10) return String(Math.round(n * 10) / 10);
  short ??= new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });
  return short.format(n);
}

/** @param {number} n */
export const rate = (n) => `${n < 10 ? compact(n) : count(n)}/s`;

/** @param {number} share from 0 to 1 */
export const percent = (share) => `${count(share * 100)}%`;

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let unit = 0;
  for (; n >= 1000 && unit < units.length - 1; unit++) n /= 1024;
  return `${unit === 0 ? count(n) : threeDigits(n)} ${units[unit]}`;
}

/** @param {number} n */
export const byteRate = (n) => `${bytes(n)}/s`;

/** @param {number} ms */
export const millis = (ms) => (ms < 1000 ? `${threeDigits(ms)} ms` : `${threeDigits(ms / 1000)} s`);

/**
 * @param {number} n
 * @param {string} one
 * @param {string} [many]
 */
export const plural = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 360) / 10} h`;
  return `${Math.floor(seconds / 8640) / 10} days`;
}

/** @param {number} time milliseconds since 1970; 0 is never */
export function ago(time) {
  if (!(time > 0)) return 'never';
  const seconds = (Date.now() - time) / 1000;
  return seconds < 5 ? 'just now' : `${duration(seconds)} ago`;
}

/**
 * The local time as 2026-03-01T14:05:09.123, which is also what a datetime-local field holds.
 * @param {number} time
 */
export function localTime(time) {
  const shifted = new Date(time - new Date(time).getTimezoneOffset() * 60_000);
  return Number.isNaN(shifted.getTime()) ? String(time) : shifted.toISOString().slice(0, -1);
}

/** @param {number} time */
export const dateTime = (time) => localTime(time).slice(0, 19).replace('T', ' ');

/** @param {number} time */
export const clock = (time) => localTime(time).slice(11, 19);

/** @param {string} text */
export const sentence = (text) => text.replace(/^\p{Ll}+\b(?![:/])/u, (word) => word.charAt(0).toUpperCase() + word.slice(1)).replace(/([^.!?])$/, '$1.');

/**
 * @param {string} text
 * @param {number} length
 */
export const cut = (text, length) => (text.length > length ? `${text.slice(0, length)}…` : text);

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} of
 */
export const sum = (items, of) => items.reduce((total, item) => total + of(item), 0);
