import { bytes, count, duration, sentence } from '../lib/format.js';

/** @import { Policy, PolicyPart } from '../api/types.js' */

/**
 * How the console shows and edits a policy. The broker describes each policy's parts, and kindOf makes a form and words from them.
 *
 * @typedef {object} Part a field of the form
 * @property {string} key empty if the value is this part alone; of a list, one of its possible members
 * @property {string} label
 * @property {number | boolean | string} initial which also gives the type
 * @property {string[]} [options]
 * @property {string} [hint]
 *
 * @typedef {object} Kind
 * @property {Part[]} parts
 * @property {(parts: Record<string, unknown>) => string} words
 * @property {(parts: Record<string, unknown>) => unknown} [value] makes the value, if that is not just its parts
 * @property {boolean} [hasMoreFields] the value may have fields without a part, which an edit keeps
 */

/** @type {(n: unknown, format: (n: number) => string) => string | false} */
const ifPositive = (n, format) => Number(n) > 0 && format(Number(n));
/** @type {(texts: (string | false)[], suffix?: string) => string} */
const orNoLimit = (texts, suffix = '') => (texts.some(Boolean) ? texts.filter(Boolean).join(' or ') + suffix : 'No limit');
const messages = (/** @type {number} */ n) => `${count(n)} messages`;
const per = (/** @type {unknown} */ seconds) => (Number(seconds) > 1 ? ` in ${duration(Number(seconds))}` : ' a second');
/** @type {(n: unknown, format: (n: number) => string) => string} */
const orNever = (n, format) => (Number(n) < 0 ? 'never' : `after ${format(Number(n))}`);
const inMillis = (/** @type {number} */ n) => duration(n / 1000);

/** @type {(part: PolicyPart) => (n: number) => string} */
const formatOf = ({ type, unit = 1 }) => (type === 'duration' ? (n) => duration(n * unit / 1e9) : type === 'size' ? (n) => bytes(n * unit) : count);

/** @type {(part: PolicyPart) => string | undefined} */
const hintOf = ({ hint, noLimit, none }) => hint ?? (noLimit && `${none}: ${noLimit === 'unlimited' ? 'no limit' : 'never'}.`);

/**
 * @param {PolicyPart} part
 * @returns {Part[]}
 */
function fieldsOf(part) {
  const { key, label, type, initial, none } = part;
  const options = part.options?.map((option) => option.value) ?? [];
  if (!label) return [];
  if (type === 'set') return options.map((member) => ({ key: member, label: member, initial: false }));
  if (type === 'choice') return [{ key, label, initial: '', options }];
  if (type === 'text') return [{ key, label, initial: '' }];
  return [{ key, label, initial: initial ?? (type === 'switch' ? false : none), hint: hintOf(part) }];
}

/**
 * @param {PolicyPart} part
 * @param {Record<string, unknown>} values
 * @returns {string}
 */
function partInWords(part, values) {
  const value = values[part.key];
  const format = formatOf(part);
  if (part.type === 'set') return Object.keys(values).join(', ') || 'All';
  if (part.type === 'switch') return value ? 'On' : 'Off';
  if (part.noLimit === 'unlimited') return orNoLimit([ifPositive(value, format)]);
  if (part.noLimit === 'off') return ifPositive(value, (n) => `After ${format(n)}`) || 'Never';
  if (value === undefined) return 'Not set';
  if (part.noLimit === 'never') return sentence(orNever(value, format)).replace(/\.$/, '');
  return typeof value === 'number' ? format(value) : String(value);
}

/** @type {(key: string, format: (n: number) => string) => Partial<Kind>} */
const quota = (key, format) => ({ words: (v) => orNoLimit([ifPositive(v[key], format)], `, then ${v.policy}`) });

/** @type {Partial<Kind>} */
const dispatchRate = {
  words: (v) => orNoLimit([ifPositive(v.dispatchThrottlingRateInMsg, messages), ifPositive(v.dispatchThrottlingRateInByte, bytes)],
    per(v.ratePeriodInSecond) + (v.relativeToPublishRate ? ' more than is published' : '')),
};

/**
 * The policies that read better as a phrase than part by part, or whose value is more than its parts. Others need no entry.
 * @type {Record<string, Partial<Kind>>}
 */
const specialCases = {
  retention: {
    words({ retentionTimeInMinutes: minutes, retentionSizeInMB: size }) {
      if (!minutes || !size) return 'None';
      return orNoLimit([ifPositive(minutes, (n) => duration(60 * n)), ifPositive(size, (n) => bytes(n * 2 ** 20))]);
    },
  },
  backlogQuota: quota('limitSize', bytes),
  backlogQuotaByAge: quota('limitTime', duration),
  inactiveTopicPolicies: {
    words: (v) => (v.deleteWhileInactive ? `Deleted after ${duration(Number(v.maxInactiveDurationSeconds))}` : 'Kept'),
  },
  offloadPolicies: {
    hasMoreFields: true,
    words({ managedLedgerOffloadThresholdInBytes: size, managedLedgerOffloadThresholdInSeconds: age, managedLedgerOffloadDeletionLagInMillis: lag, ...rest }) {
      const store = rest.s3ManagedLedgerOffloadBucket || rest.managedLedgerOffloadBucket;
      return [
        size !== undefined && `By size: ${orNever(size, bytes)}.`,
        age !== undefined && `By age: ${orNever(age, duration)}.`,
        lag !== undefined && `Off the bookies: ${orNever(lag, inMillis)}.`,
        store && `Store: ${store}.`,
      ].filter(Boolean).join(' ').replace(/\.$/, '') || 'Not set';
    },
  },
  publishRate: {
    words: (v) => orNoLimit([ifPositive(v.publishThrottlingRateInMsg, messages), ifPositive(v.publishThrottlingRateInByte, bytes)], per(1)),
  },
  dispatchRate,
  subscriptionDispatchRate: dispatchRate,
  replicatorDispatchRate: dispatchRate,
  subscribeRate: {
    words: (v) => orNoLimit([ifPositive(v.subscribeThrottlingRatePerConsumer, (n) => `${count(n)} times`)], per(v.ratePeriodInSecond)),
  },
  maxMessageSize: { words: (v) => ifPositive(v[''], bytes) || 'The broker’s maxMessageSize' },
  deduplicationSnapshotInterval: { words: (v) => ifPositive(v[''], (n) => `Every ${duration(n)}`) || 'Not by time' },
  delayedDelivery: {
    words: (v) => (v.active ? ifPositive(v.maxDeliveryDelayInMillis, (n) => `On, for up to ${duration(n / 1000)}`) || 'On' : 'Off'),
  },
  autoTopicCreation: {
    value: ({ allowAutoTopicCreation, defaultNumPartitions: n }) => (
      { allowAutoTopicCreation, ...(Number(n) > 0 ? { topicType: 'partitioned', defaultNumPartitions: n } : { topicType: 'non-partitioned' }) }),
    words: (v) => (v.allowAutoTopicCreation ? (v.topicType === 'partitioned' ? `On, with ${v.defaultNumPartitions} partitions` : 'On') : 'Off'),
  },
};

/**
 * @param {Policy} policy
 * @returns {Kind}
 */
export function kindOf({ name, parts }) {
  return {
    parts: parts.flatMap(fieldsOf),
    words: (values) => parts.map((part) => (parts.length > 1 ? `${part.label}: ` : '') + partInWords(part, values)).join(', '),
    value: parts.some((part) => part.type === 'set') ? (members) => Object.keys(members).filter((member) => members[member]) : undefined,
    ...specialCases[name],
  };
}
