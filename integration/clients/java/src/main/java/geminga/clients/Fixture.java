package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.apache.pulsar.client.admin.PulsarAdmin;
import org.apache.pulsar.client.api.ClientBuilder;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.ConsumerBuilder;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.ProducerBuilder;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Reader;
import org.apache.pulsar.client.api.ReaderBuilder;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.common.policies.data.SubscriptionStats;

/** Gives each check a client and a topic of its own, and the steps that most checks share. */
abstract class Fixture implements AutoCloseable {
    /** How long a check waits for something that must happen. Generous, for loaded machines. */
    static final int WAIT_SECONDS = 45;
    static final String SUBSCRIPTION = "sub";
    private static final AtomicInteger NAMESPACES = new AtomicInteger();

    Server server;
    PulsarAdmin admin;
    PulsarClient client;
    String topic;
    private final List<PulsarClient> clients = new ArrayList<>();

    void open(Server server, String name) throws Exception {
        this.server = server;
        admin = server.admin();
        client = connect(server.url());
        topic = "persistent://" + server.namespace() + "/" + name;
    }

    @Override
    public void close() {
        clients.forEach(PulsarClient::closeAsync);
    }

    PulsarClient connect(String url) throws Exception {
        return connect(PulsarClient.builder().serviceUrl(url));
    }

    PulsarClient connect(ClientBuilder builder) throws Exception {
        PulsarClient connected = builder.ioThreads(1).listenerThreads(1)
                .operationTimeout(WAIT_SECONDS, SECONDS).maxBackoffInterval(2, SECONDS).build();
        clients.add(connected);
        return connected;
    }

    /** Puts the check's topic into a new namespace, whose policies the check may change. */
    String useOwnNamespace() throws Exception {
        String namespace = server.namespace() + "-" + NAMESPACES.incrementAndGet();
        admin.namespaces().createNamespace(namespace);
        topic = "persistent://" + namespace + "/t";
        return namespace;
    }

    <T> ProducerBuilder<T> producer(Schema<T> schema) {
        return client.newProducer(schema).topic(topic).enableBatching(false).sendTimeout(WAIT_SECONDS, SECONDS);
    }

    ProducerBuilder<byte[]> producer() {
        return producer(Schema.BYTES);
    }

    /** Its batches end only by their count or by a flush, so a check knows what is in each. */
    ProducerBuilder<byte[]> batchingProducer(int batchSize) {
        return producer().enableBatching(true).batchingMaxMessages(batchSize).batchingMaxPublishDelay(1, HOURS);
    }

    <T> ConsumerBuilder<T> consumerWithoutTopic(Schema<T> schema) {
        return client.newConsumer(schema).subscriptionName(SUBSCRIPTION)
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
    }

    <T> ConsumerBuilder<T> consumer(Schema<T> schema) {
        return consumerWithoutTopic(schema).topic(topic);
    }

    ConsumerBuilder<byte[]> consumer() {
        return consumer(Schema.BYTES);
    }

    ConsumerBuilder<byte[]> consumer(SubscriptionType type) {
        return consumer().subscriptionType(type);
    }

    ReaderBuilder<byte[]> reader(MessageId start) {
        return client.newReader().topic(topic).startMessageId(start);
    }

    SubscriptionStats subscriptionStats() throws Exception {
        return admin.topics().getStats(topic).getSubscriptions().get(SUBSCRIPTION);
    }

    void awaitBacklog(long entries) throws Exception {
        awaitEquals(entries, () -> subscriptionStats().getMsgBacklog());
    }

    static byte[] payload(int number) {
        return Integer.toString(number).getBytes(UTF_8);
    }

    static int number(Message<?> message) {
        return Integer.parseInt(new String(message.getData(), UTF_8));
    }

    static List<Integer> numbers(List<Message<byte[]>> messages) {
        return messages.stream().map(Fixture::number).toList();
    }

    static List<Integer> range(int from, int to) {
        return IntStream.range(from, to).boxed().toList();
    }

    static List<Integer> sorted(Collection<Integer> numbers) {
        return numbers.stream().sorted().toList();
    }

    static byte[] randomBytes(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    static long schemaVersion(Message<?> message) {
        assertNotNull(message.getSchemaVersion(), "schema version of the message");
        return ByteBuffer.wrap(message.getSchemaVersion()).getLong();
    }

    /** Sends a message for each number of the range, and waits for the receipts. */
    static List<MessageId> send(Producer<byte[]> producer, int from, int to) throws Exception {
        var receipts = range(from, to).stream().map(n -> producer.sendAsync(payload(n))).toList();
        producer.flush();
        return receipts.stream().map(CompletableFuture::join).toList();
    }

    static <T> Message<T> receive(Consumer<T> consumer) throws Exception {
        return receive(consumer, 1).get(0);
    }

    static <T> List<Message<T>> receive(Consumer<T> consumer, int count) throws Exception {
        List<Message<T>> messages = new ArrayList<>();
        while (messages.size() < count) {
            Message<T> message = consumer.receive(WAIT_SECONDS, SECONDS);
            assertNotNull(message, "received only " + messages.size() + " of " + count + " messages");
            messages.add(message);
        }
        return messages;
    }

    static void assertReceives(List<Integer> expected, Consumer<byte[]> consumer) throws Exception {
        assertEquals(expected, numbers(receive(consumer, expected.size())));
    }

    static void assertReceivesInAnyOrder(List<Integer> expected, Consumer<byte[]> consumer) throws Exception {
        assertEquals(expected, sorted(numbers(receive(consumer, expected.size()))));
    }

    static void assertReceivesNothing(Consumer<?> consumer) throws Exception {
        Message<?> message = consumer.receive(1, SECONDS);
        assertNull(message, () -> "unexpected message " + message.getMessageId());
    }

    /** Reads for as long as hasMessageAvailable says so. */
    static List<Integer> readAvailable(Reader<byte[]> reader) throws Exception {
        List<Integer> read = new ArrayList<>();
        while (reader.hasMessageAvailable()) {
            Message<byte[]> message = reader.readNext(WAIT_SECONDS, SECONDS);
            assertNotNull(message, "hasMessageAvailable is true, but no message came after " + read);
            read.add(number(message));
        }
        return read;
    }

    static <T> T await(Future<T> future) throws Exception {
        return future.get(WAIT_SECONDS, SECONDS);
    }

    static <T> void awaitEquals(T expected, Callable<T> actual) throws Exception {
        long deadline = System.nanoTime() + SECONDS.toNanos(WAIT_SECONDS);
        T last = actual.call();
        while (!Objects.equals(expected, last) && System.nanoTime() < deadline) {
            Thread.sleep(100);
            last = actual.call();
        }
        assertEquals(expected, last);
    }
}
