import { checkCompatible, getSubjects, getSubjectVersion, register } from '../api/registry.js';
import { h, render, valueOf } from '../lib/dom.js';
import { indent } from '../lib/json.js';
import { go, links, setQuery } from '../lib/links.js';
import { code } from '../ui/code.js';
import { formDialog } from '../ui/dialog.js';
import { field, input, select, textArea } from '../ui/form.js';
import { pageHead } from '../ui/page.js';
import { badge, button, card, empty, facts, loading, topicLink } from '../ui/parts.js';
import { changes, checkButton, fileField, savedVersion } from '../ui/schema.js';
import { table } from '../ui/table.js';

/** @import { SchemaReference, Subject, SubjectSchema, SubjectVersion } from '../api/types.js' */
/** @import { Values } from '../ui/form.js' */
/** @import { Page } from '../ui/page.js' */

/** @param {SchemaReference} r */
const referenceText = (r) => `${r.name}=${r.subject}@${r.version}`;

/** @param {string} line */
function parseReference(line) {
  const [, name, subject, version = '-1'] = /^([^=]+)=(.+?)(?:@(\d+))?$/.exec(line) ?? [];
  if (!name || !subject) throw new Error(`The reference “${line}” is not NAME=SUBJECT or NAME=SUBJECT@VERSION.`);
  return { name, subject, version: Number(version) };
}

/**
 * @param {Values} values
 * @returns {SubjectSchema}
 */
function schemaOf(values) {
  const lines = values('references').split('\n').map((line) => line.trim()).filter(Boolean);
  return savedVersion(values('schema')) ?? { schemaType: values('type'), schema: values('schema').trim(), references: lines.map(parseReference) };
}

/**
 * Opens the dialog that checks and adds a version.
 * @param {string} subject empty for a new one
 * @param {SubjectVersion} [newest]
 * @param {() => void} [done]
 */
export function addToSubject(subject, newest, done) {
  const type = select('type', ['AVRO', 'PROTOBUF', 'JSON'], newest?.schemaType);
  const definition = textArea('schema', indent(newest?.schema ?? ''), { rows: 14, required: true });
  const nameOf = (/** @type {Values} */ values) => {
    const name = subject || values('subject').trim();
    if (!name) throw new Error('The subject needs a name.');
    return name;
  };
  formDialog({
    title: subject ? 'Add a version' : 'Add a subject', verb: 'Add', kind: 'large', done,
    fields: [
      !subject && field('Subject', input('subject', { required: true }), 'TOPIC-value describes the values of a topic. :.NAME: in front puts it into a context.'),
      field('Type', type),
      field('Definition', definition),
      fileField(definition, type, 'PROTOBUF'),
      field('References', textArea('references', newest?.references?.map(referenceText).join('\n') ?? '', { rows: 2 }),
        'One NAME=SUBJECT@VERSION a line. A saved version brings its own type and references.'),
      checkButton((values) => checkCompatible(nameOf(values), schemaOf(values))),
    ],
    async submit(values) {
      const { version } = await register(nameOf(values), schemaOf(values));
      if (!subject) go(links.subject(nameOf(values)));
      return `The schema is version ${version}.`;
    },
  });
}

/** @param {SubjectVersion} v */
const comparable = (v) => [indent(v.schema).trimEnd(), ...(v.references ?? []).map((r) => `reference ${referenceText(r)}`)].join('\n');

/**
 * @param {string} subject
 * @param {SchemaReference[]} references
 */
function referencesCard(subject, references) {
  const [context = ''] = /^:\.[^:]+:/.exec(subject) ?? []; // a reference without a context means that of its schema
  const linkOf = (/** @type {SchemaReference} */ r) => links.subject(r.subject.startsWith(':.') ? r.subject : context + r.subject, { version: r.version });
  return card('References', '', table({
    label: 'References', rows: references, key: referenceText,
    columns: [
      { title: 'Name', kind: 'main', cell: (r) => h('bdi', {}, r.name) },
      { title: 'Subject', cell: (r) => h('a', { href: linkOf(r) }, h('bdi', {}, r.subject)) },
      { title: 'Version', kind: 'number', cell: (r) => r.version },
    ],
  }));
}

/**
 * The versions of a subject. The address holds the chosen one.
 * @param {Page} page
 * @param {string} name
 */
export function subjectView(page, name) {
  const body = h('div', { class: 'stack' }, loading());
  let { version = '', changes: comparing = '' } = page.query;
  /** @type {SubjectVersion | undefined} */
  let shown;
  const refresh = page.poll(15_000, async (signal) => {
    const [subject] = name ? (await getSubjects({ subject: name }, signal)).subjects : [];
    if (!subject) {
      render(body, card('', '', empty('schemas', 'No such subject', 'It does not exist, or you may not read it.')));
      return;
    }
    const numbers = subject.versions.toReversed();
    const at = Math.max(0, numbers.indexOf(Number(version)));
    const [chosen, before] = await Promise.all(numbers.slice(at, at + 2).map((number) => getSubjectVersion(name, number, signal)));
    shown = chosen;
    if (chosen) draw(subject, chosen, before);
  });

  function added() {
    version = '';
    refresh();
  }

  /**
   * @param {Subject} subject
   * @param {SubjectVersion} chosen
   * @param {SubjectVersion | undefined} before
   */
  function draw(subject, chosen, before) {
    setQuery({ version, changes: comparing });
    const numbers = subject.versions.toReversed();
    const tools = [
      select('version', numbers.map((n, i) => [String(n), `Version ${n}${i === 0 ? ' (newest)' : ''}`]), String(chosen.version), {
        'aria-label': 'Version', 'data-key': `versions ${numbers.length}`, onchange(event) {
          version = valueOf(event);
          refresh();
        },
      }),
      button('Show changes', () => {
        comparing = comparing ? '' : 'true';
        draw(subject, chosen, before);
      }, { 'aria-pressed': Boolean(comparing && before), disabled: !before }),
      subject.mayWrite && button('Add a version', () => addToSubject(name, shown, added), { icon: 'plus' }),
    ];
    render(body,
      card(['Schema', badge(chosen.schemaType ?? 'AVRO', 'accent')], tools, h('div', { class: 'card-body' },
        facts([
          ['Subject', h('bdi', {}, subject.subject)], ['Version', chosen.version], ['Id', String(chosen.id)],
          ['Compatibility level', subject.ownLevel ? subject.level : `${subject.level} (inherited)`], ['Mode', subject.mode],
          ['Topic', subject.topic && topicLink(subject.topic)],
        ]),
        comparing && before ? changes(comparable(before), comparable(chosen), before.version) : code(chosen.schema, 'Definition'))),
      chosen.references && referencesCard(name, chosen.references));
  }

  return body;
}

/** @param {Page} page */
export function subjectPage(page) {
  const { name = '' } = page.query;
  page.title = name || 'Subject';
  return [pageHead({ title: h('bdi', {}, page.title), crumbs: [['Subjects', links.subjects]] }), subjectView(page, name)];
}
