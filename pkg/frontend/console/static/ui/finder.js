import { getTopics } from '../api/admin.js';
import { explain } from '../api/http.js';
import { h, render } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { go, links } from '../lib/links.js';
import { topicName } from '../lib/names.js';
import { dialog } from './dialog.js';
import { input } from './form.js';
import { icon } from './icons.js';
import { destinations } from './sections.js';

/** @typedef {{label: string, href: string, icon: import('./icons.js').IconName, note?: string}} Match */

const most = 8;

/** Opens a search over the pages and all topics. */
export function openFinder() {
  /** @type {Match[]} */
  let matches = [];
  let chosen = 0;
  let asking = new AbortController();
  let answered = Promise.resolve();
  const list = h('ul', { id: 'matches', role: 'listbox', 'aria-label': 'Matches' });
  const note = h('small', { role: 'status' });
  const box = input('name', {
    role: 'combobox', 'aria-label': 'Name of a topic or page', placeholder: 'Name of a topic or page',
    'aria-controls': list.id, 'aria-expanded': true, oninput: () => (answered = search()), onkeydown,
  });
  const element = dialog('Go to', () => [box, list, note], 'finder');
  answered = search();

  /** @param {Match | undefined} match */
  function take(match) {
    if (!match) return;
    element.close();
    go(match.href);
  }

  function draw() {
    render(list, matches.map((match, i) => h('li', { id: `match-${i}`, role: 'option', 'aria-selected': i === chosen, onclick: () => take(match) },
      icon(match.icon), h('bdi', {}, match.label), ' ', h('small', {}, match.note))));
    box.setAttribute('aria-activedescendant', matches.length ? `match-${chosen}` : '');
  }

  async function search() {
    asking.abort();
    const { signal } = (asking = new AbortController());
    const words = box.value.trim().toLowerCase();
    const pages = destinations().filter(({ label }) => label.toLowerCase().startsWith(words));
    try {
      const { topics, total } = words ? await getTopics({ search: words, limit: most }, signal) : { topics: [], total: 0 };
      matches = [...pages, ...topics.map(({ name }) => /** @type {Match} */ (
        { label: topicName(name).local, note: topicName(name).namespace, href: links.topic(name), icon: 'topics' }))];
      render(note, matches.length === 0 ? 'Nothing has such a name.' : total > most && `${count(total - most)} more topics match.`);
    } catch (error) {
      if (signal.aborted) return;
      matches = pages;
      render(note, explain(error));
    }
    chosen = 0;
    draw();
  }

  /** @param {Event} event */
  async function onkeydown(event) {
    const { key } = /** @type {KeyboardEvent} */ (event);
    if (!['Enter', 'ArrowDown', 'ArrowUp'].includes(key)) return;
    event.preventDefault();
    await answered;
    if (key === 'Enter') take(matches[chosen]);
    else chosen = (chosen + (key === 'ArrowDown' ? 1 : matches.length - 1)) % matches.length || 0;
    draw();
  }
}
