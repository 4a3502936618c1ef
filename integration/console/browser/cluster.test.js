import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { act, checkAccessible, checkFits, facts, launch, openTab, phone, press, rest, rowsOf, see, seeCount, submit, visit } from './support.js';

const markup = `<img src=x onerror=alert(1)>"'&amp; %41+#?<script>`;
const shop = 'topics/persistent/acme/shop';

const browser = await launch();
const { page, checkFaults } = await openTab(browser, { permissions: ['clipboard-read', 'clipboard-write'] });
const messages = rowsOf(page, 'Messages');
after(() => browser.close());
afterEach(() => checkFaults());

const backlogOfBilling = async () => (await rest('GET', 'admin/v2/persistent/acme/shop/payments/stats')).subscriptions.billing.msgBacklog;

test('a stuck subscription is found, with its reason, on another broker', async () => {
  await visit(page, '');
  const stuck = rowsOf(page, 'Backlogs that do not move').filter({ hasText: 'billing' });
  await see(stuck, 'No consumer is connected');
  await checkAccessible(page);
  await stuck.getByRole('link').click();
  await see(page, 'What to do.');
  await see(page.locator('.figures'), String(facts.owner));
  await press(page, 'Details of fraud-check');
  await see(rowsOf(page, 'Consumers').filter({ hasText: 'fraud-check-1' }), /^\s*120$/);
});

test('messages are browsed, filtered and linked, and nothing is acknowledged', async () => {
  await visit(page, `${shop}/payments`);
  await see(messages.first(), 'p-119');
  await press(page, 'Load more');
  await seeCount(messages, 100);
  await page.getByLabel('Where to begin').selectOption('Oldest first');
  await see(messages.first(), 'p-000');
  await page.getByLabel('Exact key').fill('card-3');
  await seeCount(messages, 12);
  await page.getByRole('searchbox').fill('P-05');
  await seeCount(messages, 1);
  await page.reload();
  await messages.filter({ hasText: 'p-053' }).getByRole('button').click();
  await press(page, 'Copy a link to this message');
  await see(page, 'Copied.');
  await visit(page, String((await page.evaluate(() => navigator.clipboard.readText())).split('#/')[1]));
  await see(page.getByRole('group', { name: 'Value' }), 'p-053');
  await page.getByLabel('Where to begin').selectOption('From a time');
  await see(messages.first(), 'p-000');
  await page.getByLabel('Time of the first message').fill('2100-01-01T00:00');
  await see(page, 'No messages from there on');
  assert.equal(await backlogOfBilling(), 120);
});

test('an action says what it destroys, and does only that', async () => {
  await visit(page, `${shop}/payments/subscriptions`);
  await see(await act(page, 'billing', 'Clear the backlog'), /backlog of 120 entries/);
  await press(page, 'Cancel');
  await (await act(page, 'billing', 'Skip entries')).getByRole('spinbutton').fill('20');
  await submit(page, 'Skip');
  assert.equal(await backlogOfBilling(), 100);
  await act(page, 'billing', 'Clear the backlog');
  await submit(page, 'Clear');
  assert.equal(await backlogOfBilling(), 0);
  await (await act(page, 'billing', 'Reset')).getByLabel('Go on at').selectOption('earliest');
  await submit(page, 'Reset');
  assert.equal(await backlogOfBilling(), 120);
  await press(page, 'Create a subscription');
  await page.getByLabel('Name', { exact: true }).fill('audit');
  await page.getByLabel('Begin at').selectOption('earliest');
  await submit(page, 'Create');
  await see(rowsOf(page, 'Subscriptions').filter({ hasText: 'audit' }), /^120$/);
  await act(page, 'audit', 'Delete');
  await submit(page, 'Delete');
  await seeCount(rowsOf(page, 'Subscriptions'), 2);
  await act(page, 'the topic', 'Compact');
  await submit(page, 'Compact');
  await act(page, 'the topic', 'Unload');
  await submit(page, 'Unload');
});

