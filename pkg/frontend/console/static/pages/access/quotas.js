import { changeQuota, getQuotas } from '../../api/access.js';
import { h } from '../../lib/dom.js';
import { byteRate } from '../../lib/format.js';
import { confirmAction, formDialog } from '../../ui/dialog.js';
import { field, input } from '../../ui/form.js';
import { muted } from '../../ui/parts.js';
import { recordList } from './records.js';

/** @import { Quota } from '../../api/access.js' */

const produce = 'producer_byte_rate';
const consume = 'consumer_byte_rate';

/** @param {Quota} quota */
const describe = ({ user, clientId }) => [user && `the role ${user}`, clientId && `the client id ${clientId}`].filter(Boolean).join(' with ');

/** @param {string | undefined} name */
const nameCell = (name) => (name ? h('bdi', {}, name) : muted('any'));

/** @param {number | null | undefined} rate */
const rateCell = (rate) => (rate ? byteRate(rate) : muted('–'));

/** @param {() => void} done */
function add(done) {
  formDialog({
    title: 'Set a quota', verb: 'Set', done,
    fields: [
      field('Role', input('user'), 'Give a role, a client id or both. <default> stands for each that has no quota of its own.'),
      field('Client id', input('clientId')),
      field('Produce', input(produce, { type: 'number', min: 1 }), 'Bytes a second, for Kafka’s clients on each broker. An empty rate stays as it is.'),
      field('Consume', input(consume, { type: 'number', min: 1 })),
    ],
    async submit(values) {
      const keys = [produce, consume].filter(values);
      if (keys.length === 0) throw new Error('Give at least one rate.');
      const rates = Object.fromEntries(keys.map((key) => [key, Number(values(key))]));
      await changeQuota({ user: values('user').trim(), clientId: values('clientId').trim(), rates });
      return 'The quota is set.';
    },
  });
}

/** @type {(quota: Quota, done: () => void) => void} */
const remove = (quota, done) => confirmAction({
  title: `Delete the quota of ${describe(quota)}`, verb: 'Delete', destroys: [], done,
  async submit() {
    await changeQuota({ ...quota, rates: { [produce]: null, [consume]: null } });
    return 'Deleted.';
  },
});

/** @param {import('../../ui/page.js').Page} page */
export const quotasTab = (page) => recordList(page, {
  label: 'Quotas', addLabel: 'Set a quota', load: getQuotas, describe, add, remove,
  columns: [
    { title: 'Role', kind: 'main', cell: (quota) => nameCell(quota.user) },
    { title: 'Client id', kind: 'main', cell: (quota) => nameCell(quota.clientId) },
    { title: 'Produce', kind: 'number', cell: (quota) => rateCell(quota.rates[produce]) },
    { title: 'Consume', kind: 'number', cell: (quota) => rateCell(quota.rates[consume]) },
  ],
});
