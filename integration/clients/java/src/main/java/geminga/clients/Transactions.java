package geminga.clients;

import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.client.api.transaction.TransactionCoordinatorClient;
import org.apache.pulsar.client.api.transaction.TransactionCoordinatorClientException;
import org.apache.pulsar.client.impl.PulsarClientImpl;

/** Sends and acknowledgements that happen together or not at all. */
final class Transactions extends Fixture {
    @Override
    void open(Server server, String name) throws Exception {
        super.open(server, name);
        client = transactional(server.url());
    }

    @Check("transactions")
    void commitAndAbort() throws Exception {
        var consumer = consumer().subscribe();
        var producer = producer().enableBatching(true).create();
        var aborted = begin();
        var committed = begin();
        send(producer, aborted, 0, 5);
        send(producer, committed, 5, 10);
        send(producer, 10, 12);
        send(producer, aborted, 12, 15);
        await(committed.commit());
        assertReceivesNothing(consumer);
        await(aborted.abort());
        assertReceives(range(5, 12), consumer);
        assertEquals(range(5, 12), readAvailable(reader(MessageId.earliest).create()));
    }

    @Check("transactions")
    void partitionsByHttpLookup() throws Exception {
        client = transactional(server.httpUrl());
        admin.topics().createPartitionedTopic(topic, 6);
        var consumer = consumer().subscribe();
        var transaction = begin();
        send(producer().create(), transaction, 0, 30);
        await(transaction.commit());
        assertReceivesInAnyOrder(range(0, 30), consumer);
    }

    @Check("transactions")
    void acknowledgementsInABatch() throws Exception {
        var consumer = consumer(SubscriptionType.Shared).enableBatchIndexAcknowledgment(true).subscribe();
        send(batchingProducer(4).create(), 0, 4);
        var messages = receive(consumer, 4);
        var committed = begin();
        var aborted = begin();
        for (int i = 0; i < 4; i++) {
            await(consumer.acknowledgeAsync(messages.get(i).getMessageId(), i < 2 ? committed : aborted));
        }
        var conflict = assertThrows(ExecutionException.class, () -> await(consumer.acknowledgeAsync(messages.get(0).getMessageId(), begin())));
        assertInstanceOf(PulsarClientException.TransactionConflictException.class, conflict.getCause());
        await(committed.commit());
        await(aborted.abort());
        assertReceives(range(2, 4), consumer);
    }

    @Check("transactions")
    void cumulativeAcknowledgement() throws Exception {
        var consumer = consumer().subscribe();
        send(producer().create(), 0, 5);
        var transaction = begin();
        await(consumer.acknowledgeCumulativeAsync(receive(consumer, 5).get(2).getMessageId(), transaction));
        awaitBacklog(5);
        await(transaction.commit());
        awaitBacklog(2);
    }

    @Check("transactions")
    void timeout() throws Exception {
        var consumer = consumer().subscribe();
        var producer = producer().create();
        send(producer, 0, 1);
        var transaction = await(client.newTransaction().withTransactionTimeout(4, SECONDS).build());
        send(producer, transaction, 1, 2);
        send(producer, 2, 3);
        assertReceives(List.of(0, 2), consumer);
        assertThrows(TransactionCoordinatorClientException.class, () -> coordinators().commit(transaction.getTxnID()));
    }

    @Check("transactions")
    void administration() throws Exception {
        var consumer = consumer().subscribe();
        var producer = producer().create();
        var transaction = begin();
        var id = transaction.getTxnID();
        var first = producer.newMessage(transaction).value(payload(0)).send();
        send(producer, 1, 2);
        var shown = admin.transactions().getTransactionMetadata(id);
        assertEquals("OPEN", shown.status);
        assertEquals(Set.of(topic), shown.producedPartitions.keySet());
        assertTrue(first.toString().startsWith(shown.producedPartitions.get(topic).startPosition + ":"));
        assertTrue(admin.transactions().getSlowTransactions(0, SECONDS).containsKey(id.toString()));
        assertEquals(1, admin.transactions().getTransactionBufferStats(topic).ongoingTxnSize);
        assertEquals(admin.transactions().listTransactionCoordinators().size(), admin.transactions().getCoordinatorStats().size());
        admin.transactions().abortTransaction(id);
        assertReceives(range(1, 2), consumer);
    }

    /** As Flink does after a restart: another client commits, and does so again. */
    @Check(value = "transactions", alone = true)
    void commitAfterKills() throws Exception {
        assumeTrue(System.getenv("CLIENTS_FAST") == null, "CLIENTS_FAST is set");
        var consumer = consumer().subscribe();
        var transaction = begin();
        var id = transaction.getTxnID();
        String coordinator = "persistent://pulsar/system/transaction_coordinator_assign-partition-" + id.getMostSigBits();
        send(producer().create(), transaction, 0, 5);
        server.killOwner(topic);
        server.killOwner(coordinator);
        assertReceivesNothing(consumer);
        coordinators().commit(id);
        assertReceives(range(0, 5), consumer);
        server.killOwner(coordinator);
        coordinators().commit(id);
        await(transaction.commit());
    }

    private PulsarClient transactional(String url) throws Exception {
        return connect(PulsarClient.builder().serviceUrl(url).enableTransaction(true));
    }

    private TransactionCoordinatorClient coordinators() throws Exception {
        return ((PulsarClientImpl) transactional(server.url())).getTcClient();
    }

    private Transaction begin() throws Exception {
        return await(client.newTransaction().withTransactionTimeout(3, HOURS).build());
    }

    private static void send(Producer<byte[]> producer, Transaction transaction, int from, int to) throws Exception {
        var receipts = range(from, to).stream().map(n -> producer.newMessage(transaction).value(payload(n)).sendAsync()).toList();
        for (var receipt : receipts) {
            await(receipt);
        }
    }
}
