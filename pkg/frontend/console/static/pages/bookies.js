import { getOverview } from '../api/admin.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { bytes, count, sentence } from '../lib/format.js';
import { pageHead, warnings } from '../ui/page.js';
import { badge, card, loading, meter, muted, row, status } from '../ui/parts.js';
import { figure, table } from '../ui/table.js';
import { forbidden } from './missing.js';

/** @import { Bookie, RaftGroup } from '../api/types.js' */

/** @type {Record<Bookie['state'] | RaftGroup['state'], [string, import('../ui/parts.js').Tone]>} */
const states = { writable: ['Writable', 'good'], read_only: ['Read-only', 'warn'], silent: ['No answer', 'bad'], leaderless: ['No leader', 'bad'] };

/** @param {Bookie} b */
function disks(b) {
  if (b.state === 'silent') return muted('–');
  if (b.disks.length === 0) return [meter(b.storedBytes / (b.storedBytes + b.roomBytes) || 0), h('small', {}, `room for ${bytes(b.roomBytes)}`)];
  return b.disks.map((disk) => [meter(1 - disk.freeBytes / disk.sizeBytes), h('small', { title: disk.dir }, `${disk.use}: ${bytes(disk.freeBytes)} of ${bytes(disk.sizeBytes)} free`)]);
}

/** @param {Bookie[]} rows */
function bookieTable(rows) {
  return table({
    label: 'Bookies',
    rows,
    key: ({ id }) => id,
    columns: [
      { title: 'Bookie', kind: 'main', cell: (b) => [h('strong', {}, b.id), ' ', h('small', {}, b.rack ? `${b.address}, ${b.rack}` : b.address)] },
      { title: 'State', cell: (b) => [status(...states[b.state]), ' ', b.leaving && badge('leaving', 'warn')] },
      { title: 'Disk', kind: 'text', cell: disks },
      { title: 'Stored', kind: 'number wide', cell: (b) => figure(b.storedBytes, bytes) },
      { title: 'Groups', kind: 'number wide', cell: (b) => count(b.groups) },
      { title: 'Leader of', kind: 'number wide', cell: (b) => figure(b.leads) },
    ],
  });
}

/**
 * @param {RaftGroup[]} rows
 * @param {Bookie[]} bookies
 */
function groupTable(rows, bookies) {
  const silent = new Set(bookies.filter(({ state }) => state === 'silent').map(({ id }) => id));
  const name = (/** @type {RaftGroup} */ g) => (g.metadata ? 'Metadata' : `Group ${g.group}`);
  return table({
    label: 'Raft groups',
    rows,
    key: name,
    columns: [
      { title: 'Group', cell: name },
      { title: 'State', kind: 'text', cell: (g) => [status(...states[g.state]), g.problem && h('small', {}, sentence(g.problem))] },
      { title: 'Leader', cell: (g) => (g.leader ? badge(g.leader, 'accent') : muted('none')) },
      { title: 'Followers', kind: 'wide', cell: (g) => row(g.replicas.filter((id) => id !== g.leader).map((id) => (silent.has(id) ? badge(`${id}: no answer`, 'bad') : badge(id)))) },
      { title: 'Ledgers', kind: 'number wide', cell: (g) => (g.metadata ? muted('–') : figure(g.ledgers)) },
      { title: 'Size', kind: 'number wide', cell: (g) => (g.metadata ? muted('–') : figure(g.bytes, bytes)) },
    ],
  });
}

/** @param {import('../ui/page.js').Page} page */
export function bookiesPage(page) {
  page.title = 'Bookies';
  const head = pageHead({ title: page.title, about: 'Bookies store the messages. Each ledger is replicated by one of their Raft groups.' });
  if (!session.superuser) return [head, forbidden('a superuser')];
  const body = h('div', { class: 'stack' }, loading());
  page.poll(3000, async (signal) => {
    const { bookies = [], groups = [], warnings: missing } = await getOverview(signal);
    render(body, warnings(missing), card('', '', bookieTable(bookies)), card('Raft groups', '', groupTable(groups, bookies)));
  });
  return [head, body];
}
