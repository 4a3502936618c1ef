import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;
import org.testcontainers.DockerClientFactory;
import org.testcontainers.pulsar.PulsarContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with Testcontainers' module for Pulsar, and prints what happens. */
public class FirstMessage {
  static final DockerImageName IMAGE = DockerImageName.parse("geminga/standalone").asCompatibleSubstituteFor("apachepulsar/pulsar");

  public static void main(String[] args) throws Exception {
    DockerClientFactory.instance().client(); // finding the engine is not the image's time
    long began = System.nanoTime();
    try (var pulsar = new PulsarContainer(IMAGE).withEnv("PULSAR_PREFIX_clusterName", "mine")) {
      pulsar.start();
      report("started", began);
      try (var client = PulsarClient.builder().serviceUrl(pulsar.getPulsarBrokerUrl()).build();
          var consumer = client.newConsumer(Schema.STRING).topic("greetings").subscriptionName("s").subscribe();
          var producer = client.newProducer(Schema.STRING).topic("greetings").create()) {
        producer.send("hello");
        report("received " + consumer.receive(30, TimeUnit.SECONDS).getValue(), began);
      }
    }
    began = System.nanoTime();
    try (var pulsar = new PulsarContainer(IMAGE).withTransactions()) {
      pulsar.start();
      try (var client = PulsarClient.builder().serviceUrl(pulsar.getPulsarBrokerUrl()).enableTransaction(true).build();
          var consumer = client.newConsumer(Schema.STRING).topic("orders").subscriptionName("s").subscribe();
          var producer = client.newProducer(Schema.STRING).topic("orders").create()) {
        var transaction = client.newTransaction().build().get();
        producer.newMessage(transaction).value("committed").send();
        transaction.commit().get();
        report("received " + consumer.receive(30, TimeUnit.SECONDS).getValue(), began);
      }
    }
  }

  static void report(String what, long began) {
    System.out.printf("RESULT %s after %d ms%n", what, (System.nanoTime() - began) / 1_000_000);
  }
}
