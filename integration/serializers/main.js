// Confluent's serializers for Node. See install.sh.
const { createInterface } = require('node:readline');
const { createFileRegistry, createMutableRegistry, fromBinary, fromJson } = require('@bufbuild/protobuf');
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt');
const confluent = require('@confluentinc/schemaregistry');

/** @typedef {{action: string, format: string, topic: string, schema: string, descriptors: string, payload: string, value: any}} Exchange */

const client = new confluent.SchemaRegistryClient({ baseURLs: process.argv[2].split(','), maxRetries: 0 });
const { VALUE } = confluent.SerdeType;

/** @param {Exchange} request */
async function serialize({ format, topic, schema, descriptors, value }) {
  if (format === 'PROTOBUF') {
    const order = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(descriptors, 'base64'))).getMessage('shop.Order');
    const settings = { autoRegisterSchemas: true, registry: createMutableRegistry(order) };
    return new confluent.ProtobufSerializer(client, VALUE, settings).serialize(topic, fromJson(order, value));
  }
  const useSchemaId = await client.register(`${topic}-value`, { schemaType: format, schema });
  const Serializer = format === 'AVRO' ? confluent.AvroSerializer : confluent.JsonSerializer;
  return new Serializer(client, VALUE, { useSchemaId, validate: true }).serialize(topic, value);
}

/** @param {Exchange} request */
function deserialize({ format, topic, payload }) {
  const Deserializer = { AVRO: confluent.AvroDeserializer, JSON: confluent.JsonDeserializer, PROTOBUF: confluent.ProtobufDeserializer }[format];
  return new Deserializer(client, VALUE, { validate: true }).deserialize(topic, Buffer.from(payload, 'base64'));
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    const answer = request.action === 'serialize' ? { payload: (await serialize(request)).toString('base64') } : { value: await deserialize(request) };
    console.log(JSON.stringify(answer));
  }
}

main();
