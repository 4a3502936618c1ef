/** Comparing takes time and memory by the product of the two lengths. Beyond this, the middle counts as replaced. */
const maxCells = 4_000_000;

/**
 * The lines of two texts, each marked as removed, added or common.
 * @param {string} before
 * @param {string} after
 * @returns {['-' | '+' | ' ', string][]}
 */
export function diff(before, after) {
  const a = before.split('\n');
  const b = after.split('\n');
  let head = 0;
  while (head < a.length && a[head] === b[head]) head++;
  let tail = 0;
  while (tail < Math.min(a.length, b.length) - head && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const old = a.slice(head, a.length - tail);
  const fresh = b.slice(head, b.length - tail);

  // common(i, j) is the length of the longest common subsequence of old from i on and fresh from j on.
  const width = fresh.length + 1;
  const lengths = new Uint16Array(old.length * width <= maxCells ? old.length * width : 0);
  const common = (/** @type {number} */ i, /** @type {number} */ j) => lengths[i * width + j] ?? 0;
  for (let i = lengths.length ? old.length - 1 : -1; i >= 0; i--) {
    for (let j = fresh.length - 1; j >= 0; j--) {
      lengths[i * width + j] = old[i] === fresh[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }

  /** @type {(line: string) => [' ', string]} */
  const same = (line) => [' ', line];
  /** @type {ReturnType<typeof diff>} */
  const lines = a.slice(0, head).map(same);
  for (let i = 0, j = 0; i < old.length || j < fresh.length;) {
    const [left, right] = [old[i], fresh[j]];
    if (left !== undefined && left === right) {
      lines.push(same(left));
      i++;
      j++;
    } else if (left !== undefined && (right === undefined || common(i + 1, j) >= common(i, j + 1))) {
      lines.push(['-', left]);
      i++;
    } else {
      lines.push(['+', right ?? '']);
      j++;
    }
  }
  return [...lines, ...a.slice(a.length - tail).map(same)];
}
