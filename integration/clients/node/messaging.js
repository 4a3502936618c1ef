// Checks of producers, consumers and readers without a schema.
const assert = require('node:assert/strict');
const crypto = require('node:crypto');
const { MessageId } = require('pulsar-client');
const { WAIT_MS, Skip, http, eventually, send, expect, sleep } = require('./case');

const data = Buffer.from('x');

async function partitioned(t) {
  await t.admin('PUT', 'partitions', '3');
  await send(await t.producer({ batchingEnabled: false, messageRoutingMode: 'RoundRobinDistribution' }), 'xxx');
  const messages = await expect(await t.consumer(), 'xxx');
  assert.deepEqual(messages.map((m) => m.getTopicName()).sort(), [0, 1, 2].map((i) => `${t.topic}-partition-${i}`));
}

async function readToEnd(t, startMessageId) {
  const reader = await t.client.createReader({ topic: t.topic, startMessageId });
  let read = '';
  while (reader.hasNext()) read += (await reader.readNext(WAIT_MS)).getData();
  return read;
}

const roundTrip = (options, size = 30_000) => async (t) => {
  const content = crypto.randomBytes(size / 2).toString('hex');
  await send(await t.producer(options), [content]);
  await expect(await t.consumer(), [content]);
};

const takeOver = (subscriptionType) => async (t) => {
  const first = await t.consumer({ subscriptionType, consumerName: 'a' });
  await send(await t.producer(), 'abc');
  await expect(first, 'abc');
  const second = await t.consumer({ subscriptionType, consumerName: 'b' });
  await first.close();
  await expect(second, 'abc');
};

const sticky = (start, end) => ({ keyShareMode: 'Sticky', stickyRanges: [{ start, end }] });

const keyShared = (...policies) => async (t) => {
  const keys = [[], []];
  for (const [i, keySharedPolicy] of policies.entries()) {
    await t.consumer({ subscriptionType: 'KeyShared', keySharedPolicy, listener: (m) => { keys[i].push(m.getPartitionKey()); } });
  }
  const producer = await t.producer({ batchingEnabled: false });
  await Promise.all(Array.from({ length: 80 }, (_, n) => producer.send({ data, partitionKey: `key-${n % 40}` })));
  await eventually(() => keys.flat().length, 80);
  assert.equal(new Set(keys[0]).size + new Set(keys[1]).size, 40);
  assert(keys[0].length && keys[1].length, 'one consumer got all keys');
};

