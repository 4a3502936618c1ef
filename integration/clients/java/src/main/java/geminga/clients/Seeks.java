package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.PulsarClient;

/** Consumers and readers move to a message or to a time. */
final class Seeks extends Fixture {
    @Check("seek")
    void byId() throws Exception {
        var consumer = consumer().startMessageIdInclusive().subscribe();
        var producer = producer().create();
        var ids = send(producer, 0, 10);
        consumer.acknowledgeCumulative(receive(consumer, 10).get(9));
        awaitBacklog(0);
        consumer.seek(ids.get(4));
        assertReceives(range(4, 10), consumer);
        consumer.seek(MessageId.earliest);
        assertReceives(range(0, 10), consumer);
        consumer.seek(MessageId.latest);
        send(producer, 10, 11);
        assertReceives(range(10, 11), consumer);
    }

    /** The client empties its queue when the seek is answered, so it loses what the broker delivers before the answer. */
    @Check("seek")
    void clientReconnectsAtOnce() throws Exception {
        client = connect(PulsarClient.builder().serviceUrl(server.url()).ioThreads(1).startingBackoffInterval(1, MILLISECONDS));
        // A seek that starts on another thread can be answered before the client has attached the step that empties the queue.
        var ioThread = (Executor) client.getClass().getMethod("eventLoopGroup").invoke(client);
        var consumer = consumer().subscribe();
        send(producer().create(), 0, 3);
        for (int i = 0; i < 30; i++) {
            consumer.acknowledgeCumulative(receive(consumer, 3).get(0));
            awaitBacklog(2);
            CompletableFuture.supplyAsync(() -> consumer.seekAsync(MessageId.earliest), ioThread).get().get();
        }
        assertReceives(range(0, 3), consumer);
    }

    @Check("seek")
    void intoABatch() throws Exception {
        var consumer = consumer().startMessageIdInclusive().subscribe();
        send(batchingProducer(5).create(), 0, 15);
        consumer.seek(receive(consumer, 15).get(7).getMessageId());
        assertReceives(range(7, 15), consumer);
    }

    @Check("seek")
    void byTime() throws Exception {
        var consumer = consumer().subscribe();
        long middle = sendTenAroundATime();
        receive(consumer, 10);
        consumer.seek(middle);
        assertReceives(range(5, 10), consumer);
    }

    @Check("seek")
    void byTimeOnPartitions() throws Exception {
        admin.topics().createPartitionedTopic(topic, 3);
        var consumer = consumer(Shared).subscribe();
        long middle = sendTenAroundATime();
        consumer.seek(middle);
        // The client drops what one partition delivers while another still seeks, so a new consumer reads.
        awaitEquals(true, consumer::isConnected);
        consumer.close();
        var next = consumer(Shared).subscribe();
        assertReceivesInAnyOrder(range(5, 10), next);
        assertReceivesNothing(next);
    }

    @Check("seek")
    void hasMessageAvailableAfterId() throws Exception {
        var ids = send(producer().create(), 0, 10);
        var reader = reader(MessageId.latest).create();
        reader.seek(ids.get(6));
        assertEquals(range(7, 10), readAvailable(reader));
        reader.seek(MessageId.earliest);
        assertEquals(range(0, 10), readAvailable(reader));
        reader.seek(MessageId.latest);
        assertFalse(reader.hasMessageAvailable());
    }

    @Check("seek")
    void hasMessageAvailableAfterTime() throws Exception {
        long middle = sendTenAroundATime();
        for (var timeAndFirst : Map.of(1L, 0, middle, 5, middle + HOURS.toMillis(1), 10).entrySet()) {
            var reader = reader(MessageId.latest).create();
            reader.seek(timeAndFirst.getKey());
            assertEquals(range(timeAndFirst.getValue(), 10), readAvailable(reader));
        }
    }

    /** Returns a time after the first five messages and before the other five. */
    private long sendTenAroundATime() throws Exception {
        var producer = producer().create();
        send(producer, 0, 5);
        long middle = System.currentTimeMillis() + 1;
        awaitEquals(true, () -> System.currentTimeMillis() > middle);
        send(producer, 5, 10);
        return middle;
    }
}
