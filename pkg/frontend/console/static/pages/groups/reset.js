import { commitMoves, previewReset } from '../../api/kafka.js';
import { h, render } from '../../lib/dom.js';
import { count, localTime, plural, sum } from '../../lib/format.js';
import { topicName } from '../../lib/names.js';
import { dialog } from '../../ui/dialog.js';
import { field, form, input, select } from '../../ui/form.js';
import { groupName, offsetText } from '../../ui/kafka.js';
import { badge, button, card, notice, row } from '../../ui/parts.js';
import { pages, table } from '../../ui/table.js';
import { toast } from '../../ui/toast.js';
import { refuseWhileInUse, topicsWithOffsets } from './delete.js';

/** @import { Group, GroupReset, OffsetMove } from '../../api/types.js' */

/** @type {[string, string][]} */
const targets = [
  ['earliest', 'The oldest message'], ['latest', 'The end'], ['time', 'The first message at or after a time'],
  ['offset', 'An offset'], ['shift', 'The present offset, shifted'],
];

/** The choice of a target, with the field that the chosen one needs. */
function targetFields() {
  const inputs = {
    time: input('time', { type: 'datetime-local', step: 1, required: true, value: localTime(Date.now() - 3600_000).slice(0, 19) }),
    offset: input('offset', { type: 'number', min: 0, required: true }),
    shift: input('shift', { type: 'number', required: true, value: -1 }),
  };
  const fields = [field('Time', inputs.time), field('Offset', inputs.offset), field('Shift by', inputs.shift, 'A negative number goes back.')];
  const target = select('target', targets, 'earliest', { onchange: show });

  function show() {
    for (const control of Object.values(inputs)) {
      control.disabled = control.name !== target.value;
      control.parentElement?.toggleAttribute('hidden', control.disabled);
    }
  }

  show();
  return row(field('Go on at', target), fields);
}

/**
 * @param {import('../../ui/form.js').Values} values
 * @returns {GroupReset}
 */
function entered(values) {
  const target = values('target');
  const position = {
    time: { time: Date.parse(values('time')) }, offset: { offset: Number(values('offset')) }, shift: { shift: Number(values('shift')) },
  }[target] ?? { to: target };
  const partitions = values('partitions').split(/[\s,]+/).filter(Boolean);
  if (partitions.some((text) => !/^\d+$/.test(text))) throw new Error('The partitions are numbers, as in 0, 2.');
  return { ...position, topics: values('topic') ? [values('topic')] : [], partitions: partitions.map(Number) };
}

/** @param {OffsetMove[]} moves */
function consequences(moves) {
  const steps = moves.map(({ from, to, start, end }) => (from === null ? 0 : to - Math.min(Math.max(from, start), end)));
  const skipped = sum(steps, (step) => Math.max(0, step));
  return notice(skipped > 0 ? 'bad' : 'accent',
    `The group gets ${plural(sum(steps, (step) => Math.max(0, -step)), 'message')} again`, skipped > 0 ? `, and never gets ${count(skipped)}.` : '.');
}

/** @param {OffsetMove[]} rows */
function moveTable(rows) {
  return table({
    label: 'Preview',
    rows,
    key: (m) => `${m.partition} ${m.topic}`,
    columns: [
      { title: 'Topic', kind: 'main', cell: (m) => h('bdi', {}, topicName(m.topic).local) },
      { title: 'Partition', kind: 'number', cell: (m) => m.partition },
      { title: 'From', kind: 'number', cell: (m) => offsetText(m.from) },
      { title: 'To', kind: 'number', cell: (m) => [m.limited && badge(m.to === m.end ? 'its end' : 'its start', 'warn'), ' ', String(m.to)] },
      { title: 'New lag', kind: 'number wide', cell: (m) => count(m.lag) },
    ],
  });
}

/**
 * The form is submitted twice: first for the preview, and then to commit what that shows. Any change in it discards the preview.
 * @param {Group} g
 * @param {() => void} done
 */
export function resetGroup(g, done) {
  const title = `Reset ${groupName(g.id)}`;
  if (g.memberCount > 0) {
    refuseWhileInUse(g, title);
    return;
  }
  /** @type {OffsetMove[] | undefined} */
  let moves;
  let edits = 0;
  const preview = h('div', { class: 'stack', role: 'status' });
  const verb = h('button', { class: 'button primary' }, 'Preview');
  const paged = pages(draw, 8);

  function draw() {
    render(preview, moves && [consequences(moves), card('', '', paged(moves, moveTable))]);
    render(verb, moves ? 'Reset' : 'Preview');
    verb.className = `button ${moves ? 'danger' : 'primary'}`;
  }

  function oninput() {
    edits++;
    moves = undefined;
    draw();
  }

  const fields = h('div', { class: 'form', oninput }, targetFields(), row(
    field('Topic', select('topic', [['', 'All in which it has offsets'], ...topicsWithOffsets(g)], '')),
    field('Partitions', input('partitions', { placeholder: 'All' }), 'Optional, as in 0, 2.')));

  dialog(title, (close) => form([fields, preview], [button('Cancel', close), verb], async (values) => {
    if (moves) {
      await commitMoves(g.id, moves);
      toast(`Reset ${groupName(g.id)}.`);
      close();
      done();
      return;
    }
    const asked = edits;
    const plan = await previewReset(g.id, entered(values));
    if (asked === edits) moves = plan.moves;
    draw();
  }), 'large');
}
