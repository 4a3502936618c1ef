import java.net.URI;
import java.net.http.*;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Runs the checks of the share consumer, which Kafka's client has from version 4 on. */
public final class Shares {
  public static void main(String[] args) throws Exception {
    if (System.getenv("PULSAR_CREDENTIALS") != null) {
      Fixture.start("share-groups/sasl-ssl", f -> {
        Security.plain(f, System.getenv("TOKEN"));
        twoMembers(f);
        admin(f);
      });
    } else {
      Fixture.start("share-groups/two-members", Shares::twoMembers);
      Fixture.start("share-groups/by-record", Shares::byRecord);
      Fixture.start("share-groups/expiry-and-renewal", Shares::expiry);
      Fixture.start("share-groups/read-committed", Shares::readCommitted);
      Fixture.start("share-groups/poison", Shares::poison);
      Fixture.start("share-groups/latest", Shares::latest);
      Fixture.start("share-groups/admin", f -> {
        twoMembers(f);
        admin(f);
      });
      Fixture.awaitChecks();
      if (System.getenv("KILL_URL") != null) Fixture.start("share-groups/kill", Shares::kill);
    }
    Fixture.awaitChecks();
    System.exit(0);
  }

  private static void configure(Fixture f, String... pairs) throws Exception {
    var group = new ConfigResource(ConfigResource.Type.GROUP, f.name);
    for (int i = 0; i < pairs.length; i += 2) {
      String name = pairs[i], value = pairs[i + 1];
      var change = new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
      f.admin().incrementalAlterConfigs(Map.of(group, List.of(change))).all().get();
      Fixture.until(name, () -> f.admin().describeConfigs(List.of(group)).all().get().get(group).get(name).value().equals(value));
    }
  }

  private static void prepare(Fixture f, int partitions, int records, String... configs) throws Exception {
    f.createTopic(partitions);
    configure(f, "share.auto.offset.reset", "earliest");
    configure(f, configs);
    f.send(f.producer(), 0, records, partitions);
  }

  private static ShareConsumer<String, String> member(Fixture f, Object... pairs) {
    var settings = f.with(pairs);
    settings.put("group.id", f.name);
    var c = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    c.subscribe(List.of(f.name));
    return c;
  }

  private static ShareConsumer<String, String> explicit(Fixture f) {
    return member(f, "share.acknowledgement.mode", "explicit");
  }

  private static List<ConsumerRecord<String, String>> some(ShareConsumer<String, String> c) throws Exception {
    List<ConsumerRecord<String, String>> got = new ArrayList<>();
    Fixture.until("a record", () -> {
      c.poll(Fixture.POLL).forEach(got::add);
      return !got.isEmpty();
    });
    return got;
  }

  private static void commit(ShareConsumer<String, String> c) {
    c.commitSync().values().forEach(failure -> Fixture.equal(Optional.empty(), failure));
  }

  /** The start offset that Kafka shows can be older than the last acknowledgement, and its lag is not. */
  private static void awaitLag(Fixture f, long lag) throws Exception {
    Fixture.until("a lag of " + lag, () -> {
      var at = f.admin().listShareGroupOffsets(Map.of(f.name, new ListShareGroupOffsetsSpec())).all().get().get(f.name).get(f.first);
      return at != null && at.lag().equals(Optional.of(lag));
    });
  }

  /** Each record comes once, and both members get some. */
  private static void twoMembers(Fixture f) throws Exception {
    prepare(f, 3, 3000);
    Object[] few = {"max.poll.records", 100, "share.acquire.mode", "record_limit"};
    try (var a = member(f, few); var b = member(f, few)) {
      List<String> seen = new ArrayList<>();
      for (var c : List.of(a, b)) some(c).forEach(r -> seen.add(r.value()));
      Fixture.until("all records", () -> {
        for (var c : List.of(a, b)) c.poll(Fixture.POLL).forEach(r -> seen.add(r.value()));
        return seen.size() >= 3000;
      });
      Fixture.equal(List.of(3000, 3000), List.of(seen.size(), new HashSet<>(seen).size()));
      Fixture.equal(2, f.admin().describeShareGroups(List.of(f.name)).all().get().get(f.name).members().size());
      Fixture.refused(GroupNotEmptyException.class, () -> f.admin().deleteShareGroups(List.of(f.name)).all().get());
      commit(a);
      commit(b);
    }
  }

  /** It follows twoMembers. */
  private static void admin(Fixture f) throws Exception {
    awaitLag(f, 0);
    f.admin().alterShareGroupOffsets(f.name, Map.of(f.first, 999L)).all().get();
    try (var c = member(f)) {
      Fixture.equal(List.of("2997"), some(c).stream().map(ConsumerRecord::value).toList());
    }
    f.admin().deleteShareGroupOffsets(f.name, Set.of(f.name)).all().get();
    f.admin().deleteShareGroups(List.of(f.name)).all().get();
    Fixture.refused(GroupIdNotFoundException.class, () -> f.admin().describeShareGroups(List.of(f.name)).all().get());
  }

