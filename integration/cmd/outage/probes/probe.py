"""librdkafka and Pulsar's Python client; see ../probes.go."""

import os
import sys
import threading
import time

import confluent_kafka
import pulsar

settings, brokers, url, group = sys.argv[1:5]
partitions, tuned = range(int(sys.argv[5])), settings == "tuned"


def note(client, role, partition):
    os.write(1, f"{client} {role} {partition}\n".encode())


def produce_to_kafka(config):
    def stored(error, record):
        if error is None:
            note("librdkafka", "produce", record.partition())

    producer = confluent_kafka.Producer(config)
    while True:
        for i in partitions:
            producer.produce("out", b"x", partition=i, on_delivery=stored)
        until = time.monotonic() + 0.5
        while (left := until - time.monotonic()) > 0:
            producer.poll(left)


def consume_from_kafka(config):
    consumer = confluent_kafka.Consumer(config | {"group.id": group, "client.rack": "a"})
    consumer.subscribe(["in"], on_assign=lambda *_: note("librdkafka", "rebalance", 0))
    while True:
        record = consumer.poll(1)
        if record is not None and record.error() is None:
            note("librdkafka", "consume", record.partition())


def produce_to_pulsar(client):
    def stored(partition):
        return lambda result, _: result == pulsar.Result.Ok and note("pulsar-python", "produce", partition)

    producers = [client.create_producer(f"out-partition-{i}") for i in partitions]
    while True:
        for i in partitions:
            producers[i].send_async(b"x", stored(i))
        time.sleep(0.5)


def consume_from_pulsar(client):
    consumer = client.subscribe("in", "pulsar-" + group, consumer_type=pulsar.ConsumerType.Shared)
    while True:
        message = consumer.receive()
        note("pulsar-python", "consume", message.topic_name().rsplit("-", 1)[1])
        consumer.acknowledge(message)


kafka_config, pulsar_config = {"bootstrap.servers": brokers}, {}
if tuned:
    kafka_config |= {"socket.timeout.ms": 5000, "socket.connection.setup.timeout.ms": 2000}
    pulsar_config = {"connection_timeout_ms": 2000, "operation_timeout_seconds": 5}
pulsar_client = pulsar.Client(url, **pulsar_config)
for work, argument in (
    (produce_to_kafka, kafka_config),
    (consume_from_kafka, kafka_config),
    (produce_to_pulsar, pulsar_client),
    (consume_from_pulsar, pulsar_client),
):
    threading.Thread(target=work, args=(argument,)).start()
