package checks;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.restartstrategy.RestartStrategies;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.pulsar.sink.PulsarSink;
import org.apache.flink.connector.pulsar.source.PulsarSource;
import org.apache.flink.connector.pulsar.source.enumerator.cursor.StartCursor;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.pulsar.client.admin.PulsarAdmin;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;

/** A job copies a topic exactly once, although it fails twice with messages in an open transaction, and is restored from a checkpoint. */
public final class Checks {
  private static final int COUNT = 3000;
  private static final int FAILURES = 2;
  private static final String URL = System.getenv("PULSAR_URL");
  private static final String INPUT = "persistent://" + System.getenv("NAMESPACE") + "/in";
  private static final String OUTPUT = "persistent://" + System.getenv("NAMESPACE") + "/out";
  private static final AtomicInteger failures = new AtomicInteger();
  private static final AtomicBoolean restored = new AtomicBoolean();
  private static final CountDownLatch recovered = new CountDownLatch(1);
  private static volatile long failedAt;

  public static void main(String[] args) {
    try (PulsarClient client = PulsarClient.builder().serviceUrl(URL).build()) {
      exactlyOnce(client);
      System.out.println("PASS transactions/exactly-once-from-a-checkpoint");
    } catch (Throwable e) {
      e.printStackTrace();
      System.out.println("FAIL transactions/exactly-once-from-a-checkpoint: " + e.toString().replace('\n', ' '));
    }
    System.exit(0);
  }

  private static void exactlyOnce(PulsarClient client) throws Exception {
    client.newConsumer(Schema.STRING).topic(INPUT).subscriptionName("keeps-the-input").subscribe().close();
    var results = client.newConsumer().topic(OUTPUT).subscriptionName("results").subscribe();
    var producer = client.newProducer(Schema.STRING).topic(INPUT).enableBatching(false).blockIfQueueFull(true).create();
    List<String> want = IntStream.range(0, COUNT).mapToObj(Integer::toString).toList();
    want.forEach(producer::sendAsync);
    producer.flush();

    var job = job().executeAsync();
    if (!recovered.await(120, SECONDS)) throw new AssertionError("no checkpoint after " + failures + " failures");
    System.out.println("the failed attempts have left " + abortLeftovers() + " transactions open");
    List<String> got = new ArrayList<>();
    List<String> jumps = new ArrayList<>();
    String previous = "";
    for (var m = results.receive(120, SECONDS); m != null; m = results.receive(got.size() < COUNT ? 60 : 3, SECONDS)) {
      String value = new String(m.getData());
      if (!got.isEmpty() && Integer.parseInt(value) != Integer.parseInt(got.get(got.size() - 1)) + 1) {
        jumps.add(value + " with the sequence id " + m.getSequenceId() + " after " + previous);
      }
      previous = value + " with " + m.getSequenceId();
      got.add(value);
    }
    if (job.getJobExecutionResult().isDone()) job.getJobExecutionResult().get();
    job.cancel().get();
    if (!got.equals(want) || failures.get() != FAILURES || !restored.get()) {
      jumps.forEach(System.out::println); // if the sequence ids rise, the client has sent them in this order
      throw new AssertionError(got.size() + " messages, " + got.stream().distinct().count() + " different, " + failures + " failures, restored: " + restored);
    }
  }

  /** Does what an operator must: the connector closes its client before it aborts, so a failed attempt holds the topic for three hours. */
  private static int abortLeftovers() throws Exception {
    HttpClient http = HttpClient.newBuilder().followRedirects(HttpClient.Redirect.NORMAL).build();
    String httpUrl = System.getenv("PULSAR_HTTP_URL");
    int aborted = 0;
    try (PulsarAdmin admin = PulsarAdmin.builder().serviceHttpUrl(httpUrl).build()) {
      for (var open : admin.transactions().getSlowTransactions(0, SECONDS).values()) {
        if (open.openTimestamp > failedAt || !open.status.equals("OPEN") || !open.producedPartitions.containsKey(OUTPUT)) continue;
        URI abort = URI.create(httpUrl + "/admin/v3/transactions/abortTransaction/" + open.txnId.replaceAll("[()]", "").replace(',', '/'));
        var answer = http.send(HttpRequest.newBuilder(abort).POST(HttpRequest.BodyPublishers.noBody()).build(), HttpResponse.BodyHandlers.ofString());
        if (answer.statusCode() != 204) throw new AssertionError(abort + ": " + answer.body());
        aborted++;
      }
    }
    return aborted;
  }

  private static StreamExecutionEnvironment job() {
    var env = StreamExecutionEnvironment.createLocalEnvironment(1);
    env.enableCheckpointing(500);
    env.setRestartStrategy(RestartStrategies.fixedDelayRestart(FAILURES, 100));
    var source = PulsarSource.builder().setServiceUrl(URL).setTopics(INPUT).setSubscriptionName("flink")
        .setStartCursor(StartCursor.earliest()).setDeserializationSchema(new SimpleStringSchema()).build();
    var sink = PulsarSink.builder().setServiceUrl(URL).setTopics(OUTPUT).setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setSerializationSchema(new SimpleStringSchema()).build();
    env.fromSource(source, WatermarkStrategy.noWatermarks(), "in").map(new FailsAfterACheckpoint()).sinkTo(sink);
    return env;
  }

  /** Passes its input on slowly, and fails 50 messages after a checkpoint that has some. */
  private static final class FailsAfterACheckpoint implements MapFunction<String, String>, CheckpointedFunction, CheckpointListener {
    private int passed;
    private int inSnapshot;
    private int failAt;

    @Override
    public String map(String value) throws Exception {
      Thread.sleep(failures.get() < FAILURES ? 5 : 0);
      if (++passed == failAt && failures.get() < FAILURES) {
        failedAt = System.currentTimeMillis();
        throw new IllegalStateException("failure " + failures.incrementAndGet() + " of the check");
      }
      return value;
    }

    @Override
    public void snapshotState(FunctionSnapshotContext context) {
      inSnapshot = passed;
    }

    @Override
    public void notifyCheckpointComplete(long id) {
      if (inSnapshot > 0 && failAt == 0) failAt = passed + 50;
      if (failures.get() == FAILURES) recovered.countDown();
    }

    @Override
    public void initializeState(FunctionInitializationContext context) {
      if (context.isRestored()) restored.set(true);
    }
  }
}
