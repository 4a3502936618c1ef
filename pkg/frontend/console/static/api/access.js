import { change } from './admin.js';
import { request } from './http.js';

/** @typedef {{resourceType: string, patternType: string, name: string, principal: string, host: string, operation: string, permission: string}} ACL */
/** @typedef {{name: string, mechanisms: string[]}} User */
/** @typedef {{user?: string, clientId?: string, rates: Record<string, number | null>}} Quota in a change, null removes a rate */

const root = '/admin/geminga/v1';

/** @type {(signal: AbortSignal) => Promise<{acls: ACL[], namespace: string}>} */
export const getACLs = (signal) => request('GET', `${root}/acls`, { signal });

/** @param {ACL} acl */
export const createACL = (acl) => change('POST', `${root}/acls`, [acl]);

/** @param {ACL} acl */
export const deleteACL = (acl) => change('POST', `${root}/acls/delete`, [acl]);

/** @type {(question: Record<string, string>) => Promise<{allowed: boolean, reason: string}>} */
export const checkAccess = (question) => request('GET', `${root}/acls/check?${new URLSearchParams(question)}`);

/** @type {(signal: AbortSignal) => Promise<User[]>} */
export const getUsers = (signal) => request('GET', `${root}/users`, { signal });

/** @type {(name: string, password: string) => Promise<unknown>} */
export const setPassword = (name, password) => change('PUT', `${root}/users?${new URLSearchParams({ name })}`, { password });

/** @param {string} name */
export const deleteUser = (name) => change('DELETE', `${root}/users?${new URLSearchParams({ name })}`);

/** @type {(signal: AbortSignal) => Promise<Quota[]>} */
export const getQuotas = (signal) => request('GET', `${root}/quotas`, { signal });

/** @param {Quota} quota */
export const changeQuota = (quota) => change('POST', `${root}/quotas`, quota);
