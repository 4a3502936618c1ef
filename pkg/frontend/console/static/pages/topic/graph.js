import { svg } from '../../lib/dom.js';

/** @import { ScalableSegment } from '../../api/types.js' */

const width = 1000;
const rowHeight = 26;
const rowGap = 18;
const hashes = 65536;

/** @param {ScalableSegment} segment */
export const rangeOf = ({ hashRange: { start, end } }) => [start, end].map((n) => n.toString(16).padStart(4, '0')).join('–');

/**
 * Draws each segment as wide as its range of hashes, below its parents. The active ones share the last row.
 * @param {[string, ScalableSegment][]} segments by id, so parents come first
 */
export function graph(segments) {
  /** @type {Map<number, {row: number, left: number, right: number}>} */
  const boxes = new Map();
  let rows = 0;
  for (const [id, s] of segments) {
    const below = Math.max(0, ...s.parentIds.map((parent) => (boxes.get(parent)?.row ?? 0) + 1));
    const row = s.name.startsWith('persistent:') ? boxes.size : below; // a former partition has all hashes
    boxes.set(Number(id), { row, left: s.hashRange.start / hashes * width, right: (s.hashRange.end + 1) / hashes * width });
    rows = Math.max(rows, row + 1);
  }
  for (const [id, s] of segments) {
    const box = boxes.get(Number(id));
    if (box && s.state === 'ACTIVE') box.row = rows - 1;
  }
  const top = (/** @type {number} */ row) => row * (rowHeight + rowGap) + 1;
  const drawn = segments.flatMap(([id, s]) => {
    const box = boxes.get(Number(id));
    if (!box) return [];
    const middle = (box.left + box.right) / 2;
    const links = s.parentIds.flatMap((parentId) => {
      const parent = boxes.get(parentId);
      if (!parent) return [];
      const x = (Math.max(parent.left, box.left) + Math.min(parent.right, box.right)) / 2;
      return svg('line', { x1: x, y1: top(parent.row) + rowHeight, x2: x, y2: top(box.row) });
    });
    return svg('g', { class: s.state.toLowerCase() }, svg('title', {}, `Segment ${id}: ${rangeOf(s)}, ${s.state.toLowerCase()}`), links,
      svg('rect', { x: box.left + 1, y: top(box.row), width: Math.max(1, box.right - box.left - 2), height: rowHeight, rx: 4 }),
      box.right - box.left > 10 * id.length && svg('text', { x: middle, y: top(box.row) + rowHeight / 2 }, id));
  });
  return svg('svg', { class: 'segments', viewBox: `0 0 ${width} ${top(rows) - rowGap + 1}`, role: 'img', 'aria-label': 'The graph of the segments' }, drawn);
}
