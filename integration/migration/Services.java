import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import org.apache.pulsar.client.api.AuthenticationFactory;
import org.apache.pulsar.client.api.ClientBuilder;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.SubscriptionType;

/**
 * Producers and consumers that run through a move, and count what is acknowledged and what arrives. Each line of standard input is a
 * command, and is answered by one line that begins with "done". The messages of a topic are numbered from 0.
 *
 * <p>Arguments: topics, messages of the backlog, messages in a batch, messages a second; with TLS also the files of the CA and the token.
 */
public class Services {
  public static class Order { public int number; }

  public static class OrderWithNote { public int number; public String note; }

  record Format<T>(Schema<T> schema, IntFunction<T> write, ToIntFunction<T> read) {}

  static final Format<Order> OLD_AVRO = new Format<>(Schema.AVRO(Order.class), n -> { var o = new Order(); o.number = n; return o; }, o -> o.number);
  static final Format<OrderWithNote> AVRO =
      new Format<>(Schema.AVRO(OrderWithNote.class), n -> { var o = new OrderWithNote(); o.number = n; return o; }, o -> o.number);
  static final Format<String> TEXT = new Format<>(Schema.STRING, Integer::toString, Integer::parseInt);
  static final Format<byte[]> BYTES = new Format<>(Schema.BYTES, n -> Integer.toString(n).getBytes(StandardCharsets.UTF_8),
      b -> Integer.parseInt(new String(b, StandardCharsets.UTF_8)));

  /** LIVE keeps up, HALF stops in the middle of the backlog, IDLE consumes only after the move, and AFTER is created after it. */
  static final String LIVE = "live", HALF = "half way/ä", IDLE = "idle", AFTER = "after";

  record Sender<T>(Producer<T> producer, Format<T> format) {
    CompletableFuture<?> send(int n) { return producer.sendAsync(format.write().apply(n)); }

    CompletableFuture<?> close() { return producer.flushAsync().thenComposeAsync(v -> producer.closeAsync()); }
  }

  /**
   * The client completes its futures under a producer's lock, and send takes that lock under the topic's. So whatever follows a future
   * runs on another thread, by thenComposeAsync; else the two would deadlock.
   */
  class Topic {
    final int index;
    final String name;
    final Format<?> format;
    final BitSet acknowledged = new BitSet();
    final Map<String, BitSet> received = new HashMap<>();
    final Map<String, Consumer<?>> consumers = new HashMap<>();
    Sender<?> sender;
    int next;

    Topic(int index) {
      this.index = index;
      name = "acme/" + (retained() ? "archive" : index % 2 == 0 ? "shop" : "billing") + "/topic-" + index;
      format = List.of(AVRO, TEXT, BYTES).get(index % 3);
    }

    /** Such a topic has no subscription that is behind: only retention keeps its messages. */
    boolean retained() { return index % 10 == 9; }

    synchronized CompletableFuture<?> send() {
      int n = next++;
      return sender.send(n).whenComplete((id, failure) -> {
        if (failure != null) {
          failed.incrementAndGet();
          failure.printStackTrace();
          return;
        }
        synchronized (acknowledged) { acknowledged.set(n); }
      });
    }

    <T> CompletableFuture<?> produce(PulsarClient client, Format<T> with) {
      return client.newProducer(with.schema()).topic(name).batchingMaxMessages(batch).batchingMaxPublishDelay(50, TimeUnit.MILLISECONDS)
          .sendTimeout(0, TimeUnit.SECONDS).createAsync().thenComposeAsync(producer -> {
            Sender<?> old;
            synchronized (this) {
              old = sender;
              sender = new Sender<>(producer, with);
            }
            return old == null ? CompletableFuture.completedFuture(null) : old.close().thenApply(v -> null);
          });
    }

    /** Starts a consumer that acknowledges the messages below a number, and then closes the one that it replaces. */
    <T> CompletableFuture<?> consume(PulsarClient client, Format<T> with, String subscription, int below) {
      BitSet got = received.computeIfAbsent(subscription, s -> new BitSet());
      AtomicLong repeats = again.computeIfAbsent(subscription, s -> new AtomicLong());
      // Only AFTER says where to begin: a subscription that the move has not created would miss the backlog.
      return client.newConsumer(with.schema()).topic(name).subscriptionName(subscription).receiverQueueSize(200)
          .subscriptionInitialPosition(subscription.equals(AFTER) ? SubscriptionInitialPosition.Earliest : SubscriptionInitialPosition.Latest)
          .subscriptionType(subscription.equals(LIVE) ? SubscriptionType.Shared : SubscriptionType.Failover)
          .messageListener((consumer, message) -> {
            int n = with.read().applyAsInt(message.getValue());
            if (subscription.equals(HALF) && below > half && n < half) {
              rewound.incrementAndGet();
            }
            if (n < below) {
              consumer.acknowledgeAsync(message);
              synchronized (got) {
                repeats.addAndGet(got.get(n) ? 1 : 0);
                got.set(n);
              }
            }
          }).subscribeAsync().thenComposeAsync(consumer -> replace(subscription, consumer));
    }

