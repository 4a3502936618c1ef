import { getSchemas, send } from '../../api/admin.js';
import { example } from '../../lib/example.js';
import { baseOf } from '../../lib/names.js';
import { parsePairs } from '../../lib/pairs.js';
import { formDialog } from '../../ui/dialog.js';
import { checkbox, field, input, select, textArea } from '../../ui/form.js';
import { attempt } from '../../ui/menu.js';
import { row } from '../../ui/parts.js';

/** @type {Map<string, {key: string, payload: string, properties: string}>} What was last sent to each topic, to send something like it. */
const lastSent = new Map();

/**
 * Opens the dialog that sends one message.
 * @param {import('./topic.js').Context} context
 * @param {string} [suggestion] a payload for a topic without a schema
 */
export function openSend(context, suggestion = '') {
  const { name, detail } = context;
  return attempt(async () => {
    const [schema] = await getSchemas(baseOf(name), context.page.signal);
    const last = lastSent.get(name.full) ?? { key: '', payload: schema ? example(schema) : suggestion, properties: '' };
    const value = textArea('payload', last.payload, { autofocus: true });
    const tombstone = checkbox('tombstone', 'Send a tombstone: the key without a value, which deletes it on a compacted topic');
    tombstone.addEventListener('change', ({ target }) => (value.disabled = /** @type {HTMLInputElement} */ (target).checked));
    const partitions = detail.partitions.map((_, i) => /** @type {[string, string]} */ ([String(i), `Partition ${i}`]));
    formDialog({
      title: `Send a message to ${name.local}`, verb: 'Send', kind: 'large',
      fields: [
        field('Value', value,
          schema ? `The broker encodes it by the topic’s ${schema.type} schema, version ${schema.version}.` : 'The topic has no schema, so the text is sent as it is, in UTF-8.'),
        tombstone,
        row(
          field('Key', input('key', { value: last.key }), 'Optional. Messages with one key stay in order.'),
          partitions.length > 0 && field('Partition', select('partition', [['', 'That of the key'], ...partitions], '')),
          field('Properties', textArea('properties', last.properties, { rows: 2, placeholder: 'name=value' }), 'Optional. One on each line.')),
      ],
      async submit(values) {
        const typed = { key: values('key'), payload: value.value, properties: values('properties') };
        if (values('tombstone') && !typed.key) throw new Error('A tombstone needs a key.');
        const payload = values('tombstone') ? null : values('payload');
        await send(name, { payload, key: typed.key || undefined, properties: parsePairs(typed.properties, 'property') }, values('partition'));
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
