import { sum } from '../lib/format.js';
import { queryText } from '../lib/links.js';
import { escapeParts } from '../lib/names.js';
import { request } from './http.js';

/** @import { Query } from '../lib/links.js' */
/** @import { TopicName } from '../lib/names.js' */
/** @import * as T from './types.js' */

const own = '/admin/geminga/v1';
const pulsar = '/admin/v2';

/** The lists come from a snapshot. After a change, each of them is asked once for a new one. */
const upToDate = new Set(['overview', 'topics', 'subscriptions', 'namespaces', 'kafka/groups']);

/** The most topics or subscriptions that a list has had. */
let longestList = 0;

/** The milliseconds between two requests for a list. Each costs the broker time for every topic, so 10,000 get half a minute. */
export const listPause = () => Math.min(60_000, Math.max(3000, 3 * longestList));

/**
 * @template A
 * @param {string} name
 * @param {Query} query
 * @param {AbortSignal} [signal]
 * @returns {Promise<A>}
 */
export async function list(name, query, signal) {
  /** @type {A & {total?: number, tenants?: T.Tenant[]}} */
  const answer = await request('GET', `${own}/${name}${queryText({ fresh: upToDate.has(name) ? '' : 'true', ...query })}`, { signal });
  upToDate.add(name);
  longestList = Math.max(longestList, answer.total ?? sum(answer.tenants?.flatMap((tenant) => tenant.namespaces) ?? [], ({ topics }) => topics));
  return answer;
}

/**
 * @param {string} method
 * @param {string} path
 * @param {unknown} [body]
 */
export async function change(method, path, body) {
  try {
    return await request(method, path, { body });
  } finally {
    upToDate.clear();
  }
}

/** @param {string} name */
export const forgetBroker = (name) => change('DELETE', `${own}/brokers/${encodeURIComponent(name)}`);

/** The paths of Pulsar's admin REST. */
export const paths = {
  /** @param {string} name */
  tenant: (name) => `${pulsar}/tenants/${encodeURIComponent(name)}`,
  /** @param {string} name */
  namespace: (name) => `${pulsar}/namespaces/${escapeParts(name)}`,
  /** @param {TopicName} topic */
  topic: (topic) => `${pulsar}/${topic.path}`,
  /** @param {TopicName} topic */
  schema: (topic) => `${pulsar}/schemas/${topic.path.slice(topic.domain.length + 1)}`,
  /**
   * Pulsar decodes the name of a subscription twice.
   * @param {TopicName} topic
   * @param {string} name
   */
  subscription: (topic, name) => `${pulsar}/${topic.path}/subscription/${encodeURIComponent(encodeURIComponent(name).replaceAll('.', '%2E'))}`,
};

/** @type {(signal?: AbortSignal) => Promise<T.Overview>} */
export const getOverview = (signal) => list('overview', {}, signal);

/** @type {(query: Query, signal?: AbortSignal) => Promise<T.List & {topics: T.Topic[]}>} */
export const getTopics = (query, signal) => list('topics', query, signal);

/** @type {(query: Query, signal?: AbortSignal) => Promise<T.List & {subscriptions: T.Subscription[]}>} */
export const getSubscriptions = (query, signal) => list('subscriptions', query, signal);

/** @type {(query: Query, signal?: AbortSignal) => Promise<T.List & {clusters: T.Peer[], replicators: T.Replicator[]}>} */
export const getReplication = (query, signal) => list('replication', query, signal);

/** @type {(signal?: AbortSignal) => Promise<{tenants: T.Tenant[]}>} */
export const getTenants = (signal) => list('namespaces', {}, signal);

/** @type {(query: Query, signal?: AbortSignal) => Promise<{total: number, schemas: T.SchemaSummary[]}>} */
export const getSchemaList = (query, signal) => request('GET', `${own}/schemas${queryText(query)}`, { signal });

/** @type {(topic: TopicName, signal?: AbortSignal) => Promise<T.TopicDetail>} */
export const getTopic = (topic, signal) => request('GET', `${own}/topics/${topic.path}`, { signal });

/** @type {(topic: TopicName, query: Query, signal?: AbortSignal) => Promise<T.MessagePage>} */
export const getMessages = (topic, query, signal) => request('GET', `${own}/messages/${topic.path}${queryText(query)}`, { signal });

/** @type {(scope: string, signal?: AbortSignal) => Promise<{policies: T.Policy[]}>} scope is the escaped name of a namespace or topic */
export const getPolicies = (scope, signal) => request('GET', `${own}/policies/${scope}`, { signal });

/** @type {(name: string, signal?: AbortSignal) => Promise<T.TenantInfo>} */
export const getTenantInfo = (name, signal) => request('GET', paths.tenant(name), { signal });

/**
 * The versions of a topic's schema, the newest first.
 * @param {TopicName} topic
 * @param {AbortSignal} [signal]
 */
export async function getSchemas(topic, signal) {
  /** @type {{getSchemaResponses: T.Schema[]}} */
  const answer = await request('GET', `${paths.schema(topic)}/schemas`, { signal });
  return answer.getSchemaResponses.toSorted((a, b) => b.version - a.version);
}

/**
 * Pulsar's stats, by partition; a topic without partitions has one with the number -1. They open the topic.
 * @param {TopicName} topic
 * @param {boolean} partitioned
 * @param {Query} query
 * @param {AbortSignal} signal
 * @returns {Promise<{partition: number, stats: T.Stats}[]>}
 */
export async function getStats(topic, partitioned, query, signal) {
  const rest = queryText({ subscriptionBacklogSize: 'false', ...query });
  if (!partitioned) return [{ partition: -1, stats: await request('GET', `${paths.topic(topic)}/stats${rest}`, { signal }) }];
  /** @type {{partitions: Record<string, T.Stats>}} */
  const answer = await request('GET', `${paths.topic(topic)}/partitioned-stats${rest}`, { signal });
  return Object.entries(answer.partitions)
    .map(([name, stats]) => ({ partition: Number(name.slice(name.lastIndexOf('-') + 1)), stats }))
    .sort((a, b) => a.partition - b.partition);
}

/**
 * Sends a message by the REST producer, which encodes it by the topic's schema. It returns the message's id.
 * @param {TopicName} topic
 * @param {{payload: string | null, key?: string, properties: Record<string, string>}} message without a payload it is a tombstone
 * @param {string} partition empty for that of the key
 */
export async function send(topic, message, partition) {
  const path = `/topics/${topic.path}${partition && `/partitions/${partition}`}`;
  const answer = /** @type {{messagePublishResults: {messageId: string, errorCode: number, errorMsg?: string}[]}} */ (
    await change('POST', path, { payloadFormat: 'latestSchema', messages: [message] }));
  const [result] = answer.messagePublishResults;
  if (!result || result.errorCode !== 0) throw new Error(result?.errorMsg ?? 'The broker has not stored the message.');
  return result.messageId;
}

/** @type {(signal?: AbortSignal) => Promise<{now: number, total: number, transactions: T.Transaction[]}>} */
export const getTransactions = (signal) => request('GET', `${own}/transactions`, { signal });

/** @param {T.Transaction} t */
export const abortTransaction = (t) => change('POST', `/admin/v3/transactions/abortTransaction/${t.coordinator}/${t.sequence}`);

/**
 * @param {TopicName} topic
 * @param {AbortSignal} [signal]
 * @returns {Promise<T.ScalableStats>}
 */
export const getScalableStats = (topic, signal) => request('GET', `${pulsar}/${topic.path.replace('topic', 'scalable')}/stats`, { signal });
