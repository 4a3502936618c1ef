// What a check works with: a client and a topic of its own, and assertions.
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const Pulsar = require('pulsar-client');

const WAIT_MS = 40_000;

class Skip extends Error {}

class Case {
  constructor(name) {
    const [feature] = name.split('/');
    const namespace = process.env.NAMESPACE + (feature === 'deduplication' ? '-dedup' : '');
    this.topic = `persistent://${namespace}/${name.replace('/', '-')}`;
    this.client = new Pulsar.Client({ serviceUrl: process.env[feature === 'http-lookup' ? 'PULSAR_HTTP_URL' : 'PULSAR_URL'] });
    this.opened = []; // the client closes what Node collects
  }

  keep(promise) {
    this.opened.push(promise);
    return promise;
  }

  producer(options) {
    return this.keep(this.client.createProducer({ topic: this.topic, ...options }));
  }

  consumer(options) {
    return this.keep(this.client.subscribe({
      topic: this.topic, subscription: 's', subscriptionInitialPosition: 'Earliest', nAckRedeliverTimeoutMs: 100, ...options,
    }));
  }

  admin(method, verb, body) {
    return http(method, `${process.env.PULSAR_HTTP_URL}/admin/v2/${this.topic.replace('://', '/')}/${verb}`, body);
  }

  awaitBacklog(count) {
    return eventually(async () => JSON.parse(await this.admin('GET', 'stats')).subscriptions.s.msgBacklog, count);
  }
}

async function http(method, url, body) {
  const response = await fetch(url, { method, body, headers: { 'Content-Type': 'application/json' } });
  const text = await response.text();
  assert(response.ok, `${method} ${url}: ${response.status} ${text}`);
  return text;
}

async function eventually(get, want) {
  const deadline = Date.now() + WAIT_MS;
  while (await get() !== want && Date.now() < deadline) await sleep(200);
  assert.equal(await get(), want);
}

async function send(producer, contents) {
  const ids = [];
  for (const content of contents) ids.push(await producer.send({ data: Buffer.from(content) }));
  return ids;
}

async function expect(consumer, contents) {
  const messages = [];
  for (const content of contents) {
    messages.push(await consumer.receive(WAIT_MS));
    const got = messages.at(-1).getData();
    assert(got.equals(Buffer.from(content)), `got ${got.subarray(0, 50)}, want ${content.slice(0, 50)}`);
  }
  return messages;
}

module.exports = { WAIT_MS, Skip, Case, http, eventually, send, expect, sleep };
