package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Failover;
import static org.apache.pulsar.client.api.SubscriptionType.Key_Shared;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.apache.pulsar.client.api.ConsumerBuilder;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.client.impl.MessageImpl;

/** Acknowledged messages stay away, and the others come again. */
final class Acknowledgements extends Fixture {
    @Check("grouped-ack")
    void individual() throws Exception {
        var consumer = consumer(Shared).acknowledgmentGroupTime(1, HOURS).maxAcknowledgmentGroupSize(5).subscribe();
        send(producer().create(), 0, 10);
        for (var message : receive(consumer, 10)) {
            if (number(message) % 2 == 0) {
                consumer.acknowledge(message);
            }
        }
        awaitBacklog(5);
        consumer.close();
        assertReceivesInAnyOrder(List.of(1, 3, 5, 7, 9), consumer(Shared).subscribe());
    }

    @Check("grouped-ack")
    void cumulativeSentOnClose() throws Exception {
        try (var consumer = consumer().acknowledgmentGroupTime(1, HOURS).subscribe()) {
            send(producer().create(), 0, 10);
            consumer.acknowledgeCumulative(receive(consumer, 10).get(6));
        }
        assertReceives(range(7, 10), consumer().subscribe());
    }

    @Check("grouped-ack")
    void receipts() throws Exception {
        var consumer = consumer().isAckReceiptEnabled(true).subscribe();
        var ids = send(producer().create(), 0, 6);
        receive(consumer, 6);
        await(consumer.acknowledgeCumulativeAsync(ids.get(1)));
        await(consumer.acknowledgeAsync(ids.subList(3, 5)));
        assertEquals(2, subscriptionStats().getMsgBacklog());
        consumer.close();
        assertReceives(List.of(2, 5), consumer().subscribe());
    }

    @Check("grouped-ack")
    void batchIndexes() throws Exception {
        var builder = acknowledgingIndexes(Shared);
        // More than 64, so that the set of indexes takes two words.
        send(batchingProducer(100).create(), 0, 100);
        var left = List.of(0, 63, 64, 99);
        try (var first = builder.subscribe()) {
            for (var message : receive(first, 100)) {
                if (!left.contains(number(message))) {
                    first.acknowledge(message);
                }
            }
        }
        var second = builder.subscribe();
        for (int n : left) {
            var message = receive(second);
            assertEquals(n, number(message));
            second.acknowledge(message);
        }
        second.close();
        awaitBacklog(0);
    }

    @Check("grouped-ack")
    void cumulativeInsideABatch() throws Exception {
        var builder = acknowledgingIndexes(SubscriptionType.Exclusive);
        send(batchingProducer(5).create(), 0, 15);
        try (var first = builder.subscribe()) {
            first.acknowledgeCumulative(receive(first, 15).get(7));
        }
        assertReceives(range(8, 15), builder.subscribe());
    }

    /** It sends its acknowledgements when it closes: the client's timed flush can miss an index that is added meanwhile. */
    private ConsumerBuilder<byte[]> acknowledgingIndexes(SubscriptionType type) {
        return consumer(type).enableBatchIndexAcknowledgment(true).acknowledgmentGroupTime(1, HOURS);
    }

    @Check("negative-ack")
    void countsRedeliveries() throws Exception {
        send(producer().create(), 0, 3);
        for (var type : List.of(Shared, Key_Shared)) {
            var consumer = consumer(type).subscriptionName(type.name()).negativeAckRedeliveryDelay(100, MILLISECONDS).subscribe();
            var message = receive(consumer, 3).get(1);
            for (int count = 1; count <= 2; count++) {
                consumer.negativeAcknowledge(message);
                message = receive(consumer);
                assertEquals(1, number(message));
                assertEquals(count, message.getRedeliveryCount());
            }
        }
    }

    /** The client returns no permits for acknowledged messages of a batch, so the broker must not charge for them. */
    @Check("grouped-ack")
    void partOfABatchKeepsThePermits() throws Exception {
        for (var type : List.of(Shared, Key_Shared, Failover)) {
            topic += "_";
            var builder = acknowledgingIndexes(type).receiverQueueSize(10);
            send(batchingProducer(10).create(), 0, 100);
            try (var first = builder.subscribe()) {
                first.acknowledge(receive(first, 100).stream().filter(m -> number(m) % 10 != 0).map(Message::getMessageId).toList());
            }
            assertReceivesInAnyOrder(range(0, 10).stream().map(n -> 10 * n).toList(), builder.subscribe());
        }
    }

    @Check("negative-ack")
    void redeliverAllOnPartitions() throws Exception {
        admin.topics().createPartitionedTopic(topic, 3);
        var consumer = consumer(Failover).subscribe();
        send(producer().create(), 0, 9);
        assertReceivesInAnyOrder(range(0, 9), consumer);
        consumer.redeliverUnacknowledgedMessages();
        assertReceivesInAnyOrder(range(0, 9), consumer);
    }

    @Check("negative-ack")
    void ackTimeout() throws Exception {
        var consumer = consumer(Shared).ackTimeout(1, SECONDS).subscribe();
        send(producer().create(), 0, 1);
        assertEquals(0, receive(consumer).getRedeliveryCount());
        var again = receive(consumer);
        assertEquals(0, number(again));
        assertEquals(1, again.getRedeliveryCount());
    }

    /** The client drops messages that were under way by their consumer epoch. */
    @Check("negative-ack")
    void redeliverAllOnExclusive() throws Exception {
        var consumer = consumer().subscribe();
        send(producer().create(), 0, 20);
        for (long epoch = 0; epoch < 4; epoch++) {
            var messages = receive(consumer, 20);
            assertEquals(range(0, 20), numbers(messages));
            for (var message : messages) {
                assertEquals(epoch, ((MessageImpl<?>) message).getConsumerEpoch(), "consumer epoch");
            }
            consumer.redeliverUnacknowledgedMessages();
        }
    }
}
