import { after, afterEach, test } from 'node:test';
import { checkAccessible, checkFits, facts, launch, openTab, phone, rowsOf, see, submit, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
after(() => browser.close());
afterEach(() => checkFaults());

test('an open transaction is found and aborted', async () => {
  await visit(page, 'transactions');
  const row = rowsOf(page, 'Transactions').filter({ hasText: String(facts.transactionalId) });
  await see(row, 'ledger');
  await checkAccessible(page);
  await page.setViewportSize(phone.viewport);
  await checkFits(page);
  await row.getByRole('button').click();
  await see(page.getByRole('dialog'), 'its messages in 1 topic');
  await submit(page, 'Abort');
  await see(page, 'No transaction is open');
});
