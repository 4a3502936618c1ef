package geminga.clients;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.Arrays;
import java.util.Base64;
import java.util.Set;
import org.apache.pulsar.client.api.ConsumerCryptoFailureAction;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.ProducerBuilder;

/**
 * End-to-end encryption: the broker passes on messages that it cannot read. The checks run alone because the client loads
 * Bouncy Castle on its I/O thread, and answers no PING while that thread waits for a processor.
 */
final class Encryption extends Fixture {
    private final KeyPair keys;

    Encryption() throws Exception {
        var generator = KeyPairGenerator.getInstance("RSA");
        generator.initialize(2048);
        keys = generator.generateKeyPair();
    }

    @Check(value = "encryption", alone = true)
    void singleAndBatched() throws Exception {
        var consumer = consumer().defaultCryptoKeyReader(privateKey()).subscribe();
        send(encrypting(producer()), 0, 3);
        send(encrypting(batchingProducer(5)), 3, 13);
        assertReceives(range(0, 13), consumer);
    }

    @Check(value = "encryption", alone = true)
    void unreadableWithoutTheKey() throws Exception {
        var consumer = consumer().cryptoFailureAction(ConsumerCryptoFailureAction.CONSUME).subscribe();
        encrypting(producer()).send("secret".getBytes(UTF_8));
        var message = receive(consumer);
        assertFalse(new String(message.getData(), UTF_8).contains("secret"));
        assertEquals(Set.of("app"), message.getEncryptionCtx().orElseThrow().getKeys().keySet());
    }

    @Check(value = "encryption", alone = true)
    void discardedWithoutTheKey() throws Exception {
        var consumer = consumer().cryptoFailureAction(ConsumerCryptoFailureAction.DISCARD).subscribe();
        send(encrypting(producer()), 0, 1);
        send(producer().create(), 1, 2);
        assertEquals(1, number(receive(consumer)));
        awaitBacklog(1);
    }

    private Producer<byte[]> encrypting(ProducerBuilder<byte[]> producer) throws Exception {
        return producer.addEncryptionKey("app").defaultCryptoKeyReader(pemUrl("PUBLIC KEY", keys.getPublic().getEncoded())).create();
    }

    /** The client reads PKCS #1, which follows a header of 26 bytes in the JDK's PKCS #8. */
    private String privateKey() {
        byte[] pkcs8 = keys.getPrivate().getEncoded();
        return pemUrl("RSA PRIVATE KEY", Arrays.copyOfRange(pkcs8, 26, pkcs8.length));
    }

    private static String pemUrl(String label, byte[] der) {
        String pem = "-----BEGIN %s-----\n%s\n-----END %1$s-----\n".formatted(label, Base64.getMimeEncoder().encodeToString(der));
        return "data:application/x-pem-file;base64," + Base64.getEncoder().encodeToString(pem.getBytes(UTF_8));
    }
}
