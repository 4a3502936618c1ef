import { change, getTenants, paths } from '../api/admin.js';
import { explain } from '../api/http.js';
import { createKafkaTopic } from '../api/kafka.js';
import { session } from '../api/session.js';
import { go, links } from '../lib/links.js';
import { topicName } from '../lib/names.js';
import { parsePairs } from '../lib/pairs.js';
import { formDialog } from '../ui/dialog.js';
import { checkbox, field, input, select, textArea } from '../ui/form.js';
import { row } from '../ui/parts.js';
import { toast } from '../ui/toast.js';

/** @type {[minutes: string, label: string][]} */
const retentions = [['', 'As the namespace says'], ['60', '1 hour'], ['1440', '1 day'], ['10080', '7 days'], ['43200', '30 days'], ['-1', 'For ever']];

/** The choice to make the topic as a Kafka client does, with the configs that it then takes. */
function kafkaFields() {
  const choice = checkbox('kafka', 'Make it as a Kafka client does');
  const configs = field('Kafka’s configs', textArea('configs', '', { rows: 3, placeholder: 'cleanup.policy=compact' }),
    'Optional. One on each line. Such a topic has partitions, keeps messages as Kafka does, and stays while it is unused.');
  configs.hidden = true;
  choice.addEventListener('change', ({ target }) => (configs.hidden = !(/** @type {HTMLInputElement} */ (target).checked)));
  return [choice, configs];
}

/** @param {import('../ui/form.js').Values} values */
function configsOf(values) {
  const configs = parsePairs(values('configs'), 'config');
  if (!values('retention')) return configs;
  if ('retention.ms' in configs) throw new Error('Give a retention or retention.ms, not both.');
  return { ...configs, 'retention.ms': String(Math.max(-1, Number(values('retention')) * 60_000)) };
}

/**
 * Asks for a new topic, creates it, and opens its page.
 * @param {{namespace?: string, first?: boolean}} [options] first goes on to sending a message
 */
export async function createTopic({ namespace = 'public/default', first = false } = {}) {
  const { tenants } = await getTenants();
  const namespaces = tenants.flatMap((tenant) => tenant.namespaces).filter(({ may }) => may.admin).map(({ name }) => name);
  if (namespaces.length === 0) throw new Error('A topic needs a namespace that you administer. Create one on the page Tenants.');
  let created = '';
  formDialog({
    title: 'Create a topic',
    verb: 'Create',
    fields: [
      field('Name', input('name', { required: true, value: first ? 'hello' : '' })),
      row(
        field('Namespace', select('namespace', namespaces, namespace)),
        field('Partitions', input('partitions', { type: 'number', min: 0, value: 0, required: true }), '0: one log on one broker.')),
      field('Retention', select('retention', retentions, first ? '10080' : ''),
        'How long messages stay that no subscription needs. Without retention they are deleted, and so, by default, is a topic that is unused for a minute.'),
      session.kafka && kafkaFields(),
    ],
    async submit(values) {
      if (values('name').includes('/')) throw new Error('The name of a topic has no slash.');
      const topic = topicName(`persistent://${values('namespace')}/${values('name').trim()}`);
      const partitions = Number(values('partitions'));
      created = topic.full;
      if (values('kafka')) {
        await createKafkaTopic(topic, Math.max(1, partitions), configsOf(values));
        return `Created ${topic.local}.`;
      }
      await (partitions > 0 ? change('PUT', `${paths.topic(topic)}/partitions`, partitions) : change('PUT', paths.topic(topic)));
      if (values('retention')) {
        await change('POST', `${paths.topic(topic)}/retention`, { retentionTimeInMinutes: Number(values('retention')), retentionSizeInMB: -1 })
          .catch((/** @type {unknown} */ error) => toast(`The retention was not set. ${explain(error)}`, true));
      }
      return `Created ${topic.local}.`;
    },
    done: () => go(links.topic(created, 'messages', first ? { live: 'true', first: 'true' } : {})),
  });
}
