import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

/** @import { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core' */

/** @type {{url: string} & Record<string, string>} What the Go test says about its brokers. */
export const facts = JSON.parse(process.env.CONSOLE_FACTS ?? 'null') ?? assert.fail('A Go test starts this script: run make browser.');

export const phone = { viewport: { width: 390, height: 844 } };

export function launch() {
  const candidates = (process.env.PATH ?? '').split(delimiter).flatMap((dir) => ['chromium', 'chromium-browser', 'google-chrome'].map((name) => join(dir, name)));
  const executablePath = process.env.CHROMIUM ?? candidates.find(existsSync) ?? assert.fail('Chromium is not on the PATH. Install it, or set CHROMIUM.');
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'] });
}

/**
 * Opens the console in a new tab. faults collects what must never happen: errors in the browser's console, which
 * include violations of the security policy and refused requests, dialogs of scripts, redirects, and requests to other origins.
 * @param {Browser} browser
 * @param {BrowserContextOptions} [options]
 */
export async function openTab(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale: 'en-US', timezoneId: 'Europe/Lisbon', reducedMotion: 'reduce', ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  /** @type {string[]} */
  const faults = [];
  page.on('console', (message) => message.type() === 'error' && faults.push(`${message.text()} ${message.location().url}`));
  page.on('pageerror', (error) => faults.push(String(error.stack)));
  page.on('dialog', (dialog) => faults.push(`a dialog: ${dialog.message()}`) && dialog.dismiss());
  page.on('request', (request) => (request.redirectedFrom() || !request.url().startsWith(facts.url)) && faults.push(`a request to ${request.url()}`));
  return {
    page,
    /** @param {RegExp} [expected] faults that the test has caused on purpose */
    checkFaults(expected) {
      assert.deepEqual(faults.splice(0).filter((fault) => !expected?.test(fault)), []);
    },
  };
}

/**
 * Goes to a page of the console, and waits until it has replaced the last one and has loaded.
 * @param {Page} page
 * @param {string} path
 */
export async function visit(page, path) {
  const url = `${facts.url}#/${path}`;
  const [old] = await page.$$('main h1');
  await (page.url() === url ? page.reload() : page.goto(url));
  await old?.waitForElementState('hidden').catch(() => {}); // a reload has taken it away
  await page.locator('main h1').waitFor();
  await page.waitForFunction(() => !document.querySelector('.loading'));
}

/**
 * @param {Page | Locator} within
 * @param {string | RegExp} text
 */
export const see = (within, text) => within.getByText(text).filter({ visible: true }).first().waitFor();

/**
 * @param {Page | Locator} within
 * @param {string} name
 */
export const press = (within, name) => within.getByRole('button', { name, exact: true }).click();

/**
 * Chooses an action from a menu, and returns its dialog.
 * @param {Page} page
 * @param {string} subject
 * @param {string} action
 */
export async function act(page, subject, action) {
  await press(page, `Actions on ${subject}`);
  await page.getByRole('menuitem', { name: action }).click();
  return page.getByRole('dialog');
}

/**
 * Submits the open dialog, and waits until it has succeeded.
 * @param {Page} page
 * @param {string} verb
 */
export async function submit(page, verb) {
  await press(page.getByRole('dialog'), verb);
  await page.waitForFunction(() => !document.querySelector('dialog form[aria-busy="true"]'));
  assert.deepEqual(await page.locator('dialog [role="alert"] > *').allTextContents(), []);
}

/**
 * @param {Page} page
 * @param {string} table its label
 */
export const rowsOf = (page, table) => page.getByRole('table', { name: table, exact: true }).locator('> tbody > tr:not(.detail)');

/**
 * @param {Locator} locator
 * @param {number} n
 */
export async function seeCount(locator, n) {
  await locator.nth(n).waitFor({ state: 'detached' });
  if (n > 0) await locator.nth(n - 1).waitFor();
}

/**
 * Calls the broker directly.
 * @param {string} method
 * @param {string} path
 * @param {unknown} [body]
 */
export async function rest(method, path, body) {
  const headers = { 'Content-Type': 'application/json', ...(facts.admin && { Authorization: `Bearer ${facts.admin}` }) };
  const response = await fetch(facts.url + path, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
  return JSON.parse(text || 'null');
}

/**
 * Fails if the page breaks a rule of WCAG 2.1 AA that a program can check, such as labels and contrast.
 * @param {Page} page
 */
export async function checkAccessible(page) {
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source);
  const violations = await page.evaluate(async () => {
    const inPage = /** @type {{axe: typeof axe}} */ (/** @type {unknown} */ (window)).axe;
    const results = await inPage.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'], resultTypes: ['violations'], preload: false });
    return results.violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html.slice(0, 200)} ${nodes[0]?.failureSummary}`);
  });
  assert.deepEqual(violations, [], page.url());
}

/**
 * Fails if the page stays wider than the window. The layout may lag behind a change of the window's size.
 * @param {Page} page
 */
export async function checkFits(page) {
  await page.waitForFunction(() => document.documentElement.scrollWidth === innerWidth).catch(() => assert.fail(`${page.url()} is too wide`));
}
