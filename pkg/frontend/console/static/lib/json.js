/** @typedef {{kind: 'name' | 'string' | 'number' | 'word' | '', text: string}} Token */

const maxIndent = 32;

/** @param {string} text */
export function isJSON(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Splits valid JSON into tokens with the white space of a tidy layout. It works on the text, because parsing would
 * round 64-bit numbers and reorder names.
 * @param {string} json
 * @param {boolean} indented
 * @returns {Token[]}
 */
export function tokens(json, indented) {
  let depth = 0;
  const line = () => (indented ? `\n${'  '.repeat(Math.min(Math.max(depth, 0), maxIndent))}` : ' ');
  return [...json.matchAll(/("[^"\\]*(?:\\.[^"\\]*)*(?:"|\\?$))(\s*:)?|\{\s*\}|\[\s*\]|[{}[\],]|[^\s{}[\],"]+/gs)].map(([text, quoted, colon]) => {
    if (quoted) return colon ? { kind: 'name', text: `${quoted}: ` } : { kind: 'string', text };
    if (text === ',') return { kind: '', text: text + line() };
    if (text === '{' || text === '[') {
      depth++;
      return { kind: '', text: text + line() };
    }
    if (text === '}' || text === ']') {
      depth--;
      return { kind: '', text: line() + text };
    }
    if (/^[{[]/.test(text)) return { kind: '', text: text.replace(/\s/g, '') };
    return { kind: /^[-\d]/.test(text) ? 'number' : 'word', text };
  });
}

/** @param {string} text which stays as it is unless it is JSON */
export const indent = (text) => (isJSON(text) ? tokens(text, true).map((token) => token.text).join('') : text);
