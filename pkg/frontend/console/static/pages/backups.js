import { getOverview } from '../api/admin.js';
import { getBackups, getJob, startJob } from '../api/backups.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { ago, bytes, count, duration, plural, sentence } from '../lib/format.js';
import { links, setQuery } from '../lib/links.js';
import { confirmAction } from '../ui/dialog.js';
import { pageHead } from '../ui/page.js';
import { badge, button, card, empty, figures, loading, meter, mono, notice, since } from '../ui/parts.js';
import { figure, pages, table } from '../ui/table.js';
import { forbidden } from './missing.js';

/** @import { Backup, Backups, Job } from '../api/backups.js' */
/** @import { Overview } from '../api/types.js' */

/** @param {Job} job */
function jobNotice(job) {
  const what = job.kind === 'verify' ? 'The verification' : 'The backup';
  const missing = job.missingLedgers ?? job.backup?.missingLedgers;
  if (job.running) return notice('accent', `${what} is running. `, !!job.step && `${sentence(job.step)} `, !!job.total && meter((job.done ?? 0) / job.total, { calm: true }));
  if (job.error) return notice('bad', `${what} has failed. ${sentence(job.error)}`);
  if (missing) return notice('bad', `${what} has ended, and ${plural(missing, 'ledger is', 'ledgers are')} lost. Run `, mono('geminga stores list'), '.');
  return notice('good', job.kind === 'verify' ? 'The backup is whole.' : 'The backup is taken.');
}

/**
 * @param {NonNullable<Overview['backups']>} state
 * @param {Backups} listed
 */
function summary({ last, intervalSeconds, problems = [] }, { store, backups }) {
  const schedule = h('a', { href: `${links.settings}?q=backup` }, intervalSeconds ? `every ${duration(intervalSeconds)}` : 'none');
  return [
    problems.map((text) => notice('bad', sentence(text))),
    figures([['Last backup', last ? ago(last) : 'none'], ['Schedule', schedule], ['Backups', count(backups?.length ?? 0), `in the store ${store}`]]),
  ];
}

/**
 * @param {Backup[]} rows
 * @param {Backups} listed
 * @param {(backup: Backup) => void} verify
 */
function backupTable(rows, { cluster, otherHistory = [] }, verify) {
  /** @param {Backup} b */
  const notes = (b) => [
    b.cluster !== cluster && badge(`of the cluster ${b.clusterName}`),
    otherHistory.includes(b.id) && badge('of another history'),
    !!b.missingLedgers && badge(`${plural(b.missingLedgers, 'ledger')} missing`, 'bad'),
    (b.warnings ?? []).map((text) => h('small', {}, sentence(text))),
  ];
  return table({
    label: 'Backups',
    rows,
    key: (b) => `${b.cluster} ${b.id}`,
    columns: [
      { title: 'Backup', kind: 'main', cell: (b) => [mono(b.id), ' ', notes(b)] },
      { title: 'Taken', kind: 'number', cell: (b) => since(Date.parse(b.time)) },
      { title: 'Partitions', kind: 'number wide', cell: (b) => figure(b.partitions) },
      { title: 'Size', kind: 'number wide', cell: (b) => figure(b.bytes, bytes) },
      { title: 'Uploaded', kind: 'number wide', cell: (b) => figure(b.newBytes, bytes) },
      { title: 'Actions', kind: 'tools', cell: (b) => button('Verify', () => { verify(b); }, { kind: 'small', 'aria-label': `Verify ${b.id}` }) },
    ],
  });
}

/** @param {import('../ui/page.js').Page} page */
export function backupsPage(page) {
  page.title = 'Backups';
  const head = pageHead({ title: page.title, about: ['To restore a backup, run ', mono('geminga restore'), '.'] });
  if (!session.superuser) return [head, forbidden('a superuser')];
  const progress = h('div', { role: 'status' });
  const body = h('div', { class: 'stack' }, loading());
  const paged = pages(draw);
  /** @type {[Overview['backups'], Backups | undefined]} */
  let [state, listed] = [undefined, undefined];
  let running = page.query.job ?? '';

  // A listing reads each backup's summary from the object store, so it is repeated rarely.
  const refresh = page.poll(30_000, async (signal) => {
    ({ backups: state } = await getOverview(signal));
    listed = state && await getBackups(signal);
    draw();
  });
  const follow = page.poll(1000, async (signal) => {
    if (!running) return;
    const job = await getJob(running, signal);
    render(progress, jobNotice(job));
    if (job.running || job.id !== running) return;
    running = '';
    setQuery({ job: '' });
    refresh();
  });

  /** @type {(title: string, verb: string, text: string, request: Parameters<typeof startJob>[0]) => void} */
  const start = (title, verb, text, request) => confirmAction({
    title, verb, text, destroys: [], done: follow,
    async submit() {
      ({ id: running } = await startJob(request));
      setQuery({ job: running });
      return 'Started. It goes on if you leave this page.';
    },
  });
  const take = () => { start('Take a backup', 'Take', 'The brokers upload what the store does not have yet.', { kind: 'backup' }); };
  /** @param {Backup} backup */
  const verify = ({ id }) => { start(`Verify ${id}`, 'Verify', 'A broker reads all of the backup from the store.', { kind: 'verify', backup: id }); };

  function draw() {
    const all = listed;
    if (!state || !all) {
      render(body, card('', '', empty('backups', 'The brokers have no object store', ['Set ', mono('objectStores'), ' on all brokers.'])));
      return;
    }
    const newestFirst = [...all.backups ?? []].reverse();
    render(body, summary(state, all), card('In the store', button('Take a backup', take, { kind: 'small', icon: 'plus' }),
      newestFirst.length === 0 ? empty('backups', 'There is no backup yet') : paged(newestFirst, (rows) => backupTable(rows, all, verify))));
  }

  return [head, progress, body];
}
