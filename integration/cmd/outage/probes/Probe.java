import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.SubscriptionType;

/** The Java clients of Kafka and Pulsar; see ../probes.go. */
public class Probe {
    public static void main(String[] args) throws Exception {
        boolean tuned = args[0].equals("tuned");
        int partitions = Integer.parseInt(args[4]);
        pulsar(tuned, args[2], args[3], partitions);
        kafka(tuned, args[1], args[3], partitions);
    }

    static void everyTick(Runnable send) {
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(send, 0, 500, TimeUnit.MILLISECONDS);
    }

    static void kafka(boolean tuned, String brokers, String group, int partitions) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", brokers));
        if (tuned) {
            config.put("request.timeout.ms", 5000);
            config.put("socket.connection.setup.timeout.ms", 2000);
            config.put("socket.connection.setup.timeout.max.ms", 2000);
        }
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        everyTick(() -> {
            for (int i = 0; i < partitions; i++) {
                producer.send(new ProducerRecord<>("out", i, null, "x"), (stored, error) -> {
                    if (error == null) {
                        System.out.println("kafka-java produce " + stored.partition());
                    }
                });
            }
        });
        config.put("group.id", group);
        config.put("client.rack", "a");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("in"), new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
                System.out.println("kafka-java rebalance 0");
            }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}
        });
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("kafka-java consume " + r.partition()));
        }
    }

    static void pulsar(boolean tuned, String url, String subscription, int partitions) throws Exception {
        var builder = PulsarClient.builder().serviceUrl(url);
        if (tuned) {
            builder.keepAliveInterval(2, TimeUnit.SECONDS).connectionTimeout(2, TimeUnit.SECONDS).operationTimeout(5, TimeUnit.SECONDS);
        }
        var client = builder.build();
        List<Producer<byte[]>> producers = new ArrayList<>();
        for (int i = 0; i < partitions; i++) {
            producers.add(client.newProducer().topic("out-partition-" + i).create());
        }
        everyTick(() -> {
            for (int i = 0; i < partitions; i++) {
                String line = "pulsar-java produce " + i;
                producers.get(i).sendAsync(new byte[] {'x'}).thenRun(() -> System.out.println(line));
            }
        });
        client.newConsumer().topic("in").subscriptionName("pulsar-" + subscription).subscriptionType(SubscriptionType.Shared)
            .messageListener((consumer, message) -> {
                String topic = message.getTopicName();
                System.out.println("pulsar-java consume " + topic.substring(topic.lastIndexOf('-') + 1));
                consumer.acknowledgeAsync(message);
            }).subscribe();
    }
}
