package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.apache.pulsar.client.admin.PulsarAdmin;
import org.apache.pulsar.client.admin.PulsarAdminBuilder;
import org.apache.pulsar.client.admin.PulsarAdminException.NotAuthorizedException;
import org.apache.pulsar.client.api.Authentication;
import org.apache.pulsar.client.api.AuthenticationFactory;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException.AuthenticationException;
import org.apache.pulsar.client.api.PulsarClientException.AuthorizationException;
import org.apache.pulsar.client.api.transaction.TransactionCoordinatorClient;
import org.apache.pulsar.client.api.transaction.TransactionCoordinatorClientException;
import org.apache.pulsar.client.impl.PulsarClientImpl;
import org.apache.pulsar.common.policies.data.AuthAction;

/** The checks of the second round, whose brokers authenticate and authorize. All of them use TLS. */
final class Security extends Fixture {
    /** Null in the first round. */
    static final String CREDENTIALS = System.getenv("PULSAR_CREDENTIALS");
    static final String HTTPS_URL = "https://localhost:8443";
    static final String URL = "pulsar+ssl://localhost:6651";
    private static final int HOUR = 3600;

    @Check("tls")
    void partitionedTopic() throws Exception {
        admin.topics().createPartitionedTopic(topic, 8);
        connectAs(URL, certificate());
        send(producer().create(), 0, 2000);
        assertReceivesInAnyOrder(range(0, 2000), consumer().subscribe());
        assertEquals(2000, admin.topics().getPartitionedStats(topic, false).getMsgInCounter());
    }

    @Check("tls")
    void largeMessageAfterLookupByHttps() throws Exception {
        connectAs(HTTPS_URL, certificate());
        producer().create().send(randomBytes(900_000));
        assertArrayEquals(randomBytes(900_000), receive(consumer().subscribe()).getData());
    }

    @Check("authentication")
    void certificateGivesTheRole() throws Exception {
        connectAs(URL, null);
        assertThrows(AuthorizationException.class, () -> producer().create());
        connectAs(URL, certificate());
        send(producer().create(), 0, 1);
    }

    @Check("authentication")
    void expiredToken() throws Exception {
        connectAs(URL, AuthenticationFactory.token(token("admin", -HOUR)));
        assertThrows(AuthenticationException.class, () -> producer().create());
    }

    /** Alone, so that connecting takes less time than a token lasts. */
    @Check(value = "authentication", alone = true)
    void tokenIsRefreshedOnTheOpenConnection() throws Exception {
        var asked = new AtomicInteger();
        connectAs(URL, AuthenticationFactory.token(() -> {
            asked.incrementAndGet();
            return token("admin", 4);
        }));
        var producer = producer().create();
        int atFirst = asked.get();
        Instant overdue = Instant.now().plusSeconds(7); // a connection without a new token is closed by then
        awaitEquals(true, () -> producer.send(payload(0)) != null && asked.get() > atFirst && Instant.now().isAfter(overdue));
        assertEquals(0, producer.getLastDisconnectedTimestamp());
    }

    @Check("authorization")
    void onlyWhatIsGranted() throws Exception {
        String namespace = useOwnNamespace();
        admin.namespaces().grantPermissionOnNamespace(namespace, "writer", Set.of(AuthAction.produce));
        admin.namespaces().grantPermissionOnNamespace(namespace, "reader", Set.of(AuthAction.consume));
        connectAs(URL, AuthenticationFactory.token(token("writer", HOUR)));
        send(producer().create(), 0, 3);
        assertThrows(AuthorizationException.class, () -> consumer().subscribe());
        connectAs(HTTPS_URL, AuthenticationFactory.token(token("reader", HOUR)));
        assertReceives(range(0, 3), consumer().subscribe());
        assertThrows(AuthorizationException.class, () -> producer().create());
        try (var writer = adminAs(AuthenticationFactory.token(token("writer", HOUR))).build()) {
            assertThrows(NotAuthorizedException.class, () -> writer.namespaces().deleteNamespace(namespace));
        }
    }

    /** Needs no permission on pulsar/system, unlike in Pulsar. */
    @Check("authorization")
    void aTransactionIsItsRoles() throws Exception {
        String namespace = useOwnNamespace();
        admin.namespaces().grantPermissionOnNamespace(namespace, "writer", Set.of(AuthAction.produce, AuthAction.consume));
        var stranger = coordinatorsAs("stranger");
        var strangers = stranger.newTransaction();
        assertThrows(TransactionCoordinatorClientException.class, () -> stranger.addPublishPartitionToTxn(strangers, List.of(topic)));
        assertThrows(TransactionCoordinatorClientException.class, () -> stranger.addSubscriptionToTxn(strangers, topic, SUBSCRIPTION));
        coordinatorsAs("writer");
        var transaction = await(client.newTransaction().build());
        producer().create().newMessage(transaction).value(payload(0)).send();
        assertThrows(TransactionCoordinatorClientException.class, () -> stranger.abort(transaction.getTxnID()));
        try (var strangersAdmin = adminAs(AuthenticationFactory.token(token("stranger", HOUR))).build()) {
            var shown = strangersAdmin.transactions().getTransactionMetadata(transaction.getTxnID());
            assertEquals(Set.of(), shown.producedPartitions.keySet());
            assertEquals(null, shown.owner);
        }
        await(transaction.commit());
        assertReceives(range(0, 1), consumer().subscribe());
    }

    private TransactionCoordinatorClient coordinatorsAs(String role) throws Exception {
        client = connect(PulsarClient.builder().serviceUrl(URL).authentication(AuthenticationFactory.token(token(role, HOUR)))
                .tlsTrustCertsFilePath(CREDENTIALS + "/cacert.pem").enableTransaction(true));
        return ((PulsarClientImpl) client).getTcClient();
    }

    private void connectAs(String url, Authentication who) throws Exception {
        client = connect(PulsarClient.builder().serviceUrl(url).authentication(who)
                .tlsTrustCertsFilePath(CREDENTIALS + "/cacert.pem").enableTlsHostnameVerification(true));
    }

    static PulsarAdminBuilder adminAs(Authentication who) {
        return PulsarAdmin.builder().serviceHttpUrl(HTTPS_URL).authentication(who)
                .tlsTrustCertsFilePath(CREDENTIALS + "/cacert.pem").enableTlsHostnameVerification(true);
    }

    /** That of the superuser. */
    static Authentication certificate() {
        return AuthenticationFactory.TLS(CREDENTIALS + "/client-cert.pem", CREDENTIALS + "/client-key.pem");
    }

    private static String token(String role, int seconds) {
        var base64 = Base64.getUrlEncoder().withoutPadding();
        String claims = "{\"sub\":\"" + role + "\",\"exp\":" + (Instant.now().getEpochSecond() + seconds) + "}";
        String signed = base64.encodeToString("{\"alg\":\"HS256\"}".getBytes(UTF_8)) + "." + base64.encodeToString(claims.getBytes(UTF_8));
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(Files.readAllBytes(Path.of(CREDENTIALS, "secret.key")), "HmacSHA256"));
            return signed + "." + base64.encodeToString(mac.doFinal(signed.getBytes(UTF_8)));
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }
}
