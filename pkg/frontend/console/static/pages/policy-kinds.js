import { bytes, count, duration, sentence } from '../lib/format.js';

/**
 * How the console names, shows and edits each policy. One that is not here is shown and edited as JSON.
 *
 * @typedef {object} Part a field of a policy's value
 * @property {string} key empty if the value is this part alone; of a list, one of its possible members
 * @property {string} label
 * @property {number | boolean | string} initial which also gives the type
 * @property {string[]} [options]
 * @property {string} [hint]
 *
 * @typedef {object} Kind
 * @property {string} title
 * @property {string} group
 * @property {Part[]} [parts]
 * @property {(parts: Record<string, unknown>) => string} [words]
 * @property {(parts: Record<string, unknown>) => unknown} [value] makes the value, if that is not just its parts
 * @property {boolean} [hasMoreFields] the value may have fields without a part, which an edit keeps
 * @property {string} [destroys] what a stricter value deletes
 */

const keeping = 'Keeping messages';
const limits = 'Rates and limits';
const tiered = 'Tiered storage';
export const others = 'Clients and schemas';

/** @type {(n: unknown, format: (n: number) => string) => string | false} */
const ifPositive = (n, format) => Number(n) > 0 && format(Number(n));
/** @type {(texts: (string | false)[], suffix?: string) => string} */
const orNoLimit = (texts, suffix = '') => (texts.some(Boolean) ? texts.filter(Boolean).join(' or ') + suffix : 'No limit');
const messages = (/** @type {number} */ n) => `${count(n)} messages`;
const per = (/** @type {unknown} */ seconds) => (Number(seconds) > 1 ? ` in ${duration(Number(seconds))}` : ' a second');
const noLimit = '0 or -1: no limit.';
const period = { key: 'ratePeriodInSecond', label: 'Period in seconds', initial: 1 };

/** @type {(title: string, label?: string) => Kind} */
const limit = (title, label = 'At most') => (
  { title, group: limits, parts: [{ key: '', label, initial: 0, hint: '0: no limit.' }], words: (v) => orNoLimit([ifPositive(v[''], count)]) });

/** @type {(title: string, key?: string) => Kind} */
const toggle = (title, key = '') => ({ title, group: others, parts: [{ key, label: 'On', initial: false }], words: (v) => (v[key] ? 'On' : 'Off') });

/** @type {(title: string, options: string[]) => Kind} */
const choice = (title, options) => ({ title, group: others, parts: [{ key: '', label: title, initial: '', options }] });

/** @type {(title: string, label: string, format: (n: number) => string, destroys?: string) => Kind} */
const after = (title, label, format, destroys) => ({
  title, group: keeping, destroys, parts: [{ key: '', label, initial: 0, hint: '0: never.' }], words: (v) => ifPositive(v[''], (n) => `After ${format(n)}`) || 'Never',
});

/** @type {(title: string, key: string, label: string, format: (n: number) => string) => Kind} */
const quota = (title, key, label, format) => ({
  title,
  group: keeping,
  destroys: 'With consumer_backlog_eviction, the oldest messages beyond the quota are dropped unread.',
  parts: [
    { key, label, initial: 0, hint: noLimit },
    { key: 'policy', label: 'Beyond it', initial: '', options: ['producer_request_hold', 'producer_exception', 'consumer_backlog_eviction'] },
  ],
  words: (v) => orNoLimit([ifPositive(v[key], format)], `, then ${v.policy}`),
});

/** @type {(title: string) => Kind} */
const dispatchRate = (title) => ({
  title,
  group: limits,
  parts: [
    { key: 'dispatchThrottlingRateInMsg', label: 'Messages', initial: -1, hint: noLimit },
    { key: 'dispatchThrottlingRateInByte', label: 'Bytes', initial: -1, hint: noLimit },
    period,
    { key: 'relativeToPublishRate', label: 'On top of what is being published', initial: false },
  ],
  words: (v) => orNoLimit([ifPositive(v.dispatchThrottlingRateInMsg, messages), ifPositive(v.dispatchThrottlingRateInByte, bytes)],
    per(v.ratePeriodInSecond) + (v.relativeToPublishRate ? ' more than is published' : '')),
});

