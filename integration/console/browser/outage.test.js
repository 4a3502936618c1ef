import { after, test } from 'node:test';
import { launch, openTab, see, visit } from './support.js';

const browser = await launch();
const { page, checkFaults } = await openTab(browser);
page.setDefaultTimeout(90_000);
after(() => browser.close());

test('with the only bookie and the other broker killed, the console says what is wrong', async () => {
  await visit(page, '');
  await see(page, 'Not healthy');
  await see(page, 'Not ready');
  await visit(page, 'bookies');
  await see(page, 'No answer');
  checkFaults(/status of 50\d/);
});
