import { h, render, svg } from '../lib/dom.js';
import { clock } from '../lib/format.js';

/** @typedef {{time: number, values: (number | undefined)[]}} Point a value for each series */

const width = 600;
const height = 100;
const shortestSpan = 60_000;
const longestSpan = 15 * 60_000;
const longestGap = 30_000;

/**
 * The top of the scale: a round number whose half is round too.
 * @param {number} most
 * @param {boolean} binary
 */
function ceiling(most, binary) {
  if (most <= 0) return 2;
  if (binary) return Math.max(2, 2 ** Math.ceil(Math.log2(most * 1.05)));
  const unit = 10 ** Math.floor(Math.log10(most));
  return unit * ([2, 3, 4, 6, 8, 10].find((step) => step * unit >= most * 1.05) ?? 20);
}

/**
 * The stretches of a series without gaps, such as the time in which the tab was hidden.
 * @param {Point[]} points
 * @param {number} series
 */
function stretches(points, series) {
  /** @type {[time: number, value: number][][]} */
  const all = [];
  let last = -Infinity;
  for (const { time, values } of points) {
    const value = values[series];
    if (value !== undefined && time - last > longestGap) all.push([]);
    if (value !== undefined) all.at(-1)?.push([time, value]);
    last = value === undefined ? -Infinity : time;
  }
  return all;
}

/**
 * A line chart of what it is given over time; brokers keep no history. Its legend shows the newest values, or those under the pointer.
 * @param {{title: string, series: string[], format: (n: number) => string, binary?: boolean}} o
 */
export function chart({ title, series, format, binary = false }) {
  const element = h('section', { class: 'card chart' });
  /** @type {Point[]} */
  let points = [];
  /** @type {number | undefined} where the pointer is, from 0 to 1 */
  let pointer;

  /** @param {Event} event */
  function track(event) {
    const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
    pointer = event instanceof PointerEvent && event.type === 'pointermove' ? (event.clientX - box.left) / box.width : undefined;
    draw();
  }

  function draw() {
    const end = points.at(-1)?.time ?? Date.now();
    const span = Math.max(shortestSpan, end - (points[0]?.time ?? end));
    const most = Math.max(0, ...points.flatMap((point) => point.values.map((value) => value ?? 0)));
    const top = ceiling(most, binary);
    const x = (/** @type {number} */ time) => (width * (1 - (end - time) / span)).toFixed(1);
    const y = (/** @type {number} */ value) => (height * (1 - value / top)).toFixed(1);
    const wanted = end - span * (1 - (pointer ?? 1));
    const shown = points.find((point) => point.time >= wanted - 1000) ?? points.at(-1);
    const lines = series.map((_, i) => svg('g', { class: `series-${i}` }, stretches(points, i).map((stretch) => {
      const line = stretch.map(([time, value]) => `${x(time)},${y(value)}`).join('L');
      return [svg('path', { class: 'area', d: `M${line}V${height}H${x(stretch[0]?.[0] ?? end)}z` }), svg('path', { class: 'line', d: `M${line}h0` })];
    })));
    const valueOf = (/** @type {number} */ i) => (shown?.values[i] === undefined ? '–' : format(shown.values[i]));

    render(element,
      h('div', { class: 'chart-head' }, h('h2', {}, title), pointer !== undefined && shown && h('span', { class: 'muted' }, clock(shown.time))),
      h('div', { class: 'legend' }, series.map((name, i) => h('span', { class: `series-${i}` }, h('strong', {}, valueOf(i)), ' ', name))),
      h('div', { class: 'plot', role: 'img', 'aria-label': `${title} since ${clock(points[0]?.time ?? end)}: at most ${format(most)}` },
        h('div', { class: 'scale' }, [top, top / 2, 0].map((value) => h('span', {}, format(value)))),
        svg('svg', { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', onpointermove: track, onpointerleave: track },
          svg('path', { class: 'grid', d: `M0 0H${width}M0 ${height / 2}H${width}M0 ${height}H${width}` }), lines,
          pointer !== undefined && shown && svg('path', { class: 'cursor', d: `M${x(shown.time)} 0V${height}` })),
        h('div', { class: 'times' }, h('span', {}, clock(end - span)), h('span', {}, clock(end)))));
  }

  draw();
  return {
    element,
    /** @param {Point['values']} values of this moment */
    add(values) {
      const time = Date.now();
      points = [...points.filter((point) => point.time > time - longestSpan), { time, values }];
      draw();
    },
  };
}
