import { queryText } from '../lib/links.js';
import { change } from './admin.js';
import { request } from './http.js';

/** @import * as T from './types.js' */

const root = '/admin/geminga/v1/registry';

/** @param {string} subject */
const versionsOf = (subject) => `/subjects/${encodeURIComponent(subject)}/versions`;

/** @type {(query: import('../lib/links.js').Query, signal?: AbortSignal) => Promise<{total: number, subjects: T.Subject[]}>} */
export const getSubjects = (query, signal) => request('GET', `${root}/geminga/subjects${queryText(query)}`, { signal });

/** @type {(subject: string, version: number, signal?: AbortSignal) => Promise<T.SubjectVersion>} */
export const getSubjectVersion = (subject, version, signal) => request('GET', `${root}${versionsOf(subject)}/${version}`, { signal });

/**
 * @param {string} subject
 * @param {T.SubjectSchema} schema
 */
export const register = async (subject, schema) => /** @type {T.SubjectVersion} */ (await change('POST', root + versionsOf(subject), schema));

/**
 * Throws the reason why register would refuse the schema.
 * @param {string} subject
 * @param {T.SubjectSchema} schema
 */
export async function checkCompatible(subject, schema) {
  /** @type {{is_compatible: boolean, messages: string[]}} */
  const answer = await request('POST', `${root}/compatibility${versionsOf(subject)}?verbose=true`, { body: schema });
  if (!answer.is_compatible) throw new Error(answer.messages.join('; '));
}
