package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.apache.pulsar.client.api.SubscriptionType.Failover;
import static org.apache.pulsar.client.api.SubscriptionType.Key_Shared;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.apache.pulsar.client.api.BatcherBuilder;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.ConsumerEventListener;
import org.apache.pulsar.client.api.KeySharedPolicy;
import org.apache.pulsar.client.api.ProducerBuilder;
import org.apache.pulsar.client.api.PulsarClientException.ConsumerAssignException;
import org.apache.pulsar.client.api.PulsarClientException.ConsumerBusyException;
import org.apache.pulsar.client.api.Range;
import org.apache.pulsar.common.util.Murmur3_32Hash;

/** Which consumer of a subscription receives a message. */
final class Subscriptions extends Fixture {
    private static final int KEYS = 50;

    private record Delivery(String consumer, String key, int number) {}

    private final List<Delivery> deliveries = new CopyOnWriteArrayList<>();

    @Check("produce-consume")
    void exclusiveAndUnsubscribe() throws Exception {
        var first = consumer().subscribe();
        assertThrows(ConsumerBusyException.class, consumer()::subscribe);
        first.unsubscribe();
        assertEquals(List.of(), admin.topics().getSubscriptions(topic));
    }

    @Check("shared-failover")
    void sharedSplitsAndHandsOver() throws Exception {
        var first = consumer(Shared).receiverQueueSize(5).subscribe();
        var second = consumer(Shared).receiverQueueSize(5).subscribe();
        send(producer().create(), 0, 50);
        var ofFirst = numbers(receive(first, 10));
        var ofSecond = new ArrayList<>(numbers(receive(second, 10)));
        assertTrue(Collections.disjoint(ofFirst, ofSecond), ofFirst + " and " + ofSecond);
        first.close();
        ofSecond.addAll(numbers(receive(second, 40)));
        assertEquals(range(0, 50), sorted(ofSecond));
    }

    @Check("shared-failover")
    void zeroQueue() throws Exception {
        var consumers = List.of(consumer(Shared).receiverQueueSize(0).subscribe(), consumer(Shared).receiverQueueSize(0).subscribe());
        send(producer().create(), 0, 6);
        for (int n = 0; n < 6; n++) {
            assertEquals(n, number(consumers.get(n % 2).receive()));
        }
    }

    @Check("shared-failover")
    void failover() throws Exception {
        Map<String, Boolean> active = new ConcurrentHashMap<>();
        var listener = new ConsumerEventListener() {
            @Override
            public void becameActive(Consumer<?> consumer, int partition) {
                active.put(consumer.getConsumerName(), true);
            }

            @Override
            public void becameInactive(Consumer<?> consumer, int partition) {
                active.put(consumer.getConsumerName(), false);
            }
        };
        var main = consumer(Failover).consumerName("main").priorityLevel(0).consumerEventListener(listener).subscribe();
        var standby = consumer(Failover).consumerName("standby").priorityLevel(1).consumerEventListener(listener).subscribe();
        awaitEquals(Map.of("main", true, "standby", false), () -> active);
        send(producer().create(), 0, 10);
        main.acknowledgeCumulative(receive(main, 10).get(3));
        awaitBacklog(6);
        assertReceivesNothing(standby);
        main.close();
        assertReceives(range(4, 10), standby);
        awaitEquals(true, () -> active.get("standby"));
    }

    @Check("key-shared")
    void autoSplit() throws Exception {
        join("a", KeySharedPolicy.autoSplitHashRange());
        join("b", KeySharedPolicy.autoSplitHashRange());
        assertEquals(Set.of("a", "b"), Set.copyOf(consumerByKey(producer()).values()));
    }

    @Check("key-shared")
    void stickyRangesWithBatchesByKey() throws Exception {
        join("low", KeySharedPolicy.stickyHashRange().ranges(Range.of(0, 29_999)));
        join("high", KeySharedPolicy.stickyHashRange().ranges(Range.of(30_000, 65_535)));
        consumerByKey(batchingProducer(100).batcherBuilder(BatcherBuilder.KEY_BASED)).forEach((key, consumer) -> {
            int hash = Murmur3_32Hash.getInstance().makeHash(key.getBytes(UTF_8)) % 65_536;
            assertEquals(hash < 30_000 ? "low" : "high", consumer, key);
        });
    }

    @Check("key-shared")
    void overlappingRangesAreRefused() throws Exception {
        join("a", KeySharedPolicy.stickyHashRange().ranges(Range.of(0, 100)));
        assertThrows(ConsumerAssignException.class, () -> join("b", KeySharedPolicy.stickyHashRange().ranges(Range.of(100, 200))));
    }

    private void join(String name, KeySharedPolicy policy) throws Exception {
        consumer(Key_Shared).consumerName(name).keySharedPolicy(policy).messageListener((consumer, message) -> {
            deliveries.add(new Delivery(name, message.getKey(), number(message)));
            consumer.acknowledgeAsync(message);
        }).subscribe();
    }

    /** Sends four messages for each key, and asserts that one consumer receives them in order. */
    private Map<String, String> consumerByKey(ProducerBuilder<byte[]> builder) throws Exception {
        var producer = builder.create();
        for (int n = 0; n < 4 * KEYS; n++) {
            producer.newMessage().key("key-" + n % KEYS).value(payload(n / KEYS)).sendAsync();
        }
        producer.flush();
        awaitEquals(4 * KEYS, deliveries::size);
        Map<String, String> consumers = new HashMap<>();
        deliveries.stream().collect(Collectors.groupingBy(Delivery::key)).forEach((key, ofKey) -> {
            String consumer = ofKey.get(0).consumer();
            assertEquals(range(0, 4).stream().map(n -> new Delivery(consumer, key, n)).toList(), ofKey);
            consumers.put(key, consumer);
        });
        return consumers;
    }
}
