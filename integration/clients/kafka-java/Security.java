import java.nio.file.*;
import java.util.*;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.*;

public final class Security {
  private static String pem(String name) throws Exception {
    return Files.readString(Path.of(System.getenv("PULSAR_CREDENTIALS"), name + ".pem"));
  }

  private static void connect(Fixture f, String protocol) throws Exception {
    f.settings.putAll(Map.of("bootstrap.servers", System.getenv("KAFKA_" + protocol + "_BROKERS"), "security.protocol", protocol,
        "ssl.truststore.type", "PEM", "ssl.truststore.certificates", pem("cacert")));
  }

  static void plain(Fixture f, String password) throws Exception {
    connect(f, "SASL_SSL");
    f.settings.putAll(Map.of("sasl.mechanism", "PLAIN", "sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"" + password + "\";"));
  }

  private static void use(Fixture f) throws Exception {
    f.createTopic(2);
    f.send(f.producer(), 0, 10, 2);
    Fixture.expect(f.member(), 0, 10, 2);
  }

  static void certificate(Fixture f) throws Exception {
    connect(f, "SSL");
    f.settings.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.certificate.chain", pem("client-cert"), "ssl.keystore.key", pem("client-key")));
    use(f);
    f.producer().send(new ProducerRecord<>(f.name, "x".repeat(100_000))).get(); // larger than a request may be before a login
  }

  static void password(Fixture f, String password) throws Exception {
    plain(f, password);
    use(f);
  }

  static void wrongPassword(Fixture f) throws Exception {
    plain(f, "wrong");
    Fixture.refused(SaslAuthenticationException.class, () -> f.admin().listTopics().names().get());
  }

  static void stranger(Fixture f) throws Exception {
    plain(f, System.getenv("STRANGERS_TOKEN"));
    Fixture.refused(TopicAuthorizationException.class, () -> f.producer().send(new ProducerRecord<>(f.name, "no")).get());
  }

  static void bearer(Fixture f) throws Exception {
    connect(f, "SASL_SSL");
    f.settings.putAll(Map.of("sasl.mechanism", "OAUTHBEARER", "sasl.login.callback.handler.class", TokenSource.class,
        "sasl.jaas.config", OAuthBearerLoginModule.class.getName() + " required;"));
    use(f);
  }

  private record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs) implements OAuthBearerToken {}

  public static final class TokenSource implements AuthenticateCallbackHandler {
    public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> entries) {}

    public void close() {}

    public void handle(Callback[] callbacks) {
      long now = System.currentTimeMillis();
      for (Callback callback : callbacks) {
        if (callback instanceof OAuthBearerTokenCallback c) c.token(new Token(System.getenv("TOKEN"), Set.of(), now + 3_600_000, "admin", now));
      }
    }
  }
}
