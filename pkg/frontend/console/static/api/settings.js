import { change } from './admin.js';
import { request } from './http.js';

/** @typedef {{name: string, value: string, dynamic: boolean, stored: boolean}} Setting */

const root = '/admin/v2/brokers/configuration';

/**
 * The values are those in force on the broker that serves the console.
 * @param {AbortSignal} signal
 * @returns {Promise<Setting[]>}
 */
export async function getSettings(signal) {
  /** @type {Promise<string[]>} */
  const names = request('GET', root, { signal });
  /** @type {(part: string) => Promise<Record<string, string>>} */
  const get = (part) => request('GET', `${root}/${part}`, { signal });
  const [dynamic, stored, values] = await Promise.all([names, get('values'), get('runtime')]);
  return Object.entries(values).map(([name, value]) => ({ name, value, dynamic: dynamic.includes(name), stored: name in stored }));
}

/**
 * A path has no empty part, so an empty value is sent as a space, which the broker trims.
 * @param {string} name
 * @param {string} value
 */
export const storeSetting = (name, value) => change('POST', `${root}/${encodeURIComponent(name)}/${encodeURIComponent(value || ' ')}`);

/** @param {string} name */
export const removeSetting = (name) => change('DELETE', `${root}/${encodeURIComponent(name)}`);
