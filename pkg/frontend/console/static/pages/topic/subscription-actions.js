import { change, paths } from '../../api/admin.js';
import { bytes, count, localTime, plural } from '../../lib/format.js';
import { confirmAction, formDialog } from '../../ui/dialog.js';
import { checkbox, field, input, select } from '../../ui/form.js';

/** @import { Subscription } from '../../api/types.js' */
/** @import { Context } from './topic.js' */

/** @param {Subscription} s */
const backlogOf = (s) => `${plural(s.backlog, 'entry', 'entries')} (${bytes(s.backlogBytes)})`;

/** @param {Context} context */
export function createSubscription({ name, refresh }) {
  formDialog({
    title: 'Create a subscription', verb: 'Create', done: refresh,
    fields: [
      field('Name', input('name', { required: true }), 'It keeps every message until a consumer has acknowledged it.'),
      field('Begin at', select('begin', [['latest', 'The next message'], ['earliest', 'The oldest stored message']], 'latest')),
    ],
    async submit(values) {
      const position = values('begin') === 'earliest' ? { ledgerId: -1, entryId: -1 } : undefined;
      await change('PUT', paths.subscription(name, values('name').trim()), position);
      return `Created ${values('name').trim()}.`;
    },
  });
}

/**
 * @param {Context} context
 * @param {Subscription} s
 */
function reset({ name, refresh }, s) {
  const time = input('time', { type: 'datetime-local', step: 1, required: true, value: localTime(Date.now() - 3600_000).slice(0, 19) });
  const timeField = field('Time', time);
  const target = select('target', [['time', 'The first message at or after a time'], ['earliest', 'The oldest stored message']], 'time', {
    onchange: () => (timeField.hidden = time.disabled = target.value !== 'time'),
  });
  confirmAction({
    title: `Reset ${s.name}`, verb: 'Reset', done: refresh,
    destroys: [
      'its record of what is acknowledged: all messages from the new position on are delivered again',
      s.backlog > 0 && `the part of its backlog of ${backlogOf(s)} that is before the new position: it is never delivered`,
    ],
    text: s.consumers > 0 && `Its ${plural(s.consumers, 'consumer')} will reconnect.`,
    fields: [field('Go on at', target), timeField],
    async submit(values) {
      await change('POST', `${paths.subscription(name, s.name)}/resetcursor/${values('target') === 'time' ? Date.parse(values('time')) : 0}`);
      return `Reset ${s.name}.`;
    },
  });
}

/**
 * @param {Context} context
 * @param {Subscription} s
 */
function skip({ name, detail, refresh }, s) {
  const partitions = detail.partitions.map((_, i) => String(i));
  confirmAction({
    title: `Skip entries of ${s.name}`, verb: 'Skip', done: refresh,
    destroys: [`as many of the oldest entries as you say, out of its backlog of ${count(s.backlog)}: they are never delivered to it`],
    fields: [
      field('Entries', input('entries', { type: 'number', min: 1, value: 1, required: true }),
        s.shareGroup ? 'For a share group, each record is one entry.' : 'A batch of messages is one entry.'),
      partitions.length > 0 && field('Partition', select('partition', partitions, String(s.partition))),
    ],
    async submit(values) {
      const topic = values('partition') ? { ...name, path: `${name.path}-partition-${values('partition')}` } : name;
      await change('POST', `${paths.subscription(topic, s.name)}/skip/${Number(values('entries'))}`);
      return 'Skipped.';
    },
  });
}

/**
 * @param {Context} context
 * @param {Subscription} s
 */
function clear({ name, refresh }, s) {
  confirmAction({
    title: `Clear the backlog of ${s.name}`, verb: 'Clear', done: refresh,
    destroys: [`its backlog of ${backlogOf(s)}, and what joins it until you confirm: none of it is delivered to this subscription`],
    text: 'Other subscriptions keep their backlogs.',
    async submit() {
      await change('POST', `${paths.subscription(name, s.name)}/skip_all`);
      return `Cleared the backlog of ${s.name}.`;
    },
  });
}

/**
 * @param {Context} context
 * @param {Subscription} s
 */
function remove({ name, refresh }, s) {
  confirmAction({
    title: `Delete the subscription ${s.name}`, verb: 'Delete', done: refresh,
    destroys: ['its position in the topic', s.backlog > 0 && `its backlog of ${backlogOf(s)}`, 'the messages that only it has kept, unless retention keeps them'],
    fields: s.consumers > 0 && checkbox('force', `Disconnect its ${plural(s.consumers, 'consumer')}; one that reconnects creates it anew`),
    async submit(values) {
      await change('DELETE', `${paths.subscription(name, s.name)}?force=${Boolean(values('force'))}`);
      return `Deleted ${s.name}.`;
    },
  });
}

/**
 * @param {Context} context
 * @param {Subscription} s
 * @returns {(import('../../ui/menu.js').Action | false)[]}
 */
export function subscriptionActions(context, s) {
  const persistent = context.name.domain === 'persistent';
  return context.detail.topic.may.consume && s.type !== 'Kafka' ? [
    persistent && { label: 'Reset…', run: () => reset(context, s) },
    s.backlog > 0 && { label: 'Skip entries…', run: () => skip(context, s) },
    s.backlog > 0 && { label: 'Clear the backlog…', danger: true, run: () => clear(context, s) },
    { label: 'Delete…', danger: true, run: () => remove(context, s) },
  ] : [];
}
