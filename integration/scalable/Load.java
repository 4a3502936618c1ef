import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.pulsar.client.api.v5.*;
import org.apache.pulsar.client.api.v5.schema.Schema;

/**
 * Keyed load on a scalable topic whose segments are split and merged every few seconds. Arguments: the service URL, the HTTP URLs
 * with commas between them, a name for the topic, seconds, and whether consumers come and go. It fails if a message is lost, or
 * first arrives before an earlier one of its key.
 */
public class Load {
  static final int KEYS = 200, PER_TICK = 10;
  static final Duration TICK = Duration.ofMillis(10), BETWEEN_CHANGES = Duration.ofSeconds(4);
  static final Random random = new Random();
  static final HttpClient http = HttpClient.newBuilder().followRedirects(HttpClient.Redirect.ALWAYS).build();
  static String[] brokers;
  static String name;
  static volatile boolean sending = true, reading = true;

  /** The longest waits, in ms, of the messages that were sent from one change until the next. */
  record Period(String change, AtomicLong receipt, AtomicLong delivery) {}

  static final List<Period> periods = new CopyOnWriteArrayList<>();
  static final int[] next = new int[KEYS];
  static final Set<String> queued = ConcurrentHashMap.newKeySet();
  static final AtomicLong sent = new AtomicLong(), receipts = new AtomicLong(), streamed = new AtomicLong(), repeated = new AtomicLong();
  static final Queue<String> faults = new ConcurrentLinkedQueue<>();

  interface Work {
    void run() throws Exception;
  }

