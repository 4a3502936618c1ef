// Pictures of every page in both themes and on a phone. Each page is also checked for accessibility, and that it fits.
import { checkAccessible, checkFits, facts, launch, openTab, phone, press, rowsOf, visit } from './support.js';

const shop = 'topics/persistent/acme/shop';
const looks = /** @type {const} */ ([
  ['light', 'light', { width: 1280, height: 860 }],
  ['dark', 'dark', { width: 1280, height: 860 }],
  ['phone', 'light', phone.viewport],
]);

const browser = await launch();
const { page, checkFaults } = await openTab(browser);

/** @type {[name: string, path: string, prepare?: () => Promise<unknown>][]} */
const views = [
  ['overview', '', () => page.waitForTimeout(62_000)], // the charts fill
  ['topics', 'topics'],
  ['messages', `${shop}/orders`, () => rowsOf(page, 'Messages').nth(1).click()],
  ['send', `${shop}/orders/producers`, () => press(page, 'Send a message')],
  ['subscriptions', `${shop}/payments/subscriptions?subscription=fraud-check`],
  ['reset', `${shop}/payments/subscriptions`, () => press(page, 'Actions on billing').then(() => page.keyboard.press('Enter'))],
  ['producers', `${shop}/orders/producers`],
  ['partitions', `${shop}/orders/partitions`],
  ['schema', `${shop}/orders/schema?changes=true`],
  ['policies', `${shop}/orders/policies`],
  ['all-subscriptions', 'subscriptions'],
  ['groups', 'groups'],
  ['group', 'group?id=analytics'],
  ['group-reset', 'group?id=audit', async () => {
    await press(page, 'Reset the offsets');
    await press(page, 'Preview');
    await rowsOf(page, 'Preview').waitFor();
  }],
  ['kafka', 'topics/persistent/public/default/clicks/kafka'],
  ['offset', 'topics/persistent/public/default/clicks/messages?from=offset:10'],
  ['members', 'topics/persistent/public/default/clicks/subscriptions?group=analytics'],
  ['replication', 'replication'],
  ['transactions', 'transactions'],
  ['schemas', 'schemas'],
  ['tenants', 'tenants'],
  ['namespace', 'namespaces/acme/shop'],
  ['permissions', 'namespaces/acme/shop/permissions'],
  ['brokers', 'brokers'],
  ['bookies', 'bookies'],
];

for (const [name, path, prepare] of views) {
  await page.setViewportSize(looks[0][2]);
  await visit(page, path);
  await prepare?.();
  await page.mouse.move(0, 0);
  for (const [look, colorScheme, viewport] of looks) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    await page.screenshot({ path: `${facts.directory}/${name}-${look}.png` });
    await checkFits(page);
    await checkAccessible(page);
  }
}
checkFaults();
await browser.close();
