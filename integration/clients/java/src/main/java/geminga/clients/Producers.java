package geminga.clients;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import java.util.concurrent.TimeoutException;
import org.apache.pulsar.client.api.ProducerAccessMode;
import org.apache.pulsar.client.api.ProducerBuilder;
import org.apache.pulsar.client.api.PulsarClientException.ProducerBusyException;
import org.apache.pulsar.client.api.PulsarClientException.ProducerFencedException;
import org.apache.pulsar.client.api.Schema;

/** Access modes and deduplication. */
final class Producers extends Fixture {
    @Check("exclusive-producer")
    void othersAreRefused() throws Exception {
        var first = ofNewClient(ProducerAccessMode.Exclusive).create();
        assertThrows(ProducerFencedException.class, ofNewClient(ProducerAccessMode.Exclusive)::create);
        assertThrows(ProducerBusyException.class, ofNewClient(ProducerAccessMode.Shared)::create);
        first.close();
        send(ofNewClient(ProducerAccessMode.Exclusive).create(), 0, 1);
    }

    @Check("exclusive-producer")
    void waitsForItsTurn() throws Exception {
        var consumer = consumer(Schema.STRING).subscribe();
        var first = producer(Schema.STRING).accessMode(ProducerAccessMode.Exclusive).create();
        var second = producer(Schema.STRING).accessMode(ProducerAccessMode.WaitForExclusive).createAsync();
        assertThrows(TimeoutException.class, () -> second.get(1, SECONDS));
        first.close();
        await(second).send("my turn");
        var message = receive(consumer);
        assertEquals("my turn", message.getValue());
        assertEquals(0, schemaVersion(message));
    }

    @Check("exclusive-producer")
    void fencing() throws Exception {
        var consumer = consumer().subscribe();
        var first = ofNewClient(ProducerAccessMode.Exclusive).create();
        send(first, 0, 1);
        var second = ofNewClient(ProducerAccessMode.ExclusiveWithFencing).create();
        assertThrows(ProducerFencedException.class, () -> first.send(payload(99)));
        send(second, 1, 2);
        assertReceives(range(0, 2), consumer);
    }

    @Check("exclusive-producer")
    void nameInUse() throws Exception {
        producer().producerName("writer").create();
        assertThrows(ProducerBusyException.class, ofNewClient(ProducerAccessMode.Shared).producerName("writer")::create);
    }

    @Check("deduplication")
    void repeatedSequenceIds() throws Exception {
        admin.namespaces().setDeduplicationStatus(useOwnNamespace(), true);
        var consumer = consumer().subscribe();
        var producer = producer().producerName("writer").create();
        assertEquals(-1, producer.getLastSequenceId());
        for (int n : List.of(0, 1, 1, 0, 2)) {
            producer.newMessage().sequenceId(n).value(payload(n)).send();
        }
        assertReceives(range(0, 3), consumer);
    }

    @Check("deduplication")
    void newProducerContinuesAfterUnload() throws Exception {
        admin.namespaces().setDeduplicationStatus(useOwnNamespace(), true);
        consumer().subscribe().close();
        try (var first = batchingProducer(5).producerName("writer").create()) {
            send(first, 0, 10);
            assertEquals(9, first.getLastSequenceId());
        }
        admin.topics().unload(topic);
        var second = producer().producerName("writer").create();
        assertEquals(9, second.getLastSequenceId());
        second.newMessage().sequenceId(8).value(payload(8)).send();
        send(second, 10, 11);
        assertReceives(range(0, 11), consumer().subscribe());
    }

    private ProducerBuilder<byte[]> ofNewClient(ProducerAccessMode mode) throws Exception {
        return connect(server.url()).newProducer().topic(topic).accessMode(mode);
    }
}