    synchronized CompletableFuture<Void> replace(String subscription, Consumer<?> consumer) {
      Consumer<?> old = consumers.put(subscription, consumer);
      return old == null ? CompletableFuture.completedFuture(null) : old.closeAsync();
    }

    BitSet acknowledgedNow() {
      synchronized (acknowledged) { return (BitSet) acknowledged.clone(); }
    }

    int missing(BitSet wanted, String subscription) {
      BitSet got = received.get(subscription), left = (BitSet) wanted.clone();
      if (got == null) {
        return 0;
      }
      synchronized (got) { left.andNot(got); }
      return left.cardinality();
    }
  }

  final List<Topic> topics = new CopyOnWriteArrayList<>();
  final Map<String, AtomicLong> again = new HashMap<>();
  final Map<String, PulsarClient> clients = new HashMap<>();
  final AtomicLong failed = new AtomicLong();
  /** Counts what HALF gets on Geminga of the messages that it has acknowledged on Pulsar. Others come again when a bundle moves. */
  final AtomicLong rewound = new AtomicLong();
  final ScheduledExecutorService clock = Executors.newSingleThreadScheduledExecutor();
  final String[] args;
  final int batch, half;
  int turn;

  Services(String[] args) {
    this.args = args;
    batch = Integer.parseInt(args[2]);
    half = Integer.parseInt(args[1]) / Integer.parseInt(args[0]) / 2;
    for (int i = 0; i < Integer.parseInt(args[0]); i++) {
      topics.add(new Topic(i));
    }
  }

  PulsarClient client(String url) throws Exception {
    if (!clients.containsKey(url)) {
      ClientBuilder builder = PulsarClient.builder().serviceUrl(url).operationTimeout(2, TimeUnit.MINUTES);
      if (args.length > 4) {
        builder.tlsTrustCertsFilePath(args[4]).authentication(AuthenticationFactory.token(Files.readString(Path.of(args[5])).trim()));
      }
      clients.put(url, builder.build());
    }
    return clients.get(url);
  }

  static void each(List<Topic> some, Function<Topic, CompletableFuture<?>> start) {
    for (int from = 0; from < some.size(); from += 25) {
      some.subList(from, Math.min(from + 25, some.size())).stream().map(start).toList().forEach(CompletableFuture::join);
    }
  }

  void publish(int count) {
    for (int sent = 0; sent < count; sent += 500) {
      int now = Math.min(500, count - sent);
      each(topics, t -> {
        List<CompletableFuture<?>> sends = new ArrayList<>();
        for (int i = 0; i < now; i++) {
          sends.add(t.send());
        }
        return CompletableFuture.allOf(sends.toArray(CompletableFuture[]::new));
      });
    }
  }

  /** Waits until the subscriptions have all that is acknowledged now, or nothing has arrived for a minute. Returns what is missing. */
  long await(String... subscriptions) throws InterruptedException {
    Map<Topic, BitSet> wanted = new HashMap<>();
    topics.forEach(t -> wanted.put(t, t.acknowledgedNow()));
    Supplier<Long> missing = () -> topics.stream()
        .mapToLong(t -> List.of(subscriptions).stream().mapToLong(s -> t.missing(wanted.get(t), s)).sum()).sum();
    long left = missing.get();
    for (int still = 0; left > 0 && still < 300; ) {
      Thread.sleep(200);
      long now = missing.get();
      still = now < left ? 0 : still + 1;
      left = now;
    }
    return left;
  }

  String fill(PulsarClient client) throws Exception {
    List<Topic> behind = topics.stream().filter(t -> !t.retained()).toList();
    each(topics, t -> t.format == AVRO ? t.produce(client, OLD_AVRO) : t.produce(client, t.format));
    each(topics, t -> t.consume(client, t.format, LIVE, Integer.MAX_VALUE));
    each(behind, t -> t.consume(client, t.format, HALF, half));
    each(behind, t -> t.consume(client, t.format, IDLE, 0).thenComposeAsync(v -> t.replace(IDLE, null)));
    publish(half);
    long missing = await(HALF);
    each(behind, t -> t.replace(HALF, null));
    each(topics, t -> t.produce(client, t.format));
    publish(half);
    missing += await(LIVE);
    clock.scheduleAtFixedRate(() -> topics.get(turn++ % topics.size()).send(), 0, 1_000_000 / Integer.parseInt(args[3]), TimeUnit.MICROSECONDS);
    return "missing=" + missing;
  }

