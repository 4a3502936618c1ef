package geminga.clients;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.ConsumerInterceptor;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.interceptor.ProducerInterceptor;
import org.apache.pulsar.client.impl.MessageImpl;

/** Interceptors see a message at each step, with the id that the broker gave it. */
final class Interceptors extends Fixture {
    private final Map<String, Object> seen = new ConcurrentHashMap<>();

    @Check("interceptors")
    void producerAndConsumer() throws Exception {
        var consumer = consumer(Shared).negativeAckRedeliveryDelay(100, MILLISECONDS).intercept(new OfConsumer()).subscribe();
        MessageId id = producer().intercept(new OfProducer()).create().send(payload(0));
        consumer.negativeAcknowledge(receive(consumer));
        consumer.acknowledge(receive(consumer));
        awaitEquals(Map.of("receipt", id, "trace", "added", "nacks", 1, "ack", id), () -> seen);
    }

    private final class OfProducer implements ProducerInterceptor {
        @Override
        public boolean eligible(Message message) {
            return true;
        }

        @Override
        public Message<?> beforeSend(Producer producer, Message message) {
            ((MessageImpl<?>) message).getMessageBuilder().addProperty().setKey("trace").setValue("added");
            return message;
        }

        @Override
        public void onSendAcknowledgement(Producer producer, Message message, MessageId id, Throwable failure) {
            seen.put("receipt", id);
        }

        @Override
        public void close() {}
    }

    private final class OfConsumer implements ConsumerInterceptor<byte[]> {
        @Override
        public Message<byte[]> beforeConsume(Consumer<byte[]> consumer, Message<byte[]> message) {
            seen.putAll(message.getProperties());
            return message;
        }

        @Override
        public void onAcknowledge(Consumer<byte[]> consumer, MessageId id, Throwable failure) {
            seen.put("ack", id);
        }

        @Override
        public void onNegativeAcksSend(Consumer<byte[]> consumer, Set<MessageId> ids) {
            seen.put("nacks", ids.size());
        }

        @Override
        public void onAcknowledgeCumulative(Consumer<byte[]> consumer, MessageId id, Throwable failure) {}

        @Override
        public void onAckTimeoutSend(Consumer<byte[]> consumer, Set<MessageId> ids) {}

        @Override
        public void close() {}
    }
}
