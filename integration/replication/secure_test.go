package replication

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// East replicates to west over TLS with a token. The test's own calls come without credentials, which makes them a superuser's
// there.
func TestTLSAndTheRightToReplicate(t *testing.T) {
	t.Parallel()
	files := testkit.Must[*harness.Credentials](t)(harness.NewCredentials(testkit.WorkDir(t)))
	port := func() string { return strings.TrimPrefix(freeAddr(t), "127.0.0.1:") }
	binary, web := port(), port()
	east := startGeminga(t, "east")
	west := startGeminga(t, "west",
		append(files.TLSSets(), "brokerServicePortTls="+binary, "webServicePortTls="+web, "advertisedAddress=localhost",
			"authenticationEnabled=true", "authorizationEnabled=true", "anonymousUserRole=admin", "superUserRoles=admin",
			"tokenSecretKey=file://"+files.TokenKey,
			"authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken")...)
	token := strings.TrimSpace(testkit.RunDaemon(t, "brokerd", "tokens", "create", "--secret-key", files.TokenKey,
		"--subject", "from-east"))
	record := func(trust string) string {
		return fmt.Sprintf(
			`{"serviceUrlTls":"https://localhost:%s","brokerServiceUrlTls":"pulsar+ssl://localhost:%s","brokerClientTlsEnabled":true,
			"brokerClientTrustCertsFilePath":%q,"authenticationPlugin":"org.apache.pulsar.client.impl.auth.AuthenticationToken","authenticationParameters":"token:%s"}`,
			web, binary, trust, token)
	}
	west.record = record("")
	introduce(east, west)
	share("shop", false, east, west)

	const name = "persistent://acme/shop/orders"
	east.must("PUT", restPath(name)+"/partitions?createLocalTopicOnly=true", "1")
	east.publish(name, "a")
	east.awaitBlocked(name+"-partition-0", west, "certificate")
	east.must("POST", "clusters/west", record(filepath.Join(files.Certs, "cacert.pem")))
	west.must("POST", "namespaces/acme/shop/permissions/from-east", `["produce"]`)
	east.awaitBlocked(name+"-partition-0", west, "replicatorRoles")
	west.must("POST", "brokers/configuration/replicatorRoles/from-east", "")
	awaitSent(name+"-partition-0", east, west)
	if got := textOf(west.receive(pulsar.ConsumerOptions{Topic: name, SubscriptionName: "s"}, 1)); got != "a" {
		t.Errorf("west has %s", got)
	}

	west.must("DELETE", "brokers/configuration/replicatorRoles", "")
	east.awaitBlocked(name+"-partition-0", west, "replicatorRoles")
	shown := east.must("GET", restPath(name)+"/partitioned-stats", "") + testkit.ScrapeText(t, east.broker)
	if !strings.Contains(shown, `remote_cluster="west"`) {
		t.Error("no metric names the other cluster")
	}
	for _, r := range []*region{east, west} {
		shown += string(testkit.Must[[]byte](t)(os.ReadFile(r.broker.Log)))
	}
	if strings.Contains(shown, token) {
		t.Error("the token is in the stats, the metrics or a log")
	}
}