const neverHint = '-1: never.';
/** @type {(n: unknown, format: (n: number) => string) => string} */
const orNever = (n, format) => (Number(n) < 0 ? 'never' : `after ${format(Number(n))}`);
const inMillis = (/** @type {number} */ n) => duration(n / 1000);

/** @type {(title: string, label: string, format: (n: number) => string) => Kind} */
const offloadAfter = (title, label, format) => ({
  title,
  group: tiered,
  parts: [{ key: '', label, initial: -1, hint: neverHint }],
  words: (v) => (v[''] === undefined ? 'Not set' : sentence(orNever(v[''], format)).replace(/\.$/, '')),
});

/** @type {Record<string, Kind>} */
export const kinds = {
  retention: {
    title: 'Retention',
    group: keeping,
    destroys: 'Acknowledged messages beyond the new retention are deleted.',
    parts: [
      { key: 'retentionTimeInMinutes', label: 'Minutes', initial: 0, hint: '-1: no limit. 0 in both: keep nothing.' },
      { key: 'retentionSizeInMB', label: 'MiB', initial: 0, hint: '-1: no limit.' },
    ],
    words({ retentionTimeInMinutes: minutes, retentionSizeInMB: size }) {
      if (!minutes || !size) return 'None';
      return orNoLimit([ifPositive(minutes, (n) => duration(60 * n)), ifPositive(size, (n) => bytes(n * 2 ** 20))]);
    },
  },
  messageTTL: after('Message TTL', 'Seconds', duration, 'Messages that are older are dropped from every backlog, unread.'),
  backlogQuota: quota('Backlog quota by size', 'limitSize', 'Bytes', bytes),
  backlogQuotaByAge: quota('Backlog quota by age', 'limitTime', 'Seconds', duration),
  subscriptionExpirationTime: after('Subscription expiry', 'Minutes', (n) => duration(60 * n), 'Subscriptions that are unused for this long are deleted, with their backlogs.'),
  inactiveTopicPolicies: {
    title: 'Inactive topics',
    group: keeping,
    destroys: 'Topics that are unused for this long are deleted with their messages, once their retention is over.',
    parts: [
      { key: 'deleteWhileInactive', label: 'Delete inactive topics', initial: false },
      { key: 'maxInactiveDurationSeconds', label: 'After seconds', initial: 60 },
      { key: 'inactiveTopicDeleteMode', label: 'When', initial: '', options: ['delete_when_no_subscriptions', 'delete_when_subscriptions_caught_up'] },
    ],
    words: (v) => (v.deleteWhileInactive ? `Deleted after ${duration(Number(v.maxInactiveDurationSeconds))}` : 'Kept'),
  },
  compactionThreshold: after('Compaction', 'New bytes', bytes),
  offloadPolicies: {
    title: 'Offloading',
    group: tiered,
    hasMoreFields: true,
    parts: [
      { key: 'managedLedgerOffloadThresholdInBytes', label: 'Beyond bytes', initial: -1, hint: neverHint },
      { key: 'managedLedgerOffloadThresholdInSeconds', label: 'After seconds', initial: -1, hint: neverHint },
      { key: 'managedLedgerOffloadDeletionLagInMillis', label: 'Milliseconds until the bookies’ copy goes', initial: 14_400_000, hint: neverHint },
    ],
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
  offloadThreshold: offloadAfter('Offloading by size, older form', 'Bytes', bytes),
  offloadThresholdInSeconds: offloadAfter('Offloading by age, older form', 'Seconds', duration),
  offloadDeletionLagMs: offloadAfter('Lag of offloading, older form', 'Milliseconds', inMillis),
  publishRate: {
    title: 'Publish rate',
    group: limits,
    parts: [
      { key: 'publishThrottlingRateInMsg', label: 'Messages a second', initial: -1, hint: noLimit },
      { key: 'publishThrottlingRateInByte', label: 'Bytes a second', initial: -1, hint: noLimit },
    ],
    words: (v) => orNoLimit([ifPositive(v.publishThrottlingRateInMsg, messages), ifPositive(v.publishThrottlingRateInByte, bytes)], per(1)),
  },
  dispatchRate: dispatchRate('Dispatch rate'),
  subscriptionDispatchRate: dispatchRate('Dispatch rate of a subscription'),
  replicatorDispatchRate: dispatchRate('Rate to another cluster'),
  subscribeRate: {
    title: 'Subscribe rate',
    group: limits,
    parts: [{ key: 'subscribeThrottlingRatePerConsumer', label: 'Times', initial: -1, hint: noLimit }, period],
    words: (v) => orNoLimit([ifPositive(v.subscribeThrottlingRatePerConsumer, (n) => `${count(n)} times`)], per(v.ratePeriodInSecond)),
  },
  maxTopicsPerNamespace: limit('Topics'),
  maxProducersPerTopic: limit('Producers'),
  maxConsumersPerTopic: limit('Consumers'),
  maxConsumersPerSubscription: limit('Consumers of a subscription'),
  maxSubscriptionsPerTopic: limit('Subscriptions'),
  maxUnackedMessagesPerConsumer: limit('Unacknowledged, by consumer'),
  maxUnackedMessagesPerSubscription: limit('Unacknowledged, by subscription'),
  maxMessageSize: { ...limit('Message size', 'Bytes'), words: (v) => ifPositive(v[''], bytes) || 'The broker’s maxMessageSize' },
  deduplication: toggle('Deduplication'),
  deduplicationSnapshotInterval: {
    title: 'Deduplication snapshots',
    group: others,
    parts: [{ key: '', label: 'Seconds', initial: 120 }],
    words: (v) => ifPositive(v[''], (n) => `Every ${duration(n)}`) || 'Not by time',
  },
  delayedDelivery: {
    title: 'Delayed delivery',
    group: others,
    parts: [
      { key: 'active', label: 'On', initial: true },
      { key: 'tickTime', label: 'Precision in milliseconds', initial: 1000 },
      { key: 'maxDeliveryDelayInMillis', label: 'Longest delay in milliseconds', initial: 0, hint: '0: no limit.' },
    ],
    words: (v) => (v.active ? ifPositive(v.maxDeliveryDelayInMillis, (n) => `On, for up to ${duration(n / 1000)}`) || 'On' : 'Off'),
  },
  autoTopicCreation: {
    title: 'Automatic topics',
    group: others,
    parts: [
      { key: 'allowAutoTopicCreation', label: 'Clients create topics', initial: true },
      { key: 'defaultNumPartitions', label: 'Partitions', initial: 0, hint: '0: not partitioned.' },
    ],
    value: ({ allowAutoTopicCreation, defaultNumPartitions: n }) => (
      { allowAutoTopicCreation, ...(Number(n) > 0 ? { topicType: 'partitioned', defaultNumPartitions: n } : { topicType: 'non-partitioned' }) }),
    words: (v) => (v.allowAutoTopicCreation ? (v.topicType === 'partitioned' ? `On, with ${v.defaultNumPartitions} partitions` : 'On') : 'Off'),
  },
  autoSubscriptionCreation: toggle('Automatic subscriptions', 'allowAutoSubscriptionCreation'),
  subscriptionTypesEnabled: {
    title: 'Subscription types',
    group: others,
    parts: ['Exclusive', 'Failover', 'Shared', 'Key_Shared'].map((type) => ({ key: type, label: type, initial: false })),
    value: (parts) => Object.keys(parts).filter((type) => parts[type]),
    words: (v) => Object.keys(v).join(', ') || 'All',
  },
  encryptionRequired: toggle('Encryption required'),
  schemaCompatibilityStrategy: choice('Schema compatibility',
    ['FULL', 'FULL_TRANSITIVE', 'BACKWARD', 'BACKWARD_TRANSITIVE', 'FORWARD', 'FORWARD_TRANSITIVE', 'ALWAYS_COMPATIBLE', 'ALWAYS_INCOMPATIBLE']),
  schemaAutoUpdateCompatibilityStrategy: choice('Schema compatibility, older form',
    ['Full', 'FullTransitive', 'Backward', 'BackwardTransitive', 'Forward', 'ForwardTransitive', 'AlwaysCompatible', 'AutoUpdateDisabled']),
  isAllowAutoUpdateSchema: toggle('Clients add schemas'),
  schemaValidationEnforced: toggle('Schema required'),
  subscriptionAuthMode: choice('Subscription names', ['None', 'Prefix']),
};
