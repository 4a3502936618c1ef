package kafka

import (
	"net/http"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

func TestAReadOnlyConsumerLeavesTheSchemaToOthers(t *testing.T) {
	t.Parallel()
	secrets := testkit.Must[*harness.Credentials](t)(harness.NewCredentials(t.TempDir()))
	token := func(role string) string {
		return testkit.RunDaemon(t, "brokerd", "tokens", "create", "--secret-key", secrets.TokenKey, "--subject", role)
	}
	root := token("admin")
	s := standaloneWithRegistry(t, "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
		"authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
		"tokenSecretKey=file://"+secrets.TokenKey, "kafkaListeners=SASL_PLAINTEXT://127.0.0.1:0", "kafkaAdvertisedListeners=",
		"brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
		"brokerClientAuthenticationParameters=token:"+root)
	as := func(token string) *adminclient.Client {
		return adminclient.New(adminclient.Options{
			URLs: []string{"http://" + s.brokers[0].HTTP}, Authorization: func() (string, error) { return "Bearer " + token, nil },
		})
	}
	ctx, admin, reader := s.ctx(), as(root), token("reader")
	testkit.AllSucceed(t, admin.Do(ctx, http.MethodPut, "/admin/v2/persistent/public/default/t", nil, nil),
		admin.Do(ctx, http.MethodPost, "/admin/v2/namespaces/public/default/permissions/reader", []string{"consume"}, nil))
	subscribe := func(token, name, fields string) {
		client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
			URL: s.service, Authentication: pulsar.NewAuthenticationToken(token),
		}))
		t.Cleanup(client.Close)
		testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
			Topic: "t", SubscriptionName: name, Schema: pulsar.NewAvroSchema(`{"type":"record","name":"P","fields":[`+fields+`]}`, nil),
		}))
	}
	const x, y = `{"name":"x","type":"int"}`, `{"name":"y","type":"int"}`
	subscribe(reader, "first", x)
	subscribe(reader, "second", x)
	if all := testkit.Must[[]adminclient.Subject](t)(admin.Subjects(ctx, nil)); len(all) > 0 {
		t.Errorf("the readers have made subjects: %v", all)
	}
	_, err := as(reader).RegisterSchema(ctx, "t-value", adminclient.SubjectSchema{Schema: `"int"`})
	if adminclient.StatusOf(err) != http.StatusForbidden {
		t.Errorf("a reader registers on the web port: %v", err)
	}
	if _, err := as("none").Subjects(ctx, nil); adminclient.StatusOf(err) != http.StatusUnauthorized {
		t.Errorf("a stranger lists subjects on the web port: %v", err)
	}
	subscribe(root, "owner", x+","+y)
	s.wantIn("the subject", testkit.Must[adminclient.SubjectVersion](t)(admin.SubjectVersion(ctx, "t-value", 1)).Schema, y)
}
