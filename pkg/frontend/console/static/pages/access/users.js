import { deleteUser, getUsers, setPassword } from '../../api/access.js';
import { h } from '../../lib/dom.js';
import { confirmAction, formDialog } from '../../ui/dialog.js';
import { field, input } from '../../ui/form.js';
import { recordList } from './records.js';

/** @param {() => void} done */
function add(done) {
  formDialog({
    title: 'Set a password', verb: 'Set', done,
    fields: [
      field('User', input('name', { required: true }), 'This is also its role. A user that does not exist is created.'),
      field('Password', input('password', { type: 'password', autocomplete: 'new-password', required: true })),
    ],
    async submit(values) {
      await setPassword(values('name').trim(), values('password'));
      return 'The password is set.';
    },
  });
}

/** @type {(user: import('../../api/access.js').User, done: () => void) => void} */
const remove = ({ name }, done) => confirmAction({
  title: `Delete the user ${name}`, verb: 'Delete', destroys: ['its password'], done,
  text: 'The clients that log in with it are refused. Its ACLs, grants and quotas stay.',
  async submit() {
    await deleteUser(name);
    return 'Deleted.';
  },
});

/** @param {import('../../ui/page.js').Page} page */
export const usersTab = (page) => recordList(page, {
  label: 'Users', addLabel: 'Set a password', load: getUsers, describe: (user) => user.name, add, remove,
  columns: [
    { title: 'User', kind: 'main', cell: (user) => h('bdi', {}, user.name) },
    { title: 'Mechanisms', cell: (user) => user.mechanisms.join(', ') },
  ],
});
