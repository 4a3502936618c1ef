import { session } from '../../api/session.js';
import { h, render, valueOf } from '../../lib/dom.js';
import { bytes, clock, count, localTime, plural } from '../../lib/format.js';
import { setQuery } from '../../lib/links.js';
import { debounce } from '../../lib/poll.js';
import { input, searchBox, select } from '../../ui/form.js';
import { badge, button, card, empty, iconButton, loading, status } from '../../ui/parts.js';
import { table } from '../../ui/table.js';
import { nextSteps } from '../welcome.js';
import { messageKey, PassingFeed, StoredFeed } from './feed.js';
import { brief, exactTime, messageDetail } from './message.js';
import { openSend } from './send.js';

/** @import { Message } from '../../api/types.js' */
/** @import { View } from './feed.js' */
/** @import { Context } from './topic.js' */

const greeting = '{"greeting": "Hello, Geminga!"}';

/** @param {string} from */
function kindOf(from) {
  if (from === 'latest' || from === 'earliest') return from;
  if (from.startsWith('offset:')) return 'offset';
  return /^\d+$/.test(from) ? 'time' : 'id';
}

/**
 * The controls that choose messages.
 * @param {Context} context
 * @param {View} view
 * @param {(changes: Partial<View>) => void} change
 */
function viewControls({ name, detail }, view, change) {
  const kind = kindOf(view.from);
  const { partitions } = detail.topic;
  const time = input('time', {
    type: 'datetime-local', step: 1, 'aria-label': 'Time of the first message', onchange: move,
    value: localTime(kind === 'time' ? Number(view.from) : Date.now() - 3600_000).slice(0, 19),
  });
  const id = input('id', { 'aria-label': 'Id of the first message', placeholder: 'ledger:entry', size: 12, value: kind === 'id' ? view.from : '', onchange: move });
  const offset = input('offset', {
    inputmode: 'numeric', 'aria-label': 'Offset of the first message', placeholder: 'offset', size: 12, onchange: move,
    value: kind === 'offset' ? view.from.slice('offset:'.length) : '',
  });
  /** @type {[string, string][]} */
  const starts = [['latest', 'Newest first'], ['earliest', 'Oldest first'], ['time', 'From a time'], ['id', 'From an id']];
  if (session.kafka) starts.push(['offset', 'From an offset']);
  const start = select('from', starts, kind, { 'aria-label': 'Where to begin', onchange: move });
  const partition = select('partition', [['', 'All partitions'], ...detail.partitions.map((_, i) => /** @type {[string, string]} */ ([String(i), `Partition ${i}`]))],
    view.partition, { 'aria-label': 'Partition', onchange: (event) => change({ partition: valueOf(event) }) });

  /** @param {string} chosen */
  function show(chosen) {
    start.value = chosen;
    time.hidden = chosen !== 'time';
    id.hidden = chosen !== 'id';
    offset.hidden = chosen !== 'offset';
  }

  function move() {
    show(start.value);
    const from = {
      time: time.value && String(Date.parse(time.value)), id: id.value.trim(), offset: offset.value.trim() && `offset:${offset.value.trim()}`,
    }[start.value] ?? start.value;
    if (start.value === 'id' && partitions > 0) partition.value ||= '0';
    if (from) change({ from, partition: partition.value });
  }

  const typed = { key: view.key, text: view.text };
  const filterSoon = debounce(() => change(typed), 300);
  const filter = (/** @type {'key' | 'text'} */ part) => (/** @type {Event} */ event) => {
    typed[part] = valueOf(event);
    filterSoon();
  };
  show(kind);
  return {
    show,
    elements: [
      name.domain === 'persistent' && [start, time, id, offset, partitions > 0 && partition],
      input('key', { 'aria-label': 'Exact key', placeholder: 'Exact key', size: 12, value: view.key, oninput: filter('key') }),
      searchBox('Text in key, value or properties', view.text, filter('text')),
    ],
  };
}

/**
 * @param {Context} context
 * @param {Message[]} rows
 * @param {Set<string>} open the keys of the messages whose details are shown
 * @param {(message: Message) => void} toggle
 */
function messageTable({ name, detail }, rows, open, toggle) {
  const isOpen = (/** @type {Message} */ m) => open.has(messageKey(m));
  const today = exactTime(Date.now()).slice(0, 'YYYY-MM-DD '.length);
  return table({
    label: 'Messages', kind: 'messages', rows, key: messageKey, onrow: toggle,
    detail: (m) => isOpen(m) && messageDetail(name, m),
    columns: [
      { title: 'Details', kind: 'tools opener', cell: (m) => iconButton(isOpen(m) ? 'down' : 'right', `Details of ${m.id}`, () => toggle(m), { 'aria-expanded': isOpen(m) }) },
      { title: 'Published', cell: (m) => [h('span', { class: 'wide' }, exactTime(m.publishTime).replace(today, '')), h('span', { class: 'narrow' }, clock(m.publishTime))] },
      detail.topic.partitions > 0 && name.domain === 'persistent' && { title: 'Partition', kind: 'number wide', cell: (m) => m.partition },
      rows.some((m) => m.offset) && { title: 'Offset', kind: 'number wide', cell: (m) => m.offset },
      name.domain === 'persistent' && { title: 'Id', kind: 'wide muted', cell: (m) => m.id },
      { title: 'Key', kind: 'key', cell: (m) => brief(m.key) },
      { title: 'Value', kind: 'value', cell: (m) => brief(m.value) },
      { title: 'Size', kind: 'number wide muted', cell: (m) => [m.schemaType && badge(m.schemaType, 'accent'), ' ', bytes(m.value.size)] },
    ],
  });
}

