import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.util.Set;

import org.apache.pulsar.client.admin.PulsarAdmin;
import org.apache.pulsar.client.admin.PulsarAdminException;
import org.apache.pulsar.common.policies.data.InactiveTopicDeleteMode;
import org.apache.pulsar.common.policies.data.InactiveTopicPolicies;
import org.apache.pulsar.common.policies.data.Policies;
import org.apache.pulsar.common.policies.data.RetentionPolicies;
import org.apache.pulsar.functions.proto.FunctionDetails.ComponentType;
import org.apache.pulsar.functions.worker.PulsarWorkerService;
import org.apache.pulsar.functions.worker.WorkerConfig;
import org.apache.pulsar.functions.worker.WorkerUtils;
import org.apache.pulsar.functions.worker.rest.api.FunctionsImpl;
import org.apache.pulsar.functions.worker.rest.api.SinksImpl;
import org.apache.pulsar.functions.worker.rest.api.SourcesImpl;

/** Pulsar's worker without DistributedLog, which needs ZooKeeper and BookKeeper. Code goes to the broker's package service. */
public class GemingaWorkerService extends PulsarWorkerService {
    @Override
    public void initAsStandalone(WorkerConfig config) throws Exception {
        if (!config.isFunctionsWorkerEnablePackageManagement()) {
            throw new IllegalArgumentException("With Geminga, the worker needs functionsWorkerEnablePackageManagement: true");
        }
        boolean logsIn = config.isBrokerClientAuthenticationEnabled();
        try (PulsarAdmin admin = WorkerUtils.getPulsarAdminClient(config.getPulsarWebServiceUrl(),
                logsIn ? config.getBrokerClientAuthenticationPlugin() : null,
                logsIn ? config.getBrokerClientAuthenticationParameters() : null,
                config.getBrokerClientTrustCertsFilePath(), config.isTlsAllowInsecureConnection(),
                config.isTlsEnableHostnameVerification(), config)) {
            prepareNamespace(admin, config);
        }
        init(config, null, true);
    }

    @Override
    public FunctionsImpl getFunctions() {
        return new FunctionsImpl(() -> this) {
            @Override
            protected File getPackageFile(ComponentType type, String url, String stored, InputStream upload)
                    throws IOException, PulsarAdminException {
                return super.getPackageFile(type, url, stored, refuse(upload));
            }
        };
    }

    @Override
    public SourcesImpl getSources() {
        return new SourcesImpl(() -> this) {
            @Override
            protected File getPackageFile(ComponentType type, String url, String stored, InputStream upload)
                    throws IOException, PulsarAdminException {
                return super.getPackageFile(type, url, stored, refuse(upload));
            }
        };
    }

    @Override
    public SinksImpl getSinks() {
        return new SinksImpl(() -> this) {
            @Override
            protected File getPackageFile(ComponentType type, String url, String stored, InputStream upload)
                    throws IOException, PulsarAdminException {
                return super.getPackageFile(type, url, stored, refuse(upload));
            }
        };
    }

    /** With a package service, the worker ignores the file of an update, and reports success while the old code runs on. */
    private static InputStream refuse(InputStream upload) {
        if (upload != null) {
            throw new IllegalArgumentException("An update takes no file. Store the code with pulsar-admin packages upload, "
                    + "and give the update the package's URL.");
        }
        return null;
    }

    /** The topics of that namespace are the only record of the functions, so nothing may delete their messages. */
    private static void prepareNamespace(PulsarAdmin admin, WorkerConfig config) throws PulsarAdminException {
        String namespace = config.getPulsarFunctionsNamespace();
        Policies policies = new Policies();
        policies.replication_clusters = Set.of(config.getPulsarFunctionsCluster());
        try {
            admin.namespaces().createNamespace(namespace, policies);
        } catch (PulsarAdminException.ConflictException exists) {
            // An earlier start or another worker has created it.
        }
        admin.namespaces().setRetention(namespace, new RetentionPolicies(-1, -1));
        admin.namespaces().setNamespaceMessageTTL(namespace, 0);
        admin.namespaces().setInactiveTopicPolicies(namespace, new InactiveTopicPolicies(
                InactiveTopicDeleteMode.delete_when_no_subscriptions, 0, false));
    }
}
