package websocket

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ws "github.com/coder/websocket"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/origin"
)

const deadLettered1 = "subscriptionType=Shared&maxRedeliverCount=1"

func TestEveryTopicNeedsItsPermission(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		g.send("a", "")
		g.send("b", "")
		g.OK(g.Broker.Catalog.CreatePartitions(g.Ctx, g.Topic("parts"), 2))
		g.Grant("writer", "", "produce")
		g.Grant("reader", "", "consume")
		for _, topic := range []string{"a", "parts"} {
			g.Grant("narrow", topic, "consume")
			g.Grant("writer", topic, "consume")
		}
		g.Grant("narrow", "dead", "produce")
		for _, c := range []struct {
			role, path string
			allowed    bool
		}{
			{"writer", "v2/producer/T/a", true}, {"reader", "v2/producer/T/unborn", false}, {"stranger", "v2/reader/T/unborn", false},
			{"writer", "v2/reader/T/b", false}, {"writer", "v2/consumer/T/b/s", false}, {"narrow", "v2/reader/T/parts", true},
			{"reader", "v2/consumer/T/a/__compaction", false}, {"reader", "v2/reader/T/a%2F..%2Fb", false},
			{"narrow", "v3/consumer/s1?topics=a,parts", true}, {"narrow", "v3/consumer/s2?topics=a,b", false},
			{"reader", "v3/consumer/s3?topicsPattern=.*", true}, {"narrow", "v3/consumer/s4?topicsPattern=a", false},
			{"writer", "v3/consumer/s5?topicsPattern=a", true}, {"writer", "v3/consumer/denied?topicsPattern=a|b", false},
			{
				"narrow", "v2/consumer/T/a/d1?deadLetterTopic=dead&" + deadLettered1, true,
			}, {"narrow", "v2/consumer/T/a/d2?deadLetterTopic=b&" + deadLettered1, false},
			{"narrow", "v2/consumer/T/a/d3?" + deadLettered1, false}, {"reader", "v3/consumer/d4?topicsPattern=a&" + deadLettered1, false},
		} {
			if _, status := g.dial(c.path, as(c.role)); status != map[bool]int{true: 101, false: 403}[c.allowed] {
				t.Errorf("%s as %s: %d", c.path, c.role, status)
			}
		}
		if _, err := g.Gateway.Client.Partitions(g.Ctx, "unborn"); err == nil || g.stats("a").Subscriptions["denied"] != nil {
			t.Error("a refused socket has left a topic or a subscription")
		}
		g.EditNamespace(func(p *policy.Policies) { p.SubscriptionAuthMode = "Prefix" })
		synctest.Wait()
		g.open("reader", "v2/reader/T/a")
		if _, status := g.dial("v2/consumer/T/a/other", as("reader")); status != 403 {
			t.Error(status)
		}
	})
}

func TestALaterMatchNeedsItsPermissionToo(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		g.Grant("app", "", "produce")
		g.Grant("app", "open", "consume")
		k := g.open("app", "v3/consumer/s?topicsPattern=.*")
		g.send("closed", "secret")
		g.send("open", "public")
		k.wants("public")
		if len(g.stats("closed").Subscriptions) > 0 {
			t.Error("subscribed to a topic that the role may not read")
		}
		g.Grant("app", "open")
		k.closesWith(ws.StatusPolicyViolation, 0)
	})
}

func TestSocketsEndWithTheirPermissionOrToken(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		for path, left := range map[string]string{
			"v2/producer/T/a": "consume", "v2/consumer/T/a/s": "produce", "v2/reader/T/a": "produce",
			"v2/consumer/T/a/d?" + deadLettered1: "consume",
		} {
			g.Grant("app", "", "produce", "consume")
			k := g.open("app", path)
			time.Sleep(5 * time.Second)
			g.Grant("app", "", left)
			k.closesWith(ws.StatusPolicyViolation, 0)
		}
		g.Grant("brief", "", "consume")
		g.open("brief", "v2/reader/T/a").closesWith(ws.StatusPolicyViolation, time.Minute)
	})
}

func TestCredentialsAndOrigins(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		var err error
		g.Gateway.Origins, err = origin.New([]string{"https://friend.example"})
		g.OK(err)
		basic := func(pair string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(pair)) }
		type attempt struct {
			origin, query, header, offered string
			status                         int
		}
		try := func(attempts ...attempt) {
			for _, c := range attempts {
				o := ws.DialOptions{HTTPHeader: http.Header{}}
				for name, value := range map[string]string{"Origin": c.origin, "Authorization": c.header} {
					if value != "" {
						o.HTTPHeader.Set(name, value)
					}
				}
				if c.offered != "" {
					o.Subprotocols = []string{credentialSubprotocol + base64.RawURLEncoding.EncodeToString([]byte(c.offered)), subprotocol}
				}
				k, status := g.dial("v2/reader/T/a"+c.query, o)
				if status != c.status || status == 101 && c.offered != "" && k.Subprotocol() != subprotocol {
					t.Errorf("%+v: %d", c, status)
				}
			}
		}
		const foreign = "https://other.example"
		try(attempt{status: 401}, attempt{query: "?token=forged-1234", status: 401}, attempt{offered: basic("root:wrong"), status: 401},
			attempt{query: "?token=root&receiverQueueSize=x", status: 400},
			attempt{origin: foreign, query: "?token=root", status: 101},
			attempt{origin: foreign, offered: basic("root:secret"), status: 101},
			attempt{origin: foreign, offered: "Bearer root", status: 101},
			// A browser adds a password that it has kept to the requests of any page.
			attempt{origin: foreign, header: basic("root:secret"), status: 403},
			attempt{origin: foreign, header: basic("root:secret"), query: "?token=forged-1234", status: 401},
			attempt{origin: "http://broker", header: basic("root:secret"), status: 101}, attempt{
				origin: "https://friend.example", header: basic("root:secret"), status: 101,
			})
		synctest.Wait()
		if log := g.Logged.String(); !strings.Contains(log, "status=401") || strings.Contains(log, "forged") ||
			strings.Contains(log, "token=") {
			t.Error(log)
		}
		g.Gateway.Authenticator = nil // then every role is the empty one, which this broker denies after the origin is judged
		before := g.Logged.Len()
		try(attempt{origin: foreign, query: "?token=anything", status: 403})
		synctest.Wait()
		if log := g.Logged.String()[before:]; !strings.Contains(log, "webServiceTrustedOrigins") {
			t.Error(log)
		}
	})
}
