import { change, list } from './admin.js';
import { request } from './http.js';

/** @import { Query } from '../lib/links.js' */
/** @import { TopicName } from '../lib/names.js' */
/** @import * as T from './types.js' */

const kafka = '/admin/geminga/v1/kafka';

/** @type {(query: Query, signal?: AbortSignal) => Promise<T.List & {groups: T.ListedGroup[]}>} */
export const getGroups = (query, signal) => list('kafka/groups', query, signal);

/** @type {(id: string, signal?: AbortSignal) => Promise<T.Group>} */
export const getGroup = (id, signal) => request('GET', `${kafka}/group?${new URLSearchParams({ id })}`, { signal });

/** @param {string} id */
const resetPath = (id) => `${kafka}/group/reset?${new URLSearchParams({ id })}`;

/** @type {(id: string, reset: T.GroupReset) => Promise<{moves: T.OffsetMove[]}>} */
export const previewReset = (id, reset) => request('POST', resetPath(id), { body: { ...reset, dryRun: true } });

/**
 * Commits exactly the offsets of a preview.
 * @param {string} id
 * @param {T.OffsetMove[]} moves
 */
export function commitMoves(id, moves) {
  /** @type {Record<string, Record<number, number>>} */
  const offsets = {};
  for (const { topic, partition, to } of moves) (offsets[topic] ??= {})[partition] = to;
  return change('POST', resetPath(id), { offsets });
}

/**
 * @param {string} id
 * @param {string} [topic] deletes only the offsets in this one
 */
export const deleteGroup = (id, topic) => change('DELETE', `${kafka}/group?${new URLSearchParams(topic ? { id, topic } : { id })}`);

/** @type {(topic: TopicName, signal?: AbortSignal) => Promise<{partitions: T.OffsetRange[]}>} */
export const getOffsets = (topic, signal) => request('GET', `${kafka}/offsets/${topic.path}`, { signal });

/** @type {(topic: TopicName, signal?: AbortSignal) => Promise<T.TopicConfigs>} */
export const getConfigs = (topic, signal) => request('GET', `${kafka}/configs/${topic.path}`, { signal });

/** @type {(topic: TopicName, changes: Record<string, string | null>) => Promise<unknown>} null restores a default */
export const changeConfigs = (topic, changes) => change('POST', `${kafka}/configs/${topic.path}`, changes);

/** @type {(topic: TopicName, partitions: number, configs: Record<string, string>) => Promise<unknown>} */
export const createKafkaTopic = (topic, partitions, configs) => change('PUT', `${kafka}/topics/${topic.path}`, { partitions, configs });
