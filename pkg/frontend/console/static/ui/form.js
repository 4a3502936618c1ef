import { explain } from '../api/http.js';
import { h, render } from '../lib/dom.js';
import { icon } from './icons.js';
import { notice } from './parts.js';
import { toast } from './toast.js';

/** @import { Attributes, Child } from '../lib/dom.js' */
/** @typedef {(name: string) => string} Values gives the text of a field; that of a checkbox is empty unless it is checked */

let lastID = 0;

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {Child} [hint]
 */
export function field(label, control, hint) {
  const id = `field-${++lastID}`;
  control.id = id;
  if (hint) control.setAttribute('aria-describedby', `${id}-hint`);
  return h('div', { class: 'field' }, h('label', { for: id }, label), control, hint && h('small', { id: `${id}-hint` }, hint));
}

/**
 * @param {string} name
 * @param {Attributes} [attributes]
 */
export const input = (name, attributes = {}) => h('input', { name, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes });

/**
 * @param {string} name
 * @param {string} text
 * @param {Attributes} [attributes]
 */
export const textArea = (name, text, attributes = {}) => h('textarea', { name, rows: 8, autocapitalize: 'off', spellcheck: 'false', ...attributes }, text);

/**
 * @param {string} name
 * @param {(string | [value: string, label: string])[]} options
 * @param {string | undefined} chosen
 * @param {Attributes} [attributes]
 */
export function select(name, options, chosen, attributes = {}) {
  return h('select', { name, ...attributes }, options.map((option) => {
    const [value, label] = typeof option === 'string' ? [option, option] : option;
    return h('option', { value, selected: value === chosen }, label);
  }));
}

/**
 * @param {string} name
 * @param {Child} label
 * @param {boolean} [checked]
 */
export const checkbox = (name, label, checked = false) => h('label', { class: 'check' }, h('input', { type: 'checkbox', name, checked }), h('span', {}, label));

/**
 * @param {string} label
 * @param {string} value
 * @param {(event: Event) => void} oninput
 */
export function searchBox(label, value, oninput) {
  return h('div', { class: 'search' }, icon('search'), input('search', { type: 'search', value, placeholder: label, 'aria-label': label, oninput }));
}

/**
 * A form that says in place why it has failed, and keeps what was typed. Ctrl+Enter submits it from any field.
 * @param {Child} fields
 * @param {Child} buttons
 * @param {(values: Values) => Promise<unknown>} submit
 */
export function form(fields, buttons, submit) {
  const problem = h('div', { role: 'alert' });
  const element = h('form', { class: 'form', onsubmit, onkeydown }, fields, problem, h('div', { class: 'form-buttons' }, buttons));

  /** @param {Event} event */
  function onkeydown(event) {
    if (event instanceof KeyboardEvent && event.key === 'Enter' && (event.ctrlKey || event.metaKey)) element.requestSubmit();
  }

  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (element.ariaBusy === 'true') return;
    element.ariaBusy = 'true';
    render(problem);
    const data = new FormData(element);
    try {
      await submit((name) => String(data.get(name) ?? ''));
    } catch (error) {
      if (element.isConnected) render(problem, notice('bad', explain(error)));
      else toast(explain(error), true); // its dialog was closed meanwhile
    } finally {
      element.ariaBusy = 'false';
    }
  }

  return element;
}
