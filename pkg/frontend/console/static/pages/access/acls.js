import { checkAccess, createACL, deleteACL, getACLs } from '../../api/access.js';
import { h, render } from '../../lib/dom.js';
import { sentence } from '../../lib/format.js';
import { confirmAction, formDialog } from '../../ui/dialog.js';
import { checkbox, field, form, input, select } from '../../ui/form.js';
import { badge, card, muted, notice } from '../../ui/parts.js';
import { recordList } from './records.js';

/** @import { ACL } from '../../api/access.js' */

const operations = ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'];

/** @param {string} principal */
const roleOf = (principal) => principal.trim().replace(/^User:/, '');

/** @param {ACL} acl */
const describe = (acl) => `${acl.permission} ${acl.operation} on the ${acl.patternType} ${acl.resourceType} ${acl.name} for ${acl.principal} from ${acl.host}`;

const resourceFields = () => [
  field('Resource', select('resourceType', ['topic', 'group', 'transactional-id', 'subject', 'cluster'], 'topic')),
  field('Name', input('name'), 'A topic is named as Kafka’s clients do, or as tenant/namespace/topic. The cluster needs no name.'),
];

/** @param {() => void} done */
function add(done) {
  formDialog({
    title: 'Add an ACL', verb: 'Add', done,
    fields: [
      field('Role', input('role', { required: true }), 'As a role or a name, * stands for all.'),
      field('Permission', select('permission', ['allow', 'deny'], 'allow'), 'Once an ACL allows a group or a transactional id by name or prefix, each role needs an ACL to use it.'),
      field('Operation', select('operation', [...operations, 'all'], 'read')),
      resourceFields(),
      checkbox('prefixed', 'It is a prefix'),
      field('Host', input('host', { value: '*' }), 'An IP address, a range of them, or * for all.'),
    ],
    async submit(values) {
      await createACL({
        principal: `User:${roleOf(values('role'))}`, permission: values('permission'), operation: values('operation'), host: values('host').trim(),
        resourceType: values('resourceType'), name: values('name').trim(), patternType: values('prefixed') ? 'prefixed' : 'literal',
      });
      return 'Added.';
    },
  });
}

/** @type {(acl: ACL, done: () => void) => void} */
const remove = (acl, done) => confirmAction({
  title: 'Delete an ACL', verb: 'Delete', destroys: [`the ACL to ${describe(acl)}`], done,
  text: acl.permission === 'deny' ? 'The role may then do this, if anything allows it.' : 'Clients that depend on it are stopped.',
  async submit() {
    await deleteACL(acl);
    return 'Deleted.';
  },
});

/** @param {import('../../ui/page.js').Page} page */
export const aclsTab = (page) => recordList(page, {
  label: 'ACLs', addLabel: 'Add an ACL', describe, add, remove,
  load: async (signal) => (await getACLs(signal)).acls,
  columns: [
    { title: 'Role', kind: 'main', cell: (acl) => h('bdi', {}, roleOf(acl.principal)) },
    { title: 'Rule', cell: (acl) => badge(`${acl.permission} ${acl.operation}`, acl.permission === 'deny' ? 'bad' : 'good') },
    { title: 'Resource', kind: 'main', cell: (acl) => [muted(acl.resourceType, acl.patternType === 'prefixed' ? ' prefix ' : ' '), h('bdi', {}, acl.name)] },
    { title: 'Host', cell: (acl) => acl.host },
  ],
});

export function checkTab() {
  const answer = h('div', { role: 'status' });
  const fields = [
    field('Role', input('role', { required: true })),
    field('Operation', select('operation', operations, 'read')),
    resourceFields(),
    field('Host', input('host'), 'The client’s IP address. Without it, each ACL that denies some host applies.'),
    answer,
  ];
  return card('May this role do that?', '', h('div', { class: 'card-body' }, form(fields, h('button', { class: 'button primary' }, 'Check'), async (values) => {
    render(answer);
    const { allowed, reason } = await checkAccess({
      role: roleOf(values('role')), operation: values('operation'), resourceType: values('resourceType'), name: values('name').trim(), host: values('host').trim(),
    });
    render(answer, notice(allowed ? 'good' : 'bad', h('strong', {}, allowed ? 'Yes. ' : 'No. '), sentence(reason)));
  })));
}
