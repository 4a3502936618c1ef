package geminga.clients;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.pulsar.client.api.SubscriptionType.Shared;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.apache.pulsar.client.api.Schema;

/** With an http:// service URL the client asks the REST API for owners, partitions, topics and schemas. */
final class HttpLookup extends Fixture {
    @Override
    void open(Server server, String name) throws Exception {
        super.open(server, name);
        client = connect(server.httpUrl());
    }

    @Check("http-lookup")
    void partitionedTopic() throws Exception {
        admin.topics().createPartitionedTopic(topic, 4);
        var producer = producer().create();
        assertEquals(4, producer.getNumOfPartitions());
        send(producer, 0, 8);
        assertReceivesInAnyOrder(range(0, 8), consumer().subscribe());
    }

    @Check("http-lookup")
    void schemaVersions() throws Exception {
        var consumer = consumer(Schema.AUTO_CONSUME()).subscribe();
        producer(Orders.V1).create().send(Orders.v1("tea"));
        producer(Orders.V2).create().send(Orders.v2("rice", "brown"));
        assertEquals("tea", receive(consumer).getValue().getField("item"));
        assertEquals("brown", receive(consumer).getValue().getField("note"));
    }

    @Check("http-lookup")
    void pattern() throws Exception {
        send(producer().create(), 0, 2);
        assertReceives(range(0, 2), consumerWithoutTopic(Schema.BYTES).topicsPattern(topic + ".*").subscribe());
    }

    /** The client first asks whether retry and dead letter topics of an older naming scheme exist. */
    @Check("http-lookup")
    void retryTopic() throws Exception {
        useOwnNamespace();
        var consumer = consumer(Shared).enableRetry(true).subscribe();
        send(producer().create(), 0, 1);
        consumer.reconsumeLater(receive(consumer), 100, MILLISECONDS);
        assertEquals(topic + "-" + SUBSCRIPTION + "-RETRY", receive(consumer).getTopicName());
    }
}
