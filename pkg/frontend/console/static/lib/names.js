/**
 * @typedef {object} TopicName
 * @property {string} full as in persistent://public/default/orders
 * @property {string} domain
 * @property {string} tenant
 * @property {string} namespace with its tenant, as in public/default
 * @property {string} local
 * @property {string} path the name in a URL of the admin REST or of the console
 */

/** @param {string} name parts with slashes between them */
export const escapeParts = (name) => name.split('/').map(encodeURIComponent).join('/');

/**
 * @param {string} full
 * @returns {TopicName}
 */
export function topicName(full) {
  const [, domain = '', tenant = '', namespace = '', local = ''] = /^([a-z-]+):\/\/([^/]+)\/([^/]+)\/(.*)$/s.exec(full) ?? [];
  const path = [domain, tenant, namespace, local].map(encodeURIComponent).join('/');
  return { full, domain, tenant, namespace: `${tenant}/${namespace}`, local, path };
}

/**
 * The partitioned topic that a partition belongs to; any other topic is its own.
 * @param {TopicName} topic
 */
export const baseOf = (topic) => topicName(topic.full.replace(/-partition-\d+$/, ''));
