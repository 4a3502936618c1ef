// Checks of schemas. This client declares them and leaves the encoding of values to its caller.
#include <pulsar/ProtobufNativeSchema.h>

#include <future>

#include "case.h"

using namespace pulsar;

namespace {

const std::string optionalAge = R"(,{"name":"age","type":"int","default":-1})";
const std::string requiredAge = R"(,{"name":"age","type":"int"})";

SchemaInfo user(SchemaType type, const std::string& moreFields = "") {
    return {type, "User", R"({"type":"record","name":"User","fields":[{"name":"name","type":"string"})" + moreFields + "]}", {{"team", "a"}}};
}

SchemaInfo native(const std::string& message) {
    return createProtobufNativeSchema(google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(message));
}

ProducerConfiguration writing(const SchemaInfo& schema) { return ProducerConfiguration().setSchema(schema); }
ConsumerConfiguration reading(const SchemaInfo& schema) { return ConsumerConfiguration().setSchema(schema); }

// Asks the broker for the schema that the message names.
void writtenWith(Case& t, const Message& message, const SchemaInfo& want) {
    same(message.hasSchemaVersion(), true);
    auto answer = std::make_shared<std::promise<std::pair<Result, SchemaInfo>>>();
    t.client.getSchemaInfoAsync(t.topic, message.getLongSchemaVersion(),
                                [answer](Result result, const SchemaInfo& schema) { answer->set_value({result, schema}); });
    auto [result, got] = answer->get_future().get();
    ok(result);
    same(std::string(strSchemaType(got.getSchemaType())), strSchemaType(want.getSchemaType()));
    same(got.getSchema(), want.getSchema());
    same(got.getProperties() == want.getProperties(), true);
}

auto roundTrip(const SchemaInfo& schema, const std::string& content, const SchemaInfo& incompatible) {
    return [=](Case& t) {
        auto consumer = t.consumer(reading(schema));
        send(t.producer(writing(schema)), {content});
        writtenWith(t, expect(consumer, {content})[0], schema);
        same(t.tryProducer(writing(incompatible)), ResultIncompatibleSchema);
        Consumer refused;
        same(t.client.subscribe(t.topic, "other", reading(incompatible), refused), ResultIncompatibleSchema);
    };
}

auto keyValue(KeyValueEncodingType encoding) {
    return [=](Case& t) {
        const std::string key = R"({"name":"k"})", value = R"({"name":"v"})";
        SchemaInfo schema(user(JSON), user(JSON), encoding);
        ok(t.producer(writing(schema)).send(MessageBuilder().setContent(KeyValue(std::string(key), std::string(value))).build()));
        auto m = receive(t.consumer(reading(schema)));
        same(encoding == KeyValueEncodingType::INLINE ? m.getKeyValueData().getKey() : m.getPartitionKey(), key);
        same(m.getKeyValueData().getValueAsString(), value);
        writtenWith(t, m, schema);
        ok(t.tryProducer(writing({user(JSON), user(JSON, optionalAge), encoding})));
        same(t.tryProducer(writing({user(JSON, requiredAge), user(JSON), encoding})), ResultIncompatibleSchema);
    };
}

void evolution(Case& t) {
    send(t.producer(writing(user(AVRO))), {"\6old"});
    send(t.producer(writing(user(AVRO, optionalAge))), {"\6new\2"});
    auto messages = expect(t.consumer(reading(user(AVRO, optionalAge))), {"\6old", "\6new\2"});
    writtenWith(t, messages[0], user(AVRO));
    writtenWith(t, messages[1], user(AVRO, optionalAge));
}

}  // namespace

Checks schemaChecks() {
    return {
        {"schema-primitive/string", roundTrip({STRING, "String", ""}, "x", user(JSON))},
        {"schema-avro/record", roundTrip(user(AVRO), "\6Ada", user(AVRO, requiredAge))},
        {"schema-json/record", roundTrip(user(JSON), R"({"name":"Ada"})", user(JSON, requiredAge))},
        {"schema-protobuf/native", roundTrip(native("google.protobuf.Timestamp"), "\10\7", native("google.protobuf.Duration"))},
        {"schema-key-value/inline", keyValue(KeyValueEncodingType::INLINE)},
        {"schema-key-value/separated", keyValue(KeyValueEncodingType::SEPARATED)},
        {"schema-evolution/each-message-names-its-version", evolution},
        {"http-lookup/schema-versions", evolution},
        {"http-lookup/key-value-schema", keyValue(KeyValueEncodingType::INLINE)},
    };
}
