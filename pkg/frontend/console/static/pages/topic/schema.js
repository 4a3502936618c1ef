import { change, getSchemas, paths } from '../../api/admin.js';
import { request } from '../../api/http.js';
import { getSubjects } from '../../api/registry.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { dateTime, plural } from '../../lib/format.js';
import { indent } from '../../lib/json.js';
import { links, setQuery } from '../../lib/links.js';
import { baseOf } from '../../lib/names.js';
import { code } from '../../ui/code.js';
import { confirmAction, formDialog } from '../../ui/dialog.js';
import { field, input, select, textArea } from '../../ui/form.js';
import { badge, button, card, empty, facts, loading, muted } from '../../ui/parts.js';
import { changes, checkButton, fileField, savedVersion } from '../../ui/schema.js';
import { subjectView } from '../subject.js';

/** @import { Schema, Subject } from '../../api/types.js' */
/** @import { TopicName } from '../../lib/names.js' */

const types = ['AVRO', 'JSON', 'PROTOBUF_NATIVE', 'STRING', 'BOOLEAN', 'INT32', 'INT64', 'FLOAT', 'DOUBLE'];
const sample = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"item","type":"string"}]}';

/**
 * @param {import('../../ui/form.js').Values} values
 * @param {Schema | undefined} newest
 */
function proposal(values, newest) {
  const saved = savedVersion(values('schema'));
  if (saved?.references?.length) throw new Error('The schema refers to subjects. Add it to the topic’s subject, and the topic gets it from there.');
  const type = saved?.schemaType === 'PROTOBUF' ? 'PROTOBUF_NATIVE' : saved?.schemaType ?? values('type');
  const properties = { ...(newest?.type === type ? newest.properties : {}) };
  if (type === 'PROTOBUF_NATIVE') properties.message = values('message').trim();
  return { type, schema: (saved?.schema ?? values('schema')).trim(), properties };
}

/**
 * @param {TopicName} topic
 * @param {Schema | undefined} newest
 * @param {boolean} mayCheck as in Pulsar, that takes an admin of the tenant
 * @param {() => void} done
 */
function add(topic, newest, mayCheck, done) {
  const type = select('type', newest && !types.includes(newest.type) ? [newest.type, ...types] : types, newest?.type);
  const definition = textArea('schema', indent(newest?.data ?? ''), { rows: 16, placeholder: indent(sample) });
  formDialog({
    title: newest ? 'Add a version' : 'Add a schema', verb: 'Add', kind: 'large', done,
    fields: [
      field('Type', type),
      field('Definition', definition,
        'For AVRO and JSON an Avro schema; for PROTOBUF_NATIVE the text of a .proto file; nothing for a plain type. It must be compatible with earlier versions.'),
      fileField(definition, type, 'PROTOBUF_NATIVE'),
      field('Protobuf message', input('message', { value: newest?.properties?.message ?? '' }), 'Which message of a .proto file the topic holds; by default the first.'),
      mayCheck && checkButton((values) => request('POST', `${paths.schema(topic)}/compatibility`, { body: proposal(values, newest) })),
    ],
    async submit(values) {
      await change('POST', `${paths.schema(topic)}/schema`, proposal(values, newest));
      return 'The schema is registered.';
    },
  });
}

/**
 * @param {TopicName} topic
 * @param {number} versions
 * @param {() => void} done
 */
function remove(topic, versions, done) {
  confirmAction({
    title: `Delete the schema of ${topic.local}`, verb: 'Delete', typeToConfirm: topic.local, done,
    destroys: [`its ${plural(versions, 'version')}: stored messages that were written with them may no longer be decoded`],
    async submit() {
      await change('DELETE', `${paths.schema(topic)}/schema`);
      return 'Deleted the schema.';
    },
  });
}

/** @param {import('./topic.js').Context} context */
export function schemaTab({ page, name, detail: { topic: { may } } }) {
  const topic = baseOf(name);
  const body = h('div', {}, loading());
  const ofSubject = h('div', { hidden: true });
  const subjectLinks = h('div', {});
  let { version = '', changes: comparing = '' } = page.query;
  /** @type {Schema[]} */
  let all = [];
  /** @type {Subject[]} */
  let subjects = [];
  const refresh = page.poll(15_000, async (signal) => {
    [all, { subjects }] = await Promise.all([getSchemas(topic, signal), getSubjects({ topic: topic.full }, signal)]);
    render(subjectLinks, subjects.length > 0 && card('In the schema registry', '', h('div', { class: 'card-body' }, facts(subjects.map((s) => [
      s.subject.endsWith('-key') ? 'Keys' : 'Values',
      [h('a', { href: links.subject(s.subject) }, h('bdi', {}, s.subject)), ` ${s.type}, ${plural(s.versions.length, 'version')}, level ${s.level}`],
    ])))));
    // A JSON Schema gives the topic no version, so its subject is shown instead.
    const only = all.length === 0 && subjects.find((s) => s.subject.endsWith('-value'));
    ofSubject.hidden = !only;
    body.hidden = Boolean(only);
    if (!only) {
      draw();
      return;
    }
    render(body);
    if (!ofSubject.hasChildNodes()) ofSubject.append(subjectView(page, only.subject));
  });

  function draw() {
    setQuery({ version, changes: comparing });
    const shown = all.find((schema) => String(schema.version) === version) ?? all[0];
    if (!shown) {
      render(body, card('', '', empty('schemas', 'No schema', 'Payloads are plain bytes. A producer with a schema registers it when it connects.',
        may.produce && button('Add a schema', () => add(topic, undefined, may.admin, refresh), { icon: 'plus' }))));
      return;
    }
    const before = all[all.indexOf(shown) + 1];
    const tools = [
      select('version', all.map((s) => [String(s.version), `Version ${s.version}${s === all[0] ? ' (newest)' : ''}`]), String(shown.version), {
        'aria-label': 'Version', 'data-key': `versions ${all.length}`, onchange(event) {
          version = valueOf(event);
          draw();
        },
      }),
      button('Show changes', () => {
        comparing = comparing ? '' : 'true';
        draw();
      }, { 'aria-pressed': Boolean(comparing && before), disabled: !before }),
      may.produce && button('Add a version', () => add(topic, all[0], may.admin, refresh), { icon: 'plus' }),
      may.admin && button('Delete', () => remove(topic, all.length, refresh)),
    ];
    render(body, card(['Schema', badge(shown.type, 'accent')], tools, h('div', { class: 'card-body' },
      facts([['Version', shown.version], ['Registered', dateTime(shown.timestamp)], ...Object.entries(shown.properties ?? {})]),
      comparing && before ? changes(indent(before.data), indent(shown.data), before.version) : shown.data ? code(shown.data, 'Definition') : muted('This type needs no definition.'))));
  }

  return h('div', { class: 'stack' }, body, ofSubject, subjectLinks);
}
