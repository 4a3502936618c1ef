import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.errors.GroupNotEmptyException;

final class Groups {
  /** A second member takes half of the partitions, and the first takes them back when it leaves. */
  static void rebalance(Fixture f, String setting, String value) throws Exception {
    f.createTopic(4);
    f.settings.put(setting, value);
    var p = f.producer();
    f.send(p, 0, 100, 4);
    var first = f.member();
    Fixture.expect(first, 0, 100, 4);
    first.commitSync();
    var second = f.member();
    share(first, second);
    second.close();
    f.send(p, 100, 200, 4);
    Fixture.expect(first, 100, 200, 4);
  }

  /** Two members restart one by one with the consumer protocol, and then with the classic one. */
  static void changeProtocol(Fixture f, String assignor) throws Exception {
    f.createTopic(4);
    String strategy = "org.apache.kafka.clients.consumer." + assignor;
    var p = f.producer();
    var older = f.member("partition.assignment.strategy", strategy);
    for (int step = 0; step < 5; step++) {
      var alone = older; // an eager rebalance would make it read again what it has not committed
      Fixture.until("all partitions", () -> {
        Fixture.equal(0, alone.poll(Fixture.POLL).count());
        return alone.assignment().size() == 4;
      });
      f.send(p, 100 * step, 100 * step + 100, 4);
      Fixture.expect(older, 100 * step, 100 * step + 100, 4);
      older.commitSync();
      var newer = step < 2 ? f.member("group.protocol", "consumer") : f.member("partition.assignment.strategy", strategy);
      share(older, newer);
      older.close();
      older = newer;
    }
  }

  private static void share(Consumer<String, String> a, Consumer<String, String> b) throws Exception {
    Fixture.until("two partitions each", () -> {
      Fixture.equal(0, a.poll(Fixture.POLL).count() + b.poll(Fixture.POLL).count());
      return a.assignment().size() == 2 && b.assignment().size() == 2;
    });
  }

  static void staticMember(Fixture f) throws Exception {
    f.createTopic(4);
    var stays = f.member("group.instance.id", "stays");
    var leaves = f.member("group.instance.id", "leaves");
    share(stays, leaves);
    int generation = stays.groupMetadata().generationId();
    leaves.close();
    var back = f.member("group.instance.id", "leaves");
    share(stays, back);
    Fixture.equal(generation, back.groupMetadata().generationId());
  }

  static void admin(Fixture f) throws Exception {
    f.createTopic(1);
    f.send(f.producer(), 0, 10, 1);
    var c = f.member();
    Fixture.expect(c, 0, 10, 1);
    c.commitSync();
    var admin = f.admin();
    var members = admin.describeConsumerGroups(List.of(f.name)).all().get().get(f.name).members();
    Fixture.equal(Set.of(f.first), members.iterator().next().assignment().topicPartitions());
    Fixture.equal(true, admin.listConsumerGroups().all().get().stream().anyMatch(g -> g.groupId().equals(f.name)));
    Fixture.refused(GroupNotEmptyException.class, () -> admin.deleteConsumerGroups(List.of(f.name)).all().get());
    c.close();
    admin.alterConsumerGroupOffsets(f.name, Map.of(f.first, new OffsetAndMetadata(3))).all().get();
    Fixture.equal(3L, admin.listConsumerGroupOffsets(f.name).partitionsToOffsetAndMetadata().get().get(f.first).offset());
    admin.deleteConsumerGroups(List.of(f.name)).all().get();
    Fixture.equal(Map.of(), admin.listConsumerGroupOffsets(f.name).partitionsToOffsetAndMetadata().get());
  }
}
