import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.URI;
import java.net.http.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.*;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.common.schema.KeyValue;
import org.apache.pulsar.common.schema.KeyValueEncodingType;

/** Checks of Pulsar's Java client on topics that Kafka's writes to. Unless a check says otherwise, both have default settings. */
public final class TwoProtocols {
  private static final int KEYS = 20, MESSAGES = 2000;
  private static PulsarClient pulsar;

  public static void main(String[] args) throws Exception {
    pulsar = PulsarClient.builder().serviceUrl(System.getenv("PULSAR_URL")).enableTransaction(true).listenerThreads(3).build();
    Fixture.start("two-protocols/key-shared", f -> keepsOrder(f, true, true));
    Fixture.start("two-protocols/key-shared-without-index-acks", f -> keepsOrder(f, true, false));
    Fixture.start("two-protocols/key-shared-of-pulsar-batches", f -> keepsOrder(f, false, true));
    Fixture.start("two-protocols/key-shared-dead-letter", TwoProtocols::deadLetter);
    Fixture.start("two-protocols/key-shared-transactions", TwoProtocols::transactions);
    Fixture.start("two-protocols/key-shared-seek", TwoProtocols::seek);
    Fixture.start("two-protocols/tombstone-of-key-bytes", TwoProtocols::keyBytes);
    Fixture.start("two-protocols/tombstone-of-key-value", TwoProtocols::keyValue);
    Fixture.awaitChecks();
    System.exit(0);
  }

  private static ConsumerBuilder<byte[]> keyShared(Fixture f) {
    return pulsar.newConsumer().topic(partition(f)).subscriptionName("s").subscriptionType(SubscriptionType.Key_Shared)
        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
  }

  private static String partition(Fixture f) {
    return f.name + "-partition-0";
  }

  /** Only with this name does a table view read the compacted form, and wait for it. */
  private static String fullName(Fixture f) {
    return "persistent://public/default/" + f.name;
  }

  private static int number(Message<byte[]> message) {
    return Integer.parseInt(new String(message.getData(), UTF_8));
  }

  private static List<Integer> range(int from, int to) {
    return IntStream.range(from, to).boxed().toList();
  }

  private static void send(Fixture f, boolean byKafka, int from, int to) throws Exception {
    if (byKafka) {
      var producer = f.producer();
      for (int n : range(from, to)) {
        producer.send(new ProducerRecord<>(f.name, "key-" + n % KEYS, "" + n));
        if (n % 133 == 132) producer.flush(); // so that the batches begin with different keys
      }
      producer.flush();
      return;
    }
    try (var producer = pulsar.newProducer().topic(f.name).compressionType(CompressionType.LZ4).create()) {
      for (int n : range(from, to)) producer.newMessage().key("key-" + n % KEYS).value(("" + n).getBytes(UTF_8)).sendAsync();
      producer.flush();
    }
  }

  private static String rest(String method, Fixture f, String path) throws Exception {
    URI uri = URI.create(System.getenv("PULSAR_HTTP_URL") + "/admin/v2/persistent/public/default/" + partition(f) + path);
    return HttpClient.newBuilder().followRedirects(HttpClient.Redirect.NORMAL).build()
        .send(HttpRequest.newBuilder(uri).method(method, HttpRequest.BodyPublishers.noBody()).build(), HttpResponse.BodyHandlers.ofString())
        .body();
  }

  private static void awaitNoBacklog(Fixture f) throws Exception {
    Fixture.until("an empty backlog", () -> rest("GET", f, "/stats").contains("\"msgBacklog\":0"));
  }

  /** The first consumer begins alone and leaves early, so keys move in the middle of batches. */
  private static void keepsOrder(Fixture f, boolean byKafka, boolean indexAcks) throws Exception {
    f.createTopic(1);
    Set<Integer> processed = ConcurrentHashMap.newKeySet();
    List<Integer> overtaking = new CopyOnWriteArrayList<>();
    var builder = keyShared(f).enableBatchIndexAcknowledgment(indexAcks).messageListener((consumer, message) -> {
      int n = number(message);
      if (n >= KEYS && !processed.contains(n - KEYS)) overtaking.add(n);
      LockSupport.parkNanos(500_000);
      processed.add(n);
      consumer.acknowledgeAsync(message);
    });
    var first = builder.subscribe();
    send(f, byKafka, 0, MESSAGES / 2);
    builder.subscribe();
    builder.subscribe();
    send(f, byKafka, MESSAGES / 2, MESSAGES);
    first.close();
    Fixture.until("all messages", () -> processed.size() == MESSAGES);
    Fixture.equal(List.of(), overtaking);
    awaitNoBacklog(f);
  }

