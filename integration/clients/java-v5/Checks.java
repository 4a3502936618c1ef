package checks;

import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.admin.PulsarAdmin;
import org.apache.pulsar.client.admin.ScalableTopics;
import org.apache.pulsar.client.api.v5.*;
import org.apache.pulsar.client.api.v5.auth.AuthenticationFactory;
import org.apache.pulsar.client.api.v5.config.*;
import org.apache.pulsar.client.api.v5.schema.Schema;
import org.apache.pulsar.common.policies.data.AuthAction;
import org.apache.pulsar.common.policies.data.AutoScalePolicyOverride;
import org.apache.pulsar.tls.TlsPolicy;

/** Programs on the V5 client. A message is "key:number", and the numbers of a key count up. */
public class Checks {
  private static final String NAMESPACE = System.getenv("NAMESPACE");
  private static final Duration PATIENCE = Duration.ofSeconds(30), QUIET = Duration.ofMillis(700);
  private static final int KEYS = 20;
  private static PulsarClient client;
  private static PulsarAdmin admin;
  private static ScalableTopics topics;
  private static int serial;

  interface Check {
    void run(String name) throws Exception;
  }

  interface Source {
    Message<String> receive(Duration timeout) throws Exception;
  }

  public static void main(String[] args) throws Exception {
    Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
      e.printStackTrace();
      System.exit(1); // the threads of the clients would keep the JVM
    });
    String token = System.getenv("ADMIN_TOKEN");
    var builder = PulsarAdmin.builder().serviceHttpUrl(System.getenv("PULSAR_HTTP_URL"));
    admin = (token == null ? builder : builder.authentication(org.apache.pulsar.client.api.AuthenticationFactory.token(token))).build();
    topics = admin.scalableTopics();
    client = connect(token);
    check("produce-consume/persistent", name -> queueReads("persistent://" + name));
    check("produce-consume/partitioned", name -> queueReads(partitioned(name)));
    check("produce-consume/scalable", name -> queueReads("topic://" + name));
    check("scalable-topics/order", Checks::orderAcrossChanges);
    check("transactions/scalable", name -> transactions(scalable(name, 2), true));
    if (token != null) {
      check("authorization/grants", Checks::grants);
      System.exit(0);
    }
    check("scalable-topics/stream-on-partitions", Checks::streamOnPartitions);
    check("scalable-topics/absent-queue", Checks::absentQueue);
    check("scalable-topics/late-stream", Checks::lateStream);
    check("scalable-topics/buckets", Checks::buckets);
    check("scalable-topics/migration", name -> migration(name, partitioned(name)));
    check("scalable-topics/migration-without-partitions", name -> migration(name, "persistent://" + name));
    check("scalable-topics/migration-under-a-stream", Checks::migrationUnderStream);
    check("scalable-topics/older-api", Checks::olderApi);
    check("scalable-topics/admin", Checks::administration);
    check("scalable-topics/compacted-split", name -> compacted(name, false, 1));
    check("scalable-topics/compacted-migration", name -> compacted(name, true, 1));
    check("scalable-topics/compacted-two-consumers", name -> compacted(name, false, 2));
    check("scalable-topics/delayed-message", Checks::delayedMessage);
    check("scalable-topics/incomplete-chunks", Checks::incompleteChunks);
    check("scalable-topics/seek-with-consumers", Checks::seekWithConsumers);
    check("reader/checkpoint", Checks::checkpoint);
    check("reader/checkpoint-group", Checks::checkpointGroup);
    check("reader/checkpoint-group-at-latest", Checks::checkpointGroupAtLatest);
    check("pattern/namespace", Checks::namespace);
    check("dead-letter/queue", Checks::deadLetters);
    check("schema-primitive/across-a-split", Checks::schema);
    check("transactions/persistent", name -> transactions("persistent://" + name, false));
    check("transactions/stream-acknowledges-segments", name -> acknowledgesInTransactions(scalable(name, 2)));
    check("transactions/stream-acknowledges-partitions", name -> acknowledgesInTransactions(partitioned(name)));
    check("transactions/stream-acknowledges-twice", Checks::acknowledgesTwice);
    check("transactions/abort-in-a-sealed-segment", Checks::abortInSealedSegment);
    if (System.getenv("KILL_URL") != null) check("reconnect/kill", Checks::kill);
    System.exit(0);
  }

  static PulsarClient connect(String token) throws Exception {
    var builder = PulsarClient.builder().serviceUrl(System.getenv("PULSAR_URL")).transactionPolicy(TransactionPolicy.builder().timeout(PATIENCE).build());
    if (token != null) {
      builder.serviceUrl("pulsar+ssl://localhost:6651").authentication(AuthenticationFactory.token(token))
          .tlsPolicy(TlsPolicy.builder().trustCertsFilePath(System.getenv("PULSAR_CREDENTIALS") + "/cacert.pem").build());
    }
    return builder.build();
  }

  static void check(String title, Check check) {
    if (!title.matches(System.getenv().getOrDefault("JAVA_CHECKS", ".*"))) return;
    try {
      check.run(NAMESPACE + "/t" + serial++);
      System.out.println("PASS " + title);
    } catch (Exception | AssertionError e) {
      e.printStackTrace();
      System.out.println("FAIL " + title + ": " + e.toString().replace('\n', ' '));
    }
  }

  static void equal(Object want, Object got) {
    if (!Objects.equals(want, got)) throw new AssertionError("want " + want + ", got " + got);
  }

  static void refused(String words, Check attempt) throws Exception {
    try {
      attempt.run("");
    } catch (Exception e) {
      if (e.toString().contains(words)) return;
      throw e;
    }
    throw new AssertionError("not refused with: " + words);
  }

  static String scalable(String name, int segments) throws Exception {
    topics.createScalableTopic("topic://" + name, segments);
    return "topic://" + name;
  }

  static String partitioned(String name) throws Exception {
    admin.topics().createPartitionedTopic("persistent://" + name, 3);
    return "persistent://" + name;
  }

  /** Sends rounds of one message for each key. */
  static class Writer implements AutoCloseable {
    final Producer<String> producer;
    final List<CompletableFuture<?>> sends = new ArrayList<>();
    int rounds;

    Writer(String topic) throws Exception {
      producer = client.newProducer(Schema.string()).topic(topic).create();
    }

    Writer begin(int more) {
      for (int end = rounds + more; rounds < end; rounds++) {
        for (int key = 0; key < KEYS; key++) sends.add(producer.async().newMessage().key("k" + key).value("k" + key + ":" + rounds).send());
      }
      return this;
    }

    void send(int more) throws Exception {
      CompletableFuture.allOf(begin(more).sends.toArray(CompletableFuture[]::new)).get(60, TimeUnit.SECONDS);
    }

    public void close() throws Exception {
      producer.close();
    }
  }

  /** Receives the rounds from..to of all keys, from all sources in turn. A message may come twice. */
  static Set<Source> expect(int from, int to, boolean ordered, Source... sources) throws Exception {
    Set<String> seen = new HashSet<>();
    Map<String, Integer> next = new HashMap<>();
    Set<Source> used = new HashSet<>();
    for (long last = System.nanoTime(), i = 0; seen.size() < (to - from) * KEYS; i++) {
      Source source = sources[(int) (i % sources.length)];
      Message<String> m = source.receive(Duration.ofMillis(sources.length == 1 ? 200 : 2));
      if (System.nanoTime() - last > PATIENCE.toNanos()) throw new AssertionError(seen.size() + " of " + (to - from) * KEYS + " arrived");
      if (m == null) continue;
      String[] parts = m.value().split(":");
      int number = Integer.parseInt(parts[1]);
      if (number < from || !seen.add(m.value())) continue;
      if (ordered) equal(parts[0] + ":" + next.getOrDefault(parts[0], from), m.value());
      next.put(parts[0], number + 1);
      used.add(source);
      last = System.nanoTime();
    }
    return used;
  }

  static Source acking(QueueConsumer<String> consumer) {
    return timeout -> {
      Message<String> m = consumer.receive(timeout);
      if (m != null) consumer.acknowledge(m.id());
      return m;
    };
  }

  static Source acking(StreamConsumer<String> consumer) {
    return timeout -> {
      Message<String> m = consumer.receive(timeout);
      if (m != null) consumer.acknowledgeCumulative(m.id());
      return m;
    };
  }

  static QueueConsumer<String> queue(String topic) throws Exception {
    return client.newQueueConsumer(Schema.string()).topic(topic).subscriptionName("queue").subscribe();
  }

  static StreamConsumer<String> stream(String topic, String name) throws Exception {
    return client.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("stream").consumerName(name).subscribe();
  }

  static void queueReads(String topic) throws Exception {
    try (var consumer = queue(topic); var writer = new Writer(topic)) {
      writer.send(3);
      expect(0, 3, false, acking(consumer));
    }
  }

  static void streamOnPartitions(String name) throws Exception {
    String topic = partitioned(name);
    try (var one = stream(topic, "one"); var two = stream(topic, "two"); var writer = new Writer(topic)) {
      writer.send(5);
      equal(2, expect(0, 5, true, acking(one), acking(two)).size());
      admin.topics().updatePartitionedTopic(topic, 5);
      for (long end = System.nanoTime() + PATIENCE.toNanos(); admin.topics().getStats(topic + "-partition-4").getMsgInCounter() == 0; ) {
        if (System.nanoTime() > end) throw new AssertionError("the producer does not use the new partitions");
        writer.send(1);
      }
      expect(5, writer.rounds, false, acking(one), acking(two));
    }
  }

  static void orderAcrossChanges(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var one = stream(topic, "one"); var two = stream(topic, "two"); var writer = new Writer(topic)) {
      writer.begin(30);
      topics.splitSegment(topic, 0);
      writer.begin(30);
      topics.splitSegment(topic, 2);
      writer.begin(30);
      topics.mergeSegments(topic, 1, 3);
      writer.begin(30);
      topics.rebucketSegment(topic, 4, 8);
      writer.send(30);
      expect(0, 150, true, acking(one), acking(two));
    }
  }

  static void absentQueue(String name) throws Exception {
    String topic = scalable(name, 1);
    queue(topic).close();
    try (var writer = new Writer(topic)) {
      writer.send(1);
      topics.splitSegment(topic, 0);
      writer.send(1);
    }
    try (var consumer = queue(topic)) {
      expect(0, 2, false, acking(consumer));
    }
  }

  /** A subscription that begins at the latest message is first given the sealed parent, and must not miss what the children get. */
  static void lateStream(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var writer = new Writer(topic)) {
      writer.send(1);
      topics.splitSegment(topic, 0);
      writer.send(1);
      stream(topic, "one").close();
      writer.send(2);
    }
    try (var consumer = stream(topic, "one")) {
      expect(2, 4, true, acking(consumer));
    }
  }

  static void buckets(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var one = stream(topic, "one"); var two = stream(topic, "two"); var writer = new Writer(topic)) {
      writer.send(20);
      equal(2, expect(0, 20, true, acking(one), acking(two)).size());
      writer.begin(20);
      two.close();
      expect(20, 40, true, acking(one));
    }
  }

  static void migration(String name, String topic) throws Exception {
    admin.topics().createSubscription(topic, "stream", org.apache.pulsar.client.api.MessageId.earliest);
    try (var writer = new Writer(topic); var queue = queue(topic)) {
      writer.send(10);
      writer.begin(10);
      topics.migrateToScalable(topic, false);
      writer.send(10);
      expect(0, 30, false, acking(queue));
    }
    try (var consumer = stream("topic://" + name, "one")) {
      expect(0, 30, true, acking(consumer));
    }
    topics.deleteScalableTopic("topic://" + name, true);
    equal(false, admin.topics().getPartitionedTopicList(NAMESPACE).contains(topic));
  }

  static void migrationUnderStream(String name) throws Exception {
    String topic = partitioned(name);
    try (var one = stream(topic, "one"); var two = stream(topic, "two"); var writer = new Writer(topic)) {
      writer.send(10);
      writer.begin(10);
      topics.migrateToScalable(topic, false);
      writer.send(10);
      expect(0, 30, true, acking(one), acking(two));
    }
  }

  static void olderApi(String name) throws Exception {
    scalable(name, 1);
    try (var older = org.apache.pulsar.client.api.PulsarClient.builder().serviceUrl(System.getenv("PULSAR_URL")).build()) {
      refused("scalable topic", unused -> older.newProducer().topic("persistent://" + name).create());
    }
  }

  static void administration(String name) throws Exception {
    String topic = scalable(name, 2);
    equal(true, topics.listScalableTopics(NAMESPACE).contains(topic));
    topics.setAutoScalePolicy(topic, AutoScalePolicyOverride.builder().maxSegments(7).build());
    equal(7, topics.getAutoScalePolicy(topic).getMaxSegments());
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic)) {
      writer.send(2);
      topics.splitSegment(topic, 1);
      equal(List.of(2L, 3L), topics.getMetadata(topic).getSegments().get(1L).getChildIds());
      var stats = topics.getStats(topic);
      equal(true, stats.getSubscriptions().get("stream").getMsgBacklog() > 0);
      equal("one", stats.getSubscriptions().get("stream").getConsumers().get(0).getConsumerName());
      equal(true, topics.getSegmentStats(topic, 1).getTerminated());
      expect(0, 2, true, acking(consumer));
    }
    topics.seekSubscription(topic, "stream", 1);
    try (var consumer = stream(topic, "one")) {
      expect(0, 2, true, acking(consumer));
    }
    topics.deleteSubscription(topic, "stream");
    topics.deleteScalableTopic(topic, true);
    equal(false, topics.listScalableTopics(NAMESPACE).contains(topic));
  }

  static int rest(String method, String path, String body) throws Exception {
    var request = HttpRequest.newBuilder(URI.create(System.getenv("PULSAR_HTTP_URL") + "/admin/v2/" + path))
        .header("Content-Type", "application/json").method(method, HttpRequest.BodyPublishers.ofString(body));
    return HttpClient.newBuilder().followRedirects(HttpClient.Redirect.NORMAL).build()
        .send(request.build(), HttpResponse.BodyHandlers.discarding()).statusCode();
  }

  /** Returns when the first round exists only in compacted form. A checkpoint consumer reads only the log. */
  static void awaitTrimmed(String topic) throws Exception {
    for (long end = System.nanoTime() + PATIENCE.toNanos(); System.nanoTime() < end; ) {
      admin.namespaces().unload(NAMESPACE); // closes the last ledger
      try (var reader = client.newCheckpointConsumer(Schema.string()).topic(topic).startPosition(Checkpoint.earliest()).create()) {
        if (reader.receive(QUIET) == null) return;
      }
      topics.getStats(topic);
      Thread.sleep(1500);
    }
    throw new AssertionError("the log is not trimmed");
  }

  /** All keys have a value in a sealed segment whose log is gone, and two have a newer one in its children. */
  static void compacted(String name, boolean migrate, int consumers) throws Exception {
    String topic = "topic://" + name;
    if (migrate) admin.topics().createNonPartitionedTopic("persistent://" + name);
    else scalable(name, 1);
    equal(204, rest("POST", "persistent/" + name + "/compactionThreshold", "1"));
    equal(204, rest("POST", "persistent/" + name + "/retention", "{\"retentionTimeInMinutes\":0,\"retentionSizeInMB\":0}"));
    try (var writer = new Writer(migrate ? "persistent://" + name : topic)) {
      writer.send(1);
    }
    if (migrate) topics.migrateToScalable(topic, false);
    else topics.splitSegment(topic, 0);
    awaitTrimmed(topic);
    Map<String, String> want = new TreeMap<>(), got = new TreeMap<>();
    try (var producer = client.newProducer(Schema.string()).topic(topic).create()) {
      for (int key = 0; key < KEYS; key++) {
        want.put("k" + key, "k" + key + ":" + (key < 2 ? 1 : 0));
        if (key < 2) producer.newMessage().key("k" + key).value("k" + key + ":1").send();
      }
    }
    List<CompletableFuture<StreamConsumer<String>>> joining = new ArrayList<>();
    for (int i = 0; i < consumers; i++) {
      joining.add(client.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("table").readCompacted(true)
          .subscriptionInitialPosition(SubscriptionInitialPosition.EARLIEST).subscribeAsync());
    }
    try {
      for (long i = 0, end = System.nanoTime() + PATIENCE.toNanos(); !got.equals(want) && System.nanoTime() < end; i++) {
        Message<String> m = acking(joining.get((int) (i % consumers)).get()).receive(Duration.ofMillis(20));
        if (m != null) got.put(m.value().split(":")[0], m.value());
      }
      equal(want, got);
    } finally {
      for (var consumer : joining) consumer.thenAccept(c -> c.async().close());
    }
  }

  /** Two consumers share the only segment. As with one consumer, a delay has no effect on a stream. */
  static void delayedMessage(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var one = stream(topic, "one"); var two = stream(topic, "two"); var writer = new Writer(topic)) {
      writer.send(1);
      expect(0, 1, true, acking(one), acking(two));
      writer.producer.newMessage().key("k0").value("delayed:0").deliverAfter(Duration.ofHours(1)).send();
      topics.splitSegment(topic, 0);
      writer.send(1);
      expect(1, 2, true, acking(one), acking(two));
    }
  }

  /** A split meets a message of many chunks. Its first chunks stay in the sealed segment, and the client sends it again. */
  static void incompleteChunks(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic);
        var chunking = client.newProducer(Schema.string()).topic(topic).batchingPolicy(BatchingPolicy.ofDisabled())
            .chunkingPolicy(ChunkingPolicy.builder().enabled(true).chunkSize(1000).build()).create()) {
      writer.send(1);
      expect(0, 1, true, acking(consumer));
      equal(204, rest("POST", "persistent/" + name + "/publishRate",
          "{\"publishThrottlingRateInMsg\":100,\"publishThrottlingRateInByte\":100000}"));
      long before = topics.getSegmentStats(topic, 0).getStorageSize();
      var sent = chunking.async().newMessage().key("k0").value("x".repeat(400_000) + ":0").send();
      while (topics.getSegmentStats(topic, 0).getStorageSize() == before) Thread.sleep(10);
      topics.splitSegment(topic, 0);
      equal(204, rest("DELETE", "persistent/" + name + "/publishRate", ""));
      sent.get(60, TimeUnit.SECONDS);
      writer.send(1);
      expect(1, 2, true, acking(consumer));
    }
  }

  static void seekWithConsumers(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic)) {
      writer.send(1);
      topics.splitSegment(topic, 0);
      writer.send(1);
      expect(0, 2, true, acking(consumer));
      refused("stop them", unused -> topics.seekSubscription(topic, "stream", 1));
    }
  }

  static void checkpoint(String name) throws Exception {
    String topic = scalable(name, 2);
    var builder = client.newCheckpointConsumer(Schema.string()).topic(topic);
    try (var writer = new Writer(topic)) {
      writer.send(3);
      Checkpoint saved;
      try (var consumer = builder.startPosition(Checkpoint.earliest()).create()) {
        expect(0, 3, true, consumer::receive);
        saved = Checkpoint.fromByteArray(consumer.checkpoint().toByteArray());
      }
      writer.send(3);
      topics.mergeSegments(topic, 0, 1);
      writer.send(3);
      try (var consumer = builder.startPosition(saved).create()) {
        expect(3, 9, true, consumer::receive);
      }
    }
  }

  static void checkpointGroup(String name) throws Exception {
    String topic = scalable(name, 2);
    try (var one = member(topic, "one"); var two = member(topic, "two"); var writer = new Writer(topic)) {
      writer.send(3);
      topics.splitSegment(topic, 0);
      writer.send(3);
      expect(0, 6, false, one::receive, two::receive);
    }
  }

  /** The client asks for the latest message of each segment that it is given, however late that is. */
  static void checkpointGroupAtLatest(String name) throws Exception {
    String topic = scalable(name, 2);
    var builder = client.newCheckpointConsumer(Schema.string()).topic(topic).consumerGroup("group");
    try (var writer = new Writer(topic)) {
      writer.send(1);
      try (var one = builder.create()) {
        equal(null, one.receive(QUIET));
        for (int id = 0; id < 4; id++) {
          writer.begin(20);
          topics.splitSegment(topic, id);
          writer.send(20);
        }
        expect(1, writer.rounds, false, one::receive);
        int from = writer.rounds;
        try (var idle = builder.create()) {
          equal(null, one.receive(QUIET));
          writer.send(1);
        }
        expect(from, from + 1, false, one::receive);
      }
    }
  }

  static CheckpointConsumer<String> member(String topic, String name) throws Exception {
    return client.newCheckpointConsumer(Schema.string()).topic(topic).consumerGroup("group").consumerName(name)
        .startPosition(Checkpoint.earliest()).create();
  }

  static void namespace(String name) throws Exception {
    var wanted = Map.of("kind", "orders");
    topics.createScalableTopic("topic://" + name, 1, wanted);
    try (var consumer = client.newQueueConsumer(Schema.string()).namespace(NAMESPACE, wanted).subscriptionName("queue")
        .subscriptionInitialPosition(SubscriptionInitialPosition.EARLIEST).subscribe()) {
      topics.createScalableTopic("topic://" + name + "-later", 2, wanted);
      for (String topic : List.of(scalable(name + "-other", 1), "topic://" + name, "topic://" + name + "-later")) {
        try (var writer = new Writer(topic)) {
          writer.send(1);
        }
        if (topic.endsWith("-other")) equal(null, consumer.receive(QUIET));
        else expect(0, 1, false, acking(consumer));
      }
    }
  }

  static void deadLetters(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var dead = queue(topic + "-DLQ"); var producer = client.newProducer(Schema.string()).topic(topic).create();
        var consumer = client.newQueueConsumer(Schema.string()).topic(topic).subscriptionName("queue")
            .negativeAckRedeliveryBackoff(BackoffPolicy.exponential(Duration.ofMillis(50), Duration.ofMillis(100)))
            .deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(1).build()).subscribe()) {
      producer.newMessage().value("poison").send();
      for (int i = 0; i < 2; i++) consumer.negativeAcknowledge(consumer.receive(PATIENCE).id());
      equal("poison", dead.receive(PATIENCE).value());
    }
  }

  static void schema(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var writer = new Writer(topic)) {
      writer.send(1);
    }
    topics.splitSegment(topic, 0);
    try (var producer = client.newProducer(Schema.int64()).topic(topic).create()) {
      refused("chema", unused -> producer.newMessage().value(1L).send());
    }
  }

  static void transactions(String topic, boolean split) throws Exception {
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic);
        var producer = client.newProducer(Schema.string()).topic(topic).sendTimeout(Duration.ZERO).create()) {
      Transaction aborted = client.newTransaction(), committed = client.newTransaction();
      for (int round = 0; round < 2; round++) {
        for (int key = 0; key < KEYS; key++) {
          producer.newMessage().transaction(aborted).key("k" + key).value("k" + key + ":99").send();
          producer.newMessage().transaction(committed).key("k" + key).value("k" + key + ":" + round).send();
        }
        equal(null, consumer.receive(Duration.ZERO));
        if (split && round == 0) topics.splitSegment(topic, 0);
        if (round == 0) equal(null, consumer.receive(QUIET)); // a send that meets the split would fail its transaction
      }
      aborted.abort();
      committed.commit();
      writer.rounds = 2;
      writer.send(1);
      expect(0, 3, true, acking(consumer));
    }
  }

  static void acknowledge(StreamConsumer<String> consumer, Message<String> m) throws Exception {
    Transaction transaction = client.newTransaction();
    consumer.acknowledgeCumulative(m.id(), transaction);
    transaction.commit();
  }

  /** With each acknowledgement, the client repeats its last one in all other segments. */
  static void acknowledgesInTransactions(String topic) throws Exception {
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic)) {
      writer.send(1);
      if (topic.startsWith("topic://")) topics.splitSegment(topic, 0);
      writer.send(1);
      expect(0, 2, true, timeout -> {
        Message<String> m = consumer.receive(timeout);
        if (m != null) acknowledge(consumer, m);
        return m;
      });
    }
    try (var consumer = stream(topic, "one")) {
      equal(null, consumer.receive(QUIET));
    }
  }

  /** A message that has come twice, as it may after a lost connection, cannot be committed twice. */
  static void acknowledgesTwice(String name) throws Exception {
    String topic = scalable(name, 2);
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic)) {
      writer.send(1);
      Message<String> last = null;
      for (int i = 0; i < KEYS; i++) last = consumer.receive(PATIENCE);
      Message<String> m = last;
      acknowledge(consumer, m);
      refused("acknowledged already", unused -> acknowledge(consumer, m));
    }
  }

  /** No later message can make the consumer acknowledge the last one of a sealed segment, so that one comes again. */
  static void abortInSealedSegment(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var consumer = stream(topic, "one"); var writer = new Writer(topic)) {
      writer.producer.newMessage().key("k0").value("aborted:0").send();
      Transaction transaction = client.newTransaction();
      consumer.acknowledgeCumulative(consumer.receive(PATIENCE).id(), transaction);
      transaction.abort();
      topics.splitSegment(topic, 0);
      writer.send(1);
      Message<String> again = consumer.receive(PATIENCE);
      equal("aborted:0", again == null ? null : again.value());
      acknowledge(consumer, again);
      expect(0, 1, true, acking(consumer));
    }
  }

  static void kill(String name) throws Exception {
    String topic = scalable(name, 2);
    try (var one = stream(topic, "one"); var two = stream(topic, "two"); var writer = new Writer(topic)) {
      writer.send(10);
      topics.splitSegment(topic, 0);
      writer.begin(10);
      String url = System.getenv("KILL_URL") + "?topic=" + URLEncoder.encode("persistent://" + name, StandardCharsets.UTF_8);
      HttpClient.newHttpClient().send(HttpRequest.newBuilder(URI.create(url)).POST(HttpRequest.BodyPublishers.noBody()).build(),
          HttpResponse.BodyHandlers.discarding());
      topics.mergeSegments(topic, 3, 1);
      writer.send(10);
      expect(0, 30, true, acking(one), acking(two));
    }
  }

  static void grants(String name) throws Exception {
    String topic = scalable(name, 1);
    try (var alice = connect(System.getenv("ALICE_TOKEN")); var consumer = stream(topic, "one")) {
      refused("permission", unused -> alice.newProducer(Schema.string()).topic(topic).create());
      topics.grantPermission(topic, "alice", Set.of(AuthAction.produce));
      topics.splitSegment(topic, 0);
      try (var producer = alice.newProducer(Schema.string()).topic(topic).create()) {
        producer.newMessage().value("granted").send();
      }
      equal("granted", consumer.receive(PATIENCE).value());
      refused("permission", unused -> alice.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("hers").subscribe());
      refused("permission", unused -> alice.newQueueConsumer(Schema.string()).topic(topic).subscriptionName("hers").subscribe());
      refused("permission", unused -> alice.newQueueConsumer(Schema.string()).namespace(NAMESPACE).subscriptionName("hers").subscribe());
    }
  }
}
