package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.abort;

import java.time.Duration;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;

/** A server either has transactions, or says so instead of letting the client wait for its time-out. */
final class Transactions extends Fixture {
    @Check("transactions")
    void commit() throws Exception {
        try (PulsarClient transactional = connectOrSkip()) {
            var consumer = consumer().subscribe();
            var producer = transactional.newProducer().topic(topic).sendTimeout(0, SECONDS).create();
            var transaction = await(transactional.newTransaction().build());
            producer.newMessage(transaction).value(payload(0)).send();
            assertReceivesNothing(consumer);
            await(transaction.commit());
            assertReceives(range(0, 1), consumer);
        }
    }

    private PulsarClient connectOrSkip() {
        var builder = PulsarClient.builder().serviceUrl(server.url()).enableTransaction(true).operationTimeout(1, HOURS);
        return assertTimeoutPreemptively(Duration.ofSeconds(WAIT_SECONDS), () -> {
            try {
                return builder.build();
            } catch (PulsarClientException e) {
                System.out.println("enableTransaction(true): " + e.getMessage());
                assertTrue(e.getMessage().matches("(?is).*transaction.* not (enabled|supported).*"), "unclear error: " + e);
                return abort("Geminga has no transactions; the client is refused at once");
            }
        }, "build() with enableTransaction(true) hangs");
    }
}
