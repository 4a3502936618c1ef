"""Reads Avro messages with Pulsar's Python client, for TestGeneratedPairsOfSchemas in ../kafka.

The argument is the service URL. Each line of input has a topic, the reader's schema and a count, as JSON. The answer is a line with the
list of the values, in which null stands for a message that the client could not decode.
"""

import datetime
import json
import logging
import sys

import pulsar
from pulsar.schema import AvroSchema

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)


def microseconds(time: datetime.datetime) -> int:
    return (time - EPOCH) // datetime.timedelta(microseconds=1)


def value_of(message: pulsar.Message) -> object:
    try:
        return message.value()
    except Exception:  # the client passes on whatever its decoder raises
        return None


def main() -> None:
    logging.disable()
    client = pulsar.Client(sys.argv[1], logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
    for line in sys.stdin:
        request = json.loads(line)
        schema = AvroSchema(None, json.loads(request["schema"]))
        consumer = client.subscribe(request["topic"], "python", schema=schema, initial_position=pulsar.InitialPosition.Earliest)
        values = [value_of(consumer.receive(30_000)) for _ in range(request["count"])]
        print(json.dumps(values, default=microseconds), flush=True)
        consumer.close()
    client.close()


main()
