import { deleteGroup } from '../../api/kafka.js';
import { h } from '../../lib/dom.js';
import { count, plural } from '../../lib/format.js';
import { go, links } from '../../lib/links.js';
import { topicName } from '../../lib/names.js';
import { confirmAction, dialog } from '../../ui/dialog.js';
import { field, select } from '../../ui/form.js';
import { groupName } from '../../ui/kafka.js';
import { button, notice } from '../../ui/parts.js';

/** @import { Group } from '../../api/types.js' */

const afterwards = 'Consumers that come later begin where their auto.offset.reset says.';

/**
 * The topics in which a group has offsets, as the options of a field.
 * @param {Group} g
 * @returns {[string, string][]}
 */
export function topicsWithOffsets(g) {
  const names = new Set(g.partitions.filter(({ offset }) => offset !== null).map(({ topic }) => topic));
  return [...names].map(topicName).map(({ full, namespace, local }) => [full, `${namespace}/${local}`]);
}

/**
 * Says why an action is not possible now.
 * @param {Group} g
 * @param {string} title
 */
export function refuseWhileInUse(g, title) {
  dialog(title, (close) => h('div', { class: 'form' },
    notice('warn', `The group has ${plural(g.memberCount, 'member')}. Stop its consumers first. One that was killed stays a member until its session times out.`),
    h('div', { class: 'form-buttons' }, button('Cancel', close))));
}

/** @param {Group} g */
export function removeGroup(g) {
  const title = `Delete the group ${groupName(g.id)}`;
  if (g.memberCount > 0) {
    refuseWhileInUse(g, title);
    return;
  }
  const topics = topicsWithOffsets(g).length;
  confirmAction({
    title, verb: 'Delete', text: afterwards, done: () => go(links.groups),
    destroys: topics === 0 ? [] : [
      `its offsets in ${plural(topics, 'topic')}${g.lag ? `, with a lag of ${count(g.lag)}` : ''}`,
      'the messages that only it has kept, unless retention keeps them',
    ],
    async submit() {
      await deleteGroup(g.id);
      return `Deleted ${groupName(g.id)}.`;
    },
  });
}

/**
 * @param {Group} g
 * @param {() => void} done
 */
export function removeOffsets(g, done) {
  confirmAction({
    title: `Delete offsets of ${groupName(g.id)}`, verb: 'Delete', text: afterwards, done,
    destroys: ['its offsets in the topic', 'the messages that only it has kept there, unless retention keeps them'],
    fields: field('Topic', select('topic', topicsWithOffsets(g), undefined), 'No member may subscribe to it.'),
    async submit(values) {
      await deleteGroup(g.id, values('topic'));
      return 'Deleted the offsets.';
    },
  });
}
