import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, openTab, press, rest, submit, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
after(() => browser.close());

await rest('PUT', 'admin/v2/namespaces/acme/forms');
await rest('PUT', 'admin/v2/persistent/acme/forms/t/subscription/s');

for (const [level, path] of Object.entries({ topic: 'topics/persistent/acme/forms/t', namespace: 'namespaces/acme/forms' })) {
  test(`every policy of a ${level} is set by its form, and inherited again`, async () => {
    await visit(page, `${path}/policies`);
    const labels = await page.getByRole('button', { name: /^Edit/ }).evaluateAll((buttons) => buttons.map((button) => String(button.ariaLabel)));
    assert.ok(labels.length > 20);
    for (const label of labels) {
      const row = page.locator('tr', { has: page.getByLabel(label, { exact: true }) });
      const before = await row.textContent();
      await press(page, label);
      const dialog = page.getByRole('dialog');
      for (const number of await dialog.getByRole('spinbutton').all()) await number.fill('77');
      for (const box of await dialog.getByRole('checkbox').all()) await box.check();
      for (const select of await dialog.getByRole('combobox').all()) await select.selectOption({ index: 1 });
      await submit(page, `Set for the ${level}`);
      await press(page, label.replace('Edit', 'Inherit'));
      await submit(page, 'Remove');
      await row.getByText('broker', { exact: true }).waitFor();
      assert.equal(await row.textContent(), before);
    }
    checkFaults();
  });
}

test('an edit of offloading keeps the store', async () => {
  await rest('POST', 'admin/v2/namespaces/acme/forms/offloadPolicies', { managedLedgerOffloadBucket: 'archive' });
  await visit(page, 'topics/persistent/acme/forms/t/policies');
  await press(page, 'Edit Offloading');
  await page.getByRole('dialog').getByLabel('Beyond bytes').fill('1024');
  await submit(page, 'Set for the topic');
  await page.getByRole('row').filter({ hasText: /By size: after 1.*By age: never.*Store: archivetopic/ }).waitFor();
  await rest('DELETE', 'admin/v2/namespaces/acme/forms/offloadPolicies');
  await page.reload();
  await page.getByRole('row').filter({ hasText: /Store: archivetopic/ }).waitFor();
  checkFaults();
});
