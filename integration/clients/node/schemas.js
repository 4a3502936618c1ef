// Checks of schemas. This client declares them and leaves the encoding of values to its caller.
const assert = require('node:assert/strict');
const avro = require('avsc');
const { WAIT_MS, http, send, expect } = require('./case');

const REQUIRED_AGE = { name: 'age', type: 'int' };
const OPTIONAL_AGE = { ...REQUIRED_AGE, default: -1 };

function user(schemaType, ...moreFields) {
  return { schemaType, schema: JSON.stringify({ type: 'record', name: 'User', fields: [{ name: 'name', type: 'string' }, ...moreFields] }) };
}

const codec = (definition) => avro.Type.forSchema(JSON.parse(definition));

// The client cannot ask for a schema, so its users take the REST API.
async function stored(t, version) {
  return JSON.parse(await http('GET', `${process.env.PULSAR_HTTP_URL}/admin/v2/schemas/${t.topic.split('://')[1]}/schema/${version}`));
}

const roundTrip = (schema, content, incompatible) => async (t) => {
  const consumer = await t.consumer({ schema });
  await send(await t.producer({ schema }), [content]);
  await expect(consumer, [content]);
  const { type, data } = await stored(t, 0);
  assert.deepEqual([type, data], [schema.schemaType.toUpperCase(), schema.schema ?? '']);
  await assert.rejects(t.producer({ schema: incompatible }), /IncompatibleSchema/);
  await assert.rejects(t.consumer({ schema: incompatible, subscription: 'other' }), /IncompatibleSchema/);
};

module.exports = {
  'schema-primitive/string': roundTrip({ schemaType: 'String' }, 'grüß', user('Json')),
  'schema-avro/record': roundTrip(user('Avro'), '\x06Ada', user('Avro', REQUIRED_AGE)),
  'schema-json/record': roundTrip(user('Json'), '{"name":"Ada"}', user('Json', REQUIRED_AGE)),
  'schema-protobuf/record': roundTrip(user('Protobuf'), '\x0a\x03Ada', user('Json')),

  async 'schema-evolution/old-version-is-read'(t) {
    const [old, current] = [user('Avro'), user('Avro', OPTIONAL_AGE)];
    await send(await t.producer({ schema: old }), [codec(old.schema).toBuffer({ name: 'old' })]);
    await send(await t.producer({ schema: current }), [codec(current.schema).toBuffer({ name: 'new', age: 3 })]);
    const consumer = await t.consumer({ schema: current });
    const reader = codec(current.schema);
    for (const [version, want] of [{ name: 'old', age: -1 }, { name: 'new', age: 3 }].entries()) {
      const resolver = reader.createResolver(codec((await stored(t, version)).data));
      assert.deepEqual({ ...reader.fromBuffer((await consumer.receive(WAIT_MS)).getData(), resolver) }, want);
    }
  },
};
