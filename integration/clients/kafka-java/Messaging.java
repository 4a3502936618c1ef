import java.net.URI;
import java.net.http.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.RecordTooLargeException;

final class Messaging {
  static void fields(Fixture f) throws Exception {
    long now = System.currentTimeMillis();
    List<ProducerRecord<String, String>> sent = List.of(new ProducerRecord<>(f.name, 0, now, "key", "value"),
        new ProducerRecord<>(f.name, 0, now - 5, null, ""), new ProducerRecord<>(f.name, 0, now + 5, "", (String) null));
    sent.get(0).headers().add("twice", new byte[] {0, -1}).add("twice", null);
    var p = f.producer();
    for (var r : sent) p.send(r).get(); // the topic is created by this
    var got = Fixture.receive(f.reader(), sent.size());
    for (int i = 0; i < sent.size(); i++) {
      var r = got.get(i);
      Fixture.equal(sent.get(i), new ProducerRecord<>(r.topic(), r.partition(), r.timestamp(), r.key(), r.value(), r.headers()));
    }
  }

  static void roundTrip(Fixture f, Object... producerSettings) throws Exception {
    f.createTopic(1);
    f.send(f.producer(producerSettings), 0, 1000, 1);
    Fixture.expect(f.reader(), 0, 1000, 1);
  }

  static void tooLarge(Fixture f) throws Exception {
    var p = f.producer("max.request.size", 16 << 20);
    Fixture.refused(RecordTooLargeException.class, () -> p.send(new ProducerRecord<>(f.name, "x".repeat(6 << 20))).get());
    f.send(p, 0, 1, 1);
  }

  static void seek(Fixture f) throws Exception {
    long now = System.currentTimeMillis();
    var p = f.producer("linger.ms", 1000);
    for (int i = 0; i < 10; i++) p.send(new ProducerRecord<>(f.name, 0, now + 10 * i, null, "" + i));
    p.flush();
    var c = f.reader();
    Fixture.equal(4L, c.offsetsForTimes(Map.of(f.first, now + 35)).get(f.first).offset());
    Fixture.equal(null, c.offsetsForTimes(Map.of(f.first, now + 100)).get(f.first));
    Fixture.equal(10L, c.endOffsets(List.of(f.first)).get(f.first));
    c.seek(f.first, 7);
    Fixture.expect(c, 7, 10, 1);
  }

  /** The partition's broker is killed while batches are under way, and a member of a group goes on reading. */
  static void kill(Fixture f) throws Exception {
    f.createTopic(1);
    var p = f.producer("batch.size", 256);
    var c = f.member();
    f.send(p, 0, 100, 1);
    Fixture.expect(c, 0, 100, 1);
    c.commitSync();
    URI url = URI.create(System.getenv("KILL_URL") + "?topic=persistent://public/default/" + f.name + "-partition-0");
    var killed = HttpClient.newHttpClient().sendAsync(HttpRequest.newBuilder(url).POST(HttpRequest.BodyPublishers.noBody()).build(),
        HttpResponse.BodyHandlers.ofString());
    int sent = 100;
    for (; !killed.isDone(); sent += 500) f.send(p, sent, sent + 500, 1);
    Fixture.equal("", killed.get().body());
    f.send(p, sent, sent + 500, 1);
    Fixture.equal(100L, c.committed(Set.of(f.first)).get(f.first).offset());
    Fixture.expect(c, 100, sent + 500, 1);
  }
}
