import { change, getPolicies } from '../api/admin.js';
import { h, render, valueOf } from '../lib/dom.js';
import { sentence } from '../lib/format.js';
import { setQuery } from '../lib/links.js';
import { confirmAction, formDialog } from '../ui/dialog.js';
import { checkbox, field, input, searchBox, select } from '../ui/form.js';
import { badge, button, card, empty, loading, muted, notice, row } from '../ui/parts.js';
import { table } from '../ui/table.js';
import { kindOf } from './policy-kinds.js';

/** @import { Policy } from '../api/types.js' */
/** @import { Kind, Part } from './policy-kinds.js' */

/**
 * @param {unknown} value
 * @returns {Record<string, unknown>}
 */
function partsOf(value) {
  if (Array.isArray(value)) return Object.fromEntries(value.map((member) => [member, true]));
  return typeof value === 'object' ? { ...value } : { '': value };
}

const describe = (/** @type {Policy} */ policy) => sentence(policy.description.replaceAll('`', '').replace(/\[(.*?)\]\(.*?\)/g, '$1'));

/**
 * @param {Policy} policy
 * @param {unknown} value
 */
function inWords(policy, value) {
  return kindOf(policy).words(partsOf(value));
}

/**
 * @param {Part} part
 * @param {unknown} value
 */
function partField({ key, label, initial, options, hint }, value = initial) {
  if (typeof initial === 'boolean') return checkbox(`part ${key}`, label, Boolean(value));
  if (options) return field(label, select(`part ${key}`, options, String(value)), hint);
  if (typeof initial === 'string') return field(label, input(`part ${key}`, { value: String(value) }), hint);
  return field(label, input(`part ${key}`, { type: 'number', required: true, value: Number(value) }), hint);
}

/**
 * @param {Kind} kind
 * @param {import('../ui/form.js').Values} values
 * @returns {unknown}
 */
function entered({ parts, value: make }, values) {
  const value = Object.fromEntries(parts.map(({ key, initial }) => {
    const text = values(`part ${key}`);
    return [key, typeof initial === 'number' ? Number(text) : typeof initial === 'boolean' ? Boolean(text) : text];
  }));
  return make?.(value) ?? ('' in value ? value[''] : value);
}

/**
 * @param {Policy} policy
 * @param {string} level
 * @param {() => void} done
 */
function edit(policy, level, done) {
  const { parts, hasMoreFields } = kindOf(policy);
  const { title, loses, path = '', method = 'POST', parameter } = policy;
  formDialog({
    title, verb: `Set for the ${level}`, done,
    fields: [
      h('p', { class: 'muted' }, describe(policy)),
      loses && notice('warn', loses),
      parts.map((part) => partField(part, partsOf(policy.value)[part.key])),
    ],
    async submit(values) {
      const given = entered(kindOf(policy), values);
      const value = hasMoreFields ? { ...partsOf(policy.value), ...partsOf(given) } : given;
      await (parameter ? change(method, `${path}${path.includes('?') ? '&' : '?'}${parameter}=${encodeURIComponent(String(value))}`) : change(method, path, value));
      return `${title}: ${inWords(policy, value)}.`;
    },
  });
}

/**
 * @param {Policy} policy
 * @param {string} level
 * @param {() => void} done
 */
function inherit(policy, level, done) {
  const { title, loses } = policy;
  confirmAction({
    title: `${title}: use the inherited value`, verb: 'Remove', done,
    destroys: [`the ${level}’s own value: ${inWords(policy, policy.value)}`],
    text: [`In force will be: ${inWords(policy, policy.inherited)}. `, loses],
    async submit() {
      await change('DELETE', policy.path ?? '');
      return `${title}: ${inWords(policy, policy.inherited)}.`;
    },
  });
}

/**
 * The policies in force, each with the level that it comes from.
 * @param {import('../ui/page.js').Page} page
 * @param {'namespace' | 'topic'} level
 * @param {string} scope the escaped name of the namespace or topic
 */
export function policies(page, level, scope) {
  let search = page.query.search ?? '';
  /** @type {Policy[]} */
  let all = [];
  const body = h('div', { class: 'stack' }, loading());
  const refresh = page.poll(15_000, async (signal) => {
    all = (await getPolicies(scope, signal)).policies;
    draw();
  });

  /** @type {import('../ui/table.js').Column<Policy>[]} */
  const columns = [
    { title: 'Policy', kind: 'main', cell: (p) => [p.title, ' ', h('small', { class: 'wide' }, describe(p))] },
    { title: 'In force', kind: 'text', cell: (p) => (p.level === 'broker' ? inWords(p, p.value) : h('strong', {}, inWords(p, p.value))) },
    { title: 'Set by', cell: (p) => badge(p.level, p.level === level ? 'accent' : p.level === 'broker' ? 'plain' : 'good') },
    {
      title: 'Actions',
      kind: 'tools',
      cell: (p) => p.path && [
        p.level === level && button('Inherit', () => inherit(p, level, refresh), { kind: 'small quiet', 'aria-label': `Inherit ${p.title}` }),
        button('Edit', () => edit(p, level, refresh), { kind: 'small quiet', 'aria-label': `Edit ${p.title}` }),
      ],
    },
  ];

  function draw() {
    const found = all.filter((p) => `${p.title} ${p.name} ${p.description}`.toLowerCase().includes(search.trim().toLowerCase()));
    const groups = [...new Set(found.map((p) => p.group))];
    render(body, groups.length === 0 && card('', '', empty('search', 'No policy matches')), groups.map((group) => card(group, '',
      table({ label: group, kind: 'policies', columns, key: (p) => p.name, rows: found.filter((p) => p.group === group) }))));
  }

  const box = searchBox('Search policies', search, (event) => {
    setQuery({ search: (search = valueOf(event)) });
    draw();
  });
  return [row(box, muted('A topic’s value wins over its namespace’s, and that over the broker’s setting.')), body];
}
