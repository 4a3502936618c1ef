import { change } from '../api/admin.js';
import { request } from '../api/http.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { confirmAction, formDialog } from '../ui/dialog.js';
import { checkbox, field, input } from '../ui/form.js';
import { badge, button, card, empty, loading, notice, row } from '../ui/parts.js';
import { table } from '../ui/table.js';

/**
 * The roles that may produce or consume.
 * @param {import('../ui/page.js').Page} page
 * @param {string} path of a namespace or topic in the admin REST
 * @param {string} scope what a grant covers, in words
 */
export function permissions(page, path, scope) {
  const body = h('div', {}, loading());
  const pathOf = (/** @type {string} */ role) => `${path}/permissions/${encodeURIComponent(role)}`;

  const done = page.poll(15_000, async (signal) => {
    /** @type {Record<string, string[]> | null} */
    const roles = await request('GET', `${path}/permissions`, { signal });
    const rows = Object.entries(roles ?? {});
    render(body, rows.length === 0 ? empty('lock', 'No role has a grant', 'Superusers and the tenant’s admins need none.') : table({
      label: 'Permissions',
      rows,
      key: ([role]) => role,
      columns: [
        { title: 'Role', kind: 'main', cell: ([role]) => h('bdi', {}, role) },
        { title: 'May', cell: ([, actions]) => row(actions.map((action) => badge(action, 'accent'))) },
        { title: 'Actions', kind: 'tools', cell: ([role]) => button('Revoke', () => revoke(role), { kind: 'small', 'aria-label': `Revoke ${role}` }) },
      ],
    }));
  });

  function grant() {
    formDialog({
      title: 'Grant a permission', verb: 'Grant', done,
      fields: [
        field('Role', input('role', { required: true }), `The grant covers ${scope}, and replaces the one that the role has there.`),
        checkbox('produce', 'produce'), checkbox('consume', 'consume', true),
      ],
      async submit(values) {
        const actions = ['produce', 'consume'].filter(values);
        if (actions.length === 0) throw new Error('Choose produce, consume or both.');
        await change('POST', pathOf(values('role').trim()), actions);
        return 'Granted.';
      },
    });
  }

  /** @param {string} role */
  function revoke(role) {
    confirmAction({
      title: `Revoke the grant of ${role}`, verb: 'Revoke', destroys: [], done,
      text: 'Its producers and consumers are closed, unless the role has another grant that covers them.',
      async submit() {
        await change('DELETE', pathOf(role));
        return 'Revoked.';
      },
    });
  }

  return [
    !session.authorization && notice('warn', 'Authorization is off, so every client may do everything. Grants are stored, and count once authorizationEnabled is set.'),
    card('Permissions', button('Grant', grant, { kind: 'small', icon: 'plus' }), body),
  ];
}