  /** Only the failing message is delivered again, and not the others of its batch. */
  private static void deadLetter(Fixture f) throws Exception {
    f.createTopic(1);
    List<Integer> got = new CopyOnWriteArrayList<>();
    var dead = pulsar.newConsumer().topic(f.name + "-dead").subscriptionName("s").subscribe();
    var builder = keyShared(f).negativeAckRedeliveryDelay(100, MILLISECONDS)
        .deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(2).deadLetterTopic(dead.getTopic()).build())
        .messageListener((consumer, message) -> {
          got.add(number(message));
          if (number(message) == 7) consumer.negativeAcknowledge(message);
          else consumer.acknowledgeAsync(message);
        });
    builder.subscribe();
    builder.subscribe();
    send(f, true, 0, 100);
    Fixture.equal(7, number(dead.receive(90, SECONDS)));
    awaitNoBacklog(f);
    Fixture.equal(102, got.size());
  }

  private static List<Message<byte[]>> receive(List<Consumer<byte[]>> consumers, int count, Transaction acknowledgeIn) throws Exception {
    List<Message<byte[]>> got = new ArrayList<>();
    Fixture.until(count + " messages", () -> {
      for (var consumer : consumers) {
        for (Message<byte[]> message; (message = consumer.receive(10, MILLISECONDS)) != null; ) {
          got.add(message);
          if (acknowledgeIn != null) consumer.acknowledgeAsync(message.getMessageId(), acknowledgeIn).get();
        }
      }
      return got.size() >= count;
    });
    return got;
  }

  private static List<Integer> sorted(List<Message<byte[]>> messages) {
    return messages.stream().map(TwoProtocols::number).sorted().toList();
  }

  private static void transactions(Fixture f) throws Exception {
    f.createTopic(1);
    var consumers = List.of(keyShared(f).subscribe(), keyShared(f).subscribe());
    send(f, true, 0, 60);
    for (boolean commit : List.of(false, true)) {
      Transaction transaction = pulsar.newTransaction().withTransactionTimeout(300, SECONDS).build().get();
      Fixture.equal(range(0, 60), sorted(receive(consumers, 60, transaction)));
      (commit ? transaction.commit() : transaction.abort()).get();
    }
    awaitNoBacklog(f);
  }

  private static void seek(Fixture f) throws Exception {
    f.createTopic(1);
    var consumers = List.of(keyShared(f).subscribe(), keyShared(f).subscribe());
    send(f, true, 0, 60);
    send(f, true, 60, 120);
    var target = receive(consumers, 120, null).stream().filter(message -> number(message) == 30).findFirst().orElseThrow();
    consumers.get(0).seek(target.getMessageId());
    Set<Integer> got = new HashSet<>();
    Fixture.until("the messages after the target", () -> {
      got.addAll(sorted(receive(consumers, 0, null)));
      return got.containsAll(range(31, 120));
    });
  }

  private static void createCompacted(Fixture f) throws Exception {
    f.admin().createTopics(List.of(new NewTopic(f.name, 1, (short) 1).configs(Map.of("cleanup.policy", "compact")))).all().get();
  }

  private static void compact(Fixture f) throws Exception {
    rest("PUT", f, "/compaction");
    Fixture.until("the compaction", () -> rest("GET", f, "/compaction").contains("SUCCESS"));
  }

  /** Returns what a new consumer of Kafka's has as the value of each key, once it has read up to the key "end". */
  private static Map<String, String> tableOfKafka(Fixture f) throws Exception {
    var consumer = f.consumer("auto.offset.reset", "earliest");
    consumer.assign(List.of(f.first));
    Map<String, String> table = new TreeMap<>();
    Fixture.until("the last record", () -> {
      consumer.poll(Fixture.POLL).forEach(record -> table.compute(record.key(), (key, old) -> record.value()));
      return table.containsKey("end");
    });
    return table;
  }

  private static void keyBytes(Fixture f) throws Exception {
    createCompacted(f);
    var kafka = f.producer();
    var producer = pulsar.newProducer(Schema.BYTES).topic(f.name).create();
    producer.newMessage().keyBytes("a".getBytes(UTF_8)).value("by Pulsar".getBytes(UTF_8)).send();
    kafka.send(new ProducerRecord<>(f.name, "a", null));
    kafka.send(new ProducerRecord<>(f.name, "b", "by Kafka")).get();
    producer.newMessage().keyBytes("b".getBytes(UTF_8)).value(null).send();
    kafka.send(new ProducerRecord<>(f.name, "end", "1")).get();
    compact(f);
    Fixture.equal(Map.of("end", "1"), tableOfKafka(f));
    Fixture.equal(Set.of("end"), Set.copyOf(pulsar.newTableViewBuilder(Schema.BYTES).topic(fullName(f)).create().keySet()));
  }

  /** A table view that is open all the time must agree with one that begins after a compaction. */
  private static void keyValue(Fixture f) throws Exception {
    createCompacted(f);
    var schema = Schema.KeyValue(Schema.STRING, Schema.STRING, KeyValueEncodingType.SEPARATED);
    var producer = pulsar.newProducer(schema).topic(f.name).create();
    var live = pulsar.newTableViewBuilder(schema).topic(f.name).create();
    for (String key : List.of("a", "b", "c")) producer.send(new KeyValue<>(key, "by Pulsar"));
    var kafka = f.producer();
    kafka.send(new ProducerRecord<>(f.name, "a", null));
    kafka.send(new ProducerRecord<>(f.name, "b", "by Kafka"));
    kafka.send(new ProducerRecord<>(f.name, "end", "1")).get();
    compact(f);
    var want = Map.of("b", "by Kafka", "c", "by Pulsar", "end", "1");
    Fixture.equal(want, tableOfKafka(f));
    for (var view : List.of(live, pulsar.newTableViewBuilder(schema).topic(fullName(f)).create())) {
      view.refresh();
      Fixture.equal(want, view.values().stream().collect(Collectors.toMap(KeyValue::getKey, KeyValue::getValue)));
    }
  }
}
