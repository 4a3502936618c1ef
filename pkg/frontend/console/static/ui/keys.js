import { h } from '../lib/dom.js';
import { go } from '../lib/links.js';
import { dialog } from './dialog.js';
import { openFinder } from './finder.js';
import { destinations } from './sections.js';
import { table } from './table.js';

export function showKeys() {
  const rows = [
    { keys: 'Ctrl K', what: 'Go to a topic or page' },
    { keys: '/', what: 'Search on this page' },
    { keys: 'Ctrl Enter', what: 'Submit a form' },
    { keys: 'Esc', what: 'Close a dialog or menu' },
    ...destinations().map(({ key, label }) => ({ keys: `g ${key}`, what: label })),
    { keys: '?', what: 'This list' },
  ];
  dialog('Keyboard shortcuts', () => table({
    label: 'Shortcuts',
    rows,
    key: ({ keys }) => keys,
    columns: [
      { title: 'Keys', cell: ({ keys }) => keys.split(' ').map((key) => [h('kbd', {}, key), ' ']) },
      { title: 'Action', kind: 'main', cell: ({ what }) => what },
    ],
  }));
}

let lastKey = '';

/** @param {KeyboardEvent} event */
export function onShortcut(event) {
  const { key, target } = event;
  const afterG = lastKey === 'g';
  lastKey = '';
  if (document.querySelector('dialog[open]') || !document.querySelector('.frame')) return;
  const typing = target instanceof Element && target.matches('input, textarea, select');
  const section = afterG && destinations().find((one) => one.key === key);
  const search = document.querySelector('main input[type="search"]');
  if ((event.ctrlKey || event.metaKey) && key === 'k') openFinder();
  else if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
  else if (section) go(section.href);
  else if (key === '/' && search instanceof HTMLElement) search.focus();
  else if (key === '/') openFinder();
  else if (key === '?') showKeys();
  else if (key === 'g') lastKey = key;
  else return;
  event.preventDefault();
}
