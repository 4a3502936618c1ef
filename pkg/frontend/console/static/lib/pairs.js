/**
 * Reads lines of name=value. It throws if a line has no name, or a name comes twice.
 * @param {string} text
 * @param {string} noun what a line is
 */
export function parsePairs(text, noun) {
  /** @type {Map<string, string>} */
  const pairs = new Map();
  for (const line of text.split(/\r?\n/).filter((one) => one.trim())) {
    const at = line.indexOf('=');
    const name = line.slice(0, Math.max(0, at)).trim();
    if (!name) throw new Error(`The ${noun} "${line}" is not written as name=value.`);
    if (pairs.has(name)) throw new Error(`The ${noun} "${name}" is given twice.`);
    pairs.set(name, line.slice(at + 1));
  }
  return Object.fromEntries(pairs);
}
