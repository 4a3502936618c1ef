import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with Testcontainers' module for Kafka, and prints what a consumer group receives. */
public class FirstRecord {
  static final DockerImageName IMAGE = DockerImageName.parse("geminga/standalone").asCompatibleSubstituteFor("apache/kafka");

  public static void main(String[] args) throws Exception {
    try (var kafka = new KafkaContainer(IMAGE).withEnv("KAFKA_NUM_PARTITIONS", "3")) {
      kafka.start();
      var servers = kafka.getBootstrapServers();
      Map<String, Object> producing = Map.of("bootstrap.servers", servers, "transactional.id", "t");
      try (var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer())) {
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("greetings", "hello"));
        producer.commitTransaction();
        System.out.println("RESULT partitions " + producer.partitionsFor("greetings").size());
      }
      Map<String, Object> consuming = Map.of("bootstrap.servers", servers, "group.id", "g", "auto.offset.reset", "earliest");
      try (var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of("greetings"));
        consumer.poll(Duration.ofSeconds(30)).forEach(record -> System.out.println("RESULT received " + record.value()));
      }
    }
  }
}
