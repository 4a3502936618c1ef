import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;

/** Version 4 speaks the protocol of KIP-890, version 3 the one before it. */
final class Transactions {
  /** Leaves a transaction open on a topic, with a plain record behind it. Its transactional id is the topic's name. */
  public static void main(String[] args) throws Exception {
    var text = new org.apache.kafka.common.serialization.StringSerializer();
    String brokers = System.getenv("KAFKA_BROKERS");
    var p = new KafkaProducer<>(Map.of("bootstrap.servers", brokers, "transactional.id", args[0], "transaction.timeout.ms", 600_000), text, text);
    p.initTransactions();
    p.beginTransaction();
    p.send(new ProducerRecord<>(args[0], "open")).get();
    new KafkaProducer<>(Map.of("bootstrap.servers", brokers), text, text).send(new ProducerRecord<>(args[0], "plain")).get();
    System.exit(0);
  }

  static void commitAndAbort(Fixture f) throws Exception {
    f.createTopic(2);
    var p = producer(f);
    for (String value : List.of("committed 1", "aborted 1", "aborted 2", "committed 2")) {
      begin(f, p, value, 2);
      if (value.startsWith("committed")) p.commitTransaction();
      else p.abortTransaction();
    }
    begin(f, p, "open", 2);
    Fixture.equal(List.of("committed 1", "committed 2"), values(committedReader(f), 2));
    Fixture.equal(5, values(f.reader(), 5).size());
    Fixture.equal(8L, committedReader(f).endOffsets(List.of(f.first)).get(f.first));
    TransactionDescription shown = f.admin().describeTransactions(List.of(f.name)).description(f.name).get();
    Fixture.equal(List.of(TransactionState.ONGOING, Set.of(f.first, new TopicPartition(f.name, 1))), List.of(shown.state(), shown.topicPartitions()));
    var listed = f.admin().listTransactions(new ListTransactionsOptions().filterProducerIds(List.of(shown.producerId()))).all().get();
    Fixture.equal(List.of(f.name), listed.stream().map(TransactionListing::transactionalId).toList());
    p.abortTransaction();
  }

  static void fencing(Fixture f) throws Exception {
    f.createTopic(1);
    var zombie = producer(f);
    begin(f, zombie, "zombie", 1);
    var successor = producer(f);
    expectFenced(zombie);
    begin(f, successor, "successor", 1);
    successor.commitTransaction();
    Fixture.equal(List.of("successor"), values(committedReader(f), 1));
  }

  static void offsets(Fixture f) throws Exception {
    f.createTopic(1);
    f.send(f.producer(), 0, 10, 1);
    var member = f.member();
    Fixture.expect(member, 0, 10, 1);
    var p = producer(f);
    for (long offset : List.of(3L, 7L)) {
      p.beginTransaction();
      p.sendOffsetsToTransaction(Map.of(f.first, new OffsetAndMetadata(offset)), member.groupMetadata());
      try {
        member.committed(Set.of(f.first), java.time.Duration.ofMillis(500));
        throw new AssertionError("an offset is read while a transaction may change it");
      } catch (TimeoutException expected) {
        if (offset == 3) p.commitTransaction();
        else p.abortTransaction();
      }
      Fixture.equal(3L, f.consumer().committed(Set.of(f.first)).get(f.first).offset());
    }
  }

  static void timeout(Fixture f) throws Exception {
    f.createTopic(1);
    var p = producer(f, "transaction.timeout.ms", 3000);
    begin(f, p, "late", 1);
    f.producer().send(new ProducerRecord<>(f.name, "plain")).get();
    Fixture.equal(List.of("plain"), values(committedReader(f), 1));
    expectFenced(p);
  }

  /** The first batch is refused while the second is on its way. The client splits the first, and its parts must still be taken. */
  static void splitBatch(Fixture f) throws Exception {
    if (org.apache.kafka.common.utils.AppInfoParser.getVersion().startsWith("3.")) {
      f.skip("the client never splits a batch below `batch.size`, and fails on Kafka too");
      return;
    }
    f.admin().createTopics(List.of(new NewTopic(f.name, 1, (short) 1).configs(Map.of("max.message.bytes", "10000")))).all().get();
    f.awaitTopic();
    var p = producer(f, "linger.ms", 1000, "batch.size", 16_384, "delivery.timeout.ms", 40_000);
    List<String> sent = new ArrayList<>();
    p.beginTransaction();
    for (int i = 0; i < 20; i++) {
      sent.add("%1000d".formatted(i));
      p.send(new ProducerRecord<>(f.name, sent.get(i)));
    }
    p.commitTransaction();
    Fixture.equal(sent, values(committedReader(f), 20));
  }

  static void readToTheEnd(Fixture f, String topic, String... want) throws Exception {
    var partition = new TopicPartition(topic, 0);
    var c = f.consumer("auto.offset.reset", "earliest", "isolation.level", "read_committed");
    c.assign(List.of(partition));
    Fixture.equal(List.of(want), values(c, want.length));
    Fixture.until("the end", () -> {
      Fixture.equal(0, c.poll(Fixture.POLL).count());
      return c.position(partition) == c.endOffsets(List.of(partition)).get(partition);
    });
    Fixture.equal(3, f.admin().describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(0).replicas().size());
  }

  /** A role's transactional id is of no use to another, which may not abort its transaction either. */
  static void owner(Fixture f) throws Exception {
    Security.plain(f, System.getenv("TOKEN"));
    f.createTopic(1);
    var p = producer(f);
    begin(f, p, "own", 1);
    Security.plain(f, System.getenv("STRANGERS_TOKEN"));
    try {
      producer(f);
      throw new AssertionError("a stranger has taken the transactional id");
    } catch (TransactionalIdAuthorizationException expected) {
      p.commitTransaction();
    }
  }

  private static Producer<String, String> producer(Fixture f, Object... pairs) {
    List<Object> all = new ArrayList<>(List.of("transactional.id", f.name));
    all.addAll(List.of(pairs));
    var p = f.producer(all.toArray());
    p.initTransactions();
    return p;
  }

  private static void begin(Fixture f, Producer<String, String> p, String value, int partitions) throws Exception {
    p.beginTransaction();
    for (int i = 0; i < partitions; i++) p.send(new ProducerRecord<>(f.name, i, "key", value)).get();
  }

  private static void expectFenced(Producer<String, String> p) {
    try {
      p.commitTransaction();
      throw new AssertionError("a transaction commits after its abort");
    } catch (KafkaException e) {
      if (e instanceof TimeoutException) throw e;
    }
  }

  private static Consumer<String, String> committedReader(Fixture f) {
    var c = f.consumer("auto.offset.reset", "earliest", "isolation.level", "read_committed");
    c.assign(List.of(f.first));
    return c;
  }

  private static List<String> values(Consumer<String, String> c, int count) throws Exception {
    return Fixture.receive(c, count).stream().map(ConsumerRecord::value).toList();
  }
}
