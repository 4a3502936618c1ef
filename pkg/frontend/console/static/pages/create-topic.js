import { change, getTenants, paths } from '../api/admin.js';
import { explain } from '../api/http.js';
import { go, links } from '../lib/links.js';
import { topicName } from '../lib/names.js';
import { formDialog } from '../ui/dialog.js';
import { field, input, select } from '../ui/form.js';
import { row } from '../ui/parts.js';
import { toast } from '../ui/toast.js';

/** @type {[minutes: string, label: string][]} */
const retentions = [['', 'As the namespace says'], ['60', '1 hour'], ['1440', '1 day'], ['10080', '7 days'], ['43200', '30 days'], ['-1', 'For ever']];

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
    ],
    async submit(values) {
      if (values('name').includes('/')) throw new Error('The name of a topic has no slash.');
      const topic = topicName(`persistent://${values('namespace')}/${values('name').trim()}`);
      const partitions = Number(values('partitions'));
      await (partitions > 0 ? change('PUT', `${paths.topic(topic)}/partitions`, partitions) : change('PUT', paths.topic(topic)));
      created = topic.full;
      if (values('retention')) {
        await change('POST', `${paths.topic(topic)}/retention`, { retentionTimeInMinutes: Number(values('retention')), retentionSizeInMB: -1 })
          .catch((/** @type {unknown} */ error) => toast(`The retention was not set. ${explain(error)}`, true));
      }
      return `Created ${topic.local}.`;
    },
    done: () => go(links.topic(created, 'messages', first ? { live: 'true', first: 'true' } : {})),
  });
}