module.exports = {
  'produce-consume/partitioned': partitioned,
  'http-lookup/partitioned': partitioned,
  'chunks/above-the-frame-limit': roundTrip({ chunkingEnabled: true, batchingEnabled: false }, 6 << 20),
  'compression/lz4': roundTrip({ compressionType: 'LZ4' }),
  'compression/zlib': roundTrip({ compressionType: 'Zlib' }),
  'compression/zstd': roundTrip({ compressionType: 'ZSTD' }),
  'compression/snappy': roundTrip({ compressionType: 'SNAPPY' }),
  'shared-failover/shared': takeOver('Shared'),
  'shared-failover/failover': takeOver('Failover'),
  'key-shared/auto-split': keyShared({ keyShareMode: 'AutoSplit' }, { keyShareMode: 'AutoSplit' }),
  'key-shared/sticky': keyShared(sticky(0, 32767), sticky(32768, 65535)),

  async 'produce-consume/metadata'(t) {
    const id = await (await t.producer()).send({ data, properties: { a: 'b' }, partitionKey: 'k', eventTimestamp: 7 });
    const [m] = await expect(await t.consumer(), 'x');
    assert.deepEqual([{ ...m.getProperties() }, m.getPartitionKey(), m.getEventTimestamp()], [{ a: 'b' }, 'k', 7]);
    assert.equal(m.getMessageId().toString(), id.toString());
  },

  async 'batches/one-entry'(t) {
    const producer = await t.producer({ batchingMaxMessages: 3, batchingMaxPublishDelayMs: WAIT_MS });
    await Promise.all([...'abc'].map((content) => send(producer, content)));
    const messages = await expect(await t.consumer(), 'abc');
    assert.match(messages[2].getMessageId().toString(), /,2\)$/);
  },

  async 'encryption/rsa'(t) {
    await send(await t.producer({ publicKeyPath: 'public.pem', encryptionKey: 'key' }), ['secret']);
    await expect(await t.consumer({ privateKeyPath: 'private.pem' }), ['secret']);
    const without = await t.consumer({ subscription: 'other', cryptoFailureAction: 'CONSUME' });
    assert(!(await without.receive(WAIT_MS)).getData().includes('secret'), 'read without the key');
  },

  async 'negative-ack/counted'(t) {
    const consumer = await t.consumer({ subscriptionType: 'Shared' });
    await send(await t.producer(), 'x');
    consumer.negativeAcknowledge(await consumer.receive(WAIT_MS));
    assert.equal((await expect(consumer, 'x'))[0].getRedeliveryCount(), 1);
  },

  async 'grouped-ack/cumulative-and-individual'(t) {
    const consumer = await t.consumer();
    await send(await t.producer(), 'abcdef');
    const [, b, , d, e] = await expect(consumer, 'abcdef');
    await Promise.all([consumer.acknowledgeCumulative(b), consumer.acknowledge(d), consumer.acknowledge(e)]);
    await t.awaitBacklog(2);
    await consumer.close();
    await expect(await t.consumer(), 'cf');
  },

  async 'dead-letter/initial-subscription'(t) {
    const topic = `${t.topic}-dead`;
    const deadLetterPolicy = { deadLetterTopic: topic, maxRedeliverCount: 1, initialSubscriptionName: 'kept' };
    const consumer = await t.consumer({ subscriptionType: 'Shared', deadLetterPolicy });
    await send(await t.producer(), 'x');
    for (let i = 0; i < 2; i++) consumer.negativeAcknowledge(await consumer.receive(WAIT_MS));
    await t.awaitBacklog(0);
    await expect(await t.consumer({ topic, subscription: 'kept', subscriptionInitialPosition: 'Latest' }), 'x');
  },

  async 'delayed/not-early'(t) {
    const consumer = await t.consumer({ subscriptionType: 'Shared' });
    const producer = await t.producer();
    const start = Date.now();
    await producer.send({ data, deliverAfter: 5000 });
    await expect(consumer, 'x');
    assert(Date.now() - start > 3000, 'delivered early'); // Pulsar may be early by a tick and its rounding
  },

  async 'reader/from-an-id-to-the-end'(t) {
    const ids = await send(await t.producer(), 'abcd');
    assert.equal(await readToEnd(t, ids[1]), 'cd');
  },

  async 'multi-topic/two-topics'(t) {
    const topics = [`${t.topic}-a`, `${t.topic}-b`];
    const consumer = await t.consumer({ topic: undefined, topics });
    for (const topic of topics) {
      await send(await t.producer({ topic }), 'x');
      assert.equal((await consumer.receive(WAIT_MS)).getTopicName(), topic);
    }
  },

  async 'pattern/existing-topics'(t) {
    await send(await t.producer({ topic: `${t.topic}-out` }), 'o');
    for (const i of [1, 2]) await send(await t.producer({ topic: `${t.topic}-in-${i}` }), 'i');
    await expect(await t.consumer({ topic: undefined, topicsPattern: `${t.topic}-in-.*` }), 'ii');
  },

  async 'seek/id-and-time'(t) {
    const consumer = await t.consumer();
    const producer = await t.producer({ batchingEnabled: false });
    for (const content of 'abcd') {
      await send(producer, content);
      await sleep(10); // each gets a publish time of its own
    }
    const [, b, , d] = await expect(consumer, 'abcd');
    await consumer.seek(b.getMessageId());
    await expect(consumer, 'cd');
    await consumer.seekTimestamp(d.getPublishTimestamp());
    await expect(consumer, 'd');
  },

  async 'exclusive-producer/fencing'(t) {
    const first = await t.producer({ accessMode: 'Exclusive' });
    await assert.rejects(t.producer({ accessMode: 'Exclusive' }), /ProducerFenced/);
    const second = await t.producer({ accessMode: 'ExclusiveWithFencing' });
    await assert.rejects(send(first, '1'), /ProducerFenced/);
    await send(second, '2');
    await expect(await t.consumer(), '2');
  },

  async 'deduplication/across-producers'(t) {
    for (const [content, sequenceId] of [['a', 5], ['b', 5], ['c', 6]]) {
      const producer = await t.producer({ producerName: 'p', batchingEnabled: false });
      await producer.send({ data: Buffer.from(content), sequenceId });
      await producer.close();
    }
    await expect(await t.consumer(), 'ac');
  },

  async 'partitions-update/nothing-lost'(t) {
    if (process.env.CLIENTS_FAST === '1') throw new Skip('CLIENTS_FAST is set, and the client looks for partitions once a minute');
    await t.admin('PUT', 'partitions', '1');
    const consumer = await t.consumer({ subscriptionInitialPosition: 'Latest' });
    await t.admin('POST', 'partitions', '2');
    await send(await t.producer({ topic: `${t.topic}-partition-1` }), 'x');
    assert.deepEqual((await consumer.receive(60_000 + WAIT_MS)).getData(), data);
  },

  async 'terminate/nothing-is-added'(t) {
    await send(await t.producer(), 'a');
    const producer = await t.producer({ sendTimeoutMs: 3000 });
    await t.admin('POST', 'terminate');
    await assert.rejects(send(producer, 'b'), /TimeOut/); // this client retries on TopicTerminated
    assert.equal(await readToEnd(t, MessageId.earliest()), 'a');
  },

  async 'reconnect/broker-killed'(t) {
    if (!process.env.KILL_URL) throw new Skip('an outside server cannot be killed');
    const consumer = await t.consumer();
    const producer = await t.producer({ sendTimeoutMs: 120_000 });
    await send(producer, 'a');
    await expect(consumer, 'a');
    await http('POST', `${process.env.KILL_URL}?topic=${t.topic}`);
    await send(producer, 'b');
    await expect(consumer, 'ab');
  },
};
