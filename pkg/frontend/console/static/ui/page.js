import { explain, hasStatus } from '../api/http.js';
import { h, render } from '../lib/dom.js';
import { clock, sentence } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { notice, row } from './parts.js';

/** @import { Child } from '../lib/dom.js' */

/** What a page has for as long as it is shown: its address, and the means to keep itself up to date. */
export class Page {
  #closed = new AbortController();
  /** @type {Map<unknown, unknown>} the last error of each poll */
  #errors = new Map();
  /** @type {Promise<void>[]} */
  #firstRuns = [];
  #lastSuccess = 0;

  signal = this.#closed.signal;
  title = '';
  markShown = () => {};
  /** @type {Promise<void>} */
  shown = new Promise((resolve) => (this.markShown = resolve));
  /** Says in words why the page is not up to date. */
  problem = h('div', { class: 'problem', role: 'alert' });

  /**
   * @param {string[]} parts of the address, after the page's name
   * @param {Record<string, string>} query
   */
  constructor(parts, query) {
    this.parts = parts;
    this.query = query;
  }

  /**
   * Runs work now and then, and returns a function that runs it at once.
   * @param {number | (() => number)} pause
   * @param {(signal: AbortSignal) => Promise<void>} work
   */
  poll(pause, work) {
    let ran = () => {};
    this.#firstRuns.push(new Promise((resolve) => (ran = resolve)));
    return poll(this.signal, pause, work, (error) => {
      ran();
      this.#report(work, error);
    });
  }

  /** Waits until every poll has run once, also those that begin meanwhile. */
  async loaded() {
    for (const run of this.#firstRuns) await run;
  }

  close() {
    this.#closed.abort();
  }

  /**
   * @param {unknown} source
   * @param {unknown} error
   */
  #report(source, error) {
    if (error) this.#errors.set(source, error);
    else this.#errors.delete(source);
    if (this.#errors.size === 0) this.#lastSuccess = Date.now();
    const [first] = this.#errors.values();
    const lost = hasStatus(first, 0);
    render(this.problem, first !== undefined && notice('bad',
      lost && h('strong', {}, 'No connection. '), explain(first),
      lost && ' The console keeps trying.', lost && this.#lastSuccess > 0 && ` What you see is from ${clock(this.#lastSuccess)}.`));
  }
}

/**
 * @param {object} o
 * @param {Child} o.title
 * @param {Child} [o.about]
 * @param {[label: string, href: string][]} [o.crumbs]
 * @param {Child} [o.tools]
 */
export function pageHead({ title, about, crumbs, tools }) {
  return h('header', { class: 'page-head' },
    h('div', {},
      crumbs && h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumbs' }, crumbs.map(([label, href]) => h('a', { href }, label))),
      h('h1', { tabindex: -1 }, title),
      about && h('p', {}, about)),
    tools && row(tools));
}

/** @param {string[]} texts what a broker says is missing from its answer */
export const warnings = (texts) => texts.map((text) => notice('warn', sentence(text)));
