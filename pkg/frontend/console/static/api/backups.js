import { change } from './admin.js';
import { request } from './http.js';

/**
 * @typedef {object} Backup
 * @property {string} id
 * @property {string} cluster its UUID
 * @property {string} clusterName
 * @property {string} time
 * @property {number} partitions
 * @property {number} bytes
 * @property {number} newBytes
 * @property {string[]} [warnings]
 * @property {number} [missingLedgers]
 */
/** @typedef {{store: string, cluster: string, backups: Backup[] | null, otherHistory?: string[]}} Backups oldest first */
/**
 * @typedef {object} Job
 * @property {string} id
 * @property {'backup' | 'verify'} kind
 * @property {boolean} running
 * @property {string} [step]
 * @property {number} [done]
 * @property {number} [total]
 * @property {string} [error]
 * @property {number} [missingLedgers]
 * @property {Backup} [backup]
 */

const root = '/admin/geminga/v1/backups';

/** @type {(signal: AbortSignal) => Promise<Backups>} */
export const getBackups = (signal) => request('GET', root, { signal });

/** @param {{kind: Job['kind'], backup?: string}} job */
export const startJob = (job) => /** @type {Promise<Job>} */ (change('POST', `${root}/jobs`, job));

/** @type {(id: string, signal: AbortSignal) => Promise<Job>} */
export const getJob = (id, signal) => request('GET', `${root}/jobs/${encodeURIComponent(id)}`, { signal });
