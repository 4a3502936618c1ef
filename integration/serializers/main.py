"""Confluent's serializers for Python, and Pulsar's Avro reader. See install.sh."""

import json
import sys
from base64 import b64decode, b64encode
from typing import Any

import pulsar
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

Exchange = dict[str, Any]

registry = SchemaRegistryClient({"url": sys.argv[1], "max.retries": 0})


def order_class(request: Exchange) -> type:
    files = descriptor_pb2.FileDescriptorSet.FromString(b64decode(request["descriptors"]))
    return message_factory.GetMessages(files.file)["shop.Order"]


def serialize(request: Exchange) -> Exchange:
    value = request["value"]
    if request["format"] == "AVRO":
        serializer = AvroSerializer(registry, request["schema"])
    elif request["format"] == "JSON":
        serializer = JSONSerializer(request["schema"], registry)
    else:
        value = json_format.ParseDict(value, order_class(request)())
        serializer = ProtobufSerializer(type(value), registry)
    return {"payload": b64encode(serializer(value, SerializationContext(request["topic"], MessageField.VALUE))).decode()}


def deserialize(request: Exchange) -> Exchange:
    arguments = b64decode(request["payload"]), SerializationContext(request["topic"], MessageField.VALUE)
    if request["format"] == "AVRO":
        return {"value": AvroDeserializer(registry)(*arguments)}
    if request["format"] == "JSON":
        return {"value": JSONDeserializer(None, schema_registry_client=registry)(*arguments)}
    message = ProtobufDeserializer(order_class(request), schema_registry_client=registry)(*arguments)
    return {"value": json_format.MessageToDict(message)}


def read_with_pulsar(request: Exchange) -> Exchange:
    client = pulsar.Client(request["service"], logger=pulsar.FileLogger(pulsar.LoggerLevel.Error, "/dev/stderr"))
    schema = pulsar.schema.AvroSchema(None, json.loads(request["schema"]))
    consumer = client.subscribe(request["topic"], "python", schema=schema, initial_position=pulsar.InitialPosition.Earliest)
    values = []
    for _ in range(request["count"]):
        message = consumer.receive(30_000)
        try:
            values.append(message.value())
        except (EOFError, IndexError):
            values.append({"note": "undecodable"})
    client.close()
    return {"values": values}


for line in sys.stdin:
    asked = json.loads(line)
    action = {"serialize": serialize, "deserialize": deserialize, "pulsar": read_with_pulsar}[asked["action"]]
    print(json.dumps(action(asked)), flush=True)