  static final String LARGE = "acme/archive/large";
  static final int LIMIT = 5 << 20;

  /** The powers of two, the sizes just below the limit of one entry, and those that need two and three chunks. */
  static List<Integer> sizes() {
    List<Integer> all = new ArrayList<>(List.of(0));
    for (int size = 1; size < LIMIT; size *= 2) {
      all.add(size);
    }
    for (int size = LIMIT - 200; size <= LIMIT; size += 20) {
      all.add(size);
    }
    all.addAll(List.of(6 << 20, 11 << 20));
    return all;
  }

  static byte[] payload(int size) {
    byte[] bytes = new byte[size];
    new Random(size).nextBytes(bytes);
    return bytes;
  }

  /** Publishes one message of each size: as one entry if the client allows that, and else in chunks. */
  void publishSizes(PulsarClient client) throws Exception {
    try (var plain = client.newProducer().topic(LARGE).enableBatching(false).create();
        var chunking = client.newProducer().topic(LARGE).enableBatching(false).enableChunking(true).create()) {
      for (int size : sizes()) {
        try {
          plain.send(payload(size));
        } catch (PulsarClientException.InvalidMessageException tooLarge) {
          chunking.send(payload(size));
        }
      }
    }
  }

  /** Returns how many messages a cluster lacks of those that publishSizes has sent in some rounds. */
  long missingSizes(PulsarClient client, int rounds) throws Exception {
    List<Integer> wanted = new ArrayList<>();
    for (int i = 0; i < rounds; i++) {
      wanted.addAll(sizes());
    }
    try (var reader = client.newReader().topic(LARGE).startMessageId(MessageId.earliest).receiverQueueSize(10).create()) {
      for (Message<byte[]> m; !wanted.isEmpty() && (m = reader.readNext(30, TimeUnit.SECONDS)) != null; ) {
        if (Arrays.equals(m.getData(), payload(m.size()))) {
          wanted.remove(Integer.valueOf(m.size()));
        }
      }
    }
    return wanted.size();
  }

  String run(String[] command) throws Exception {
    PulsarClient client = client(command[1]);
    switch (command[0]) {
      case "fill" -> { return fill(client); }
      case "large" -> publishSizes(client);
      case "sizes" -> { return "missing=" + missingSizes(client, Integer.parseInt(command[2])); }
      case "add" -> {
        Topic t = new Topic(topics.size() * 10 + 1);
        t.consume(client, t.format, LIVE, Integer.MAX_VALUE).thenComposeAsync(v -> t.consume(client, t.format, IDLE, 0))
            .thenComposeAsync(v -> t.replace(IDLE, null)).thenComposeAsync(v -> t.produce(client, t.format)).thenComposeAsync(v -> t.send()).join();
        topics.add(t);
      }
      case "consumers" -> {
        each(topics, t -> t.consume(client, t.format, LIVE, Integer.MAX_VALUE));
        each(topics.stream().filter(t -> t.received.containsKey(HALF)).toList(), t -> t.consume(client, t.format, HALF, Integer.MAX_VALUE));
      }
      case "producers" -> {
        List<Topic> some = topics.stream().filter(t -> t.index % Integer.parseInt(command[2]) == 0).toList();
        each(some, t -> t.produce(client, t.format).thenComposeAsync(v -> t.send()));
        return "missing=" + await(LIVE);
      }
      case "check" -> {
        each(topics, t -> t.consume(client, t.format, t.retained() ? AFTER : IDLE, Integer.MAX_VALUE));
        clock.shutdown();
        clock.awaitTermination(1, TimeUnit.MINUTES);
        each(topics, t -> t.sender.close());
        return "missing=" + await(LIVE, HALF, IDLE, AFTER) + " failed=" + failed + " rewound=" + rewound
            + " acknowledged=" + topics.stream().mapToLong(t -> t.acknowledgedNow().cardinality()).sum()
            + " again: live=" + again.get(LIVE) + " half=" + again.get(HALF) + " idle=" + again.get(IDLE);
      }
      default -> throw new IllegalArgumentException(command[0]);
    }
    return "missing=0";
  }

  public static void main(String[] args) {
    try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
      Services services = new Services(args);
      for (String line; (line = in.readLine()) != null; ) {
        System.out.println("done " + services.run(line.split(" ")));
      }
      System.exit(0);
    } catch (Exception e) {
      e.printStackTrace();
      System.exit(1);
    }
  }
}
