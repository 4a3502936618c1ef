import { getGroups } from '../../api/kafka.js';
import { session } from '../../api/session.js';
import { h } from '../../lib/dom.js';
import { count } from '../../lib/format.js';
import { topicName } from '../../lib/names.js';
import { stateBadge } from '../../ui/backlog.js';
import { groupLink, groupState, kafkaIsOff } from '../../ui/kafka.js';
import { listing } from '../../ui/listing.js';
import { pageHead } from '../../ui/page.js';
import { empty, muted } from '../../ui/parts.js';
import { figure } from '../../ui/table.js';
import { stateOptions } from '../topics.js';

const shownTopics = 3;

/** @param {string[]} topics */
function topicsInBrief(topics) {
  const names = topics.slice(0, shownTopics).map((name) => topicName(name).local).join(', ');
  return h('small', {}, h('bdi', {}, names), topics.length > shownTopics && ` and ${count(topics.length - shownTopics)} more`);
}

/** @param {import('../../ui/page.js').Page} page */
export function groupsPage(page) {
  page.title = 'Kafka groups';
  const head = pageHead({ title: page.title, about: 'Each consumer group, with its lag in all its topics.' });
  if (!session.kafka) return [head, kafkaIsOff()];
  return [head, listing(page, {
    noun: 'group',
    label: page.title,
    kind: 'backlogs',
    none: () => empty('groups', 'No Kafka groups yet', 'A Kafka consumer with a group.id makes one.'),
    key: (g) => g.id,
    async load(query, signal) {
      const { groups, ...rest } = await getGroups(query, signal);
      return { rows: groups, ...rest };
    },
    filters: [{ name: 'state', label: 'Progress', options: () => [['', 'Any progress'], ...stateOptions().slice(1)] }],
    columns: [
      { title: 'Group', kind: 'main', cell: (g) => [groupLink(g.id), ' ', topicsInBrief(g.topics)] },
      { title: 'State', cell: (g) => groupState(g.state) },
      { title: 'Members', kind: 'number wide', cell: (g) => figure(g.memberCount) },
      { title: 'Lag', kind: 'number', cell: (g) => (g.lag === null ? muted('–') : figure(g.lag)) },
      { title: 'Progress', cell: (g) => g.lag !== null && stateBadge(g.progress) },
      { title: 'Why it does not move', kind: 'text why', cell: (g) => (g.progress === 'stuck' || g.progress === 'waiting') && g.why },
    ],
  }).content];
}
