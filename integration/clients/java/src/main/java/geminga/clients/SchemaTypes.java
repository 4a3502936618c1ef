package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.Api;
import com.google.protobuf.Mixin;
import java.nio.ByteBuffer;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.PulsarClientException.IncompatibleSchemaException;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.common.schema.KeyValue;
import org.apache.pulsar.common.schema.KeyValueEncodingType;
import org.apache.pulsar.common.schema.SchemaInfo;

/** A schema of each type is registered, and a value arrives with its version. */
final class SchemaTypes extends Fixture {
    public enum State { OPEN, PAID }

    /** Has an enum, collections, a nested record, bytes, a logical type and a reference to itself. */
    public static class Invoice {
        public State state;
        public List<Orders.Order> orders;
        public Map<String, Double> taxes;
        public byte[] signature;
        public UUID id;
        public Invoice replaces;
    }

    @Check("schema-primitive")
    void numbersAndText() throws Exception {
        assertRoundTrip(Schema.STRING, "grüße");
        assertRoundTrip(Schema.BOOL, true);
        assertRoundTrip(Schema.INT8, Byte.MIN_VALUE);
        assertRoundTrip(Schema.INT16, Short.MIN_VALUE);
        assertRoundTrip(Schema.INT32, Integer.MIN_VALUE);
        assertRoundTrip(Schema.INT64, Long.MIN_VALUE);
        assertRoundTrip(Schema.FLOAT, 1.5f);
        assertRoundTrip(Schema.DOUBLE, Math.PI);
    }

    @Check("schema-primitive")
    void datesAndTimes() throws Exception {
        assertRoundTrip(Schema.DATE, new Date(1000));
        assertRoundTrip(Schema.TIME, new Time(2000));
        assertRoundTrip(Schema.TIMESTAMP, new Timestamp(3000));
        assertRoundTrip(Schema.INSTANT, Instant.ofEpochSecond(4, 5));
        assertRoundTrip(Schema.LOCAL_DATE, LocalDate.of(2000, 2, 29));
        assertRoundTrip(Schema.LOCAL_TIME, LocalTime.NOON);
        assertRoundTrip(Schema.LOCAL_DATE_TIME, LocalDateTime.of(2000, 2, 29, 12, 0));
    }

    @Check("schema-primitive")
    void bytesRegisterNothing() throws Exception {
        var consumer = consumer().subscribe();
        producer(Schema.BYTEBUFFER).create().send(ByteBuffer.wrap(payload(1)));
        assertEquals(1, number(receive(consumer)));
        assertEquals(List.of(), admin.schemas().getAllSchemas(topic));
    }

    @Check("schema-primitive")
    void otherTypeIsRefused() throws Exception {
        producer(Schema.INT32).create();
        assertThrows(IncompatibleSchemaException.class, producer(Schema.INT64)::create);
        assertThrows(IncompatibleSchemaException.class, consumer(Schema.STRING)::subscribe);
    }

    @Check("schema-avro")
    void avroOfNestedClasses() throws Exception {
        assertInvoiceArrives(Schema.AVRO(Invoice.class));
    }

    @Check("schema-json")
    void jsonOfNestedClasses() throws Exception {
        assertInvoiceArrives(Schema.JSON(Invoice.class));
    }

    // The messages are classes that protobuf-java ships, so that the build needs no protoc.
    @Check("schema-protobuf")
    void protobuf() throws Exception {
        assertRoundTrip(Schema.PROTOBUF(Mixin.class), Mixin.newBuilder().setName("orders").setRoot("v1").build());
    }

    @Check("schema-protobuf")
    void protobufNative() throws Exception {
        Api value = Api.newBuilder().setName("shop").addMixins(Mixin.newBuilder().setName("orders")).build();
        assertRoundTrip(Schema.PROTOBUF_NATIVE(Api.class), value);
        assertEquals("shop", receive(consumer(Schema.AUTO_CONSUME()).subscribe()).getValue().getField("name"));
        assertThrows(IncompatibleSchemaException.class, producer(Schema.PROTOBUF_NATIVE(Mixin.class))::create);
    }

    @Check("schema-key-value")
    void inline() throws Exception {
        assertKeyValue(KeyValueEncodingType.INLINE);
    }

    @Check("schema-key-value")
    void separated() throws Exception {
        assertKeyValue(KeyValueEncodingType.SEPARATED);
    }

    private void assertKeyValue(KeyValueEncodingType encoding) throws Exception {
        var message = roundTrip(Schema.KeyValue(Schema.INT32, Orders.V1, encoding), new KeyValue<>(7, Orders.v1("tea")));
        assertEquals(encoding == KeyValueEncodingType.SEPARATED, message.hasKey());
        producer(Schema.KeyValue(Schema.INT32, Orders.V2, encoding)).create().send(new KeyValue<>(8, Orders.v2("rice", "brown")));
        var both = receive(consumer(Schema.KeyValue(Schema.INT32, Orders.V2, encoding)).subscribe(), 2);
        assertEquals(List.of("7 tea null", "8 rice brown"), both.stream().map(Message::getValue)
                .map(pair -> pair.getKey() + " " + pair.getValue().item + " " + pair.getValue().note).toList());
        assertThrows(IncompatibleSchemaException.class, producer(Schema.KeyValue(Orders.V1, Orders.V2, encoding))::create);
        assertThrows(IncompatibleSchemaException.class, producer(Schema.KeyValue(Schema.INT32, Orders.INCOMPATIBLE, encoding))::create);
    }

    private void assertInvoiceArrives(Schema<Invoice> schema) throws Exception {
        Invoice sent = new Invoice();
        sent.state = State.PAID;
        sent.orders = List.of(Orders.v1("tea"));
        sent.taxes = Map.of("vat", 0.2);
        sent.signature = randomBytes(8);
        sent.id = UUID.randomUUID();
        sent.replaces = new Invoice();
        Invoice received = roundTrip(schema, sent).getValue();
        assertEquals(sent.id, received.id);
        assertArrayEquals(schema.encode(sent), schema.encode(received));
    }

    private <T> void assertRoundTrip(Schema<T> schema, T value) throws Exception {
        assertEquals(value, roundTrip(schema, value).getValue());
    }

    /** Moves the check to a new topic, and sends a value through it. */
    private <T> Message<T> roundTrip(Schema<T> schema, T value) throws Exception {
        topic += "_";
        producer(schema).create().send(value);
        try (var consumer = consumer(schema).subscribe()) {
            var message = receive(consumer);
            assertEquals(0, schemaVersion(message));
            SchemaInfo stored = admin.schemas().getSchemaInfo(topic);
            assertEquals(schema.getSchemaInfo().getType(), stored.getType());
            assertEquals(schema.getSchemaInfo().getProperties(), stored.getProperties());
            assertEquals(new String(schema.getSchemaInfo().getSchema(), UTF_8), new String(stored.getSchema(), UTF_8));
            return message;
        }
    }
}