  static Thread start(Work work) {
    Thread thread = new Thread(() -> {
      try {
        work.run();
      } catch (Exception e) {
        e.printStackTrace();
        faults.add(e.toString());
      }
    });
    thread.start();
    return thread;
  }

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
      e.printStackTrace();
      System.exit(1);
    });
    brokers = args[1].split(",");
    name = "public/default/" + args[2];
    String topic = "topic://" + name;
    call("PUT", "?numInitialSegments=2");
    call("PUT", "/subscriptions/queue?type=QUEUE"); // Pulsar would else prune what it has not read
    periods.add(new Period("start", new AtomicLong(), new AtomicLong()));
    PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build(), writer = PulsarClient.builder().serviceUrl(args[0]).build();
    var first = stream(client, topic, "steady");
    var queue = client.newQueueConsumer(Schema.string()).topic(topic).subscriptionName("queue").subscribe();
    var producer = writer.newProducer(Schema.string()).topic(topic).sendTimeout(Duration.ZERO).create();
    start(() -> read(first, Long.MAX_VALUE));
    start(() -> readQueue(queue));
    for (int i = 0; Boolean.parseBoolean(args[4]) && i < 3; i++) {
      String visitor = "visitor-" + i;
      start(() -> comeAndGo(args[0], topic, visitor));
    }
    Thread publisher = start(() -> publish(producer));
    System.out.println("running");
    for (long end = System.nanoTime() + Long.parseLong(args[3]) * 1_000_000_000; System.nanoTime() < end && faults.isEmpty(); ) {
      Thread.sleep(BETWEEN_CHANGES.toMillis());
      change();
    }
    Thread.sleep(BETWEEN_CHANGES.toMillis());
    sending = false;
    publisher.join();
    for (int waited = 0; waited < 1200 && faults.isEmpty() && !complete(); waited++) Thread.sleep(100);
    reading = false;
    System.out.printf("result: %d changes; %d sent, %d receipts, %d in order (%d came again), %d in the queue%n", periods.size() - 1,
        sent.get(), receipts.get(), streamed.get(), repeated.get(), queued.size());
    for (String change : List.of("split", "merge")) report(change);
    if (!complete()) reportBacklogs();
    faults.stream().limit(10).forEach(fault -> System.out.println("result: " + fault));
    System.exit(faults.isEmpty() && complete() ? 0 : 1);
  }

  static boolean complete() {
    return receipts.get() == sent.get() && streamed.get() == sent.get() && queued.size() == sent.get();
  }

  static void report(String change) {
    var these = periods.stream().filter(p -> p.change.equals(change)).toList();
    long[] receipt = these.stream().mapToLong(p -> p.receipt.get()).sorted().toArray();
    long[] delivery = these.stream().mapToLong(p -> p.delivery.get()).sorted().toArray();
    int n = these.size();
    if (n == 0) return;
    System.out.printf("result: the longest wait after each of %d %ss, median and most: %d and %d ms for a receipt, %d and %d ms for delivery%n",
        n, change, receipt[n / 2], receipt[n - 1], delivery[n / 2], delivery[n - 1]);
  }

  /** Names the consumers of the oldest segments that the stream has not finished. */
  static void reportBacklogs() throws Exception {
    var json = new ObjectMapper();
    int left = 3;
    for (JsonNode s : json.readTree(call("GET", "")).get("segments")) {
      JsonNode range = s.get("hashRange");
      String segment = "%04x-%04x-%d".formatted(range.get("start").asInt(), range.get("end").asInt(), s.get("segmentId").asInt());
      String path = "/admin/v2/segment/" + name + "%2F" + segment + "/stats";
      JsonNode stream = json.readTree(send("GET", path)).at("/subscriptions/stream");
      if (stream.path("msgBacklog").asLong() > 0 && left-- > 0) System.out.println("result: " + segment + " has " + stream);
    }
  }

  static String call(String method, String path) throws Exception {
    return send(method, "/admin/v2/scalable/" + name + path);
  }

  static String send(String method, String path) throws Exception {
    var url = URI.create(brokers[random.nextInt(brokers.length)] + path);
    var answer = http.send(HttpRequest.newBuilder(url).header("Content-Type", "application/json").timeout(Duration.ofSeconds(40))
        .method(method, HttpRequest.BodyPublishers.noBody()).build(), HttpResponse.BodyHandlers.ofString());
    if (answer.statusCode() / 100 != 2) throw new java.io.IOException(answer.statusCode() + " " + answer.body());
    return answer.body();
  }

  static void change() throws Exception {
    try {
      List<JsonNode> active = new ArrayList<>();
      new ObjectMapper().readTree(call("GET", "")).get("segments").forEach(s -> {
        if (s.get("state").asText().equals("ACTIVE")) active.add(s);
      });
      active.sort(Comparator.comparingInt(s -> s.get("hashRange").get("start").asInt()));
      boolean split = active.size() < 2 + random.nextInt(5);
      int i = random.nextInt(active.size() - (split ? 0 : 1));
      JsonNode range = active.get(i).get("hashRange");
      if (split && range.get("end").asInt() - range.get("start").asInt() < 4096) return; // it may have no key
      periods.add(new Period(split ? "split" : "merge", new AtomicLong(), new AtomicLong()));
      call("POST", split ? "/split/" + active.get(i).get("segmentId") : "/merge/" + active.get(i).get("segmentId") + "/" + active.get(i + 1).get("segmentId"));
    } catch (java.io.IOException e) {
      System.out.println("a change has no answer: " + e); // its broker may have been killed
    }
  }

  static void publish(Producer<String> producer) throws Exception {
    for (long n = 0; sending; Thread.sleep(TICK.toMillis())) {
      for (long end = n + PER_TICK; n < end && sent.get() - receipts.get() < 20_000; n++) {
        long began = System.nanoTime();
        int period = periods.size() - 1;
        sent.incrementAndGet();
        producer.async().newMessage().key("key-" + n % KEYS).value(n % KEYS + ":" + n / KEYS + ":" + period + ":" + began).send()
            .whenComplete((id, e) -> {
              if (e != null) faults.add("a send has failed: " + e);
              receipts.incrementAndGet();
              periods.get(period).receipt.accumulateAndGet((System.nanoTime() - began) / 1_000_000, Math::max);
            });
      }
    }
  }

  static StreamConsumer<String> stream(PulsarClient client, String topic, String consumer) throws Exception {
    return client.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("stream").consumerName(consumer).subscribe();
  }

  static void read(StreamConsumer<String> consumer, long millis) throws Exception {
    for (long began = System.currentTimeMillis(); reading && System.currentTimeMillis() - began < millis; ) {
      Message<String> m = consumer.receive(Duration.ofMillis(100));
      if (m == null) continue;
      note(m.value().split(":"));
      consumer.acknowledgeCumulative(m.id());
    }
  }

  static synchronized void note(String[] fields) {
    int key = Integer.parseInt(fields[0]), number = Integer.parseInt(fields[1]);
    if (number < next[key]) {
      repeated.incrementAndGet();
      return;
    }
    if (number > next[key]) faults.add("key " + key + " has got number " + number + " before " + next[key]);
    next[key] = number + 1;
    streamed.incrementAndGet();
    periods.get(Integer.parseInt(fields[2])).delivery.accumulateAndGet((System.nanoTime() - Long.parseLong(fields[3])) / 1_000_000, Math::max);
  }

  static void readQueue(QueueConsumer<String> consumer) throws Exception {
    while (reading) {
      Message<String> m = consumer.receive(Duration.ofMillis(100));
      if (m == null) continue;
      queued.add(m.value());
      consumer.acknowledge(m.id());
    }
  }

  static void comeAndGo(String url, String topic, String visitor) throws Exception {
    PulsarClient client = PulsarClient.builder().serviceUrl(url).build();
    while (sending) {
      Thread.sleep(random.nextInt(8000));
      try (var consumer = stream(client, topic, visitor)) {
        read(consumer, 2000 + random.nextInt(15_000));
      } catch (PulsarClientException e) {
        System.out.println(visitor + " tries again: " + e);
      }
    }
  }
}
