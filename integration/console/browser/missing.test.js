import { after, test } from 'node:test';
import { launch, openTab, see, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
page.setDefaultTimeout(90_000);
after(() => browser.close());

test('a killed broker is missing until it is forgotten', async () => {
  await visit(page, '');
  await see(page, 'is missing');
  await see(page, 'Not healthy');
  await visit(page, 'brokers');
  await page.getByRole('button', { name: 'Forget' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Forget' }).click();
  await page.getByText('Missing', { exact: true }).waitFor({ state: 'detached' });
  await visit(page, '');
  await page.getByText('Healthy', { exact: true }).waitFor();
  checkFaults();
});
