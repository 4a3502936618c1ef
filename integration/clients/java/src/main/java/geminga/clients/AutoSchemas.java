package geminga.clients;

import static org.apache.pulsar.common.policies.data.SchemaCompatibilityStrategy.ALWAYS_COMPATIBLE;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.common.schema.KeyValue;

/** Clients that take the schema from the broker. */
final class AutoSchemas extends Fixture {
    @Check("schema-auto")
    void consumeFromBeforeTheFirstSchema() throws Exception {
        var consumer = consumer(Schema.AUTO_CONSUME()).subscribe();
        consumer(Orders.V1).subscriptionName("typed").subscribe();
        producer(Orders.V1).create().send(Orders.v1("tea"));
        producer(Orders.V2).create().send(Orders.v2("rice", "brown"));
        var first = receive(consumer).getValue();
        assertEquals(1, first.getFields().size());
        assertEquals("tea", first.getField("item"));
        assertEquals("brown", receive(consumer).getValue().getField("note"));
    }

    @Check("schema-auto")
    void consumeWithoutASchema() throws Exception {
        send(producer().create(), 0, 1);
        var value = receive(consumer(Schema.AUTO_CONSUME()).subscribe()).getValue();
        assertArrayEquals(payload(0), (byte[]) value.getNativeObject());
    }

    @Check("schema-auto")
    void consumeMixedTypes() throws Exception {
        admin.namespaces().setSchemaCompatibilityStrategy(useOwnNamespace(), ALWAYS_COMPATIBLE);
        var producer = producer(Schema.STRING).create();
        producer.send("text");
        producer.newMessage(Schema.JSON(Orders.Order.class)).value(Orders.v1("tea")).send();
        producer.newMessage(Schema.KeyValue(Schema.STRING, Schema.INT64)).value(new KeyValue<>("key", 7L)).send();
        producer.newMessage(Schema.BYTES).value(payload(1)).send();
        var consumer = consumer(Schema.AUTO_CONSUME()).subscribe();
        assertEquals("text", receive(consumer).getValue().getNativeObject());
        assertEquals("tea", receive(consumer).getValue().getField("item"));
        assertEquals(new KeyValue<>("key", 7L), receive(consumer).getValue().getNativeObject());
        assertArrayEquals(payload(1), (byte[]) receive(consumer).getValue().getNativeObject());
    }

    @Check("schema-auto")
    void produceBytesOfTheLatestVersion() throws Exception {
        producer(Orders.V1).create();
        producer(Orders.V2).create();
        var producer = producer(Schema.AUTO_PRODUCE_BYTES()).create();
        assertThrows(Exception.class, () -> producer.send(new byte[] {2, 100}));
        producer.send(Orders.V2.encode(Orders.v2("tea", "green")));
        var message = receive(consumer(Orders.V2).subscribe());
        assertEquals(1, schemaVersion(message));
        assertEquals("green", message.getValue().note);
    }

    @Check("schema-auto")
    void produceBytesWithoutASchema() throws Exception {
        send(producer(Schema.AUTO_PRODUCE_BYTES()).create(), 0, 1);
        assertReceives(range(0, 1), consumer().subscribe());
    }
}
