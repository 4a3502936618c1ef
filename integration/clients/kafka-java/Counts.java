import java.nio.file.*;
import java.util.*;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Materialized;

/** Kafka Streams counts words through a repartition topic. Its second run has an empty disk, and goes on from the changelog. */
public final class Counts {
  public static void main(String[] args) throws Exception {
    Fixture.start("streams/restore-from-changelog", f -> restore(f, "at_least_once"));
    Fixture.start("streams/exactly-once", f -> restore(f, "exactly_once_v2"));
    Fixture.awaitChecks();
    System.exit(0);
  }

  private static void restore(Fixture f, String guarantee) throws Exception {
    String output = f.name + "-counts";
    if (System.getenv("LOGIN") != null) {
      for (String line : Files.readAllLines(Path.of(System.getenv("LOGIN")))) f.settings.put(line.split("=")[0], line.split("=", 2)[1]);
    }
    f.createTopic(2);
    f.admin().createTopics(List.of(new NewTopic(output, 2, (short) 1))).all().get();
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(f.name).groupBy((key, word) -> word).count(Materialized.as("store"))
        .toStream().mapValues(count -> count.toString()).to(output);
    var p = f.producer();
    var results = f.consumer("group.id", output, "auto.offset.reset", "earliest", "isolation.level", "read_committed");
    results.subscribe(List.of(output));
    Map<String, String> counts = new HashMap<>();
    for (int run = 1; run <= 2; run++) {
      for (int i = 0; i < 300; i++) p.send(new ProducerRecord<>(f.name, "key" + i, "word" + i % 3));
      p.flush();
      String each = "" + 100 * run;
      try (KafkaStreams streams = new KafkaStreams(builder.build(), settings(f, run, guarantee))) {
        streams.start();
        Fixture.until("counts of " + each, () -> {
          results.poll(Fixture.POLL).forEach(r -> counts.put(r.key(), r.value()));
          return counts.equals(Map.of("word0", each, "word1", each, "word2", each));
        });
      }
    }
  }

  private static Properties settings(Fixture f, int run, String guarantee) {
    Properties all = new Properties();
    all.putAll(f.with("application.id", f.name, "state.dir", Path.of(System.getenv("TMPDIR"), f.name + run).toString(),
        "processing.guarantee", guarantee, "commit.interval.ms", 100, "session.timeout.ms", 6000, "heartbeat.interval.ms", 500,
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
    return all;
  }
}
