import java.util.List;
import org.apache.kafka.clients.consumer.*;

/** Runs the checks of Kafka's Java client, all at once. */
public final class Main {
  public static void main(String[] args) throws Exception {
    if (System.getenv("PULSAR_CREDENTIALS") == null) plain();
    else secure();
    Fixture.awaitChecks();
    System.exit(0); // a failed check leaves its clients open
  }

  private static void plain() throws Exception {
    boolean quick = System.getenv("CLIENTS_FAST") != null;
    Fixture.start("produce-consume/fields", Messaging::fields);
    Fixture.start("produce-consume/acks-1", f -> Messaging.roundTrip(f, "acks", "1", "max.in.flight.requests.per.connection", "1"));
    Fixture.start("produce-consume/too-large", Messaging::tooLarge);
    for (String codec : List.of("gzip", "snappy", "lz4", "zstd")) {
      Fixture.start("compression/" + codec, f -> Messaging.roundTrip(f, "compression.type", codec));
    }
    Fixture.start("idempotence/small-batches", f -> Messaging.roundTrip(f, "enable.idempotence", true, "batch.size", 128));
    Fixture.start("seek/time-and-offset", Messaging::seek);
    Fixture.start("transactions/commit-and-abort", Transactions::commitAndAbort);
    Fixture.start("transactions/fencing", Transactions::fencing);
    Fixture.start("transactions/offsets", Transactions::offsets);
    Fixture.start("transactions/split-batch", Transactions::splitBatch);
    if (System.getenv("MARKERS_TOPIC") != null) {
      Fixture.start("two-protocols/markers", f -> Transactions.readToTheEnd(f, System.getenv("MARKERS_TOPIC"), "a", "b", "c", "d"));
      Fixture.start("two-protocols/compacted", f -> Transactions.readToTheEnd(f, System.getenv("COMPACTED_TOPIC"), "2"));
    }
    if (!quick) Fixture.start("transactions/timeout", Transactions::timeout);
    Fixture.start("groups/rebalance", f -> Groups.rebalance(f, "partition.assignment.strategy", RangeAssignor.class.getName()));
    Fixture.start("cooperative-groups/rebalance", f -> Groups.rebalance(f, "partition.assignment.strategy", CooperativeStickyAssignor.class.getName()));
    if (!quick) Fixture.start("consumer-protocol/rebalance", f -> Groups.rebalance(f, "group.protocol", "consumer"));
    if (!quick) Fixture.start("consumer-protocol/from-eager", f -> Groups.changeProtocol(f, "RangeAssignor"));
    if (!quick) Fixture.start("consumer-protocol/from-cooperative", f -> Groups.changeProtocol(f, "CooperativeStickyAssignor"));
    Fixture.start("static-members/return", Groups::staticMember);
    Fixture.start("group-admin/describe-reset-delete", Groups::admin);
    Fixture.start("topic-admin/create-grow-delete", Topics::life);
    Fixture.start("topic-admin/delete-records", Topics::deleteRecords);
    Fixture.start("topic-admin/cluster", Topics::cluster);
    Fixture.start("configs/alter", Topics::configs);
    Fixture.awaitChecks();
    if (System.getenv("KILL_URL") != null && !quick) Fixture.start("reconnect/kill", Messaging::kill);
  }

  private static void secure() {
    Fixture.start("tls/certificate", Security::certificate);
    Fixture.start("sasl-plain/password", f -> Security.password(f, "123456"));
    Fixture.start("sasl-plain/token", f -> Security.password(f, System.getenv("TOKEN")));
    Fixture.start("sasl-plain/wrong-password", Security::wrongPassword);
    Fixture.start("sasl-oauthbearer/token", Security::bearer);
    Fixture.start("authorization/stranger", Security::stranger);
    Fixture.start("authorization/transactional-id", Transactions::owner);
  }
}
