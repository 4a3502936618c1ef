import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { facts, launch, openTab, press, rest, rowsOf, see, seeCount, submit, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
after(() => browser.close());
afterEach(() => checkFaults());

for (const topic of ['open', 'secret']) {
  await rest('PUT', `admin/v2/persistent/public/default/${topic}`);
  await rest('POST', `topics/persistent/public/default/${topic}`, { payloadFormat: 'text', messages: [{ payload: `${topic} news` }] });
}

test('an administrator signs in by password, and grants a permission', async () => {
  await page.goto(`${facts.url}#/topics/persistent/public/default/open/permissions`);
  await press(page, 'Use a password');
  await page.getByLabel('User').fill('admin');
  await page.getByLabel('Password').fill('wrong');
  await press(page, 'Sign in');
  await see(page.getByRole('alert'), 'refuses these credentials');
  await page.getByLabel('Password').fill(String(facts.password));
  await press(page, 'Sign in');
  await press(page, 'Grant');
  await page.getByLabel('Role', { exact: true }).fill('reader');
  await submit(page, 'Grant');
  await see(rowsOf(page, 'Permissions'), 'consume');
});

test('it keeps ACLs, users and quotas, and asks what a role may do', async () => {
  const role = '<b>app</b>';
  await visit(page, 'access');
  await press(page, 'Add an ACL');
  await page.getByLabel('Role', { exact: true }).fill(role);
  await page.getByLabel('Name').fill('app-');
  await page.getByLabel('It is a prefix').check();
  await submit(page, 'Add');
  await see(rowsOf(page, 'ACLs'), role);

  await visit(page, 'access/check');
  for (const [who = '', topic = '', answer = ''] of [[role, 'app-1', 'An ACL says'], [role, 'open', 'has no ACL'], ['reader', 'open', 'a grant on the topic']]) {
    await page.getByLabel('Role', { exact: true }).fill(who);
    await page.getByLabel('Name').fill(topic);
    await press(page, 'Check');
    await see(page, answer);
  }

  await visit(page, 'access/users');
  await press(page, 'Set a password');
  await page.getByLabel('User', { exact: true }).fill(role);
  await page.getByLabel('Password', { exact: true }).fill('secret');
  await submit(page, 'Set');
  await see(rowsOf(page, 'Users'), 'SCRAM-SHA-512');

  await visit(page, 'access/quotas');
  await press(page, 'Set a quota');
  await page.getByLabel('Role', { exact: true }).fill(role);
  await page.getByLabel('Produce').fill('2048');
  await submit(page, 'Set');
  await see(rowsOf(page, 'Quotas'), '2 KiB/s');

  for (const [path = '', label = ''] of [['access', 'ACLs'], ['access/users', 'Users'], ['access/quotas', 'Quotas']]) {
    await visit(page, path);
    await rowsOf(page, label).getByRole('button').click();
    await submit(page, 'Delete');
    await see(page, 'There are none');
  }
});

test('signing out leaves nothing in the browser', async () => {
  await visit(page, 'topics/persistent/public/default/open/permissions');
  await press(page, 'Sign out');
  await page.getByLabel('Token').waitFor();
  assert.equal(await page.evaluate(() => sessionStorage.length + localStorage.length), 0);
});

test('a role that may only consume is offered only that', async () => {
  await page.getByLabel('Token').fill(`token:${facts.reader} `);
  await press(page, 'Sign in');
  await see(page, 'Your role may not see this');
  await visit(page, '');
  await seeCount(rowsOf(page, 'Busiest topics'), 1);
  assert.equal(await page.getByRole('link', { name: /Brokers|Bookies/ }).count(), 0);

  for (const path of ['tenants', 'subscriptions', 'schemas', 'topics']) {
    await visit(page, path);
    assert.doesNotMatch(await page.locator('main').innerText(), /secret|Create a|Actions/);
  }
  await page.getByRole('link', { name: 'open', exact: true }).click();
  await see(rowsOf(page, 'Messages'), 'open news');
  assert.doesNotMatch(await page.locator('main').innerText(), /Send|Actions|Policies|Permissions/);
  checkFaults();

  await visit(page, 'topics/persistent/public/default/secret');
  await see(page, 'It needs the permission to produce or consume.');
  checkFaults(/status of 403/);
});

test('credentials that stop being good lead back to the login', async () => {
  await page.route('**/admin/**', (route) => route.continue({ headers: { ...route.request().headers(), authorization: 'Bearer outdated' } }));
  await page.getByRole('link', { name: 'Overview' }).click();
  await see(page.getByRole('alert'), 'You were signed out');
  checkFaults(/status of 40[13]/);
});
