import { getReplication } from '../api/admin.js';
import { h, render } from '../lib/dom.js';
import { byteRate, bytes, count, duration, rate } from '../lib/format.js';
import { stateBadge } from '../ui/backlog.js';
import { listing } from '../ui/listing.js';
import { pageHead } from '../ui/page.js';
import { card, empty, facts, muted, notice, topicLink } from '../ui/parts.js';
import { figure } from '../ui/table.js';
import { stateOptions } from './topics.js';

/** @import { Peer, ReplicationFigures } from '../api/types.js' */

/** @param {ReplicationFigures} r */
const delay = (r) => (r.backlog > 0 ? duration(r.delaySeconds) : muted('–'));

/** @param {Peer} p */
function peerCard(p) {
  return card(h('bdi', {}, p.cluster), stateBadge(p.state), h('div', { class: 'card-body grid' },
    p.why && notice(p.state === 'stuck' ? 'bad' : 'warn', `${p.why} ${p.advice}`),
    facts([
      ['Topics', p.stuck ? `${count(p.topics)}, ${count(p.stuck)} stuck` : count(p.topics)],
      ['From there', [rate(p.msgRateIn), ' ', h('small', {}, byteRate(p.bytesRateIn))]],
      ['To there', [rate(p.msgRateOut), ' ', h('small', {}, byteRate(p.bytesRateOut))]],
      ['Backlog', [count(p.backlog), ' ', h('small', {}, bytes(p.backlogBytes))]],
      ['Oldest', delay(p)],
    ])));
}

/** @param {import('../ui/page.js').Page} page */
export function replicationPage(page) {
  page.title = 'Replication';
  const peers = h('div', { class: 'columns level' });
  const { content } = listing(page, {
    noun: 'replicator',
    label: page.title,
    kind: 'backlogs',
    none: () => empty('regions', 'No topic is replicated', 'Register another cluster with “geminga clusters set”, then add it to a namespace with “geminga replication add”.'),
    key: (r) => JSON.stringify([r.topic, r.cluster]),
    async load(query, signal) {
      const { clusters, replicators, ...rest } = await getReplication(query, signal);
      render(peers, clusters.map(peerCard));
      return { rows: replicators, ...rest };
    },
    filters: [{ name: 'state', label: 'State', options: stateOptions }],
    columns: [
      { title: 'Topic', kind: 'main', cell: (r) => topicLink(r.topic) },
      { title: 'Cluster', cell: (r) => h('bdi', {}, r.cluster) },
      { title: 'In', kind: 'number wide', cell: (r) => figure(r.msgRateIn, rate) },
      { title: 'Out', kind: 'number wide', cell: (r) => figure(r.msgRateOut, rate) },
      { title: 'Backlog', kind: 'number', cell: (r) => figure(r.backlog) },
      { title: 'Oldest', kind: 'number wide', cell: delay },
      { title: 'State', cell: (r) => stateBadge(r.state) },
      { title: 'Why it does not move', kind: 'text why', cell: (r) => r.why },
    ],
  });
  return [pageHead({ title: page.title, about: 'The traffic with other clusters. Topics that need attention come first.' }), peers, content];
}
