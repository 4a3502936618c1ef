"""Checks of producers, consumers and readers without a schema."""

import os
import queue
import re
import time
from datetime import timedelta

import pulsar
import requests
from pulsar import CompressionType, ConsumerType, ProducerAccessMode

from case import WAIT_MS, Skip, check, equal, eventually, expect, numbered, refused, send, take, values


@check("produce-consume/metadata")
def metadata(t):
    consumer = t.consumer()
    sent = t.producer(producer_name="p").send(b"x", properties={"a": "b"}, partition_key="k", event_timestamp=7)
    (m,) = expect(consumer, [b"x"])
    equal((m.properties(), m.partition_key(), m.event_timestamp(), m.producer_name()), ({"a": "b"}, "k", 7, "p"))
    equal(str(m.message_id()), str(sent))


@check("produce-consume/partitioned")
@check("http-lookup/partitioned")
def partitioned(t):
    t.admin("PUT", "partitions", 3)
    consumer = t.consumer()
    send(t.producer(), numbered(9))
    messages = take(consumer, 9)
    equal(sorted(values(messages)), numbered(9))
    equal({m.topic_name() for m in messages}, {f"{t.topic}-partition-{i}" for i in range(3)})


@check("batches/one-entry")
def batch(t):
    consumer = t.consumer()
    producer = t.producer(batching_enabled=True, batching_max_publish_delay_ms=WAIT_MS)
    for content in numbered(10):
        producer.send_async(content, None)
    producer.flush()
    equal([m.message_id().batch_index() for m in expect(consumer, numbered(10))], list(range(10)))


@check("chunks/above-the-frame-limit")
def chunks(t):
    consumer, content = t.consumer(), os.urandom(6 << 20)
    t.producer(chunking_enabled=True).send(content)
    consumer.acknowledge(expect(consumer, [content])[0])
    t.await_backlog(0)


@check("compression/lz4", CompressionType.LZ4)
@check("compression/zlib", CompressionType.ZLib)
@check("compression/zstd", CompressionType.ZSTD)
@check("compression/snappy", CompressionType.SNAPPY)
def compression(t, kind):
    consumer = t.consumer()
    t.producer(compression_type=kind).send(b"abc" * 9000)
    expect(consumer, [b"abc" * 9000])


@check("encryption/rsa")
def encryption(t):
    keys = pulsar.CryptoKeyReader("public.pem", "private.pem")
    with_key = t.consumer(crypto_key_reader=keys)
    without = t.consumer(subscription="other", crypto_failure_action=pulsar.ConsumerCryptoFailureAction.CONSUME)
    t.producer(encryption_key="key", crypto_key_reader=keys).send(b"secret")
    expect(with_key, [b"secret"])
    assert b"secret" not in without.receive(WAIT_MS).data(), "read without the key"


@check("shared-failover/shared", ConsumerType.Shared)
@check("shared-failover/failover", ConsumerType.Failover)
def take_over(t, kind):
    first = t.consumer(consumer_type=kind, consumer_name="a")
    send(t.producer(), numbered(5))
    expect(first, numbered(5))
    second = t.consumer(consumer_type=kind, consumer_name="b")
    first.close()
    expect(second, numbered(5))


@check("shared-failover/exclusive-is-busy")
def busy(t):
    t.consumer()
    with refused(pulsar.ConsumerBusy):
        t.consumer()


@check("key-shared/auto-split", [None, None])
@check("key-shared/sticky", [(0, 32767), (32768, 65535)])
def key_shared(t, ranges):
    arrived = queue.Queue()
    for i, hashes in enumerate(ranges):
        t.consumer(
            consumer_type=ConsumerType.KeyShared,
            key_shared_policy=hashes and pulsar.ConsumerKeySharedPolicy(pulsar.KeySharedMode.Sticky, False, [hashes]),
            message_listener=lambda _, m, i=i: arrived.put((i, m.partition_key())),
        )
    producer = t.producer()
    for n in range(80):
        producer.send(b"x", partition_key=f"key-{n % 40}")
    owners = {arrived.get(timeout=WAIT_MS / 1000) for _ in range(80)}
    equal((len(owners), {i for i, _ in owners}), (40, {0, 1}))


@check("negative-ack/counted")
def negative_ack(t):
    consumer = t.consumer(consumer_type=ConsumerType.Shared, negative_ack_redelivery_delay_ms=100)
    t.producer().send(b"x")
    consumer.negative_acknowledge(expect(consumer, [b"x"])[0])
    equal(expect(consumer, [b"x"])[0].redelivery_count(), 1)


@check("grouped-ack/cumulative-and-individual")
def grouped_ack(t):
    consumer = t.consumer()
    send(t.producer(), numbered(6))
    messages = take(consumer, 6)
    consumer.acknowledge_cumulative(messages[1])
    consumer.acknowledge(messages[3])
    consumer.acknowledge(messages[4])
    t.await_backlog(2)
    consumer.close()
    expect(t.consumer(), [b"002", b"005"])


