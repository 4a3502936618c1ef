// Prints how long the list of many topics takes, and what open pages cost the broker. It reads /proc, so it needs Linux.
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { facts, launch, openTab, visit } from './support.js';

const topics = Number(facts.topics);
const rounds = 3;
const seconds = 30;

/** @type {Map<string, number[]>} */
const results = new Map();
const note = (/** @type {string} */ what, /** @type {number} */ value) => results.set(what, [...results.get(what) ?? [], value]);

/**
 * @param {string} heading
 * @param {number} digits
 */
function print(heading, digits) {
  console.log(`| ${heading} | median | all |\n|---|---|---|`);
  for (const [what, values] of results) {
    console.log(`| ${what} | ${values.toSorted((a, b) => a - b)[values.length >> 1]?.toFixed(digits)} | ${values.map((value) => value.toFixed(digits)).join(', ')} |`);
  }
  results.clear();
}

/** The broker's CPU time so far, in hundredths of a second. */
function cpuTicks() {
  const fields = readFileSync(`/proc/${facts.pid}/stat`, 'utf8').replace(/^.*\) /, '').split(' ');
  return Number(fields[11]) + Number(fields[12]);
}

const browser = await launch();

for (let round = 0; round < rounds; round++) {
  await wait(20_000); // the broker's snapshot of the topics runs out
  const { page, checkFaults } = await openTab(browser);
  /** @type {(what: string, action: () => Promise<unknown>, firstRow: string) => Promise<void>} */
  const time = async (what, action, firstRow) => {
    const began = performance.now();
    await action();
    await page.waitForFunction((text) => document.querySelector('tbody a')?.textContent === text, firstRow);
    note(what, performance.now() - began);
  };
  const last = `device-${String(topics - 2).padStart(5, '0')}`;
  await time('open the list, with nothing cached', () => page.goto(`${facts.url}#/topics`, { waitUntil: 'commit' }), 'device-00000');
  await time('the next page', () => page.getByLabel('Next page').dispatchEvent('click'), 'device-00050');
  await time('sort by rate', () => page.locator('th button', { hasText: /^In$/ }).dispatchEvent('click'), 'orders');
  await time('search', () => page.locator('input[type="search"]').fill(last), last);
  checkFaults();
  await page.context().close();
}
print(`milliseconds with ${topics} topics`, 0);

const { page, checkFaults } = await openTab(browser);
const pages = { 'none': undefined, 'overview': '', 'list of topics': 'topics', 'following the busy topic': 'topics/persistent/public/default/orders/messages?live=true' };
for (let round = 0; round < rounds; round++) {
  for (const [what, path] of Object.entries(pages)) {
    await (path === undefined ? page.goto('about:blank') : visit(page, path));
    const before = cpuTicks();
    await wait(seconds * 1000);
    note(what, (cpuTicks() - before) / seconds);
  }
}
checkFaults();
print('the broker, in % of a core, with this page open', 1);
await browser.close();
