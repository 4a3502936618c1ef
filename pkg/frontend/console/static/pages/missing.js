import { h } from '../lib/dom.js';
import { links } from '../lib/links.js';
import { pageHead } from '../ui/page.js';
import { card, empty } from '../ui/parts.js';

/** @param {import('../ui/page.js').Page} page */
export function missingPage(page) {
  page.title = 'No such page';
  return [
    pageHead({ title: page.title }),
    card('', '', empty('search', 'This address leads nowhere', 'Perhaps only a part of the link was copied.', h('a', { class: 'button', href: links.overview }, 'Go to the overview'))),
  ];
}

/** @param {string} need what the role lacks, as in "a superuser" */
export const forbidden = (need) => card('', '', empty('lock', 'Your role may not see this', `It needs ${need}.`));
