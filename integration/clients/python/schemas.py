"""Checks of schemas."""

import pulsar
from google.protobuf.timestamp_pb2 import Timestamp
from google.protobuf.wrappers_pb2 import StringValue
from pulsar.schema import AvroSchema, Integer, JsonSchema, ProtobufNativeSchema, Record, String, StringSchema

from case import check, equal, expect, refused

NAME = {"name": "name", "type": "string"}
AGE = {"name": "age", "type": "int", "default": -1}


class User(Record):
    name = String()
    age = Integer()


class Order(Record):
    number = Integer(required=True)


def avro(*fields):
    return AvroSchema(None, {"type": "record", "name": "User", "fields": list(fields)})


def version(message):
    return int.from_bytes(message.schema_version().encode(), "big") if message.schema_version() else None


@check("schema-primitive/string", StringSchema(), "grüß", JsonSchema(User))
@check("schema-avro/record", AvroSchema(User), User(name="Ada", age=36), AvroSchema(Order))
@check("schema-json/record", JsonSchema(User), User(name="Ada", age=36), JsonSchema(Order))
@check("schema-protobuf/native", ProtobufNativeSchema(Timestamp), Timestamp(seconds=7), ProtobufNativeSchema(StringValue))
def round_trip(t, schema, value, incompatible):
    consumer = t.consumer(schema=schema)
    t.producer(schema=schema).send(value)
    equal(version(expect(consumer, [value])[0]), 0)
    with refused(pulsar.IncompatibleSchema):
        t.producer(schema=incompatible)


@check("schema-evolution/old-and-new-versions-are-read")
@check("http-lookup/schema-versions")
def evolution(t):
    # The new field comes first, so the other version can only be decoded with the writer's schema from the broker.
    t.producer(schema=avro(NAME)).send({"name": "old"})
    t.producer(schema=avro(AGE, NAME)).send({"name": "new", "age": 3})
    messages = expect(t.consumer(schema=avro(AGE, NAME)), [{"name": "old", "age": -1}, {"name": "new", "age": 3}])
    equal([version(m) for m in messages], [0, 1])
    expect(t.consumer(subscription="old", schema=avro(NAME)), [{"name": "old"}, {"name": "new"}])


@check("schema-evolution/field-without-default-is-refused")
def incompatible(t):
    t.producer(schema=avro(NAME))
    changed = avro(NAME, {"name": "age", "type": "int"})
    with refused(pulsar.IncompatibleSchema):
        t.producer(schema=changed)
    with refused(pulsar.IncompatibleSchema):
        t.consumer(schema=changed)
