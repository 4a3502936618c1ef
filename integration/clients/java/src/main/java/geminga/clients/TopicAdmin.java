package geminga.clients;

import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.pulsar.client.admin.PulsarAdminException;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.PulsarClientException.TopicTerminatedException;

/** What admin.topics() shows of connected clients, and does to them. */
final class TopicAdmin extends Fixture {
    @Check("consumer-stats")
    void inTopicStats() throws Exception {
        var consumer = consumer(Shared).consumerName("worker").subscriptionProperties(Map.of("team", "billing")).subscribe();
        send(producer().producerName("writer").create(), 0, 5);
        consumer.acknowledge(receive(consumer, 5).get(0));
        awaitBacklog(4);
        awaitEquals(4, () -> subscriptionStats().getConsumers().get(0).getUnackedMessages());
        var stats = subscriptionStats();
        assertEquals("Shared", stats.getType());
        assertEquals("worker", stats.getConsumers().get(0).getConsumerName());
        assertEquals(Map.of("team", "billing"), stats.getSubscriptionProperties());
        assertEquals("writer", admin.topics().getStats(topic).getPublishers().get(0).getProducerName());
    }

    @Check("consumer-stats")
    void subscriptionPropertiesAreStored() throws Exception {
        consumer().subscriptionProperties(Map.of("team", "billing")).subscribe().close();
        admin.topics().unload(topic);
        assertEquals(Map.of("team", "billing"), subscriptionStats().getSubscriptionProperties());
    }

    @Check("produce-consume")
    void namesThatNeedEscaping() throws Exception {
        topic += " a+b%c";
        String subscription = "d e+f%g";
        consumer().subscriptionName(subscription).subscribe().close();
        assertEquals(List.of(subscription), admin.topics().getSubscriptions(topic));
        admin.topics().deleteSubscription(topic, subscription);
        assertEquals(List.of(), admin.topics().getSubscriptions(topic));
    }

    @Check("produce-consume")
    void provisionedAtStartUp() throws Exception {
        String namespace = server.namespace() + "-provisioned";
        admin.namespaces().createNamespace(namespace, Set.copyOf(admin.clusters().getClusters()));
        topic = "persistent://" + namespace + "/t";
        admin.topics().createPartitionedTopic(topic, 2);
        assertThrows(PulsarAdminException.ConflictException.class, () -> admin.topics().createPartitionedTopic(topic, 2));
        admin.topics().createNonPartitionedTopic(topic + "2");
        assertEquals(2, admin.topics().getPartitionedTopicMetadata(topic).partitions);
        assertEquals(Set.of(topic + "-partition-0", topic + "-partition-1", topic + "2"), Set.copyOf(admin.topics().getList(namespace)));
        assertEquals(List.of(topic), admin.topics().getPartitionedTopicList(namespace));
        admin.topics().createSubscription(topic, SUBSCRIPTION, MessageId.latest);
        send(producer().create(), 0, 4);
        assertReceivesInAnyOrder(range(0, 4), client.newConsumer().topic(topic).subscriptionName(SUBSCRIPTION).subscribe());
    }

    @Check("terminate")
    void producersAreRefused() throws Exception {
        var producer = producer().create();
        MessageId last = producer.send(payload(0));
        assertEquals(last, await(admin.topics().terminateTopicAsync(topic)));
        assertThrows(TopicTerminatedException.class, () -> producer.send(payload(1)));
        admin.topics().unload(topic);
        assertThrows(TopicTerminatedException.class, producer()::create);
    }

    @Check("terminate")
    void consumersReachTheEnd() throws Exception {
        var consumer = consumer().subscribe();
        send(producer().create(), 0, 3);
        await(admin.topics().terminateTopicAsync(topic));
        var reader = reader(MessageId.earliest).create();
        assertEquals(range(0, 3), readAvailable(reader));
        awaitEquals(true, reader::hasReachedEndOfTopic);
        var messages = receive(consumer, 3);
        assertFalse(consumer.hasReachedEndOfTopic());
        consumer.acknowledgeCumulative(messages.get(2));
        awaitEquals(true, consumer::hasReachedEndOfTopic);
    }
}
