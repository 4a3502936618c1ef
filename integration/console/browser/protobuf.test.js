import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { facts, launch, openTab, press, rowsOf, see, submit, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
const messages = rowsOf(page, 'Messages');
after(() => browser.close());
afterEach(() => checkFaults());

test('a client’s Protobuf message is shown with the names of its fields', async () => {
  await visit(page, 'topics/persistent/public/default/interfaces/messages');
  await messages.getByRole('button').click();
  await page.getByRole('link', { name: 'PROTOBUF_NATIVE, version 0' }).waitFor();
  const shown = JSON.parse(await page.locator('tr.detail pre').first().innerText());
  assert.deepEqual([shown.name, shown.methods[0].name, shown.syntax], [facts.name, 'Observe', 'SYNTAX_PROTO3']);
});

test('JSON is sent as Protobuf, unless it has a field that the schema lacks', async () => {
  await press(page, 'Send a message');
  const value = page.getByRole('textbox', { name: 'Value' });
  await value.fill('{"nmae": "Telescope"}');
  await press(page, 'Send');
  await see(page.getByRole('dialog').getByRole('alert'), 'nmae');
  checkFaults(/status of 400/);
  await value.fill('{"name": "Telescope", "methods": [{"name": "Point"}], "syntax": "SYNTAX_EDITIONS"}');
  await submit(page, 'Send');
  await see(messages, 'Telescope');
});
