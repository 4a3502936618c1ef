package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pulsar.client.api.BatchReceivePolicy;
import org.apache.pulsar.client.api.CompressionType;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.MessageIdAdv;
import org.apache.pulsar.client.api.PulsarClientException.InvalidMessageException;
import org.apache.pulsar.client.api.Schema;

/** What a producer sends is what a consumer receives: single, batched, chunked, compressed or delayed. */
final class Messages extends Fixture {
    @Check("produce-consume")
    void metadata() throws Exception {
        var consumer = consumer().subscribe();
        MessageId id = producer().producerName("writer").create().newMessage().value(payload(1))
                .key("key").orderingKey(payload(2)).property("city", "Zürich").eventTime(1234).sequenceId(7).send();
        var message = receive(consumer);
        assertEquals(id, message.getMessageId());
        assertEquals(1, number(message));
        assertEquals("key", message.getKey());
        assertArrayEquals(payload(2), message.getOrderingKey());
        assertEquals(Map.of("city", "Zürich"), message.getProperties());
        assertEquals(1234, message.getEventTime());
        assertEquals(7, message.getSequenceId());
        assertEquals("writer", message.getProducerName());
    }

    @Check("produce-consume")
    void orderWithDefaultSettings() throws Exception {
        var consumer = client.newConsumer().topic(topic).subscriptionName(SUBSCRIPTION).subscribe();
        send(client.newProducer().topic(topic).create(), 0, 5000);
        assertReceives(range(0, 5000), consumer);
    }

    @Check("produce-consume")
    void emptyAndNullValues() throws Exception {
        var consumer = consumer().subscribe();
        var producer = producer().create();
        producer.send(new byte[0]);
        producer.send(null);
        assertArrayEquals(new byte[0], receive(consumer).getValue());
        assertNull(receive(consumer).getValue());
    }

    @Check("produce-consume")
    void nonPersistentTopic() throws Exception {
        topic = "non-" + topic;
        var producer = producer(Schema.STRING).create();
        producer.send("nobody listens");
        var consumer = consumer(Schema.STRING).subscribe();
        // The broker drops messages until the consumer's permits have arrived.
        awaitEquals(true, () -> subscriptionStats().getConsumers().get(0).getAvailablePermits() > 0);
        producer.send("heard");
        assertEquals("heard", receive(consumer).getValue());
    }

    @Check("batches")
    void oneEntryPerBatch() throws Exception {
        var consumer = consumer().subscribe();
        var ids = send(batchingProducer(10).create(), 0, 25);
        var messages = receive(consumer, 25);
        assertEquals(range(0, 25), numbers(messages));
        assertEquals(ids, messages.stream().map(Message::getMessageId).toList());
        assertEquals(3, ids.stream().map(id -> ((MessageIdAdv) id).getEntryId()).distinct().count());
        assertEquals(0, consumer.getLastMessageIds().get(0).compareTo(ids.get(24)));
    }

    @Check("batches")
    void largerThanTheReceiverQueue() throws Exception {
        var consumer = consumer(Shared).receiverQueueSize(3).subscribe();
        send(batchingProducer(20).create(), 0, 100);
        assertReceivesInAnyOrder(range(0, 100), consumer);
    }

    @Check("batches")
    void batchReceive() throws Exception {
        var policy = BatchReceivePolicy.builder().maxNumMessages(12).timeout(WAIT_SECONDS, SECONDS).build();
        var consumer = consumer().batchReceivePolicy(policy).subscribe();
        send(batchingProducer(4).create(), 0, 12);
        var messages = consumer.batchReceive();
        assertEquals(12, messages.size());
        consumer.acknowledge(messages);
        awaitBacklog(0);
    }

    @Check(value = "chunks", alone = true)
    void largerThanTheBrokerAllows() throws Exception {
        byte[] large = randomBytes(11 << 20);
        var consumer = consumer().subscribe();
        assertThrows(InvalidMessageException.class, () -> producer().create().send(large));
        producer().enableChunking(true).create().send(large);
        var message = receive(consumer);
        assertArrayEquals(large, message.getValue());
        consumer.acknowledge(message);
        awaitBacklog(0);
    }

    @Check("chunks")
    void stayTogetherOnShared() throws Exception {
        Set<ByteBuffer> received = ConcurrentHashMap.newKeySet();
        for (int i = 0; i < 2; i++) {
            consumer(Shared).messageListener((c, message) -> received.add(ByteBuffer.wrap(message.getData()))).subscribe();
        }
        var producer = producer().enableChunking(true).chunkMaxMessageSize(1000).create();
        Set<ByteBuffer> sent = new HashSet<>();
        for (int size = 30_000; size < 30_006; size++) {
            producer.send(randomBytes(size));
            sent.add(ByteBuffer.wrap(randomBytes(size)));
        }
        awaitEquals(sent, () -> received);
    }

    @Check("chunks")
    void redeliveredThroughASmallQueue() throws Exception {
        byte[] large = randomBytes(30_000);
        var builder = consumer(Shared).receiverQueueSize(4);
        var first = builder.subscribe();
        producer().enableChunking(true).chunkMaxMessageSize(1000).create().send(large);
        assertArrayEquals(large, receive(first).getValue());
        var second = builder.subscribe();
        first.close();
        assertArrayEquals(large, receive(second).getValue());
    }

    @Check("chunks")
    void readerSeeksToOne() throws Exception {
        var producer = producer().enableChunking(true).chunkMaxMessageSize(1000).create();
        producer.send(randomBytes(5000));
        MessageId second = producer.send(randomBytes(6000));
        var reader = reader(MessageId.earliest).startMessageIdInclusive().create();
        reader.seek(second);
        assertArrayEquals(randomBytes(6000), await(reader.readNextAsync()).getValue());
        assertFalse(reader.hasMessageAvailable());
    }

    @Check("compression")
    void eachKind() throws Exception {
        var consumer = consumer().subscribe();
        byte[] text = "compressible ".repeat(10_000).getBytes(UTF_8);
        for (var kind : EnumSet.complementOf(EnumSet.of(CompressionType.NONE))) {
            for (boolean batched : List.of(false, true)) {
                producer().compressionType(kind).enableBatching(batched).create().send(text);
                assertArrayEquals(text, receive(consumer).getValue(), kind.name());
            }
        }
        long stored = admin.topics().getStats(topic).getBytesInCounter();
        assertTrue(stored > 0 && stored < text.length, "the broker received " + stored + " bytes");
    }

    @Check("delayed")
    void notBeforeItsTime() throws Exception {
        var consumer = consumer(Shared).subscribe();
        var producer = producer().create();
        producer.newMessage().value(payload(0)).deliverAfter(1, HOURS).send();
        producer.send(payload(1));
        assertEquals(1, number(receive(consumer)));
        long due = System.currentTimeMillis() + 4000;
        producer.newMessage().value(payload(2)).deliverAt(due).send();
        assertEquals(2, number(receive(consumer)));
        // Pulsar may be early by a tick of a second, and by rounding to half a tick.
        long early = due - System.currentTimeMillis();
        assertTrue(early < 2000, "delivered " + early + " ms early");
    }

    @Check("delayed")
    void ignoredOnExclusive() throws Exception {
        var consumer = consumer().subscribe();
        producer().create().newMessage().value(payload(0)).deliverAfter(1, HOURS).send();
        assertEquals(0, number(receive(consumer)));
    }
}
