package geminga.clients;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.ConsumerBuilder;
import org.apache.pulsar.client.api.DeadLetterPolicy;
import org.apache.pulsar.client.api.Schema;

/** Dead letter and retry letter topics. */
final class DeadLetters extends Fixture {
    @Check("dead-letter")
    void initialSubscription() throws Exception {
        var policy = DeadLetterPolicy.builder().maxRedeliverCount(2).initialSubscriptionName("audit").build();
        var consumer = subscribe(consumer(), policy);
        producer().create().newMessage().key("key").value(payload(7)).send();
        reject(consumer, 3);
        awaitBacklog(0);
        // A subscription made only now would begin behind the message.
        var dead = receive(client.newConsumer().topic(deadLetterTopic()).subscriptionName("audit").subscribe());
        assertEquals(7, number(dead));
        assertEquals("key", dead.getKey());
        assertEquals(topic, dead.getProperty("REAL_TOPIC"));
    }

    @Check("dead-letter")
    void keepsTheSchema() throws Exception {
        var consumer = subscribe(consumer(Orders.V1), DeadLetterPolicy.builder().maxRedeliverCount(1).build());
        producer(Orders.V2).create().send(Orders.v2("tea", "green"));
        reject(consumer, 2);
        awaitBacklog(0);
        var dead = consumerWithoutTopic(Schema.AUTO_CONSUME()).topic(deadLetterTopic()).subscribe();
        assertEquals("green", receive(dead).getValue().getField("note").toString());
    }

    @Check("dead-letter")
    void partitionedTopic() throws Exception {
        admin.topics().createPartitionedTopic(topic, 1);
        var consumer = subscribe(consumer(), DeadLetterPolicy.builder().maxRedeliverCount(1).build());
        send(producer().create(), 0, 1);
        reject(consumer, 2);
        // The client names the dead letter topic after the partition.
        topic += "-partition-0";
        awaitBacklog(0);
        assertReceives(range(0, 1), consumerWithoutTopic(Schema.BYTES).topic(deadLetterTopic()).subscribe());
    }

    @Check("retry-letter")
    void retriedThenDead() throws Exception {
        var schema = Schema.JSON(Orders.Order.class);
        var consumer = subscribe(consumer(schema).enableRetry(true), DeadLetterPolicy.builder().maxRedeliverCount(2).build());
        producer(schema).create().send(Orders.v1("tea"));
        var message = receive(consumer);
        for (int retry = 1; retry <= 2; retry++) {
            consumer.reconsumeLater(message, Map.of("cause", "busy"), 200, MILLISECONDS);
            message = receive(consumer);
            assertEquals(topic + "-" + SUBSCRIPTION + "-RETRY", message.getTopicName());
            assertEquals(Integer.toString(retry), message.getProperty("RECONSUMETIMES"));
            assertEquals("busy", message.getProperty("cause"));
        }
        consumer.reconsumeLater(message, 200, MILLISECONDS);
        assertEquals("tea", receive(consumerWithoutTopic(schema).topic(deadLetterTopic()).subscribe()).getValue().item);
        awaitBacklog(0);
    }

    private String deadLetterTopic() {
        return topic + "-" + SUBSCRIPTION + "-DLQ";
    }

    private static <T> Consumer<T> subscribe(ConsumerBuilder<T> builder, DeadLetterPolicy policy) throws Exception {
        return builder.subscriptionType(Shared).negativeAckRedeliveryDelay(100, MILLISECONDS).deadLetterPolicy(policy).subscribe();
    }

    private static void reject(Consumer<?> consumer, int times) throws Exception {
        for (int i = 0; i < times; i++) {
            consumer.negativeAcknowledge(receive(consumer));
        }
    }
}
