package checks;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionType;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.pulsar.annotation.PulsarListener;
import org.springframework.pulsar.core.PulsarTemplate;
import org.springframework.pulsar.listener.AckMode;
import org.springframework.transaction.annotation.Transactional;

/** An application with spring.pulsar.transaction.enabled, whose methods and listeners roll back when they throw. */
@SpringBootApplication
public class Checks {
  private static final String PREFIX = "persistent://" + System.getenv("NAMESPACE") + "/";
  private static final AtomicBoolean listenerHasFailed = new AtomicBoolean();
  private final PulsarTemplate<String> template;

  Checks(PulsarTemplate<String> template) {
    this.template = template;
  }

  @Transactional
  public void send(String topic, String value, boolean fail) {
    template.send(PREFIX + topic, value);
    if (fail) throw new IllegalStateException("a failure of the check");
  }

  @PulsarListener(topics = "${input}", subscriptionName = "listener", subscriptionType = SubscriptionType.Shared, ackMode = AckMode.RECORD,
      properties = {"negativeAckRedeliveryDelayMicros=100000", "subscriptionInitialPosition=Earliest"})
  public void listen(String value) {
    boolean fail = !listenerHasFailed.getAndSet(true);
    template.send(PREFIX + "out", value + (fail ? " rolled back" : " processed"));
    if (fail) throw new IllegalStateException("a failure of the check");
  }

  public static void main(String[] args) throws Exception {
    var context = new SpringApplicationBuilder(Checks.class).properties(Map.of(
        "spring.pulsar.client.service-url", System.getenv("PULSAR_URL"), "spring.pulsar.admin.service-url", System.getenv("PULSAR_HTTP_URL"),
        "spring.pulsar.transaction.enabled", true, "spring.pulsar.producer.send-timeout", "0s", "input", PREFIX + "in",
        "spring.main.banner-mode", "off", "logging.level.root", System.getProperty("org.slf4j.simpleLogger.defaultLogLevel"))).run();
    Checks application = context.getBean(Checks.class);
    PulsarClient client = context.getBean(PulsarClient.class);
    check("method", List.of("committed"), () -> {
      var results = subscribe(client, "sent");
      try {
        application.send("sent", "rolled back", true);
      } catch (IllegalStateException expected) {
        application.send("sent", "committed", false);
      }
      return receiveAll(results);
    });
    check("listener", List.of("order processed"), () -> {
      var results = subscribe(client, "out");
      application.send("in", "order", false);
      return receiveAll(results);
    });
    System.exit(0);
  }

  private static Consumer<String> subscribe(PulsarClient client, String topic) throws Exception {
    return client.newConsumer(Schema.STRING).topic(PREFIX + topic).subscriptionName("results").subscribe();
  }

  private static List<String> receiveAll(Consumer<String> consumer) throws Exception {
    List<String> got = new ArrayList<>();
    for (var m = consumer.receive(90, SECONDS); m != null; m = consumer.receive(2, SECONDS)) got.add(m.getValue());
    return got;
  }

  private static void check(String name, List<String> want, Callable<List<String>> run) {
    try {
      List<String> got = run.call();
      System.out.println(got.equals(want) ? "PASS transactions/" + name : "FAIL transactions/" + name + ": got " + got);
    } catch (Exception e) {
      e.printStackTrace();
      System.out.println("FAIL transactions/" + name + ": " + e.toString().replace('\n', ' '));
    }
  }
}
