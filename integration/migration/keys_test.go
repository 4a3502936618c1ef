package migration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/integration/internal/testkit"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
	"geminga/pkg/migration/pulsarmove"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

const prices = "acme/shop/prices"

func (s side) connect(context.Context, naming.TopicName) (*client.Client, error) {
	o := *s.Options
	o.Replicator = true
	return client.New(o)
}

// put publishes pairs key=value with a schema, in one batch if batched. An empty value deletes its key.
func (s side) put(batched bool, pairs string) {
	s.t.Helper()
	c := testkit.Must[*client.Client](s.t)(s.connect(s.t.Context(), naming.TopicName{}))
	defer c.Close()
	o := client.ProducerOptions{Topic: prices, Schema: &client.Schema{Type: pulsarpb.Schema_String}}
	if batched {
		o.BatchMessages, o.BatchDelay, o.Compression = len(strings.Fields(pairs)), 1<<40, pulsarpb.CompressionType_ZSTD
	}
	p := testkit.Must[*client.Producer](s.t)(c.NewProducer(s.t.Context(), o))
	for pair := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		testkit.AllSucceed(s.t,
			p.SendAsync(s.t.Context(), &client.Outgoing{Key: key, Payload: []byte(value)}, func(client.MessageID, error) {}))
	}
	testkit.AllSucceed(s.t, p.Flush(s.t.Context()), p.Close(s.t.Context()))
}

func (s side) compact() {
	s.t.Helper()
	s.do("PUT persistent/%s/compaction", prices)
	testkit.AwaitTrue(s.t, "the topic is compacted", func() bool {
		return strings.Contains(s.get("persistent/"+prices+"/compaction"), "SUCCESS")
	})
}

// fillPrices leaves a=2, c=1 and d=1 only in the compacted ledger. The log has a newer c and the deletion of d.
func (s side) fillPrices() {
	s.t.Helper()
	s.do(`
		PUT persistent/%[1]s
		PUT persistent/%[1]s/subscription/audit`, prices)
	s.put(true, "a=1 b=1 c=1")
	s.put(false, "a=2 b= d=1")
	s.compact()
	s.do(`
		POST persistent/%[1]s/subscription/audit/skip_all
		PUT persistent/%[1]s/unload`, prices)
	s.put(false, "c=2")
	s.do("POST persistent/%s/subscription/audit/skip_all", prices)
	s.compact()
	s.put(false, "d= e=1 e=2")
	name := testkit.Must[naming.TopicName](s.t)(naming.ParseTopicName(prices))
	testkit.AwaitTrue(s.t, "the log has lost its first ledger", func() bool {
		s.do("POST persistent/%s/trim", prices)
		return testkit.Must[adminclient.InternalStats](s.t)(s.admin.InternalStats(s.t.Context(), name)).Entries == 4
	})
}

// hasPrices reads the topic as a table view does.
func (s side) hasPrices(want string) {
	s.t.Helper()
	c := testkit.Must[*client.Client](s.t)(s.connect(s.t.Context(), naming.TopicName{}))
	defer c.Close()
	reader := testkit.Must[*client.Consumer](s.t)(c.NewReader(s.t.Context(), client.ReaderOptions{
		Topics: []string{prices}, Start: client.Earliest(), ReadCompacted: true,
	}))
	table := map[string]string{}
	for testkit.Must[bool](s.t)(reader.HasNext(s.t.Context())) {
		m := testkit.Must[*client.Message](s.t)(reader.Receive(s.t.Context()))
		table[m.Key] = string(m.Payload)
		if len(m.Payload) == 0 {
			delete(table, m.Key)
		}
		if schema, _, err := c.Schema(s.t.Context(), prices, m.SchemaVersion); err != nil || schema.Type != pulsarpb.Schema_String {
			s.t.Errorf("the schema of %s is %v: %v", m.Key, schema, err)
		}
	}
	testkit.AllSucceed(s.t, reader.Close(s.t.Context()))
	if fmt.Sprint(table) != "map["+want+"]" {
		s.t.Errorf("the table is %v, want %s", table, want)
	}
}

