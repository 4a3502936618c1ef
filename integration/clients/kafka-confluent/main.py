import os
import time
from functools import partial

from confluent_kafka import AcknowledgeType, Consumer, KafkaError, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic
from kafka_checks import CODECS, CREDENTIALS, equal, pem, run, two_protocols, until

PLAIN = {"bootstrap.servers": os.environ["KAFKA_BROKERS"]}
START = int(time.time() * 1000)


def result(futures):
    return next(iter(futures.values())).result(60)


def create(name, partitions, connection=PLAIN):
    admin = AdminClient(connection)
    admin.poll(0)
    result(admin.create_topics([NewTopic(name, partitions)]))
    until("the topic", lambda: name in admin.list_topics(timeout=60).topics)
    return admin


def send(name, numbers, settings=PLAIN):
    producer, errors = Producer(settings), []
    for n in numbers:
        producer.produce(name, str(n), timestamp=START + n, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    equal([None] * len(numbers), errors)


def member(name, settings=PLAIN):
    consumer = Consumer({"group.id": name, "auto.offset.reset": "earliest", **settings})
    consumer.subscribe([name])
    return consumer


def receive(consumer, count):
    got = []
    until(f"{count} messages", lambda: got.extend(consumer.consume(count, 0.1)) or len(got) >= count)
    equal([None] * count, [m.error() for m in got])
    return got


def round_trip(producer, name, connection=PLAIN):
    create(name, 1, connection)
    send(name, range(1000), {**connection, **producer})
    consumer = member(name, connection)
    equal([(n, n) for n in range(1000)], [(m.offset(), int(m.value())) for m in receive(consumer, 1000)])
    consumer.close()


def fields(name):
    sent = [(b"key", b"value", [("a", b"\xff"), ("a", None)]), (None, b"", None), (b"", None, None)]
    producer = Producer(PLAIN)
    for key, value, headers in sent:
        producer.produce(name, value, key, headers=headers or [])
    producer.flush(60)
    equal(sent, [(m.key(), m.value(), m.headers()) for m in receive(member(name), 3)])


def seek(name):
    send(name, range(10))
    consumer = member(name)
    equal(4, consumer.offsets_for_times([TopicPartition(name, 0, START + 4)], 60)[0].offset)
    equal((0, 10), consumer.get_watermark_offsets(TopicPartition(name, 0), 60))


def rebalance(protocol, name):
    create(name, 4)
    settings = {**PLAIN, **protocol}
    first = member(name, settings)
    send(name, range(100))
    receive(first, 100)
    first.commit(asynchronous=False)
    second = member(name, settings)
    until("two partitions each", lambda: equal([None, None], [first.poll(0.05), second.poll(0.05)])
          or len(first.assignment()) == len(second.assignment()) == 2)
    first.close()
    send(name, range(100, 200))
    equal(list(range(100, 200)), sorted(int(m.value()) for m in receive(second, 100)))
    second.close()


def change_protocol(assignor, name):
    create(name, 4)
    classic = {**PLAIN, "partition.assignment.strategy": assignor}
    older = member(name, classic)
    for step, settings in enumerate(2 * [{**PLAIN, "group.protocol": "consumer"}] + 3 * [classic]):
        until("all partitions", lambda: equal(None, older.poll(0.05)) or len(older.assignment()) == 4)
        numbers = range(100 * step, 100 * step + 100)
        send(name, numbers)
        equal(list(numbers), sorted(int(m.value()) for m in receive(older, 100)))
        older.commit(asynchronous=False)
        newer = member(name, settings)
        until("two partitions each", lambda: equal([None, None], [older.poll(0.05), newer.poll(0.05)])
              or len(older.assignment()) == len(newer.assignment()) == 2)
        older.close()
        older = newer
    older.close()


def group_admin(name):
    round_trip({}, name)
    admin = AdminClient(PLAIN)
    equal([], result(admin.describe_consumer_groups([name])).members)
    assert name in [g.group_id for g in admin.list_consumer_groups().result(60).valid]
    result(admin.delete_consumer_groups([name]))


def topic_admin(name):
    admin = create(name, 2)
    result(admin.create_partitions([NewPartitions(name, 3)]))
    until("three partitions", lambda: len(admin.list_topics(timeout=60).topics[name].partitions) == 3)
    result(admin.delete_topics([name]))
    until("the topic to go", lambda: name not in admin.list_topics(timeout=60).topics)


def configs(name):
    admin = create(name, 1)
    change = ConfigEntry("retention.ms", "3600000", incremental_operation=AlterConfigOpType.SET)
    result(admin.incremental_alter_configs([ConfigResource("topic", name, incremental_configs=[change])]))
    until("the config", lambda: result(admin.describe_configs([ConfigResource("topic", name)]))["retention.ms"].value == "3600000")


def share_member(name, **settings):
    admin = create(name, 2)
    configs = {"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "3"}
    changes = [ConfigEntry(k, v, incremental_operation=AlterConfigOpType.SET) for k, v in configs.items()]
    result(admin.incremental_alter_configs([ConfigResource("group", name, incremental_configs=changes)]))
    until("the config", lambda: result(admin.describe_configs([ConfigResource("group", name)]))["share.delivery.count.limit"].value == "3")
    consumer = ShareConsumer({"group.id": name, **PLAIN, **settings})
    consumer.subscribe([name])
    return consumer


def share_implicit(name):
    with share_member(name) as consumer:
        send(name, range(3000), {**PLAIN, "compression.type": "lz4"})
        got = []
        until("all records", lambda: got.extend(int(m.value()) for m in consumer.poll(0.1)) or len(got) >= 3000)
        equal(list(range(3000)), sorted(got))
        equal([], [error for error in consumer.commit_sync().values() if error])


def share_by_record(name):
    """A record is accepted, one rejected, one released once, and one until its limit."""
    seen = []

    def step(consumer):
        for m in consumer.poll(0.1):
            n, count = int(m.value()), m.delivery_count()
            seen.append((n, count))
            again = (n, count) == (2, 1) or n == 3
            consumer.acknowledge(m, AcknowledgeType.RELEASE if again else AcknowledgeType.REJECT if n == 1 else AcknowledgeType.ACCEPT)
        equal([], [error for error in consumer.commit_sync().values() if error])

    with share_member(name, **{"share.acknowledgement.mode": "explicit"}) as consumer:
        send(name, range(4))
        until("seven deliveries", lambda: step(consumer) or len(seen) >= 7)
        send(name, [4])
        until("a later record", lambda: step(consumer) or (4, 1) in seen)
    equal([(0, 1), (1, 1), (2, 1), (2, 2), (3, 1), (3, 2), (3, 3), (4, 1)], sorted(seen))


def transactions(name):
    """Copies a topic with its offsets in transactions, of which one is aborted and one fenced."""
    output = name + "-out"
    create(name, 1)
    create(output, 1)
    send(name, range(3))
    source = member(name, {**PLAIN, "enable.auto.commit": False})

    def start():
        producer = Producer({**PLAIN, "transactional.id": name})
        producer.init_transactions(60)
        return producer

    def copy(producer, message):
        producer.begin_transaction()
        producer.produce(output, message.value())
        producer.send_offsets_to_transaction([TopicPartition(name, 0, message.offset() + 1)], source.consumer_group_metadata(), 60)
        producer.flush(60)

    messages, first = receive(source, 3), start()
    copy(first, messages[0])
    first.commit_transaction(60)
    copy(first, messages[2])
    first.abort_transaction(60)
    copy(first, messages[2])
    second = start()
    try:
        first.commit_transaction(60)
        raise AssertionError("a fenced producer commits")
    except KafkaException as e:
        assert e.args[0].fatal(), e
    equal(1, source.committed([TopicPartition(name, 0)], 60)[0].offset)
    copy(second, messages[1])
    second.commit_transaction(60)
    equal([b"0", b"1"], [m.value() for m in receive(member(output), 2)])
    equal(2, source.committed([TopicPartition(name, 0)], 60)[0].offset)


def read_to_the_end(name, topic):
    consumer, got = Consumer({**PLAIN, "group.id": name, "enable.partition.eof": True}), []
    consumer.assign([TopicPartition(topic, 0, 0)])
    until("the end", lambda: got.extend(consumer.consume(1, 0.1)) or got and got[-1].error())
    equal(KafkaError._PARTITION_EOF, got.pop().error().code())
    consumer.close()
    return [m.value() for m in got]


def secure(protocol, settings):
    connection = {"bootstrap.servers": os.environ[f"KAFKA_{protocol}_BROKERS"], "security.protocol": protocol, "ssl.ca.location": pem("cacert")}
    return partial(round_trip, {}, connection={**connection, **settings})


if CREDENTIALS:
    run({
        "tls/certificate": secure("SSL", {"ssl.certificate.location": pem("client-cert"), "ssl.key.location": pem("client-key")}),
        "sasl-plain/password": secure("SASL_SSL", {"sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": "123456"}),
        "sasl-oauthbearer/token": secure("SASL_SSL", {"sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (os.environ["TOKEN"], time.time() + 3600)}),
    })
else:
    run({
        "produce-consume/fields": fields,
        **{f"compression/{codec}": partial(round_trip, {"compression.type": codec}) for codec in CODECS},
        "idempotence/small-batches": partial(round_trip, {"enable.idempotence": True, "batch.num.messages": 10}),
        "seek/time": seek,
        "transactions/copy": transactions,
        "groups/rebalance": partial(rebalance, {"partition.assignment.strategy": "range"}),
        "cooperative-groups/rebalance": partial(rebalance, {"partition.assignment.strategy": "cooperative-sticky"}),
        "consumer-protocol/rebalance": partial(rebalance, {"group.protocol": "consumer"}),
        "consumer-protocol/from-eager": partial(change_protocol, "range"),
        "consumer-protocol/from-cooperative": partial(change_protocol, "cooperative-sticky"),
        "share-groups/implicit": share_implicit,
        "share-groups/by-record": share_by_record,
        "group-admin/describe-delete": group_admin,
        "topic-admin/create-grow-delete": topic_admin,
        **two_protocols(read_to_the_end),
        "configs/alter": configs,
    })
