import { getSchemas, send } from '../../api/admin.js';
import { example } from '../../lib/example.js';
import { baseOf } from '../../lib/names.js';
import { formDialog } from '../../ui/dialog.js';
import { field, input, textArea } from '../../ui/form.js';
import { attempt } from '../../ui/menu.js';
import { row } from '../../ui/parts.js';

/** @type {Map<string, {key: string, payload: string, properties: string}>} What was last sent to each topic, to send something like it. */
const lastSent = new Map();

/** @param {string} text lines of name=value */
function parseProperties(text) {
  return Object.fromEntries(text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`The property "${line}" is not written as name=value.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  }));
}

/**
 * Opens the dialog that sends one message.
 * @param {import('./topic.js').Context} context
 * @param {string} [suggestion] a payload for a topic without a schema
 */
export function openSend(context, suggestion = '') {
  const { name } = context;
  return attempt(async () => {
    const [schema] = await getSchemas(baseOf(name), context.page.signal);
    const last = lastSent.get(name.full) ?? { key: '', payload: schema ? example(schema) : suggestion, properties: '' };
    formDialog({
      title: `Send a message to ${name.local}`, verb: 'Send', kind: 'large',
      fields: [
        field('Value', textArea('payload', last.payload, { autofocus: true }),
          schema ? `The broker encodes it by the topic’s ${schema.type} schema, version ${schema.version}.` : 'The topic has no schema, so the text is sent as it is, in UTF-8.'),
        row(
          field('Key', input('key', { value: last.key }), 'Optional. Messages with one key stay in order.'),
          field('Properties', textArea('properties', last.properties, { rows: 2, placeholder: 'name=value' }), 'Optional. One on each line.')),
      ],
      async submit(values) {
        const typed = { key: values('key'), payload: values('payload'), properties: values('properties') };
        await send(name, { payload: typed.payload, key: typed.key || undefined, properties: parseProperties(typed.properties) });
        lastSent.set(name.full, typed);
        return 'The message is sent.';
      },
      done() {
        context.onSent?.();
        context.refresh();
      },
    });
  });
}
