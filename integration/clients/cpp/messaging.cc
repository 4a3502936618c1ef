// Checks of producers, consumers and readers without a schema.
#include <pulsar/DeadLetterPolicyBuilder.h>

#include <atomic>
#include <set>
#include <thread>

#include "case.h"

using namespace pulsar;
using namespace std::chrono_literals;

namespace {

ConsumerConfiguration ofType(ConsumerType type) { return ConsumerConfiguration().setConsumerType(type); }
ProducerConfiguration unbatched() { return ProducerConfiguration().setBatchingEnabled(false); }

BrokerConsumerStats stats(Consumer& consumer) {
    BrokerConsumerStats stats;
    ok(consumer.getBrokerConsumerStats(stats));
    return stats;
}

void metadata(Case& t) {
    MessageId id;
    auto sent = MessageBuilder().setContent("x").setProperty("a", "b").setPartitionKey("k").setEventTimestamp(7).build();
    ok(t.producer().send(sent, id));
    auto m = expect(t.consumer(), {"x"})[0];
    same(m.getProperty("a"), "b");
    same(m.getPartitionKey(), "k");
    same(m.getEventTimestamp(), 7u);
    same(m.getMessageId(), id);
}

void partitioned(Case& t) {
    t.admin("PUT", "partitions", "3");
    send(t.producer(unbatched().setPartitionsRoutingMode(ProducerConfiguration::RoundRobinDistribution)), {"x", "x", "x"});
    std::set<int> partitions;
    for (auto& m : expect(t.consumer(), {"x", "x", "x"})) partitions.insert(m.getMessageId().partition());
    same(partitions.size(), 3u);
}

void batchIndexAck(Case& t) {
    auto conf = ofType(ConsumerShared).setBatchIndexAckEnabled(true).setAckReceiptEnabled(true);
    auto consumer = t.consumer(conf);
    auto producer = t.producer(ProducerConfiguration().setBatchingMaxPublishDelayMs(waitMs));
    for (auto content : {"a", "b", "c"}) producer.sendAsync(MessageBuilder().setContent(content).build(), nullptr);
    ok(producer.flush());
    auto middle = expect(consumer, {"a", "b", "c"})[1];
    same(middle.getMessageId().batchIndex(), 1);
    ok(consumer.acknowledge(middle));
    ok(consumer.close());
    expect(t.consumer(conf), {"a", "c"});
}

void roundTrip(Case& t, const ProducerConfiguration& conf, size_t size) {
    std::string content;
    while (content.size() < size) content += std::to_string(content.size());
    send(t.producer(conf), {content});
    expect(t.consumer(), {content});
}

auto compression(CompressionType type) {
    return [type](Case& t) { roundTrip(t, ProducerConfiguration().setCompressionType(type), 30'000); };
}

void encryption(Case& t) {
    auto keys = std::make_shared<DefaultCryptoKeyReader>("public.pem", "private.pem");
    send(t.producer(ProducerConfiguration().addEncryptionKey("key").setCryptoKeyReader(keys)), {"secret"});
    expect(t.consumer(ConsumerConfiguration().setCryptoKeyReader(keys)), {"secret"});
    auto without = t.consumer(ConsumerConfiguration().setCryptoFailureAction(ConsumerCryptoFailureAction::CONSUME), "other");
    same(receive(without).getDataAsString().find("secret"), std::string::npos);
}

void shared(Case& t) {
    auto first = t.consumer(ofType(ConsumerShared));
    send(t.producer(), {"a", "b"});
    expect(first, {"a", "b"});
    auto second = t.consumer(ofType(ConsumerShared));
    ok(first.close());
    expect(second, {"a", "b"});
}

struct Activity : ConsumerEventListener {
    std::atomic<bool> active{false};
    void becameActive(Consumer, int) override { active = true; }
    void becameInactive(Consumer, int) override { active = false; }
};

void failover(Case& t) {
    auto first = t.consumer(ofType(ConsumerFailover));
    send(t.producer(), {"a", "b"});
    expect(first, {"a", "b"});
    auto heard = std::make_shared<Activity>();
    auto second = t.consumer(ofType(ConsumerFailover).setConsumerEventListener(heard));
    ok(first.close());
    expect(second, {"a", "b"});
    eventually("becameActive", [&] { return heard->active.load(); });
}

KeySharedPolicy sticky(int from, int to) { return KeySharedPolicy().setKeySharedMode(STICKY).setStickyRanges({{from, to}}); }

void keyShared(Case& t, const KeySharedPolicy& first, const KeySharedPolicy& second) {
    Consumer consumers[] = {t.consumer(ofType(ConsumerKeyShared).setKeySharedPolicy(first)),
                            t.consumer(ofType(ConsumerKeyShared).setKeySharedPolicy(second))};
    auto producer = t.producer(ProducerConfiguration().setBatchingType(ProducerConfiguration::KeyBasedBatching));
    for (int n = 0; n < 80; n++) ok(producer.send(MessageBuilder().setContent("x").setPartitionKey(std::to_string(n % 40)).build()));
    std::set<std::string> keys[2];
    int count = 0;
    eventually("80 messages", [&] {
        for (int i : {0, 1}) {
            for (Message m; consumers[i].receive(m, 1) == ResultOk; count++) keys[i].insert(m.getPartitionKey());
        }
        return count == 80;
    });
    same(keys[0].size() + keys[1].size(), 40u);
    same(keys[0].empty() || keys[1].empty(), false);
}

void negativeAck(Case& t) {
    auto consumer = t.consumer(ofType(ConsumerShared));
    send(t.producer(), {"x"});
    consumer.negativeAcknowledge(receive(consumer));
    same(expect(consumer, {"x"})[0].getRedeliveryCount(), 1);
}

void groupedAck(Case& t) {
    auto consumer = t.consumer();
    Strings contents{"a", "b", "c", "d", "e", "f"};
    send(t.producer(), contents);
    auto messages = expect(consumer, contents);
    ok(consumer.acknowledgeCumulative(messages[1]));
    ok(consumer.acknowledge(MessageIdList{messages[3].getMessageId(), messages[4].getMessageId()}));
    ok(consumer.close());
    expect(t.consumer(), {"c", "f"});
}

void deadLetter(Case& t) {
    Consumer dead;
    ok(t.client.subscribe(t.topic + "-s-DLQ", "s", dead));
    auto conf = ofType(ConsumerShared);
    conf.setDeadLetterPolicy(DeadLetterPolicyBuilder().maxRedeliverCount(1).build());
    auto consumer = t.consumer(conf);
    send(t.producer(), {"x"});
    for (int i = 0; i < 2; i++) consumer.negativeAcknowledge(receive(consumer));
    same(expect(dead, {"x"})[0].getProperty("REAL_TOPIC"), t.topic);
}

void delayed(Case& t) {
    auto consumer = t.consumer(ofType(ConsumerShared));
    auto producer = t.producer();
    auto start = std::chrono::steady_clock::now();
    ok(producer.send(MessageBuilder().setContent("x").setDeliverAfter(5s).build()));
    expect(consumer, {"x"});
    same(std::chrono::steady_clock::now() - start > 3s, true);  // Pulsar may be early by a tick and its rounding
}

std::string readToEnd(Case& t, const MessageId& start, bool inclusive) {
    Reader reader;
    ok(t.client.createReader(t.topic, start, ReaderConfiguration().setStartMessageIdInclusive(inclusive), reader));
    for (std::string read;;) {
        bool more;
        ok(reader.hasMessageAvailable(more));
        if (!more) return read;
        Message m;
        ok(reader.readNext(m, waitMs));
        read += m.getDataAsString();
    }
}

void reader(Case& t) {
    same(readToEnd(t, MessageId::earliest(), false), "");
    send(t.producer(), {"a", "b", "c"});
    same(readToEnd(t, MessageId::earliest(), false), "abc");
    same(readToEnd(t, MessageId::latest(), false), "");
    same(readToEnd(t, MessageId::latest(), true), "c");
}

void tableView(Case& t) {
    auto producer = t.producer();
    auto put = [&](const char* value) { ok(producer.send(MessageBuilder().setPartitionKey("k").setContent(value).build())); };
    put("1");
    put("2");
    TableView view;
    ok(t.client.createTableView(t.topic, {}, view));
    std::string value;
    view.getValue("k", value);
    same(value, "2");
    put("3");
    eventually("the new value", [&] { return view.getValue("k", value) && value == "3"; });
}

void multiTopic(Case& t) {
    Consumer consumer;
    ok(t.client.subscribe(Strings{t.topic + "-a", t.topic + "-b"}, "s", consumer));
    for (auto suffix : {"-a", "-b"}) {
        send(t.producer({}, suffix), {"x"});
        same(receive(consumer).getTopicName(), t.topic + suffix);
    }
}

void pattern(Case& t) {
    send(t.producer({}, "-out"), {"out"});
    send(t.producer({}, "-in-1"), {"old"});
    ConsumerConfiguration conf;
    conf.setPatternAutoDiscoveryPeriod(1);
    conf.setSubscriptionInitialPosition(InitialPositionEarliest);
    Consumer consumer;
    ok(t.client.subscribeWithRegex(t.topic + "-in-.*", "s", conf, consumer));
    expect(consumer, {"old"});
    send(t.producer({}, "-in-2"), {"new"});
    expect(consumer, {"new"});
}

void seek(Case& t) {
    auto consumer = t.consumer(ConsumerConfiguration().setStartMessageIdInclusive(true));
    auto producer = t.producer();
    for (auto content : {"a", "b", "c"}) {
        send(producer, {content});
        std::this_thread::sleep_for(10ms);  // each gets a publish time of its own
    }
    auto messages = expect(consumer, {"a", "b", "c"});
    ok(consumer.seek(messages[1].getMessageId()));
    expect(consumer, {"b", "c"});
    ok(consumer.seek(messages[2].getPublishTimestamp()));
    expect(consumer, {"c"});
}

struct Stamp : ProducerInterceptor {
    std::atomic<int> receipts{0}, partitions{0};
    Message beforeSend(const Producer&, const Message& m) override { return MessageBuilder().setContent(m.getDataAsString() + "!").build(); }
    void onSendAcknowledgement(const Producer&, Result result, const Message&, const MessageId&) override { receipts += result == ResultOk; }
    void onPartitionsChange(const std::string&, int count) override { partitions = count; }
};

void interceptors(Case& t) {
    auto stamp = std::make_shared<Stamp>();
    send(t.producer(ProducerConfiguration().intercept({stamp})), {"x"});
    expect(t.consumer(), {"x!"});
    same(stamp->receipts.load(), 1);
}

void fencing(Case& t) {
    auto first = t.producer(unbatched().setAccessMode(ProducerConfiguration::Exclusive));
    same(t.tryProducer(unbatched().setAccessMode(ProducerConfiguration::Exclusive)), ResultProducerFenced);
    auto second = t.producer(unbatched().setAccessMode(ProducerConfiguration::ExclusiveWithFencing));
    same(first.send(MessageBuilder().setContent("first").build()), ResultProducerFenced);
    send(second, {"second"});
    expect(t.consumer(), {"second"});
}

void deduplication(Case& t) {
    auto producer = t.producer(unbatched().setProducerName("p"));
    ok(producer.send(MessageBuilder().setContent("first").setSequenceId(5).build()));
    ok(producer.close());
    producer = t.producer(unbatched().setProducerName("p"));
    same(producer.getLastSequenceId(), 5);
    ok(producer.send(MessageBuilder().setContent("again").setSequenceId(5).build()));
    send(producer, {"next"});
    expect(t.consumer(), {"first", "next"});
}

void partitionsUpdate(Case& t) {
    t.admin("PUT", "partitions", "1");
    Consumer consumer;
    ok(t.client.subscribe(t.topic, "s", consumer));
    auto stamp = std::make_shared<Stamp>();
    auto producer = t.producer(unbatched().setPartitionsRoutingMode(ProducerConfiguration::RoundRobinDistribution).intercept({stamp}));
    t.admin("POST", "partitions", "2");
    eventually("the producer to see 2 partitions", [&] { return stamp->partitions == 2; });
    send(producer, {"x", "x"});
    auto messages = expect(consumer, {"x!", "x!"});
    same(messages[0].getTopicName() == messages[1].getTopicName(), false);
}

void consumerStats(Case& t) {
    auto conf = ofType(ConsumerShared);
    conf.setConsumerName("counted");
    conf.setReceiverQueueSize(100);
    auto consumer = t.consumer(conf);
    send(t.producer(), {"a", "b", "c"});
    ok(consumer.acknowledge(expect(consumer, {"a", "b", "c"})[0]));
    eventually("a backlog of 2", [&] { return stats(consumer).getMsgBacklog() == 2; });
    auto got = stats(consumer);
    same(got.getConsumerName(), "counted");
    same(got.getType(), ConsumerShared);
    same(got.getUnackedMessages(), 2u);
    same(got.getAvailablePermits(), 97u);
    same(got.getAddress().empty() || got.getConnectedSince().empty(), false);
}

void terminate(Case& t) {
    send(t.producer(), {"last"});
    auto producer = t.producer(unbatched().setSendTimeout(3000));
    t.admin("POST", "terminate");
    same(producer.send(MessageBuilder().setContent("late").build()), ResultTimeout);  // this client retries on TopicTerminated
    same(readToEnd(t, MessageId::earliest(), false), "last");
}

void reconnect(Case& t) {
    if (env("KILL_URL").empty()) throw Skip("an outside server cannot be killed");
    auto consumer = t.consumer();
    auto producer = t.producer(unbatched().setSendTimeout(0));
    send(producer, {"before"});
    expect(consumer, {"before"});
    http("POST", env("KILL_URL") + "?topic=" + t.topic);
    send(producer, {"after"});
    expect(consumer, {"before", "after"});
}

}  // namespace

Checks messagingChecks() {
    return {
        {"produce-consume/metadata", metadata},
        {"produce-consume/partitioned", partitioned},
        {"batches/index-acknowledged", batchIndexAck},
        {"chunks/above-the-frame-limit", [](Case& t) { roundTrip(t, unbatched().setChunkingEnabled(true), 6 << 20); }},
        {"compression/lz4", compression(CompressionLZ4)},
        {"compression/zlib", compression(CompressionZLib)},
        {"compression/zstd", compression(CompressionZSTD)},
        {"compression/snappy", compression(CompressionSNAPPY)},
        {"encryption/rsa", encryption},
        {"shared-failover/shared", shared},
        {"shared-failover/failover", failover},
        {"key-shared/auto-split", [](Case& t) { keyShared(t, {}, {}); }},
        {"key-shared/sticky", [](Case& t) { keyShared(t, sticky(0, 32767), sticky(32768, 65535)); }},
        {"negative-ack/counted", negativeAck},
        {"grouped-ack/cumulative-and-list", groupedAck},
        {"dead-letter/default-topic", deadLetter},
        {"delayed/not-early", delayed},
        {"reader/earliest-and-latest", reader},
        {"table-view/latest-of-a-key", tableView},
        {"multi-topic/two-topics", multiTopic},
        {"pattern/new-topic", pattern},
        {"seek/id-and-time", seek},
        {"interceptors/producer", interceptors},
        {"exclusive-producer/fencing", fencing},
        {"deduplication/across-producers", deduplication},
        {"partitions-update/producer-and-consumer", partitionsUpdate},
        {"consumer-stats/shared", consumerStats},
        {"terminate/nothing-is-added", terminate},
        {"http-lookup/partitioned", partitioned},
        {"http-lookup/pattern", pattern},
        {"reconnect/broker-killed", reconnect},
    };
}
