package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.abort;

import java.util.Set;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.RegexSubscriptionMode;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;

/** Consumers of several topics, and of topics or partitions that appear later. */
final class ManyTopics extends Fixture {
    @Check("multi-topic")
    void plainAndPartitioned() throws Exception {
        admin.topics().createPartitionedTopic(topic + "-p", 3);
        var consumer = consumer().topic(topic + "-p").subscribe();
        sendTo(topic, 0, 3);
        sendTo(topic + "-p", 3, 9);
        var messages = receive(consumer, 9);
        assertEquals(range(0, 9), sorted(numbers(messages)));
        assertEquals(4, messages.stream().map(Message::getTopicName).distinct().count());
        consumer.acknowledge(messages.stream().map(Message::getMessageId).toList());
        awaitBacklog(0);
    }

    @Check("pattern")
    void existingTopics() throws Exception {
        useOwnNamespace();
        admin.topics().createPartitionedTopic(topic + "2", 2);
        sendTo(topic + "1x", 99, 100);
        sendTo(topic + "1", 0, 2);
        sendTo(topic + "2", 2, 6);
        var consumer = watching(topic + "\\d");
        assertReceivesInAnyOrder(range(0, 6), consumer);
        assertReceivesNothing(consumer);
    }

    @Check("pattern")
    void watcherSeesNewTopics() throws Exception {
        useOwnNamespace();
        var consumer = watching(topic + "\\d");
        assertReceivesNothing(consumer);
        sendTo(topic + "x", 99, 100);
        sendTo(topic + "1", 0, 2);
        assertReceives(range(0, 2), consumer);
        admin.topics().createPartitionedTopic(topic + "2", 3);
        sendTo(topic + "2", 2, 8);
        assertReceivesInAnyOrder(range(2, 8), consumer);
    }

    /** Java's regular expressions can look ahead, which Go's cannot. */
    @Check("pattern")
    void lookaheadByPolling() throws Exception {
        useOwnNamespace();
        sendTo(topic + "1-DLQ", 98, 99);
        sendTo(topic + "1", 0, 1);
        var consumer = consumerWithoutTopic(Schema.BYTES).topicsPattern(topic + "(?!.*DLQ).*")
                .patternAutoDiscoveryPeriod(1, SECONDS).subscribe();
        assertReceives(range(0, 1), consumer);
        assertReceivesNothing(consumer);
        sendTo(topic + "2-DLQ", 99, 100);
        sendTo(topic + "2", 1, 2);
        assertReceives(range(1, 2), consumer);
        assertReceivesNothing(consumer);
    }

    @Check("pattern")
    void lookaheadByWatcher() throws Exception {
        useOwnNamespace();
        var consumer = watching(topic + "(?!.*DLQ).*");
        assertReceivesNothing(consumer);
        sendTo(topic + "1-DLQ", 99, 100);
        sendTo(topic + "1", 0, 1);
        var message = consumer.receive(10, SECONDS);
        if (message == null) {
            abort("Geminga watches only for patterns in RE2 syntax; with others the client finds new topics when it polls");
        }
        assertEquals(0, number(message));
    }

    @Check("pattern")
    void watcherSeesNewPartitions() throws Exception {
        useOwnNamespace();
        admin.topics().createPartitionedTopic(topic, 2);
        var consumer = watching(topic + ".*");
        assertReceivesNothing(consumer);
        admin.topics().updatePartitionedTopic(topic, 4);
        sendTo(topic, 0, 8);
        assertReceivesInAnyOrder(range(0, 8), consumer);
    }

    @Check("pattern")
    void nonPersistentTopics() throws Exception {
        useOwnNamespace();
        topic = "non-" + topic;
        // Enough topics for each broker of a cluster to own some.
        for (int n = 0; n < 12; n++) {
            producer().topic(topic + n).create();
        }
        consumerWithoutTopic(Schema.BYTES).topicsPattern(topic + ".*").subscriptionTopicsMode(RegexSubscriptionMode.NonPersistentOnly).subscribe();
        for (int n = 0; n < 12; n++) {
            assertEquals(Set.of(SUBSCRIPTION), admin.topics().getStats(topic + n).getSubscriptions().keySet(), topic + n);
        }
    }

    @Check("partitions-update")
    void producerAndConsumerFollow() throws Exception {
        admin.topics().createPartitionedTopic(topic, 2);
        var consumer = consumer().autoUpdatePartitionsInterval(1, SECONDS).subscribe();
        var producer = producer().autoUpdatePartitionsInterval(1, SECONDS).create();
        admin.topics().updatePartitionedTopic(topic, 4);
        awaitEquals(4, producer::getNumOfPartitions);
        send(producer, 0, 8);
        var messages = receive(consumer, 8);
        assertEquals(range(0, 8), sorted(numbers(messages)));
        assertEquals(4, messages.stream().map(Message::getTopicName).distinct().count());
    }

    @Check("partitions-update")
    void newPartitionsHaveTheSubscription() throws Exception {
        admin.topics().createPartitionedTopic(topic, 2);
        var fromLatest = consumer().subscriptionInitialPosition(SubscriptionInitialPosition.Latest);
        fromLatest.subscribe().close();
        admin.topics().updatePartitionedTopic(topic, 4);
        sendTo(topic, 0, 8);
        assertReceivesInAnyOrder(range(0, 8), fromLatest.subscribe());
    }

    /** The consumer polls so rarely that only the broker's watcher can tell it of a new topic. */
    private Consumer<byte[]> watching(String pattern) throws Exception {
        return consumerWithoutTopic(Schema.BYTES).topicsPattern(pattern).patternAutoDiscoveryPeriod(1, HOURS).subscribe();
    }

    private void sendTo(String name, int from, int to) throws Exception {
        send(producer().topic(name).create(), from, to);
    }
}
