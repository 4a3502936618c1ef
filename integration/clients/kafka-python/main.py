import os
import time
from functools import partial

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewPartitions, NewTopic
from kafka_checks import CODECS, CREDENTIALS, equal, pem, run, two_protocols, until

PLAIN = {"bootstrap_servers": os.environ["KAFKA_BROKERS"].split(",")}
START = int(time.time() * 1000)


def send(name, numbers, settings=PLAIN):
    producer = KafkaProducer(**settings)
    sent = [producer.send(name, b"%d" % n, timestamp_ms=START + n) for n in numbers]
    equal(list(numbers), [s.get(60).offset for s in sent])
    producer.close()


def receive(name, count, connection=PLAIN):
    """Reads as a member of a group, and commits."""
    consumer, got = KafkaConsumer(name, group_id=name, auto_offset_reset="earliest", **connection), []
    until(f"{count} messages", lambda: got.extend(sum(consumer.poll(1000).values(), [])) or len(got) >= count)
    consumer.commit()
    consumer.close()
    return got


def round_trip(producer, name, connection=PLAIN, numbers=range(300)):
    send(name, numbers, {**connection, **producer})
    equal(list(numbers), [int(m.value) for m in receive(name, len(numbers), connection)])


def fields(name):
    sent = [(b"key", b"value", [("a", b"\xff"), ("a", b"")]), (None, b"", []), (b"", None, [])]
    producer = KafkaProducer(**PLAIN)
    for key, value, headers in sent:
        producer.send(name, key=key, value=value, headers=headers).get(60)
    producer.close()
    equal(sent, [(m.key, m.value, m.headers) for m in receive(name, 3)])


def seek(name):
    send(name, range(10))
    consumer, first = KafkaConsumer(**PLAIN), TopicPartition(name, 0)
    equal(4, consumer.offsets_for_times({first: START + 4})[first].offset)
    consumer.close()


def commit(name):
    round_trip({}, name, numbers=range(10))
    round_trip({}, name, numbers=range(10, 20))


def topic_admin(name):
    admin = KafkaAdminClient(**PLAIN)
    admin.create_topics([NewTopic(name, 2, 1)])
    admin.create_partitions({name: NewPartitions(3)})
    until("three partitions", lambda: len(admin.describe_topics([name])[0]["partitions"]) == 3)
    admin.delete_topics([name])
    until("the topic to go", lambda: name not in admin.list_topics())
    admin.close()


def read_to_the_end(_, topic):
    consumer, first, got = KafkaConsumer(auto_offset_reset="earliest", **PLAIN), TopicPartition(topic, 0), []
    consumer.assign([first])
    end = consumer.end_offsets([first])[first]
    until("the end", lambda: got.extend(consumer.poll(100).get(first, [])) or consumer.position(first) == end)
    consumer.close()
    return [m.value for m in got]


def secure(protocol, **settings):
    brokers = os.environ[f"KAFKA_{protocol}_BROKERS"].split(",")
    return partial(round_trip, {}, connection={"bootstrap_servers": brokers, "security_protocol": protocol, "ssl_cafile": pem("cacert"), **settings})


if CREDENTIALS:
    run({
        "tls/certificate": secure("SSL", ssl_certfile=pem("client-cert"), ssl_keyfile=pem("client-key")),
        "sasl-plain/password": secure("SASL_SSL", sasl_mechanism="PLAIN", sasl_plain_username="admin", sasl_plain_password="123456"),
    })
else:
    run({
        "produce-consume/fields": fields,
        **{f"compression/{codec}": partial(round_trip, {"compression_type": codec}) for codec in CODECS},
        "idempotence/small-batches": partial(round_trip, {"enable_idempotence": True, "batch_size": 256}),
        "seek/time": seek,
        "groups/commit": commit,
        "topic-admin/create-grow-delete": topic_admin,
        **two_protocols(read_to_the_end),
    })
