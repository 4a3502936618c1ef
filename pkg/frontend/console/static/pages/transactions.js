import { abortTransaction, getTransactions } from '../api/admin.js';
import { hasStatus } from '../api/http.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { count, duration, plural } from '../lib/format.js';
import { confirmAction } from '../ui/dialog.js';
import { pageHead } from '../ui/page.js';
import { button, card, empty, loading, mono, muted, notice, status, topicLink } from '../ui/parts.js';
import { table } from '../ui/table.js';
import { forbidden } from './missing.js';

/** @import { Transaction } from '../api/types.js' */

/** @type {Record<Transaction['status'], [string, import('../ui/parts.js').Tone]>} */
const states = { OPEN: ['Open', 'plain'], COMMITTING: ['Committing', 'good'], ABORTING: ['Aborting', 'warn'] };

const shownParticipants = 3;

/**
 * The Go client names its topics as the application does, which may be in short.
 * @param {string} name
 */
const topicOrText = (name) => (name.includes('://') ? topicLink(name) : h('bdi', {}, name));

/** @param {Transaction} t */
function holds(t) {
  const all = [
    ...Object.keys(t.producedPartitions).map((topic) => h('div', {}, topicOrText(topic))),
    ...Object.entries(t.ackedPartitions).flatMap(([topic, names]) => Object.keys(names).map((name) => h('div', {}, h('bdi', {}, name), ' of ', topicOrText(topic)))),
    ...(t.groups ?? []).map((group) => h('div', {}, 'the group ', h('bdi', {}, group))),
  ];
  if (all.length === 0) return muted('nothing yet');
  return [all.slice(0, shownParticipants), all.length > shownParticipants && muted(`and ${count(all.length - shownParticipants)} more`)];
}

/**
 * @param {Transaction} t
 * @param {() => void} done
 */
function abort(t, done) {
  const topics = Object.keys(t.producedPartitions).length;
  confirmAction({
    title: `Abort ${t.txnId}`, verb: 'Abort', done,
    destroys: [topics > 0 && `its messages in ${plural(topics, 'topic')}, also if a job has it in a checkpoint and would commit it later`],
    text: 'What it has acknowledged is delivered again, and its client can no longer commit it.',
    async submit() {
      await abortTransaction(t);
      return `Aborted ${t.txnId}.`;
    },
  });
}

/**
 * @param {Transaction[]} rows
 * @param {number} now
 * @param {() => void} refresh
 */
function transactionTable(rows, now, refresh) {
  return table({
    label: 'Transactions',
    rows,
    key: (t) => t.txnId,
    columns: [
      { title: 'Transaction', kind: 'main', cell: (t) => [mono(t.txnId), ' ', t.transactionalId && h('small', {}, h('bdi', {}, t.transactionalId))] },
      { title: 'State', kind: 'wide', cell: (t) => status(...states[t.status]) },
      { title: 'Holds', kind: 'main', cell: holds },
      { title: 'Role', kind: 'wide', cell: (t) => (t.owner ? h('bdi', {}, t.owner) : muted('–')) },
      { title: 'Age', kind: 'number', cell: (t) => duration(Math.max(0, now - t.openTimestamp) / 1000) },
      { title: 'Timeout', kind: 'number wide', cell: (t) => duration(t.timeoutAt / 1000) },
      { title: 'Actions', kind: 'tools', cell: (t) => t.status === 'OPEN' && button('Abort', () => { abort(t, refresh); }, { kind: 'small', 'aria-label': `Abort ${t.txnId}` }) },
    ],
  });
}

/** @param {import('../ui/page.js').Page} page */
export function transactionsPage(page) {
  page.title = 'Transactions';
  const head = pageHead({ title: page.title, about: 'Readers of a topic wait at the first message of its oldest open transaction.' });
  if (!session.superuser) return [head, forbidden('a superuser')];
  const body = h('div', { class: 'stack' }, loading());
  const refresh = page.poll(3000, async (signal) => {
    try {
      const { now, total, transactions } = await getTransactions(signal);
      render(body,
        total > transactions.length && notice('warn', `These are the oldest ${count(transactions.length)} of ${count(total)}.`),
        card('', '', total > 0 ? transactionTable(transactions, now, refresh) : empty('check', 'No transaction is open')));
    } catch (error) {
      if (!hasStatus(error, 503) || !String(error).includes('transactionCoordinatorEnabled')) throw error;
      render(body, card('', '', empty('transactions', 'Transactions are off', ['Set ', mono('transactionCoordinatorEnabled=true'), ' on all brokers.'])));
    }
  });
  return [head, body];
}
