import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { act, checkAccessible, checkFits, facts, launch, openTab, phone, press, rowsOf, see, seeCount, submit, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
after(() => browser.close());
afterEach(() => checkFaults());

const dialog = page.getByRole('dialog');

/**
 * Waits for a row whose cells, one after the other, read as the pattern does.
 * @param {string} table
 * @param {RegExp} pattern
 */
const seeRow = (table, pattern) => rowsOf(page, table).filter({ hasText: pattern }).first().waitFor();

test('three groups on two topics count as three', async () => {
  await visit(page, 'groups');
  await seeRow('Kafka groups', /^busy clicks, viewsStable124/);
  await seeCount(rowsOf(page, 'Kafka groups'), 3);
  await see(page, '3 groups');
  await checkAccessible(page);
  await visit(page, '');
  await see(page.locator('.figures'), '3 Kafka groups');
});

test('a group with members shows their partitions, and can be neither reset nor deleted', async () => {
  await visit(page, 'group?id=busy');
  await seeRow('Members', /^worker-1.*127\.0\.0\.10, 1 of clicks public\/default$/);
  await seeRow('Offsets', /^clicks public\/default104106worker-1$/);
  await checkAccessible(page);
  for (const open of [() => press(page, 'Reset the offsets'), () => act(page, 'the group', 'Delete the group')]) {
    await open();
    await see(dialog, 'The group has 1 member. Stop its consumers first.');
    await press(dialog, 'Cancel');
  }
  await rowsOf(page, 'Offsets').nth(1).getByRole('link', { name: '4' }).click();
  await see(rowsOf(page, 'Messages').first(), 'record 14');
});

test('a reset is previewed, and a change of the form discards the preview', async () => {
  await visit(page, 'groups');
  await page.getByRole('link', { name: String(facts.odd), exact: true }).click();
  await page.getByRole('heading', { name: String(facts.odd), exact: true }).waitFor();
  await press(page, 'Reset the offsets');
  const target = dialog.getByLabel('Go on at');
  for (const [choice, outcome] of Object.entries({ earliest: 'gets 16 messages again.', latest: 'never gets 24.', time: 'gets 16 messages again.' })) {
    await target.selectOption(choice);
    await press(dialog, 'Preview');
    await see(dialog, outcome);
  }
  await target.selectOption('offset');
  await dialog.getByLabel('Offset', { exact: true }).fill('11');
  await press(dialog, 'Preview');
  await see(dialog.getByRole('alert'), 'no partition has reached the offset 11');
  checkFaults(/status of 400/);

  await target.selectOption('shift');
  await dialog.getByLabel('Shift by').fill('-3');
  await dialog.getByLabel('Topic', { exact: true }).selectOption('public/default/clicks');
  await dialog.getByLabel('Partitions').fill('1');
  await press(dialog, 'Preview');
  await seeRow('Preview', /^clicks14 19$/);
  await checkAccessible(page);
  await submit(page, 'Reset');
  await seeRow('Offsets', /^clicks public\/default101109/);

  await (await act(page, 'the group', 'Delete the offsets in a topic')).getByLabel('Topic').selectOption('public/default/views');
  await submit(page, 'Delete');
  await seeCount(rowsOf(page, 'Offsets'), 2);
});

test('a group is deleted', async () => {
  await visit(page, 'group?id=idle');
  await see(await act(page, 'the group', 'Delete the group'), 'its offsets in 2 topics, with a lag of 24');
  await submit(page, 'Delete');
  await seeCount(rowsOf(page, 'Kafka groups'), 2);
  await visit(page, 'group?id=idle');
  await see(page, 'No such group');
  checkFaults(/status of 404/);
});

test('messages are browsed from an offset, with all their headers', async () => {
  await visit(page, 'topics/persistent/public/default/clicks/kafka');
  await seeRow('Offsets', /^10910$/);
  await rowsOf(page, 'Offsets').first().getByRole('link', { name: '9' }).click();
  await see(rowsOf(page, 'Messages').first(), 'record 9');
  await page.getByLabel('Offset of the first message').fill('7');
  await page.keyboard.press('Enter');
  await seeCount(rowsOf(page, 'Messages'), 3);
  await rowsOf(page, 'Messages').first().getByRole('button').click();
  await see(page.locator('.detail'), 'hop = first');
  await see(page.locator('.detail'), 'hop = hex ff 01');
});

test('a topic without offsets says when it gets them', async () => {
  await page.route('**/kafka/offsets/**', (route) => route.fulfill({ status: 409, json: { reason: 'no offsets' } }));
  await visit(page, 'topics/persistent/public/default/views/kafka');
  await see(page.locator('main'), 'No offsets yet');
  await seeRow('Configs', /^cleanup\.policy/);
  await page.unroute('**/kafka/offsets/**');
  checkFaults(/status of 409/);
});

test('a topic is made with configs, and gets a key and a tombstone', async () => {
  await visit(page, 'topics');
  await press(page, 'Create a topic');
  await dialog.getByLabel('Name', { exact: true }).fill('prices');
  await dialog.getByLabel('Partitions').fill('6');
  await dialog.getByLabel('Retention').selectOption('1 day');
  await dialog.getByLabel('Make it as a Kafka client does').check();
  await dialog.getByLabel('Kafka’s configs').fill('cleanup.policy = compact,delete');
  await submit(page, 'Create');
  await page.getByRole('heading', { name: 'prices' }).waitFor();

  await press(page, 'Send a message');
  await dialog.getByLabel('Value', { exact: true }).fill('3');
  await dialog.getByLabel('Key', { exact: true }).fill('ann');
  await submit(page, 'Send');
  await press(page, 'Send a message');
  await dialog.getByLabel('Send a tombstone').check();
  await dialog.getByLabel('Key', { exact: true }).fill('bob');
  await dialog.getByLabel('Partition', { exact: true }).selectOption('4');
  await submit(page, 'Send');
  await seeRow('Messages', /bobno value/);

  await page.getByRole('link', { name: 'Kafka', exact: true }).click();
  await seeRow('Configs', /^retention\.ms86400000topic/);
  await press(page, 'Edit max.message.bytes');
  await dialog.getByLabel('Value').fill('big');
  await press(dialog, 'Set');
  await see(dialog.getByRole('alert'), 'must be a whole number');
  checkFaults(/status of 400/);
  await dialog.getByLabel('Value').fill('1000');
  await submit(page, 'Set');
  await seeRow('Configs', /^max\.message\.bytes1000topic/);
  await press(page, 'Remove cleanup.policy');
  await submit(page, 'Remove');
  await seeRow('Configs', /^cleanup\.policydeletedefault/);
  await checkAccessible(page);
  await page.setViewportSize(phone.viewport);
  await checkFits(page);
  assert.equal(await page.locator('body script, main img').count(), 0);
});
