package admin

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestDeletedStaysDeleted: permissions go with their topic, namespace or tenant, and no client brings these back.
func TestDeletedStaysDeleted(t *testing.T) {
	t.Parallel()
	const secret = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U="
	token := func(role string) string {
		return strings.TrimSpace(testkit.RunDaemon(t, "brokerd", "tokens", "create", "-sk", secret, "-s", role))
	}
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 2, BrokerSets: []string{
		"authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=root", "anonymousUserRole=root",
		"authenticationProviders=AuthenticationProviderToken", "tokenSecretKey=data:;base64," + secret,
		"forceDeleteTenantAllowed=true", "forceDeleteNamespaceAllowed=true",
	}})
	testkit.AwaitBrokers(t, c)
	admin, root := c.Brokers[0], testkit.NewClient(t, c.URLs[0])
	old := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: c.URLs[0], Authentication: pulsar.NewAuthenticationToken(token("old")), Logger: plog.DefaultNopLogger(),
		OperationTimeout: 2 * time.Second,
	}))
	t.Cleanup(old.Close)
	create := func(t *testing.T, tenant, policies string) {
		testkit.MustAdmin(t, admin, "PUT", "tenants/"+tenant, "{}")
		testkit.MustAdmin(t, admin, "PUT", "namespaces/"+tenant+"/ns", policies)
	}
	refused := func(t *testing.T, topic string) {
		t.Helper()
		testkit.AwaitTrue(t, "the old role is refused on "+topic, func() bool {
			p, err := old.CreateProducer(pulsar.ProducerOptions{Topic: topic})
			if err == nil {
				p.Close()
			}
			return err != nil && strings.Contains(err.Error(), "Authoriz")
		})
	}

	for i, deletion := range []string{
		"tenants/%s?force=true", "namespaces/%s/ns?force=true", "namespaces/%s/ns", "non-persistent/%s/ns/t",
	} {
		t.Run("DELETE "+deletion, func(t *testing.T) {
			t.Parallel()
			tenant := fmt.Sprint("grants", i)
			path := "non-persistent/" + tenant + "/ns/t"
			create(t, tenant, "")
			testkit.MustAdmin(t, admin, "PUT", path, "")
			for _, b := range c.Brokers { // one of them does not own the topic
				testkit.MustAdmin(t, b, "GET", path+"/permissions", "")
			}
			testkit.MustAdmin(t, admin, "POST", path+"/permissions/old", `["produce"]`)
			testkit.MustAdmin(t, admin, "PUT", path+"/unload", "")
			if got := testkit.MustAdmin(t, admin, "GET", path+"/permissions", ""); !strings.Contains(got, "old") {
				t.Errorf("the permissions of the closed topic are %s", got)
			}
			testkit.MustAdmin(t, admin, "DELETE", fmt.Sprintf(deletion, tenant), "")
			testkit.AdminCall(t.Context(), admin, "PUT", "tenants/"+tenant, "{}")
			testkit.AdminCall(t.Context(), admin, "PUT", "namespaces/"+tenant+"/ns", "")
			refused(t, "non-persistent://"+tenant+"/ns/t")
		})
	}
	t.Run("a grant that the namespace was created with", func(t *testing.T) {
		t.Parallel()
		create(t, "listed", `{"auth_policies":{"destination_auth":{"persistent://listed/ns/t":{"old":["produce"]}}}}`)
		testkit.Must[pulsar.Producer](t)(old.CreateProducer(pulsar.ProducerOptions{Topic: "listed/ns/t"})).Close()
		testkit.MustAdmin(t, admin, "DELETE", "persistent/listed/ns/t", "")
		refused(t, "listed/ns/t")
	})
	t.Run("clients that reconnect", func(t *testing.T) {
		t.Parallel()
		create(t, "gone", "")
		for _, topic := range []string{"persistent://gone/ns/t", "non-persistent://gone/ns/t"} {
			testkit.Must[pulsar.Producer](t)(root.CreateProducer(pulsar.ProducerOptions{Topic: topic}))
			testkit.Must[pulsar.Consumer](t)(root.Subscribe(pulsar.ConsumerOptions{Topic: topic, SubscriptionName: "s"}))
		}
		testkit.MustAdmin(t, admin, "DELETE", "tenants/gone?force=true", "")
		for _, topic := range []string{"persistent://gone/ns/t", "non-persistent://gone/ns/t", "persistent://gone/other/t"} {
			if _, err := root.CreateProducer(pulsar.ProducerOptions{Topic: topic}); err == nil ||
				!strings.Contains(err.Error(), "TopicNotFound") {
				t.Errorf("a producer on %s: %v", topic, err)
			}
		}
		if status, body := testkit.AdminCall(t.Context(), admin, "GET", "tenants/gone", ""); status != http.StatusNotFound {
			t.Errorf("the tenant is back: %d %s", status, body)
		}
		wantNoBundles(t, c, "gone")
		create(t, "gone", "")
		testkit.RoundTrip(testkit.Deadline(t, time.Minute), t, root, "persistent://gone/ns/new")
	})
	t.Run("questions leave no state", func(t *testing.T) {
		t.Parallel()
		for i := range 20 {
			topic := fmt.Sprintf("persistent://nobody%d/ns/t", i)
			testkit.Must[[]string](t)(root.TopicPartitions(topic))
			if got := testkit.LookupText(c.URLs[i%2], topic); !strings.Contains(got, "pulsar://") {
				t.Errorf("lookup of %s: %s", topic, got)
			}
			testkit.AdminCall(t.Context(), admin, "GET", strings.Replace(topic, "://", "/", 1)+"/stats", "")
		}
		wantNoBundles(t, c, "nobody")
		testkit.InParallel(t, 20, func(i int) error { // the first clients of a namespace, all at once
			_, err := root.CreateProducer(pulsar.ProducerOptions{Topic: fmt.Sprint("persistent://nobody1/ns/t", i)})
			return err
		})
	})
}

func wantNoBundles(t *testing.T, c *harness.Cluster, tenant string) {
	t.Helper()
	cluster := testkit.AdminList(t, c.Brokers[0], "clusters")[0]
	for _, broker := range testkit.AdminList(t, c.Brokers[0], "brokers") {
		owned := testkit.MustAdmin(t, c.Brokers[0], "GET", "brokers/"+cluster+"/"+broker+"/ownedNamespaces", "")
		if strings.Contains(owned, tenant) {
			t.Errorf("%s owns %.300s", broker, owned)
		}
	}
}
