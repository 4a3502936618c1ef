import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** What one check works with. Its topic and its group have the same name, which no other check uses. */
final class Fixture {
  interface Check {
    void run(Fixture f) throws Exception;
  }

  static final Duration POLL = Duration.ofMillis(100);
  private static final List<Thread> running = new ArrayList<>();

  final String name;
  final TopicPartition first;
  final Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", System.getenv("KAFKA_BROKERS")));
  private final Deque<AutoCloseable> opened = new ArrayDeque<>();
  private Admin admin;
  private String skipped;

  private Fixture(String check) {
    name = System.getenv("PREFIX") + "-" + check.replace('/', '-');
    first = new TopicPartition(name, 0);
  }

  /** Starts a check beside the others, and prints its verdict when it ends. */
  static void start(String name, Check check) {
    Thread thread = new Thread(() -> {
      Fixture f = new Fixture(name);
      try {
        check.run(f);
        while (!f.opened.isEmpty()) f.opened.pop().close();
        System.out.println(f.skipped == null ? "PASS " + name : "SKIP " + name + ": " + f.skipped);
      } catch (Throwable e) {
        e.printStackTrace();
        System.out.println("FAIL " + name + ": " + e.toString().replace('\n', ' '));
      }
    });
    running.add(thread);
    thread.start();
  }

  static void awaitChecks() throws InterruptedException {
    for (Thread thread : running) thread.join();
  }

  void skip(String reason) {
    skipped = reason;
  }

  static void equal(Object want, Object got) {
    if (!Objects.equals(want, got)) throw new AssertionError("want " + want + ", got " + got);
  }

  static void until(String what, Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(90);
    while (!condition.call()) {
      if (System.nanoTime() > deadline) throw new AssertionError("waited in vain for " + what);
      Thread.sleep(20);
    }
  }

  static void refused(Class<? extends Exception> want, Callable<?> call) throws Exception {
    try {
      call.call();
    } catch (ExecutionException e) {
      equal(want, e.getCause().getClass());
      return;
    }
    throw new AssertionError("not refused with " + want.getSimpleName());
  }

  Map<String, Object> with(Object... pairs) {
    Map<String, Object> all = new HashMap<>(settings);
    for (int i = 0; i < pairs.length; i += 2) all.put((String) pairs[i], pairs[i + 1]);
    return all;
  }

  private <T extends AutoCloseable> T own(T client) {
    opened.push(client);
    return client;
  }

  Admin admin() {
    if (admin == null) admin = own(Admin.create(settings));
    return admin;
  }

  void createTopic(int partitions) throws Exception {
    admin().createTopics(List.of(new NewTopic(name, Optional.of(partitions), Optional.empty()))).all().get();
    awaitTopic();
  }

  /** Kafka's brokers learn of a topic some time after its creation is answered. */
  void awaitTopic() throws Exception {
    until("the topic", () -> admin().listTopics().names().get().contains(name));
  }

  Producer<String, String> producer(Object... pairs) {
    return own(new KafkaProducer<>(with(pairs), new StringSerializer(), new StringSerializer()));
  }

  Consumer<String, String> consumer(Object... pairs) {
    return own(new KafkaConsumer<>(with(pairs), new StringDeserializer(), new StringDeserializer()));
  }

  /** Reads the first partition from its beginning, without a group. */
  Consumer<String, String> reader() {
    Consumer<String, String> c = consumer("auto.offset.reset", "earliest");
    c.assign(List.of(first));
    return c;
  }

  Consumer<String, String> member(Object... pairs) {
    settings.putAll(Map.of("group.id", name, "auto.offset.reset", "earliest", "enable.auto.commit", false));
    if (settings.containsKey("group.protocol") || List.of(pairs).contains("group.protocol")) settings.remove("heartbeat.interval.ms");
    else settings.put("heartbeat.interval.ms", 200);
    Consumer<String, String> c = consumer(pairs);
    c.subscribe(List.of(name));
    return c;
  }

  /** Sends the numbers of a range, each to the partition that is its remainder. */
  void send(Producer<String, String> p, int from, int to, int partitions) throws Exception {
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    for (int i = from; i < to; i++) sent.add(p.send(new ProducerRecord<>(name, i % partitions, "key", "" + i)));
    for (int i = from; i < to; i++) equal((long) i / partitions, sent.get(i - from).get().offset());
  }

  static List<ConsumerRecord<String, String>> receive(Consumer<String, String> c, int count) throws Exception {
    List<ConsumerRecord<String, String>> got = new ArrayList<>();
    until(count + " records", () -> {
      c.poll(POLL).forEach(got::add);
      return got.size() >= count;
    });
    equal(count, got.size());
    return got;
  }

  /** Receives what send has sent, each number once and at its offset. */
  static void expect(Consumer<String, String> c, int from, int to, int partitions) throws Exception {
    TreeSet<Integer> seen = new TreeSet<>();
    for (var r : receive(c, to - from)) {
      equal("" + (r.offset() * partitions + r.partition()), r.value());
      seen.add(Integer.valueOf(r.value()));
    }
    equal(List.of(from, to - 1, to - from), List.of(seen.first(), seen.last(), seen.size()));
  }
}
