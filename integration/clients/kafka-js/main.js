const { deepStrictEqual: equal, ok } = require('node:assert');
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Kafka, CompressionTypes, ConfigResourceTypes, logLevel } = require('kafkajs');

const env = process.env;
const client = (brokers, settings) => new Kafka({ brokers: brokers.split(','), logLevel: logLevel.WARN, connectionTimeout: 30000, ...settings });
const plain = client(env.KAFKA_BROKERS);
const pem = (name) => readFileSync(`${env.PULSAR_CREDENTIALS}/${name}.pem`);
const numbers = (from, to) => Array.from({ length: to - from }, (_, i) => `${from + i}`);

async function until(what, condition) {
  for (const deadline = Date.now() + 60000; !(await condition()); await sleep(20)) ok(Date.now() < deadline, `waited in vain for ${what}`);
}

async function create(topic, kafka = plain) {
  const admin = kafka.admin();
  await admin.connect();
  ok(await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] }));
  return admin;
}

async function send(topic, messages, { kafka = plain, idempotent, compression } = {}) {
  const producer = kafka.producer({ idempotent });
  await producer.connect();
  for (let i = 0; i < messages.length; i += 20) await producer.send({ topic, compression, messages: messages.slice(i, i + 20) });
  await producer.disconnect();
}

// Reads as a member of a group, and commits.
async function receive(topic, count, kafka = plain) {
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  const got = [];
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => got.push(message) });
  await until(`${count} messages`, () => got.length >= count);
  await consumer.disconnect();
  return got;
}

async function exchange(topic, values, options = {}) {
  await send(topic, values.map((value) => ({ value })), options);
  equal((await receive(topic, values.length, options.kafka)).map((m) => `${m.value}`), values);
}

const roundTrip = (options) => async (topic) => {
  const admin = await create(topic, options.kafka);
  await exchange(topic, numbers(0, 200), options);
  return admin;
};

// Checks that a member gets these values, and then waits for more instead of fetching again and again.
const readsAndRests = (topic, values) => async (groupId) => {
  const consumer = plain.consumer({ groupId, maxWaitTimeInMs: 1000 });
  const got = [];
  let fetches = 0;
  consumer.on(consumer.events.FETCH, () => fetches++);
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => got.push(`${message.value}`) });
  await until(`${values.length} messages`, () => got.length >= values.length);
  await sleep(2000);
  await consumer.disconnect();
  equal(got, values);
  ok(fetches <= 20, `${fetches} fetches in two seconds`);
};

const mixedChecks = () => ({
  'two-protocols/markers': readsAndRests(env.MARKERS_TOPIC, ['a', 'b', 'c', 'd']),
  'two-protocols/compacted': readsAndRests(env.COMPACTED_TOPIC, ['2']),
});

const plainChecks = () => ({
  ...(env.MARKERS_TOPIC ? mixedChecks() : {}),
  'produce-consume/fields': async (topic) => {
    const timestamp = `${Date.now()}`;
    const sent = [{ key: Buffer.from('key'), value: null, headers: { a: Buffer.from([255]) }, timestamp }, { key: null, value: Buffer.alloc(0), headers: {}, timestamp }];
    await send(topic, sent);
    equal((await receive(topic, 2)).map(({ key, value, headers, timestamp }) => ({ key, value, headers, timestamp })), sent);
  },
  'compression/gzip': roundTrip({ compression: CompressionTypes.GZIP }),
  'idempotence/small-batches': roundTrip({ idempotent: true }),
  'seek/time': async (topic) => {
    const admin = await create(topic);
    const now = Date.now();
    await send(topic, numbers(0, 10).map((value, i) => ({ value, timestamp: `${now + i}` })));
    equal(await admin.fetchTopicOffsetsByTimestamp(topic, now + 4), [{ partition: 0, offset: '4' }]);
  },
  'groups/commit': async (topic) => {
    await roundTrip({})(topic);
    await exchange(topic, numbers(200, 210));
  },
  'group-admin/offsets-delete': async (topic) => {
    const admin = await roundTrip({})(topic);
    equal((await admin.fetchOffsets({ groupId: topic }))[0].partitions[0].offset, '200');
    await admin.deleteGroups([topic]);
  },
  'topic-admin/create-grow-delete': async (topic) => {
    const admin = await create(topic);
    await admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] });
    await until('three partitions', async () => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.length === 3);
    await admin.deleteTopics({ topics: [topic] });
    await until('the topic to go', async () => !(await admin.listTopics()).includes(topic));
  },
  'configs/alter': async (name) => {
    const admin = await create(name);
    const topic = { type: ConfigResourceTypes.TOPIC, name };
    await admin.alterConfigs({ resources: [{ ...topic, configEntries: [{ name: 'retention.ms', value: '3600000' }] }] });
    const described = () => admin.describeConfigs({ resources: [{ ...topic, configNames: ['retention.ms'] }] });
    await until('the config', async () => (await described()).resources[0].configEntries[0].configValue === '3600000');
  },
});

const withSASL = (sasl) => roundTrip({ kafka: client(env.KAFKA_SASL_SSL_BROKERS, { ssl: { ca: pem('cacert') }, sasl }) });
const secureChecks = () => ({
  'tls/certificate': roundTrip({ kafka: client(env.KAFKA_SSL_BROKERS, { ssl: { ca: pem('cacert'), cert: pem('client-cert'), key: pem('client-key') } }) }),
  'sasl-plain/password': withSASL({ mechanism: 'plain', username: 'admin', password: '123456' }),
  'sasl-oauthbearer/token': withSASL({ mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: env.TOKEN }) }),
});

Promise.all(Object.entries(env.PULSAR_CREDENTIALS ? secureChecks() : plainChecks()).map(([name, check]) =>
  check(`${env.PREFIX}-${name.replace('/', '-')}`).then(
    () => console.log(`PASS ${name}`),
    (e) => console.log(`${e.stack}\nFAIL ${name}: ${e.message.replaceAll('\n', ' ')}`),
  ))).then(() => process.exit(0));