test('a message is sent and read by the topic’s schema', async () => {
  await visit(page, `${shop}/orders`);
  await see(messages, '9223372036854775807');
  await press(page, 'Send a message');
  const value = page.getByLabel('Value', { exact: true });
  assert.deepEqual(JSON.parse(await value.inputValue()), { id: 0, item: '', quantity: 0, price: 0, express: false });
  await value.fill('{"id": "seven"}');
  await press(page, 'Send');
  await see(page.getByRole('dialog').getByRole('alert'), /\bid\b/);
  checkFaults(/status of 400/);
  await value.fill('{"id": 9007199254740993, "item": "planisphere", "quantity": 2, "price": 9.5, "express": true}');
  await page.getByLabel('Key', { exact: true }).fill('customer-1');
  await submit(page, 'Send');
  await messages.filter({ hasText: /customer-1\{.*9007199254740993.*planisphere/ }).getByRole('button').click();
  await page.getByRole('link', { name: 'AVRO, version 1' }).click();
  await press(page, 'Show changes');
  await see(page.locator('ins'), '"express"');
  await visit(page, 'schemas');
  await see(rowsOf(page, 'Schemas').filter({ hasText: 'orders' }), 'AVRO');
});

test('replication names a cluster that cannot be used', async () => {
  await visit(page, 'replication');
  await see(page, 'No topic is replicated');
  await rest('PUT', 'admin/v2/clusters/west', {});
  await rest('PUT', 'admin/v2/tenants/far', { allowedClusters: ['standalone', 'west'] });
  await rest('PUT', 'admin/v2/namespaces/far/away', { replication_clusters: ['standalone', 'west'] });
  await rest('PUT', 'admin/v2/persistent/far/away/letters/subscription/s');
  await see(rowsOf(page, 'Replication').filter({ hasText: 'letters' }), 'it needs a brokerServiceUrl');
  await checkAccessible(page);
  await checkFits(page);
  for (const path of ['persistent/far/away/letters', 'namespaces/far/away', 'tenants/far']) await rest('DELETE', `admin/v2/${path}`);
});

test('policies show their level, and are set and inherited', async () => {
  await visit(page, `${shop}/orders/policies`);
  const policy = (/** @type {RegExp} */ text) => page.getByRole('row').filter({ hasText: text }).waitFor();
  await policy(/^Retention.*3 daysnamespace/);
  await policy(/^Message TTL.*After 24 htopic/);
  await policy(/^Deduplication .*Offbroker/);
  await press(page, 'Edit Backlog quota by age');
  await page.getByLabel('Seconds').fill('600');
  await submit(page, 'Set for the topic');
  await policy(/^Backlog quota by age.*10 min.*topic/);
  await press(page, 'Inherit Message TTL');
  await submit(page, 'Remove');
  await policy(/^Message TTL.*Neverbroker/);
});

test('markup stays text in names, keys and payloads', async () => {
  await visit(page, `topics?search=${encodeURIComponent('<img')}`);
  await page.getByRole('link', { name: markup, exact: true }).click();
  await page.getByRole('heading', { name: markup, exact: true }).waitFor();
  await see(messages, 'ff fe 00 41');
  await messages.first().getByRole('button').click();
  assert.equal(await page.getByRole('group', { name: 'Value', exact: true }).textContent(), markup);
  assert.equal(await page.locator('.detail').getByText(markup, { exact: true }).count(), 5, 'the value, the key, the producer, and a property’s name and value');
  assert.equal(await page.locator('body script, main img').count(), 0);
  await page.getByRole('link', { name: /^Producers/ }).click();
  await see(rowsOf(page, 'Producers'), markup);
  await page.getByRole('link', { name: /^Subscriptions \d/ }).click();
  await act(page, `${markup}/b`, 'Clear the backlog');
  await submit(page, 'Clear');
  await see(rowsOf(page, 'Subscriptions'), 'Caught up');

  const dialog = await act(page, 'the topic', 'Delete the topic');
  await dialog.getByRole('textbox').fill('another');
  await press(dialog, 'Delete');
  await see(dialog, 'The name that you typed is a different one.');
  await dialog.getByRole('textbox').fill(markup);
  await dialog.getByRole('checkbox').check();
  await submit(page, 'Delete');
  await page.getByRole('heading', { name: 'Topics' }).waitFor();
  checkFaults(/status of 404/); // the page of the topic may have asked once more
});

test('Kafka groups, brokers and bookies are listed, also on a phone in the dark', async () => {
  await page.setViewportSize(phone.viewport);
  await page.emulateMedia({ colorScheme: 'dark' });
  await press(page, 'Menu');
  await page.getByRole('link', { name: 'Kafka groups' }).click();
  await see(rowsOf(page, 'Kafka groups').filter({ hasText: 'analytics' }), /^30$/);
  assert.equal(await rowsOf(page, 'Kafka groups').count(), 1);
  await page.getByRole('link', { name: 'analytics' }).click();
  await see(rowsOf(page, 'Members'), 'analytics-1');
  await checkFits(page);
  for (const [path, text] of Object.entries({ brokers: String(facts.owner), bookies: 'Metadata', [`${shop}/orders/partitions`]: 'Partition 3', [`${shop}/orders`]: 'customer' })) {
    await visit(page, path);
    await see(page, text);
    await checkFits(page);
  }
  await visit(page, `${shop}/payments/subscriptions`);
  await checkAccessible(page);
});
