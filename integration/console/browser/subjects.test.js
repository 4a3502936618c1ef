import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { checkAccessible, facts, launch, openTab, press, rest, rowsOf, see, seeCount, submit, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
after(() => browser.close());
afterEach(() => checkFaults());

const markup = String(facts.markup);
const withID = (/** @type {string} */ type) => JSON.stringify({ title: markup, type: 'object', properties: { id: { type } } });
const register = (/** @type {string} */ subject, /** @type {string} */ schema) =>
  rest('POST', `admin/geminga/v1/registry/subjects/${encodeURIComponent(subject)}/versions`, { schemaType: 'JSON', schema });

test('a topic shows its JSON Schema, and a version is checked, added and compared', async () => {
  await rest('PUT', 'admin/v2/persistent/public/default/orders');
  await register('orders-value', withID('integer'));
  await visit(page, 'topics/persistent/public/default/orders/schema');
  await see(page, '"integer"');
  await press(page, 'Add a version');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Definition').fill(withID('string'));
  await press(dialog, 'Check');
  await see(dialog, 'the level is BACKWARD');
  await dialog.getByLabel('Definition').fill(withID('number'));
  await press(dialog, 'Check');
  await see(dialog, 'The schema can be added.');
  await checkAccessible(page);
  await submit(page, 'Add');
  await press(page, 'Show changes');
  await see(page.locator('ins'), '"number"');
});

test('a saved version in UTF-16 becomes a subject in a context, with its reference', async () => {
  await register(`:.test:${markup}`, '{"type":"number"}');
  await visit(page, 'schemas/subjects');
  await press(page, 'Add a subject');
  const saved = { id: 7, version: 3, schemaType: 'JSON', schema: '{"$ref":"price.json"}', references: [{ name: 'price.json', subject: markup, version: 1 }] };
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Subject', { exact: true }).fill(':.test:shop/order');
  await dialog.getByLabel('Read a file').setInputFiles({ name: 'latest.json', mimeType: 'application/json', buffer: Buffer.from(`\ufeff${JSON.stringify(saved)}\r\n`, 'utf16le') });
  await page.waitForFunction(() => document.querySelector('textarea')?.value);
  await submit(page, 'Add');
  await rowsOf(page, 'References').getByRole('link').click();
  await see(page, '"number"');
  assert.equal(await page.locator('main h1').textContent(), `:.test:${markup}`);
  await visit(page, 'schemas/subjects');
  await seeCount(rowsOf(page, 'Subjects'), 3);
  await checkAccessible(page);
});
