package geminga.clients;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.apache.pulsar.client.admin.PulsarAdminException;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.common.protocol.schema.PostSchemaPayload;
import org.apache.pulsar.common.schema.KeyValueEncodingType;
import org.apache.pulsar.common.schema.SchemaInfo;
import org.junit.jupiter.api.function.Executable;

/** The calls of admin.schemas(). */
final class SchemaAdmin extends Fixture {
    private static final SchemaInfo FIRST = Orders.V1.getSchemaInfo();
    private static final SchemaInfo SECOND = Orders.V2.getSchemaInfo();
    private static final SchemaInfo INCOMPATIBLE = Orders.INCOMPATIBLE.getSchemaInfo();

    @Check("schema-admin")
    void uploadAndRead() throws Exception {
        var schemas = admin.schemas();
        assertStatus(404, () -> schemas.getSchemaInfo(topic));
        for (var schema : List.of(FIRST, SECOND, FIRST)) {
            schemas.createSchema(topic, schema);
        }
        assertEquals(List.of(FIRST.getSchemaDefinition(), SECOND.getSchemaDefinition()),
                schemas.getAllSchemas(topic).stream().map(SchemaInfo::getSchemaDefinition).toList());
        assertArrayEquals(FIRST.getSchema(), schemas.getSchemaInfo(topic, 0).getSchema());
        assertArrayEquals(SECOND.getSchema(), schemas.getSchemaInfo(topic).getSchema());
        assertEquals(1, latestVersion());
        assertEquals(0, schemas.getVersionBySchema(topic, FIRST));
        assertEquals(-1, schemas.getVersionBySchema(topic, INCOMPATIBLE));
        assertStatus(404, () -> schemas.getSchemaInfo(topic, 2));
    }

    @Check("schema-admin")
    void uploadKeyValue() throws Exception {
        var schema = Schema.KeyValue(Schema.STRING, Orders.V1, KeyValueEncodingType.SEPARATED);
        admin.schemas().createSchema(topic, schema.getSchemaInfo());
        assertArrayEquals(schema.getSchemaInfo().getSchema(), admin.schemas().getSchemaInfo(topic).getSchema());
        producer(schema).create();
        assertEquals(0, latestVersion());
    }

    @Check("schema-admin")
    void badUploadsAreRefused() throws Exception {
        admin.schemas().createSchema(topic, FIRST);
        assertStatus(409, () -> admin.schemas().createSchema(topic, INCOMPATIBLE));
        assertStatus(422, () -> admin.schemas().createSchema(topic, new PostSchemaPayload("AVRO", "{", Map.of())));
        assertEquals(0, latestVersion());
    }

    @Check("schema-admin")
    void testCompatibility() throws Exception {
        admin.schemas().createSchema(topic, FIRST);
        var answer = admin.schemas().testCompatibility(topic, SECOND);
        assertTrue(answer.isCompatibility());
        assertEquals("FULL", answer.getSchemaCompatibilityStrategy());
        assertThrows(PulsarAdminException.class, () -> admin.schemas().testCompatibility(topic, INCOMPATIBLE));
        assertEquals(0, latestVersion());
    }

    @Check("schema-admin")
    void delete() throws Exception {
        admin.schemas().createSchema(topic, FIRST);
        admin.schemas().deleteSchema(topic);
        assertStatus(404, this::latestVersion);
        producer(Orders.INCOMPATIBLE).create().close();
        assertEquals(2, latestVersion(), "the deletion takes a version");
        admin.schemas().deleteSchema(topic, true);
        producer(Orders.V1).create();
        assertEquals(0, latestVersion());
    }

    @Check("schema-admin")
    void deletedWithTheTopic() throws Exception {
        producer(Orders.V1).create().close();
        admin.topics().delete(topic);
        assertStatus(404, this::latestVersion);
        admin.topics().createPartitionedTopic(topic, 2);
        producer(Orders.INCOMPATIBLE).create().close();
        assertEquals(0, latestVersion());
        admin.topics().deletePartitionedTopic(topic);
        assertStatus(404, this::latestVersion);
    }

    private long latestVersion() throws Exception {
        return admin.schemas().getSchemaInfoWithVersion(topic).getVersion();
    }

    private static void assertStatus(int status, Executable call) {
        assertEquals(status, assertThrows(PulsarAdminException.class, call).getStatusCode());
    }
}