@check("dead-letter/initial-subscription")
def dead_letter(t):
    policy = pulsar.ConsumerDeadLetterPolicy(1, t.topic + "-dead", "kept")
    consumer = t.consumer(consumer_type=ConsumerType.Shared, negative_ack_redelivery_delay_ms=100, dead_letter_policy=policy)
    t.producer().send(b"x")
    for _ in range(2):
        consumer.negative_acknowledge(expect(consumer, [b"x"])[0])
    t.await_backlog(0)
    expect(t.consumer(t.topic + "-dead", "kept", initial_position=pulsar.InitialPosition.Latest), [b"x"])


@check("delayed/not-early")
def delayed(t):
    consumer, producer, start = t.consumer(consumer_type=ConsumerType.Shared), t.producer(), time.time()
    producer.send(b"x", deliver_after=timedelta(seconds=5))
    expect(consumer, [b"x"])
    assert time.time() - start > 3, "delivered early"  # Pulsar may be early by a tick and its rounding


@check("reader/from-an-id-to-the-end")
def reader(t):
    ids = send(t.producer(), numbered(5))
    reader, read = t.client.create_reader(t.topic, ids[1]), []
    while reader.has_message_available():
        read.append(reader.read_next(WAIT_MS))
    equal(values(read), numbered(5)[2:])


@check("table-view/latest-of-each-key")
def table_view(t):
    producer = t.producer()
    for key, content in ("a", b"1"), ("b", b"2"), ("a", b"3"):
        producer.send(content, partition_key=key)
    view = t.client.create_table_view(t.topic)
    equal((view.get("a"), view.get("b")), (b"3", b"2"))
    producer.send(b"4", partition_key="b")
    eventually(lambda: view.get("b"), b"4")


@check("multi-topic/two-topics")
def multi_topic(t):
    consumer = t.consumer([t.topic + "-a", t.topic + "-b"])
    for suffix in "-a", "-b":
        t.producer(suffix).send(b"x")
        equal(expect(consumer, [b"x"])[0].topic_name(), t.topic + suffix)


@check("pattern/existing-topics")
@check("http-lookup/pattern")
def pattern(t):
    for suffix in "-out", "-in-1", "-in-2":
        t.producer(suffix).send(suffix.encode())
    equal(sorted(values(take(t.consumer(re.compile(t.topic + "-in-.*")), 2))), [b"-in-1", b"-in-2"])


@check("seek/id-and-time")
def seek(t):
    consumer, producer = t.consumer(start_message_id_inclusive=True), t.producer()
    for content in numbered(4):
        producer.send(content)
        time.sleep(0.01)  # each gets a publish time of its own
    messages = take(consumer, 4)
    consumer.seek(messages[1].message_id())
    expect(consumer, numbered(4)[1:])
    consumer.seek(messages[2].publish_timestamp())
    expect(consumer, numbered(4)[2:])


@check("exclusive-producer/fencing")
def fencing(t):
    consumer, first = t.consumer(), t.producer(access_mode=ProducerAccessMode.Exclusive)
    with refused(pulsar.ProducerFenced):
        t.producer(access_mode=ProducerAccessMode.Exclusive)
    t.producer(access_mode=ProducerAccessMode.ExclusiveWithFencing).send(b"second")
    with refused(pulsar.ProducerFenced):
        first.send(b"first")
    expect(consumer, [b"second"])


@check("deduplication/across-producers")
def deduplication(t):
    consumer, producer = t.consumer(), t.producer(producer_name="p")
    producer.send(b"first", sequence_id=5)
    producer.close()
    producer = t.producer(producer_name="p")
    equal(producer.last_sequence_id(), 5)
    producer.send(b"again", sequence_id=5)
    producer.send(b"next", sequence_id=6)
    expect(consumer, [b"first", b"next"])


@check("terminate/no-new-producer")
def terminate(t):
    producer = t.producer()
    producer.send(b"last")
    producer.close()
    t.admin("POST", "terminate")
    with refused(pulsar.TopicTerminated):
        t.producer()
    expect(t.consumer(), [b"last"])


@check("partitions-update/nothing-lost", group="slow")
def partitions_update(t):
    if os.environ.get("CLIENTS_FAST") == "1":
        raise Skip("CLIENTS_FAST is set, and the client looks for partitions once a minute")
    t.admin("PUT", "partitions", 1)
    consumer = t.consumer(initial_position=pulsar.InitialPosition.Latest)
    t.admin("POST", "partitions", 2)
    t.producer("-partition-1").send(b"x")
    equal(consumer.receive(60_000 + WAIT_MS).data(), b"x")


@check("reconnect/broker-killed", group="kill")
def reconnect(t):
    if not os.environ.get("KILL_URL"):
        raise Skip("an outside server cannot be killed")
    schema = pulsar.schema.StringSchema()
    consumer, producer = t.consumer(schema=schema), t.producer(schema=schema, send_timeout_millis=0)
    producer.send("before")
    expect(consumer, ["before"])
    requests.post(os.environ["KILL_URL"], params={"topic": t.topic}, timeout=120).raise_for_status()
    producer.send("after")
    expect(consumer, ["before", "after"])
