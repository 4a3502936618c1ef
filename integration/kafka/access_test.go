package kafka

import (
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

const usersPassword = "pässword,="

// guardedSets are those of a broker on which a client without credentials is a superuser.
func guardedSets(t *testing.T) (sets []string, plain, sasl string) {
	plain, sasl = testkit.Must[string](t)(harness.FreeAddr()), testkit.Must[string](t)(harness.FreeAddr())
	return []string{
		"kafkaListeners=PLAINTEXT://" + plain + ",SASL_PLAINTEXT://" + sasl, "kafkaGroupInitialRebalanceDelayMs=0",
		"authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=root", "anonymousUserRole=root",
		"authenticationProviders=AuthenticationProviderToken", "tokenSecretKey=data:;base64," + strings.Repeat("c2Vj", 11),
		"transactionCoordinatorEnabled=true",
	}, plain, sasl
}

func addUser(root *groupSite, name string) {
	testkit.AllSucceed(root.t, testkit.Must[kadm.AlteredUserSCRAMs](root.t)(root.admin().AlterUserSCRAMs(root.ctx(), nil,
		[]kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: usersPassword}})).Error())
}

func userSite(t *testing.T, name string, seeds ...string) *groupSite {
	return &groupSite{t: t, seeds: seeds, options: []kgo.Opt{kgo.SASL(scram.Auth{User: name, Pass: usersPassword}.AsSha512Mechanism())}}
}

func (s *groupSite) addACLs(b *kadm.ACLBuilder) {
	for _, r := range testkit.Must[kadm.CreateACLsResults](s.t)(s.admin().CreateACLs(s.ctx(), b)) {
		testkit.AllSucceed(s.t, r.Err)
	}
}

func (s *groupSite) transact(id, topic string) error {
	cl := s.client(kgo.TransactionalID(id))
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	if err := cl.ProduceSync(s.ctx(), &kgo.Record{Topic: topic, Value: []byte(id)}).FirstErr(); err != nil {
		return err
	}
	return cl.EndTransaction(s.ctx(), kgo.TryCommit)
}

func TestACLsUsersAndOwnersOutliveTheBrokers(t *testing.T) {
	t.Parallel()
	c, root := testkit.StartCluster(t, harness.Options{Bookies: 1}), &groupSite{t: t}
	var seeds []string
	for range 2 {
		sets, plain, sasl := guardedSets(t)
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(sets...))
		c.Brokers, root.seeds, seeds = append(c.Brokers, p), append(root.seeds, plain), append(seeds, sasl)
		testkit.Restart(root.ctx(), t, p)
	}
	root.brokers = c.Brokers
	testkit.AwaitBrokers(t, c)
	user := func(name string) *groupSite {
		addUser(root, name)
		return userSite(t, name, seeds...)
	}
	const oddName = "a,b=c/ü"
	app, twin, first, second, stranger := user(oddName), user("twin"), user("first"), user("second"), user("stranger")
	root.createTopic("app-secret")
	for _, role := range []string{"first", "second"} {
		testkit.MustAdmin(t, c.Brokers[0], "POST", "namespaces/public/default/permissions/"+role, `["produce","consume"]`)
	}
	root.wantError("an id without any permission", stranger.transact("free", "app-secret"), kerr.TransactionalIDAuthorizationFailed)
	root.addACLs(kadm.NewACLs().Allow("User:"+oddName, "User:twin").Topics("app-").Groups("app-").TransactionalIDs("app-").
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	root.addACLs(kadm.NewACLs().Deny("User:*").Topics("app-secret").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	testkit.Must[kadm.CreateTopicResponse](t)(app.admin().CreateTopic(app.ctx(), 1, 1, nil, "app-in"))
	testkit.AllSucceed(t, first.commit("g", "app-in", 0, 0), first.transact("free", "app-in"))

	check := func() {
		root.wantError("another's group", second.commit("g", "app-in", 0, 0), kerr.GroupAuthorizationFailed)
		root.wantError("another's id", second.transact("free", "app-in"), kerr.TransactionalIDAuthorizationFailed)
		root.wantError("a free group under a prefix", first.commit("app-new", "app-in", 0, 0), kerr.GroupAuthorizationFailed)
		root.wantError("a free id under a prefix", first.transact("app-new", "app-in"), kerr.TransactionalIDAuthorizationFailed)
		root.wantError("a denied topic", first.transact("other", "app-secret"), kerr.TopicAuthorizationFailed)
		testkit.AllSucceed(t, first.commit("g", "app-in", 0, 1), app.commit("app-g", "app-in", 0, 1), twin.commit("app-g", "app-in", 0, 1),
			app.transact("app-1", "app-in"), twin.transact("app-1", "app-in"))
		for _, p := range c.Brokers {
			_, text := testkit.Ask(root.ctx(), t, "GET", p.HTTP, "/admin/geminga/v1/acls/check?role=second&operation=read&resourceType=group&name=g")
			testkit.WantLine(t, text, `"allowed":false`, "belongs to another role")
		}
	}
	check()
	for _, p := range c.Brokers {
		p.Kill()
	}
	for _, p := range c.Brokers {
		testkit.Restart(root.ctx(), t, p)
	}
	testkit.AwaitBrokers(t, c)
	check()

	client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: c.ServiceURL(), Logger: log.DefaultNopLogger(), OperationTimeout: 20 * time.Second,
		Authentication: testkit.Must[pulsar.Authentication](t)(pulsar.NewAuthenticationBasic(oddName, usersPassword)),
	}))
	defer client.Close()
	consumer := testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
		Topic: "app-in", SubscriptionName: "app-s", SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	}))
	if m := testkit.Must[pulsar.Message](t)(consumer.Receive(root.ctx())); string(m.Payload()) != "free" {
		t.Errorf("Pulsar's consumer got %q", m.Payload())
	}
	if _, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "app-secret"}); err == nil || !strings.Contains(err.Error(), "deny write") {
		t.Errorf("Pulsar's producer on the denied topic: %v", err)
	}
	wrong := &groupSite{t: t, seeds: seeds, options: []kgo.Opt{kgo.SASL(scram.Auth{User: "twin", Pass: "x"}.AsSha512Mechanism())}}
	root.wantError("a wrong password", wrong.client().Ping(root.ctx()), kerr.SaslAuthenticationFailed)
	root.wantError("an unknown user", userSite(t, "root", seeds...).client().Ping(root.ctx()), kerr.SaslAuthenticationFailed)
}