func TestCompactedKeysArriveBeforeTheLog(t *testing.T) {
	r := newRig(t)
	r.options.Only = []string{"acme/shop"}
	r.old.fillPrices()
	r.fresh.do(`
		PUT tenants/acme {"allowedClusters":["geminga"]}
		PUT namespaces/acme/shop {}
		PUT persistent/%[1]s
		PUT persistent/%[1]s/subscription/audit
		PUT persistent/%[1]s/schemaCompatibilityStrategy "ALWAYS_COMPATIBLE"
		POST schemas/%[1]s/schema {"type":"INT32","schema":""}`, prices) // so that the versions differ

	// Before the link, Pulsar deletes what it can: all but the hold have left the log.
	r.locked(func() {
		r.before = func(request string) {
			if strings.HasPrefix(request, "old POST /admin/v2/namespaces/acme/shop/replication") {
				r.before = nil
				r.old.do("PUT persistent/%s/unload", prices)
				r.old.put(false, "f=1")
				r.old.compact()
				r.old.do("POST persistent/%[1]s/subscription/audit/skip_all\nPOST persistent/%[1]s/trim", prices)
			}
		}
	})
	r.interrupted(10, copyAll)
	r.old.has("persistent/" + prices + `/subscriptions => ["audit"]`)
	r.old.put(false, "g=1")
	testkit.WantLine(t, r.cli(r.fresh, 0, "migrate", "status", "acme/shop", "--wait-for", "finish", "--from", r.web[r.old],
		"--pause", "5ms"), "100%")
	r.must(copyAll)
	r.must(finish)
	r.consumes(r.fresh, "prices", "audit", "1")

	// Without retention, only a compaction keeps the keys once the subscriptions have passed them.
	r.fresh.do("PUT persistent/%s/unload", prices)
	r.fresh.put(false, "g=1")
	r.fresh.do("POST persistent/%[1]s/subscription/audit/skip_all\nPOST persistent/%[1]s/trim", prices)
	r.fresh.hasPrices("a:2 c:2 e:2 f:1 g:1")
	r.fresh.compact()
	r.fresh.hasPrices("a:2 c:2 e:2 f:1 g:1")
}

func TestKeysThatAreNotCopiedAreAGap(t *testing.T) {
	r := newRig(t)
	r.options.Only = []string{"acme/shop"}
	r.old.fillPrices()
	unreachable := func(context.Context, naming.TopicName) (*client.Client, error) { return nil, client.ErrUnreachable }
	r.options.PulsarBrokers = unreachable
	err := copyAll(t.Context(), r.job())
	if !errors.Is(err, pulsarmove.ErrKeys) || r.old.get("namespaces/acme/shop/replication") != `["old"]` {
		t.Fatalf("%v, and the clusters must not be linked", err)
	}
	r.options.AcceptGaps = true
	r.must(copyAll)
	r.options.AcceptGaps, r.options.PulsarBrokers = false, r.old.connect
	r.must(copyAll)
	r.refuses(finish, pulsarmove.ErrUnderWay, "Geminga lacks keys")

	// The messages alone tell it too, as they must for a topic that was compacted while it was linked.
	r.old.do("DELETE persistent/%s/subscription/geminga-migration", prices)
	r.refuses(finish, pulsarmove.ErrUnderWay, "Geminga lacks keys")
	testkit.WantLine(t, r.cli(r.fresh, 6, "migrate", "status", "acme/shop", "--wait-for", "consumers", "--from", r.web[r.old]),
		"gap: Geminga lacks keys")
	r.options.PulsarBrokers = unreachable
	r.refuses(finish, pulsarmove.ErrUnderWay, "It is not known whether Geminga has the keys")
	r.options.PulsarBrokers = r.old.connect

	r.must(cancel)
	r.refuses(copyAll, migration.ErrBlocked, "from a cancelled move")
	r.fresh.do("DELETE persistent/%s?force=true", prices)
	testkit.WantLine(t, r.cli(r.fresh, 0, "migrate", "copy", "acme/shop", "--from", r.web[r.old], "--pause", "5ms"), "100%")
	r.must(finish)
	r.fresh.hasPrices("a:2 c:2 e:2")
}