/**
 * @param {Context} context
 * @param {StoredFeed | PassingFeed} feed
 * @param {boolean} live
 */
function nothing(context, { view, end }, live) {
  const sendOne = context.detail.topic.may.produce && button('Send the first message', () => openSend(context, greeting), { icon: 'send' });
  if (view.key || view.text) return empty('search', 'No message matches', live ? 'New ones that do will appear here.' : !end && 'So far. There are more to search.');
  if (live) return empty('inbox', 'Waiting for messages', 'They appear here as they are published.', sendOne);
  if (view.from !== 'latest' && view.from !== 'earliest') return empty('inbox', 'No messages from there on');
  return empty('inbox', 'No messages', 'None has been sent, or all are acknowledged and no retention keeps them.', sendOne);
}

/** @param {Context} context */
export function messagesTab(context) {
  const { page, name } = context;
  const stored = name.domain === 'persistent';
  if (!stored && !session.webSocket) {
    return card('', '', empty('inbox', 'This topic stores nothing', 'Its messages can be followed only by WebSocket, and webSocketServiceEnabled is off.'));
  }

  const { from = 'latest', partition = '', key = '', text = '' } = page.query;
  // To Kafka's clients a topic without partitions is partition 0.
  let view = { from, partition: context.detail.topic.partitions > 0 ? partition : '', key, text };
  let live = !stored || (page.query.live === 'true' && from === 'latest');
  let reading = new AbortController();
  let feed = newFeed();
  let wantsMore = false;
  const open = new Set(kindOf(from) === 'id' ? [`${partition || (/-partition-(\d+)$/.exec(name.full)?.[1] ?? -1)} ${from}`] : []);
  const body = h('div', {}, loading());
  const tools = h('div', { class: 'row end' });
  const controls = viewControls(context, view, restart);

  function newFeed() {
    reading.abort();
    reading = new AbortController();
    return stored ? new StoredFeed(name, view) : new PassingFeed(name, view, AbortSignal.any([reading.signal, page.signal]));
  }

  const step = page.poll(1000, async (signal) => {
    if (feed instanceof StoredFeed && (!feed.loaded || wantsMore)) await feed.more(signal);
    else if (live) await feed.follow(signal);
    else return;
    wantsMore = false;
    draw();
  });

  /** @param {Partial<View>} changes */
  function restart(changes) {
    if (page.signal.aborted) return;
    view = { ...view, ...changes };
    live &&= view.from === 'latest';
    feed = newFeed();
    controls.show(kindOf(view.from));
    setQuery({ ...view, from: view.from === 'latest' ? '' : view.from, live: live && stored ? 'true' : '' });
    body.ariaBusy = 'true';
    step();
  }

  function toggleLive() {
    live = !live;
    if (live) {
      restart({ from: 'latest' });
      return;
    }
    setQuery({ live: '' });
    step();
    draw();
  }

  /** @param {Message} message */
  function toggle(message) {
    if (!open.delete(messageKey(message))) open.add(messageKey(message));
    // On a busy topic the message would move out of sight at once.
    if (live && stored && feed.skipped) toggleLive();
    else draw();
  }

  function loadMore() {
    wantsMore = true;
    step();
    draw();
  }

  function statusLine() {
    const filtered = view.key || view.text;
    return h('div', { class: `card-foot ${live ? 'live' : ''}` },
      h('span', { class: 'muted', role: live ? null : 'status' },
        live && [status('Live', 'good'), ' '], plural(feed.messages.length, 'message'), filtered && !live && ` among the ${count(feed.scanned)} searched`, '. ',
        feed.skipped ? 'They came faster than they can be shown, so some are left out.' : 'Looking acknowledges nothing.'),
      !live && !feed.end && button(filtered ? 'Search further' : 'Load more', loadMore, { kind: 'small', 'aria-disabled': wantsMore }));
  }

  function draw() {
    body.ariaBusy = 'false';
    render(tools, stored && [
      iconButton('refresh', 'Load again', () => restart({})),
      button(live ? 'Pause' : 'Follow live', toggleLive, { icon: live ? 'pause' : 'play', kind: live ? 'on' : '' }),
    ]);
    const list = h('div', { 'data-key': 'list' }, feed.messages.length > 0 ? messageTable(context, feed.messages, open, toggle) : nothing(context, feed, live));
    render(body, live ? [statusLine(), list] : [list, statusLine()]);
  }

  const next = h('div');
  context.onSent = () => {
    if (page.query.first) render(next, nextSteps(name));
    if (live) step();
    else restart({});
  };
  if (page.query.first && context.detail.topic.may.produce) {
    setQuery({ first: '' });
    void page.shown.then(() => openSend(context, greeting));
  }
  return [h('section', { class: 'card' }, h('div', { class: 'toolbar' }, controls.elements, tools), body), next];
}
