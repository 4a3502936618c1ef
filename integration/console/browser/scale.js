// Prints how long the list of many topics takes, and what open pages cost the broker. It reads /proc, so it needs Linux.
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { facts, launch, openTab, visit } from './support.js';

const topics = Number(facts.topics);
const rounds = Number(facts.rounds);
const withCosts = facts.costs === 'true';

/** A table of figures, each of which is taken once in a round. */
class Results {
  /** @type {Map<string, number[]>} */
  #values = new Map();

  /**
   * @param {string} what
   * @param {number} value
   */
  note(what, value) {
    this.#values.set(what, [...this.#values.get(what) ?? [], value]);
  }

  /**
   * @param {string} heading
   * @param {number} digits
   */
  print(heading, digits) {
    console.log(`| ${heading} | median | all |\n|---|---|---|`);
    for (const [what, values] of this.#values) {
      console.log(`| ${what} | ${values.toSorted((a, b) => a - b)[values.length >> 1]?.toFixed(digits)} | ${values.map((value) => value.toFixed(digits)).join(', ')} |`);
    }
  }
}

/** The broker's CPU time so far, in hundredths of a second. */
function cpuTicks() {
  const fields = readFileSync(`/proc/${facts.pid}/stat`, 'utf8').replace(/^.*\) /, '').split(' ');
  return Number(fields[11]) + Number(fields[12]);
}

// A snapshot of 10,000 topics is kept for 30 seconds. So the overview's time has exactly one, and the last two pages, which need
// none, let it run out before the next round. The list of topics makes some of the overview's requests, and no others.
const pages = /** @type {const} */ ([
  ['overview', '', 32],
  ['none', undefined, 15],
  ['following the busy topic', 'topics/persistent/public/default/orders/messages?live=true', 15],
]);

const browser = await launch();
const times = new Results();
const costs = new Results();

for (let round = 0; round < rounds; round++) {
  const { page, checkFaults } = await openTab(browser);
  /** @type {(what: string, action: () => Promise<unknown>, firstRow: string) => Promise<void>} */
  const time = async (what, action, firstRow) => {
    const began = performance.now();
    await action();
    await page.waitForFunction((text) => document.querySelector('tbody a')?.textContent === text, firstRow);
    times.note(what, performance.now() - began);
  };
  const last = `device-${String(topics - 2).padStart(5, '0')}`;
  await time('open the list, with nothing cached', () => page.goto(`${facts.url}#/topics`, { waitUntil: 'commit' }), 'device-00000');
  await time('the next page', () => page.getByLabel('Next page').dispatchEvent('click'), 'device-00050');
  await time('sort by rate', () => page.locator('th button', { hasText: /^In$/ }).dispatchEvent('click'), 'orders');
  await time('search', () => page.locator('input[type="search"]').fill(last), last);
  for (const [what, path, seconds] of withCosts ? pages : []) {
    await (path === undefined ? page.goto('about:blank') : visit(page, path));
    const before = cpuTicks();
    await wait(seconds * 1000);
    costs.note(what, (cpuTicks() - before) / seconds);
  }
  checkFaults();
  await page.context().close();
  if (!withCosts && round < rounds - 1) await wait(32_000); // until the broker's snapshot has run out
}
times.print(`milliseconds with ${topics} topics`, 0);
if (withCosts) costs.print('the broker, in % of a core, with this page open', 1);
await browser.close();
