import { session } from '../../api/session.js';
import { links } from '../../lib/links.js';
import { pageHead } from '../../ui/page.js';
import { notice, tabs } from '../../ui/parts.js';
import { missingPage } from '../missing.js';
import { aclsTab, checkTab } from './acls.js';
import { quotasTab } from './quotas.js';
import { usersTab } from './users.js';

const all = [
  { name: '', label: 'ACLs', build: aclsTab },
  { name: 'check', label: 'Check a role', build: checkTab },
  { name: 'users', label: 'Users', build: usersTab },
  { name: 'quotas', label: 'Quotas', build: quotasTab },
];

/** @param {import('../../ui/page.js').Page} page */
export function accessPage(page) {
  const tab = all.find(({ name }) => name === (page.parts[0] ?? ''));
  if (!tab) return missingPage(page);
  page.title = 'Access';
  return [
    pageHead({ title: page.title, about: 'ACLs and users apply to the clients of both protocols, beside the grants of namespaces and topics.' }),
    tabs('Access', all.map(({ name, label }) => ({ label, href: links.access(name), current: name === tab.name }))),
    !session.authorization && notice('warn', 'Authorization is off, so every client may do everything. ACLs are stored, and count once authorizationEnabled is set.'),
    tab.build(page),
  ];
}
