package geminga.clients;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import org.apache.pulsar.client.api.PulsarClientException.IncompatibleSchemaException;
import org.apache.pulsar.client.api.Schema;

/** A service changes its class under the default strategy, FULL. */
final class SchemaEvolution extends Fixture {
    @Check("schema-evolution")
    void avro() throws Exception {
        assertEvolves(Orders.V1, Orders.V2, Orders.INCOMPATIBLE);
    }

    @Check("schema-evolution")
    void json() throws Exception {
        assertEvolves(Schema.JSON(Orders.Order.class), Schema.JSON(Orders.WithNote.class), Schema.JSON(Orders.Incompatible.class));
    }

    private void assertEvolves(Schema<Orders.Order> v1, Schema<Orders.WithNote> v2, Schema<?> incompatible) throws Exception {
        producer(v1).create().send(Orders.v1("tea"));
        producer(v2).create().send(Orders.v2("rice", "brown"));
        producer(v1).create().send(Orders.v1("salt"));
        var asNew = receive(consumer(v2).subscriptionName("new").subscribe(), 3);
        assertEquals(List.of("0 tea null", "1 rice brown", "0 salt null"),
                asNew.stream().map(m -> schemaVersion(m) + " " + m.getValue().item + " " + m.getValue().note).toList());
        var asOld = receive(consumer(v1).subscriptionName("old").subscribe(), 3);
        assertEquals(List.of("tea", "rice", "salt"), asOld.stream().map(m -> m.getValue().item).toList());
        assertThrows(IncompatibleSchemaException.class, producer(incompatible)::create);
        assertThrows(IncompatibleSchemaException.class, consumer(incompatible)::subscribe);
        assertEquals(2, admin.schemas().getAllSchemas(topic).size());
    }

    @Check("schema-evolution")
    void partitionsShareVersions() throws Exception {
        admin.topics().createPartitionedTopic(topic, 6);
        var consumer = consumer(Orders.V1).subscribe();
        var producer = producer(Orders.V2).create();
        for (int i = 0; i < 6; i++) {
            producer.send(Orders.v2("tea", "green"));
            var message = receive(consumer);
            assertEquals(1, schemaVersion(message));
            assertEquals("tea", message.getValue().item);
        }
        assertEquals(2, admin.schemas().getAllSchemas(topic).size());
    }

    @Check("schema-evolution")
    void consumerOfRawBytesIsRefused() throws Exception {
        send(producer().create(), 0, 1);
        assertThrows(IncompatibleSchemaException.class, consumer(Orders.V1)::subscribe);
    }

    @Check("schema-per-message")
    void otherVersionWithinBatches() throws Exception {
        var producer = producer(Orders.V1).enableBatching(true).create();
        producer.sendAsync(Orders.v1("tea"));
        producer.newMessage(Orders.V2).value(Orders.v2("rice", "brown")).sendAsync();
        producer.send(Orders.v1("salt"));
        var messages = receive(consumer(Orders.V2).subscribe(), 3);
        assertEquals(List.of("0 tea", "1 rice", "0 salt"), messages.stream().map(m -> schemaVersion(m) + " " + m.getValue().item).toList());
    }

    @Check("schema-per-message")
    void incompatibleIsRefused() throws Exception {
        var message = producer(Orders.V1).create().newMessage(Orders.INCOMPATIBLE).value(new Orders.Incompatible());
        assertThrows(IncompatibleSchemaException.class, message::send);
    }
}
