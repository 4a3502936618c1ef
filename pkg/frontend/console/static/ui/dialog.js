import { h } from '../lib/dom.js';
import { field, form, input } from './form.js';
import { button, iconButton, notice } from './parts.js';
import { toast } from './toast.js';

/** @import { Child } from '../lib/dom.js' */
/** @import { Values } from './form.js' */

/**
 * Opens a modal dialog. The browser keeps the focus in it, closes it on Escape, and gives the focus back.
 * @param {string} title
 * @param {(close: () => void) => Child} content
 * @param {string} [kind]
 */
export function dialog(title, content, kind = '') {
  /** @type {HTMLDialogElement} */
  const element = h('dialog', { class: kind, 'aria-label': title, onclose: () => element.remove() });
  const close = () => element.close();
  element.append(
    h('div', { class: 'dialog-head' }, h('h2', {}, title), iconButton('close', 'Close', close)),
    h('div', { class: 'dialog-body' }, content(close)));
  document.body.append(element);
  element.showModal();
  const first = element.querySelector('[autofocus]') ?? element.querySelector('input, select, textarea, .form-buttons button');
  if (first instanceof HTMLElement) first.focus();
  return element;
}

/**
 * A form in a dialog, which closes when the form has succeeded.
 * @param {object} o
 * @param {string} o.title
 * @param {Child} o.fields
 * @param {string} o.verb the label of the button that submits
 * @param {boolean} [o.danger]
 * @param {(values: Values) => Promise<string>} o.submit returns what was done, in words
 * @param {() => void} [o.done]
 * @param {string} [o.kind]
 */
export function formDialog({ title, fields, verb, danger = false, submit, done, kind }) {
  return dialog(title, (close) => form(fields,
    [button('Cancel', close), h('button', { class: `button ${danger ? 'danger' : 'primary'}` }, verb)],
    async (values) => {
      toast(await submit(values));
      close();
      done?.();
    }), kind);
}

/**
 * Asks before an action, and says first what it will destroy.
 * @param {object} o
 * @param {string} o.title
 * @param {string} o.verb
 * @param {Child[]} o.destroys what is lost for good; nothing for a harmless action
 * @param {Child} [o.text] what else happens
 * @param {Child} [o.fields]
 * @param {string} [o.typeToConfirm] a name that must be typed
 * @param {(values: Values) => Promise<string>} o.submit
 * @param {() => void} [o.done]
 */
export function confirmAction({ destroys, text, fields, typeToConfirm, submit, ...rest }) {
  const losses = destroys.filter(Boolean);
  formDialog({
    ...rest,
    danger: losses.length > 0,
    fields: [
      losses.length > 0
        ? notice('bad', h('strong', {}, 'This destroys, for good:'), h('ul', {}, losses.map((loss) => h('li', {}, loss))))
        : notice('good', 'Nothing is destroyed.'),
      text && h('p', {}, text),
      fields,
      typeToConfirm && field(`Type ${typeToConfirm} to confirm`, input('confirmation', { required: true })),
    ],
    submit(values) {
      if (typeToConfirm && values('confirmation').trim() !== typeToConfirm.trim()) throw new Error('The name that you typed is a different one.');
      return submit(values);
    },
  });
}
