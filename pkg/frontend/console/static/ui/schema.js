import { explain } from '../api/http.js';
import { diff } from '../lib/diff.js';
import { h, render } from '../lib/dom.js';
import { field } from './form.js';
import { button, muted, notice, row } from './parts.js';

/** @import { SubjectSchema } from '../api/types.js' */

const linesAroundChange = 4;
const maxFileSize = 8 << 20;

/**
 * @param {string} before
 * @param {string} after
 * @param {number} since the version of before
 */
export function changes(before, after, since) {
  const lines = diff(before, after);
  const nearChange = (/** @type {number} */ i) => lines.slice(Math.max(0, i - linesAroundChange), i + linesAroundChange + 1).some(([mark]) => mark !== ' ');
  return h('pre', { class: 'diff', tabindex: 0, role: 'group', 'aria-label': `Changes since version ${since}` }, lines.map(([mark, line], i) => {
    if (mark !== ' ') return h(mark === '+' ? 'ins' : 'del', { class: mark === '+' ? 'good' : 'bad' }, `${mark} ${line}`);
    return nearChange(i) ? h('span', {}, `  ${line}`) : (i === 0 || nearChange(i - 1)) && muted('  …');
  }));
}

/**
 * Returns the schema in a text that was saved from a registry's /versions/latest, and undefined for any other text.
 * It leaves out the id and the version, which would make the request an import.
 * @param {string} text
 * @returns {SubjectSchema | undefined}
 */
export function savedVersion(text) {
  try {
    const { type, schemaType = 'AVRO', schema, references, metadata, ruleSet } = JSON.parse(text.trim());
    return typeof schema === 'string' && type === undefined ? { schemaType, schema, references, metadata, ruleSet } : undefined;
  } catch {
    return undefined;
  }
}

/** @param {Uint8Array} bytes UTF-8, or UTF-16 as PowerShell writes it */
function decode(bytes) {
  const [first, second] = bytes;
  const encoding = first === 0xff || second === 0 ? 'utf-16le' : first === 0xfe || first === 0 ? 'utf-16be' : 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error('The file is neither UTF-8 nor UTF-16.');
  }
}

/**
 * A field that reads a file into the definition, and chooses the type if the file's name shows it.
 * @param {HTMLElement} definition
 * @param {HTMLElement} type
 * @param {string} protobuf what the list of types calls Protobuf
 */
export function fileField(definition, type, protobuf) {
  const problem = h('div', { role: 'status' });

  /** @param {Event} event */
  async function onchange(event) {
    const file = /** @type {HTMLInputElement} */ (event.currentTarget).files?.[0];
    render(problem);
    if (!file) return;
    try {
      if (file.size > maxFileSize) throw new Error('The file is too large for a schema.');
      Object.assign(definition, { value: decode(new Uint8Array(await file.arrayBuffer())) });
      if (/\.avsc$/i.test(file.name)) Object.assign(type, { value: 'AVRO' });
      if (/\.proto$/i.test(file.name)) Object.assign(type, { value: protobuf });
    } catch (error) {
      render(problem, notice('bad', explain(error)));
    }
  }

  return [field('Read a file', h('input', { type: 'file', onchange }), 'A definition, or a version that was saved from a schema registry.'), problem];
}

/**
 * A button in a form that shows whether the schema would be accepted.
 * @param {(values: import('./form.js').Values) => Promise<unknown>} check throws the reason for a refusal
 */
export function checkButton(check) {
  const verdict = h('div', { role: 'status' });
  return [row(button('Check', async (event) => {
    const form = /** @type {HTMLFormElement} */ (/** @type {HTMLButtonElement} */ (event.currentTarget).form);
    const data = new FormData(form);
    render(verdict);
    try {
      await check((name) => String(data.get(name) ?? ''));
      render(verdict, notice('good', 'The schema can be added.'));
    } catch (error) {
      render(verdict, notice('bad', explain(error)));
    }
    form.addEventListener('input', () => render(verdict), { once: true });
  })), verdict];
}
