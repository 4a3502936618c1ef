import { forgetBroker, getOverview } from '../api/admin.js';
import { session } from '../api/session.js';
import { h, render } from '../lib/dom.js';
import { byteRate, bytes, compact, count, duration, millis, plural, rate, sentence, sum } from '../lib/format.js';
import { chart } from '../ui/chart.js';
import { confirmAction } from '../ui/dialog.js';
import { pageHead, warnings } from '../ui/page.js';
import { badge, button, card, facts, loading, meter, notice, row, since, status } from '../ui/parts.js';
import { forbidden } from './missing.js';

/** @import { AbsentBroker, Broker } from '../api/types.js' */

/**
 * @param {Broker} b
 * @param {number} traffic of all brokers, in messages a second
 */
function brokerCard(b, traffic) {
  const title = [b.name, b.rack && badge(b.rack), b.leader && badge('leader', 'accent')];
  if (b.error) return card(title, status('No answer', 'bad'), h('div', { class: 'card-body' }, notice('bad', sentence(b.error))));
  return card(title, b.ready ? status('Ready', 'good') : status('Not ready', 'bad'), h('div', { class: 'card-body grid' },
    b.reasons?.map(({ reason }) => notice('bad', sentence(reason))),
    warnings(b.warnings ?? []),
    facts([
      [`CPU, of ${plural(b.cores, 'core')}`, meter(b.cpuCores / b.cores)],
      ['Share of traffic', meter(traffic ? (b.msgRateIn + b.msgRateOut) / traffic : 0, { calm: true })],
      ['Memory', bytes(b.memoryBytes)],
      ['In', [rate(b.msgRateIn), ' ', h('small', {}, byteRate(b.bytesRateIn))]],
      ['Out', [rate(b.msgRateOut), ' ', h('small', {}, byteRate(b.bytesRateOut))]],
      ['Publish latency, p99', b.publishLatency?.p99Ms ? millis(b.publishLatency.p99Ms) : '–'],
      ['Open topics', count(b.topics)],
      ['Bundles', count(b.bundles)],
      ['Connections', count(b.connections)],
      ['Running for', duration(Math.max(0, Date.now() - b.startedAt) / 1000)],
      ['Version', b.version],
    ])));
}

/** @param {AbsentBroker} b */
function absentCard(b) {
  const forget = () => confirmAction({
    title: `Forget the broker ${b.name}`, verb: 'Forget', destroys: [],
    text: 'The cluster no longer expects it. If it starts again, it joins as before.',
    async submit() {
      await forgetBroker(b.name);
      return `Forgot ${b.name}.`;
    },
  });
  const missing = b.state === 'missing';
  const element = card(b.name, missing ? status('Missing', 'bad') : status('Left in order', 'plain'), h('div', { class: 'card-body grid' },
    missing && notice('bad', 'It has ended without being told to stop, or it is cut off. Start it again, or forget it if it is gone for good.'),
    b.since > 0 && facts([[missing ? 'Noticed' : 'Stopped', since(b.since)]]),
    row(button('Forget', forget))));
  element.dataset.key = b.name;
  return element;
}

/** @param {import('../ui/page.js').Page} page */
export function brokersPage(page) {
  page.title = 'Brokers';
  const head = pageHead({ title: page.title, about: 'Brokers serve the clients. Each topic or partition has one of them as its owner.' });
  if (!session.superuser) return [head, forbidden('a superuser')];
  const absent = h('div', { class: 'columns level', hidden: true });
  const body = h('div', { class: 'columns level' }, loading());
  /** @type {Map<string, ReturnType<typeof chart>>} */
  const charts = new Map();

  /** @param {Broker} b */
  function trafficChart(b) {
    const own = charts.get(b.name) ?? chart({ title: `Messages a second on ${b.name}`, series: ['in', 'out'], format: compact });
    charts.set(b.name, own);
    own.element.dataset.key = b.name;
    own.add(b.error ? [] : [b.msgRateIn, b.msgRateOut]);
    return own.element;
  }

  page.poll(2000, async (signal) => {
    const { brokers = [], absentBrokers = [] } = await getOverview(signal);
    absent.hidden = absentBrokers.length === 0;
    render(absent, absentBrokers.map(absentCard));
    const traffic = sum(brokers, (b) => (b.error ? 0 : b.msgRateIn + b.msgRateOut));
    render(body, brokers.map((b) => [brokerCard(b, traffic), trafficChart(b)]));
  });
  return [head, absent, body];
}
