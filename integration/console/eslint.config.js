// It is run from the root of the repository, which the patterns are relative to.
import js from '@eslint/js';
import globals from 'globals';

const parsesHTML = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'setHTMLUnsafe', 'createContextualFragment', 'srcdoc'];

export default [
  js.configs.recommended,
  {
    rules: {
      'eqeqeq': 'error',
      'max-lines': ['error', 300],
      'max-len': ['error', 200],
      'no-eval': 'error',
      'no-implied-eval': 'error',
      'no-new-func': 'error',
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
  {
    files: ['pkg/**'],
    languageOptions: { globals: globals.browser },
    rules: {
      'no-console': 'error',
      'no-restricted-properties': ['error', ...parsesHTML.map((property) => ({ property, message: 'Build the DOM with lib/dom.js.' }))],
    },
  },
  // The tests also have functions that run in the page.
  { files: ['integration/**'], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
