import { change, getTenants, getTopics, paths } from '../api/admin.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { bytes, plural, sum } from '../lib/format.js';
import { go, links } from '../lib/links.js';
import { escapeParts } from '../lib/names.js';
import { confirmAction } from '../ui/dialog.js';
import { attempt, menu } from '../ui/menu.js';
import { pageHead } from '../ui/page.js';
import { button, card, empty, loading, tabs } from '../ui/parts.js';
import { createTopic } from './create-topic.js';
import { forbidden } from './missing.js';
import { permissions } from './permissions.js';
import { policies } from './policies.js';
import { topicList } from './topics.js';

/** @param {string} namespace */
async function contents(namespace) {
  const { topics, total, warnings } = await getTopics({ namespace, limit: 100_000, fresh: 'true' });
  const about = warnings.length > 0 || total > topics.length || topics.some(({ incomplete }) => incomplete) ? 'at least ' : '';
  return { topics, total, about };
}

/** @param {string} name */
function unload(name) {
  confirmAction({
    title: `Unload ${name}`, verb: 'Unload', destroys: [],
    text: 'All its topics are closed, and opened again on brokers with little load. Clients reconnect, and get again what they have not acknowledged.',
    async submit() {
      await change('PUT', `${paths.namespace(name)}/unload`);
      return `Unloaded ${name}.`;
    },
  });
}

/** @param {string} name */
async function clearBacklogs(name) {
  const { topics, about } = await contents(name);
  confirmAction({
    title: `Clear all backlogs in ${name}`, verb: 'Clear', typeToConfirm: name,
    destroys: [`the backlogs of all subscriptions of its ${plural(topics.length, 'topic')}: ${about}${bytes(sum(topics, (t) => t.backlogBytes))} that consumers will never get`],
    text: 'The offsets of Kafka groups stay as they are.',
    async submit() {
      await change('POST', `${paths.namespace(name)}/clearBacklog`);
      return 'Cleared the backlogs.';
    },
  });
}

/** @param {string} name */
async function remove(name) {
  const { topics, total, about } = await contents(name);
  confirmAction({
    title: `Delete the namespace ${name}`, verb: 'Delete', typeToConfirm: name, done: () => go(links.tenants),
    destroys: [
      'its policies and permissions',
      total > 0 && `${plural(total, 'topic')} with ${about}${bytes(sum(topics, (t) => t.storageBytes))} of messages, and their subscriptions and schemas`,
    ],
    text: total > 0 && 'The broker does this only with the setting forceDeleteNamespaceAllowed.',
    async submit() {
      await change('DELETE', `${paths.namespace(name)}?force=${total > 0}`);
      return `Deleted ${name}.`;
    },
  });
}

/** @param {import('../ui/page.js').Page} page */
export function namespacePage(page) {
  const [tenant = '', local = '', tab = 'topics'] = page.parts;
  const name = `${tenant}/${local}`;
  page.title = name;
  const tools = h('div', { class: 'row' });
  const body = h('div', { class: 'stack' }, loading());

  /** @param {boolean} admin */
  function content(admin) {
    if (tab === 'topics') return topicList(page, { namespace: name, none: () => empty('topics', 'No topics in this namespace') });
    if (!admin) return forbidden('an admin of the tenant');
    return tab === 'permissions' ? permissions(page, paths.namespace(name), 'every topic of the namespace') : policies(page, 'namespace', escapeParts(name));
  }

  let built = false;
  page.poll(5000, async (signal) => {
    if (built) return;
    const found = (await getTenants(signal)).tenants.flatMap((t) => t.namespaces).find((n) => n.name === name);
    if (!found) {
      render(body, card('', '', empty('tenants', 'No such namespace', 'It does not exist, or your role may not use it.')));
      return;
    }
    built = true;
    const { admin } = found.may;
    render(tools, admin && [
      menu('Actions on the namespace', [
        !!session.superuser && { label: 'Unload…', run: () => unload(name) },
        { label: 'Clear all backlogs…', danger: true, run: () => clearBacklogs(name) },
        { label: 'Delete…', danger: true, run: () => remove(name) },
      ]),
      button('Create a topic', () => attempt(() => createTopic({ namespace: name })), { kind: 'primary', icon: 'plus' }),
    ]);
    const items = ['Topics', 'Policies', 'Permissions'].map((label) => ({ label, href: links.namespace(name, label.toLowerCase()), current: tab === label.toLowerCase() }));
    body.replaceChildren(h('div', { class: 'stack' }, admin && tabs('Namespace', items), content(admin)));
  });

  return [pageHead({ title: local, crumbs: [['Tenants', links.tenants], [tenant, links.tenant(tenant)]], tools }), body];
}
