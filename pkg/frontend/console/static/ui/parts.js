import { h, svg } from '../lib/dom.js';
import { ago, dateTime, percent } from '../lib/format.js';
import { links } from '../lib/links.js';
import { topicName } from '../lib/names.js';
import { icon } from './icons.js';

/** @import { Attributes, Child } from '../lib/dom.js' */
/** @import { IconName } from './icons.js' */
/** @typedef {'good' | 'warn' | 'bad' | 'accent' | 'plain'} Tone */

/**
 * @param {string} label
 * @param {(event: Event) => unknown} onclick
 * @param {{icon?: IconName, kind?: string} & Attributes} [options] kind is primary, danger, quiet or small
 */
export function button(label, onclick, { icon: name, kind = '', ...attributes } = {}) {
  return h('button', { type: 'button', class: `button ${kind}`, onclick, ...attributes }, name && icon(name), label);
}

/**
 * @param {IconName} name
 * @param {string} label
 * @param {(event: Event) => unknown} onclick
 * @param {Attributes} [attributes]
 */
export function iconButton(name, label, onclick, attributes = {}) {
  return h('button', { type: 'button', class: 'icon-button', 'aria-label': label, title: label, onclick, ...attributes }, icon(name));
}

/**
 * @param {Child} text
 * @param {Tone} [tone]
 */
export const badge = (text, tone = 'plain') => h('span', { class: `badge ${tone}` }, text);

/**
 * @param {Child} text
 * @param {Tone} tone
 */
export const status = (text, tone) => h('span', { class: `badge dot ${tone}` }, text);

/** @param {...Child} text */
export const muted = (...text) => h('span', { class: 'muted' }, text);

/** @param {Child} text */
export const mono = (text) => h('bdi', { class: 'mono' }, text);

/** @param {...Child} children */
export const row = (...children) => h('div', { class: 'row' }, children);

/** @param {...Child} children */
export const stack = (...children) => h('div', { class: 'stack' }, children);

/**
 * @param {Child} title
 * @param {Child} tools
 * @param {...Child} content
 */
export function card(title, tools, ...content) {
  return h('section', { class: 'card' }, title && h('div', { class: 'card-head' }, h('h2', {}, title), tools && row(tools)), content);
}

/**
 * @param {Tone} tone
 * @param {...Child} content
 */
export function notice(tone, ...content) {
  const name = tone === 'warn' || tone === 'bad' ? 'warning' : 'info';
  return h('div', { class: `notice ${tone}` }, icon(tone === 'good' ? 'check' : name), h('div', {}, content));
}

/**
 * What stands in the place of an empty list.
 * @param {IconName} name
 * @param {string} title
 * @param {Child} [text]
 * @param {Child} [action]
 */
export function empty(name, title, text, action) {
  return h('div', { class: 'empty' }, icon(name), h('p', { class: 'empty-title' }, title), text && h('p', {}, text), action);
}

export const loading = () => h('div', { class: 'loading', role: 'status', 'aria-label': 'Loading' });

/** @param {([label: string, value: Child, note?: Child] | false)[]} items */
export function figures(items) {
  return h('dl', { class: 'figures' }, items.map((item) => item
    && h('div', {}, h('dt', {}, item[0]), h('dd', {}, item[1], item[2] && h('small', {}, item[2])))));
}

/** @param {[label: string, value: Child][]} items those without a value are left out */
export function facts(items) {
  return h('dl', { class: 'facts' }, items.map(([label, value]) => (value || value === 0) && h('div', {}, h('dt', {}, label), h('dd', {}, value))));
}

/**
 * @param {number} share from 0 to 1
 * @param {{calm?: boolean}} [options] calm: a full meter is no cause for alarm
 */
export function meter(share, { calm = false } = {}) {
  const tone = calm || share < 0.75 ? 'accent' : share < 0.9 ? 'warn' : 'bad';
  return h('span', { class: `meter ${tone}` },
    svg('svg', { 'aria-hidden': true }, svg('rect', { width: `${Math.min(100, 100 * share) || 0}%`, height: '100%', rx: 3 })), percent(share));
}

/** @param {number} time */
export const since = (time) => (time > 0 ? h('span', { title: dateTime(time) }, ago(time)) : muted('never'));

/**
 * @param {string} name
 * @param {string} [href]
 */
export function topicLink(name, href = links.topic(name)) {
  const topic = topicName(name);
  return h('span', { class: 'topic-link' }, h('a', { href }, h('bdi', {}, topic.local)), ' ', h('small', {}, topic.namespace));
}

/**
 * @param {string} label
 * @param {{label: string, href: string, current: boolean, count?: number}[]} items
 */
export function tabs(label, items) {
  return h('nav', { class: 'tabs', 'aria-label': label }, items.map((item) => h('a',
    { href: item.href, 'data-key': item.label, 'aria-current': item.current ? 'page' : null },
    item.label, item.count !== undefined && [' ', badge(item.count)])));
}
