package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertIterableEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.pulsar.client.api.Producer;
import org.junit.jupiter.api.function.Executable;

/** Clients carry on by themselves when their topic is unloaded or its broker is killed. */
final class Reconnects extends Fixture {
    private static final int END = -1;

    @Check("reconnect")
    void afterUnload() throws Throwable {
        assertNothingIsLost(() -> admin.topics().unload(topic));
    }

    @Check(value = "reconnect", alone = true)
    void afterKill() throws Throwable {
        assertNothingIsLost(() -> server.killOwner(topic));
    }

    @Check(value = "reconnect", alone = true)
    void schemasAndWatchersAfterKill() throws Exception {
        useOwnNamespace();
        var producer = producer(Orders.V1).sendTimeout(0, SECONDS).create();
        producer(Orders.V2).create().close();
        var consumer = consumerWithoutTopic(Orders.V2).topicsPattern(topic + ".*").patternAutoDiscoveryPeriod(1, HOURS).subscribe();
        server.killOwner(topic);
        producer.send(Orders.v1("tea"));
        assertEquals("tea", receive(consumer).getValue().item);
        assertEquals(2, admin.schemas().getAllSchemas(topic).size());
        assertReceivesNothing(consumer);
        producer(Orders.V2).topic(topic + "2").create().send(Orders.v2("rice", "brown"));
        assertEquals("rice", receive(consumer).getValue().item);
    }

    /** Interrupts a stream of sends. With deduplication the topic must then hold each message once, in order. */
    private void assertNothingIsLost(Executable interruption) throws Throwable {
        admin.namespaces().setDeduplicationStatus(useOwnNamespace(), true);
        Set<Integer> consumed = ConcurrentHashMap.newKeySet();
        var consumer = consumer(Shared).messageListener((c, message) -> {
            consumed.add(number(message));
            c.acknowledgeAsync(message);
        }).subscribe();
        consumer().subscriptionName("audit").subscribe().close();
        var producer = batchingProducer(5).sendTimeout(0, SECONDS).create();
        var stop = new AtomicBoolean();
        var sending = new FutureTask<>(() -> sendUntil(stop, producer));
        new Thread(sending).start();
        try {
            awaitEquals(true, () -> consumed.size() > 50);
            interruption.execute();
        } finally {
            stop.set(true);
        }
        List<Integer> sent = new ArrayList<>(range(0, await(sending)));
        send(producer, END, END + 1);
        sent.add(END);
        awaitEquals(sent.size(), consumed::size);
        assertTrue(producer.getLastDisconnectedTimestamp() > 0 && consumer.getLastDisconnectedTimestamp() > 0, "never disconnected");
        assertIterableEquals(sent, numbers(receive(consumer().subscriptionName("audit").subscribe(), sent.size())));
    }

    private static int sendUntil(AtomicBoolean stop, Producer<byte[]> producer) throws Exception {
        int sent = 0;
        for (; !stop.get() && sent < 100_000; sent += 20) {
            send(producer, sent, sent + 20);
        }
        return sent;
    }
}
