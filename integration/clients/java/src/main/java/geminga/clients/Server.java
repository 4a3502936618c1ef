package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.abort;

import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Objects;
import java.util.UUID;
import org.apache.pulsar.client.admin.PulsarAdmin;

/** The server under test, and the namespace of this run on it. killUrl is null for an outside server. */
record Server(String url, String httpUrl, String killUrl, PulsarAdmin admin, String namespace) {
    static Server fromEnvironment() throws Exception {
        String httpUrl = required("PULSAR_HTTP_URL");
        boolean secure = Security.CREDENTIALS != null;
        PulsarAdmin admin = (secure ? Security.adminAs(Security.certificate()) : PulsarAdmin.builder().serviceHttpUrl(httpUrl)).build();
        // Short, because a broker watches and filters only for patterns of at most 50 characters.
        String namespace = (secure ? "private/j" : "public/j") + UUID.randomUUID().toString().substring(0, 8);
        admin.namespaces().createNamespace(namespace);
        return new Server(required("PULSAR_URL"), httpUrl, System.getenv("KILL_URL"), admin, namespace);
    }

    private static String required(String variable) {
        return Objects.requireNonNull(System.getenv(variable), variable + " is not set");
    }

    /** Kills the broker that owns the topic, and returns when it runs again. */
    void killOwner(String topic) throws Exception {
        if (killUrl == null) {
            abort("an outside server is not killed");
        }
        URI uri = URI.create(killUrl + "?topic=" + URLEncoder.encode(topic, UTF_8));
        var request = HttpRequest.newBuilder(uri).POST(HttpRequest.BodyPublishers.noBody()).build();
        var response = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString());
        assertEquals(200, response.statusCode(), response.body());
    }
}