  /** Of one batch, a record is accepted, one rejected, one released once, and one until its limit. */
  private static void byRecord(Fixture f) throws Exception {
    prepare(f, 1, 4, "share.delivery.count.limit", "3");
    List<String> seen = new ArrayList<>();
    try (var c = explicit(f)) {
      while (seen.size() < 7) {
        for (var r : some(c)) {
          int count = r.deliveryCount().get();
          seen.add(r.value() + "/" + count);
          boolean again = r.offset() == 2 && count == 1 || r.offset() == 3;
          c.acknowledge(r, again ? AcknowledgeType.RELEASE : r.offset() == 1 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
        }
        commit(c);
      }
      awaitLag(f, 0);
    }
    Collections.sort(seen);
    Fixture.equal(List.of("0/1", "1/1", "2/1", "2/2", "3/1", "3/2", "3/3"), seen);
  }

  /** A worker throws on the first record, closes its consumer, and is restarted. That record alone becomes a dead letter. */
  private static void poison(Fixture f) throws Exception {
    String letters = "dlq." + f.name;
    var topic = new NewTopic(letters, Optional.of(1), Optional.empty()).configs(Map.of("errors.deadletterqueue.group.enable", "true"));
    f.admin().createTopics(List.of(topic)).all().get();
    prepare(f, 1, 3, "errors.deadletterqueue.topic.name", letters, "errors.deadletterqueue.copy.record.enable", "true");
    List<String> failures = new ArrayList<>(), handled = new ArrayList<>();
    while (handled.size() < 2 && failures.size() <= 5) {
      try (var c = member(f)) {
        while (handled.size() < 2) {
          for (var r : some(c)) {
            if (r.offset() == 0) throw new IllegalStateException("" + r.deliveryCount().get());
            handled.add(r.value());
          }
        }
        commit(c);
      } catch (IllegalStateException e) {
        failures.add(e.getMessage());
      }
    }
    Fixture.equal("[1, 2, 3, 4, 5] [1, 2]", failures + " " + handled);
    try (var c = new KafkaConsumer<>(f.with("auto.offset.reset", "earliest"), new StringDeserializer(), new StringDeserializer())) {
      c.assign(List.of(new org.apache.kafka.common.TopicPartition(letters, 0)));
      List<String> got = new ArrayList<>();
      Fixture.until("a dead letter", () -> {
        c.poll(Fixture.POLL).forEach(r -> got.add(r.value() + "/" + new String(r.headers().lastHeader("__dlq.errors.delivery.count").value())));
        return !got.isEmpty();
      });
      Fixture.equal(List.of("0/5"), got);
    }
  }

  /** One member keeps its record by renewing it, while the lock of another's expires. */
  private static void expiry(Fixture f) throws Exception {
    prepare(f, 1, 1, "share.record.lock.duration.ms", "25000"); // longer than a member takes to join
    try (var renewing = explicit(f); var silent = explicit(f); var heir = explicit(f)) {
      var kept = some(renewing).get(0);
      Thread.sleep(2000); // its client may have sent another fetch, which would take the next record until fetch.max.wait.ms is over
      f.send(f.producer(), 1, 2, 1);
      var lost = some(silent).get(0);
      Fixture.equal("1", lost.value());
      List<String> inherited = new ArrayList<>();
      Fixture.until("the expiry", () -> {
        renewing.acknowledge(kept, AcknowledgeType.RENEW);
        commit(renewing);
        Fixture.equal("0", some(renewing).get(0).value());
        heir.poll(Fixture.POLL.multipliedBy(10)).forEach(r -> inherited.add(r.value() + "/" + r.deliveryCount().get()));
        return !inherited.isEmpty();
      });
      Fixture.equal(List.of("1/2"), inherited);
      silent.acknowledge(lost);
      Fixture.equal(InvalidRecordStateException.class, silent.commitSync().values().iterator().next().get().getClass());
      renewing.acknowledge(kept);
      commit(renewing);
      awaitLag(f, 1);
    }
  }

  private static void readCommitted(Fixture f) throws Exception {
    prepare(f, 1, 0, "share.isolation.level", "read_committed");
    var p = f.producer("transactional.id", f.name);
    p.initTransactions();
    for (String value : List.of("aborted", "committed")) {
      p.beginTransaction();
      p.send(new ProducerRecord<>(f.name, value)).get();
      if (value.equals("aborted")) p.abortTransaction();
      else p.commitTransaction();
    }
    try (var c = member(f)) {
      Fixture.equal(List.of("committed"), some(c).stream().map(ConsumerRecord::value).toList());
    }
  }

  private static void latest(Fixture f) throws Exception {
    f.createTopic(1);
    var p = f.producer();
    f.send(p, 0, 5, 1);
    try (var c = member(f)) {
      List<String> seen = new ArrayList<>();
      Fixture.until("a new record", () -> {
        p.send(new ProducerRecord<>(f.name, "new")).get();
        c.poll(Fixture.POLL).forEach(r -> seen.add(r.value()));
        return !seen.isEmpty();
      });
      Fixture.equal(Set.of("new"), new HashSet<>(seen));
    }
  }

  /** What was accepted before a kill does not come again, and all else does. */
  private static void kill(Fixture f) throws Exception {
    prepare(f, 1, 100, "share.delivery.count.limit", "1000");
    try (var c = explicit(f)) {
      Set<Long> accepted = new HashSet<>();
      while (accepted.size() < 50) {
        for (var r : some(c)) {
          if (r.offset() % 2 == 1) accepted.add(r.offset());
          c.acknowledge(r, r.offset() % 2 == 1 ? AcknowledgeType.ACCEPT : AcknowledgeType.RELEASE);
        }
        commit(c);
      }
      URI url = URI.create(System.getenv("KILL_URL") + "?topic=persistent://public/default/" + f.name + "-partition-0");
      var request = HttpRequest.newBuilder(url).POST(HttpRequest.BodyPublishers.noBody()).build();
      Fixture.equal("", HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).body());
      Set<Long> rest = new HashSet<>();
      while (rest.size() < 50) {
        var got = some(c);
        for (var r : got) {
          Fixture.equal(0L, r.offset() % 2);
          c.acknowledge(r);
        }
        if (c.commitSync().values().stream().allMatch(Optional::isEmpty)) got.forEach(r -> rest.add(r.offset()));
      }
      awaitLag(f, 0);
    }
  }
}
