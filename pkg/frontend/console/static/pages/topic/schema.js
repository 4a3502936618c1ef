import { change, getSchemas, paths } from '../../api/admin.js';
import { diff } from '../../lib/diff.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { dateTime, plural } from '../../lib/format.js';
import { indent } from '../../lib/json.js';
import { setQuery } from '../../lib/links.js';
import { baseOf } from '../../lib/names.js';
import { code } from '../../ui/code.js';
import { confirmAction, formDialog } from '../../ui/dialog.js';
import { field, input, select, textArea } from '../../ui/form.js';
import { badge, button, card, empty, facts, loading, muted } from '../../ui/parts.js';

/** @import { Schema } from '../../api/types.js' */
/** @import { TopicName } from '../../lib/names.js' */

const linesAroundChange = 4;
const types = ['AVRO', 'JSON', 'PROTOBUF_NATIVE', 'STRING', 'BOOLEAN', 'INT32', 'INT64', 'FLOAT', 'DOUBLE'];
const sample = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"item","type":"string"}]}';

/**
 * @param {TopicName} topic
 * @param {Schema | undefined} newest
 * @param {() => void} done
 */
function add(topic, newest, done) {
  formDialog({
    title: newest ? 'Add a version' : 'Add a schema', verb: 'Add', kind: 'large', done,
    fields: [
      field('Type', select('type', newest && !types.includes(newest.type) ? [newest.type, ...types] : types, newest?.type)),
      field('Definition', textArea('schema', indent(newest?.data ?? ''), { rows: 16, placeholder: indent(sample) }),
        'For AVRO and JSON an Avro schema; for PROTOBUF_NATIVE the text of a .proto file; nothing for a plain type. It must be compatible with earlier versions.'),
      field('Protobuf message', input('message', { value: newest?.properties?.message ?? '' }), 'Which message of a .proto file the topic holds; by default the first.'),
    ],
    async submit(values) {
      const properties = { ...(newest?.type === values('type') ? newest.properties : {}) };
      if (values('type') === 'PROTOBUF_NATIVE') properties.message = values('message').trim();
      await change('POST', `${paths.schema(topic)}/schema`, { type: values('type'), schema: values('schema').trim(), properties });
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

/**
 * @param {Schema} before
 * @param {Schema} after
 */
function changes(before, after) {
  const lines = diff(indent(before.data), indent(after.data));
  const nearChange = (/** @type {number} */ i) => lines.slice(Math.max(0, i - linesAroundChange), i + linesAroundChange + 1).some(([mark]) => mark !== ' ');
  return h('pre', { class: 'diff', tabindex: 0, role: 'group', 'aria-label': `Changes since version ${before.version}` }, lines.map(([mark, line], i) => {
    if (mark !== ' ') return h(mark === '+' ? 'ins' : 'del', { class: mark === '+' ? 'good' : 'bad' }, `${mark} ${line}`);
    return nearChange(i) ? h('span', {}, `  ${line}`) : (i === 0 || nearChange(i - 1)) && muted('  …');
  }));
}

/** @param {import('./topic.js').Context} context */
export function schemaTab({ page, name, detail: { topic: { may } } }) {
  const topic = baseOf(name);
  const body = h('div', {}, loading());
  let { version = '', changes: comparing = '' } = page.query;
  /** @type {Schema[]} */
  let all = [];
  const refresh = page.poll(15_000, async (signal) => {
    all = await getSchemas(topic, signal);
    draw();
  });

  function draw() {
    setQuery({ version, changes: comparing });
    const shown = all.find((schema) => String(schema.version) === version) ?? all[0];
    if (!shown) {
      render(body, card('', '', empty('schemas', 'No schema', 'Payloads are plain bytes. A producer with a schema registers it when it connects.',
        may.produce && button('Add a schema', () => add(topic, undefined, refresh), { icon: 'plus' }))));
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
      may.produce && button('Add a version', () => add(topic, all[0], refresh), { icon: 'plus' }),
      may.admin && button('Delete', () => remove(topic, all.length, refresh)),
    ];
    render(body, card(['Schema', badge(shown.type, 'accent')], tools, h('div', { class: 'card-body' },
      facts([['Version', shown.version], ['Registered', dateTime(shown.timestamp)], ...Object.entries(shown.properties ?? {})]),
      comparing && before ? changes(before, shown) : shown.data ? code(shown.data, 'Definition') : muted('This type needs no definition.'))));
  }

  return body;
}
