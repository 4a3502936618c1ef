package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.CompressionType;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Range;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.common.util.Murmur3_32Hash;

/** Where readers and table views begin, and that they know where the topic ends. */
final class Readers extends Fixture {
    @Check("reader")
    void emptyTopic() throws Exception {
        var readers = List.of(reader(MessageId.earliest).create(), reader(MessageId.latest).create());
        assertFalse(reader(MessageId.latest).startMessageIdInclusive().create().hasMessageAvailable());
        for (var reader : readers) {
            assertFalse(reader.hasMessageAvailable());
        }
        send(producer().create(), 0, 3);
        for (var reader : readers) {
            awaitEquals(true, reader::hasMessageAvailable);
            assertEquals(range(0, 3), readAvailable(reader));
        }
    }

    @Check("reader")
    void startPositions() throws Exception {
        assertStartPositions(send(producer().create(), 0, 10));
    }

    @Check("reader")
    void startPositionsInBatches() throws Exception {
        assertStartPositions(send(batchingProducer(4).create(), 0, 10));
    }

    /** After an unload the newest ledger is empty, and the last message is in the one before. */
    @Check("reader")
    void startPositionsAfterUnload() throws Exception {
        consumer().subscribe().close();
        var ids = send(batchingProducer(4).create(), 0, 10);
        admin.topics().unload(topic);
        assertStartPositions(ids);
    }

    private void assertStartPositions(List<MessageId> ids) throws Exception {
        assertEquals(range(0, 10), readAvailable(reader(MessageId.earliest).create()));
        assertEquals(List.of(), readAvailable(reader(MessageId.latest).create()));
        for (int n : List.of(0, 5, 7, 9)) {
            assertEquals(range(n + 1, 10), readAvailable(reader(ids.get(n)).create()));
            assertEquals(range(n, 10), readAvailable(reader(ids.get(n)).startMessageIdInclusive().create()));
        }
    }

    @Check("reader")
    void latestInclusive() throws Exception {
        send(producer().create(), 0, 5);
        assertEquals(List.of(4), readAvailable(reader(MessageId.latest).startMessageIdInclusive().create()));
    }

    @Check("reader")
    void rollbackDuration() throws Exception {
        Clock twoHoursAgo = Clock.offset(Clock.systemUTC(), Duration.ofHours(-2));
        var past = connect(PulsarClient.builder().serviceUrl(server.url()).clock(twoHoursAgo));
        send(past.newProducer().topic(topic).create(), 0, 3);
        send(producer().create(), 3, 6);
        for (var hoursAndFirst : Map.of(1, 3, 3, 0).entrySet()) {
            var reader = client.newReader().topic(topic).startMessageFromRollbackDuration(hoursAndFirst.getKey(), HOURS).create();
            assertEquals(hoursAndFirst.getValue(), number(await(reader.readNextAsync())));
        }
    }

    @Check("reader")
    void partitionedTopic() throws Exception {
        admin.topics().createPartitionedTopic(topic, 3);
        send(producer().create(), 0, 2); // one partition stays empty
        assertEquals(range(0, 2), sorted(readAvailable(reader(MessageId.earliest).create())));
    }

    @Check("reader")
    void keyHashRange() throws Exception {
        var producer = producer().create();
        for (int n = 0; n < 20; n++) {
            producer.newMessage().key(Integer.toString(n)).value(payload(n)).send();
        }
        var reader = reader(MessageId.earliest).keyHashRange(Range.of(0, 29_999)).create();
        for (int n = 0; n < 20; n++) {
            if (Murmur3_32Hash.getInstance().makeHash(payload(n)) % 65_536 < 30_000) {
                assertEquals(n, number(await(reader.readNextAsync())));
            }
        }
    }

    @Check("reader")
    void continuesInsideABatchAfterUnload() throws Exception {
        consumer().subscribe().close();
        send(batchingProducer(4).create(), 0, 12);
        var reader = reader(MessageId.earliest).receiverQueueSize(2).create();
        assertEquals(0, number(reader.readNext()));
        admin.topics().unload(topic);
        awaitEquals(true, () -> admin.topics().getStats(topic).getSubscriptions().size() == 2 && reader.isConnected());
        assertEquals(range(1, 12), readAvailable(reader));
    }

    @Check("compaction")
    void latestOfEachKey() throws Exception {
        admin.topics().createSubscription(topic, "compacted", MessageId.earliest);
        var want = new ArrayList<String>();
        for (var compression : CompressionType.values()) {
            var producer = producer(Schema.STRING).compressionType(compression).batchingMaxPublishDelay(1, TimeUnit.MINUTES).create();
            producer.newMessage().key("kept-" + compression).value("old").sendAsync();
            producer.newMessage().key("deleted").value("old").sendAsync();
            producer.newMessage().key("kept-" + compression).value(compression.name()).sendAsync();
            producer.newMessage().key("deleted").value(null).sendAsync();
            producer.flush();
            want.add(compression.name());
        }
        admin.topics().triggerCompaction(topic);
        awaitEquals("SUCCESS", () -> admin.topics().compactionStatus(topic).status.name());
        admin.topics().unload(topic);
        var reader = client.newReader(Schema.STRING).topic(topic).readCompacted(true).receiverQueueSize(2).startMessageId(MessageId.earliest).create();
        var consumer = client.newConsumer(Schema.STRING).topic(topic).readCompacted(true).receiverQueueSize(2).subscriptionName("compacted").subscribe();
        for (var value : want) {
            assertTrue(reader.hasMessageAvailable());
            assertEquals(value, await(reader.readNextAsync()).getValue());
            assertEquals(value, await(consumer.receiveAsync()).getValue());
        }
        assertEquals(false, reader.hasMessageAvailable());
        assertEquals(want.size(), client.newTableViewBuilder(Schema.STRING).topic(topic).create().size());
    }

    @Check("table-view")
    void loadsAndFollows() throws Exception {
        var producer = producer(Schema.STRING).create();
        producer.newMessage().key("a").value("old").send();
        producer.newMessage().key("b").value("kept").send();
        producer.newMessage().key("a").value("new").send();
        var view = client.newTableViewBuilder(Schema.STRING).topic(topic).create();
        assertEquals(Map.of("a", "new", "b", "kept").entrySet(), view.entrySet());
        producer.newMessage().key("a").value(null).send();
        producer.newMessage().key("c").value("added").send();
        awaitEquals(Map.of("b", "kept", "c", "added").entrySet(), () -> Set.copyOf(view.entrySet()));
    }

    @Check("table-view")
    void refreshOfPartitions() throws Exception {
        admin.topics().createPartitionedTopic(topic, 3);
        var view = client.newTableViewBuilder(Schema.INT32).topic(topic).create();
        assertTrue(view.isEmpty());
        var producer = producer(Schema.INT32).create();
        for (int n = 0; n < 12; n++) {
            producer.newMessage().key("key-" + n).value(n).send();
        }
        await(view.refreshAsync());
        awaitEquals(range(0, 12), () -> sorted(view.values()));
    }
}
