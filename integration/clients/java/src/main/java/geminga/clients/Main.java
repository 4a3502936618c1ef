package geminga.clients;

import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.opentest4j.TestAbortedException;

/** Runs the checks, several at a time because they mostly wait, and prints a line for each. */
public final class Main {
    private static final List<Class<? extends Fixture>> SUBJECTS = Security.CREDENTIALS != null ? List.of(Security.class) : List.of(
            Messages.class, Encryption.class, Producers.class, Subscriptions.class, Acknowledgements.class,
            DeadLetters.class, Readers.class, Seeks.class, ManyTopics.class, Interceptors.class,
            SchemaTypes.class, SchemaEvolution.class, SchemaPolicies.class, AutoSchemas.class, SchemaAdmin.class,
            HttpLookup.class, TopicAdmin.class, Reconnects.class, Transactions.class);
    private static final int CHECKS_AT_A_TIME = 8;
    private static final Duration CHECK_TIMEOUT = Duration.ofMinutes(3);

    private final Server server;
    private volatile boolean failed;

    private Main(Server server) {
        this.server = server;
    }

    public static void main(String[] args) {
        try {
            Main main = new Main(Server.fromEnvironment());
            main.runAll(checks(false), CHECKS_AT_A_TIME);
            main.runAll(checks(true), 1);
            System.exit(main.failed ? 1 : 0);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1); // the client's threads would keep the JVM alive
        }
    }

    private static List<Method> checks(boolean alone) {
        Pattern chosen = Pattern.compile(System.getenv().getOrDefault("JAVA_CHECKS", ""));
        return SUBJECTS.stream()
                .flatMap(subject -> Stream.of(subject.getDeclaredMethods()))
                .filter(m -> m.isAnnotationPresent(Check.class) && m.getAnnotation(Check.class).alone() == alone)
                .filter(m -> chosen.matcher(name(m)).find())
                .sorted(Comparator.comparing(Main::name))
                .toList();
    }

    private static String name(Method check) {
        return check.getAnnotation(Check.class).value() + "/" + check.getName();
    }

    private void runAll(List<Method> checks, int threads) throws InterruptedException {
        var pool = Executors.newFixedThreadPool(threads);
        pool.invokeAll(checks.stream().map(check -> Executors.callable(() -> report(check))).toList());
        pool.shutdown();
    }

    private void report(Method check) {
        try {
            assertTimeoutPreemptively(CHECK_TIMEOUT, () -> run(check));
            System.out.println("PASS " + name(check));
        } catch (TestAbortedException e) {
            System.out.println("SKIP " + name(check) + ": " + e.getMessage());
        } catch (Throwable e) {
            failed = true;
            System.out.println("FAIL " + name(check) + ": " + e.toString().replaceAll("\\s+", " ") + place(check, e));
            e.printStackTrace();
        }
    }

    private void run(Method check) throws Throwable {
        try (Fixture fixture = (Fixture) check.getDeclaringClass().getDeclaredConstructor().newInstance()) {
            fixture.open(server, name(check).replace('/', '-'));
            check.invoke(fixture);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    private static String place(Method check, Throwable failure) {
        return Stream.of(failure.getStackTrace())
                .filter(frame -> frame.getClassName().equals(check.getDeclaringClass().getName()))
                .map(frame -> " (" + frame.getFileName() + ":" + frame.getLineNumber() + ")")
                .findFirst().orElse("");
    }
}
