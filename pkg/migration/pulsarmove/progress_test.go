package pulsarmove

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
	"geminga/pkg/migration/verification"
	"geminga/pkg/remote/adminclient"
)

var testNames = clusterNames{"old", "new"}

func at(ledger, entry int64) adminclient.Position {
	return adminclient.Position{Ledger: ledger, Entry: entry}
}

func fromJSON[T any](text string) (t T) {
	_ = json.Unmarshal([]byte(text), &t)
	return t
}

// arrivedPartition has ten entries on both sides, of which the subscription billing has acknowledged four.
func arrivedPartition() *partition {
	name, _ := naming.ParseTopicName("acme/shop/orders")
	ns := &namespace{name: name.NamespaceName(), state: linked}
	t := &topic{Topic: adminclient.Topic{Name: name}, namespace: ns}
	p := &partition{name: name, topic: t}
	ns.topics, t.parts = []*topic{t}, []*partition{p}
	side := func(ledger int64, other, replicator string) view {
		cursors := map[string]adminclient.Cursor{"billing": {Acknowledged: at(ledger, 3)},
			"pulsar.repl." + other: {Acknowledged: at(ledger, 9)}}
		const stats = `{"subscriptions":{"billing":{"isDurable":true,"msgBacklog":6}},"replication":{%q:%s}}`
		internal := adminclient.InternalStats{Entries: 10, Last: at(ledger, 9), Cursors: cursors}
		return newView(internal, fromJSON[topicStats](fmt.Sprintf(stats, other, replicator)), other)
	}
	p.setSource(side(7, "new", `{"connected":true}`))
	p.to = side(2, "old", `{"outbound":true}`)
	p.to.replicator.Move = &adminclient.Move{
		Backlog: at(7, 9), Subscriptions: map[string]*adminclient.Passed{"billing": {CarriedFrom: at(7, 3), CarriedTo: at(2, 3)}},
	}
	return p
}

func (p *partition) survey() *survey { return &survey{namespaces: []*namespace{p.topic.namespace}} }

func (v *view) connectConsumer() {
	s := v.Subscriptions["billing"]
	s.Consumers = []struct{}{{}}
	v.Subscriptions["billing"] = s
}

func (p *partition) fallBehind() { p.caughtUp, p.from.replicator.Backlog = false, 3 }

func withProblem(kind verification.Kind, acknowledged bool) *compared {
	problem := verification.Problem{Kind: kind, Acknowledged: acknowledged, Entries: 1,
		First: []verification.Sample{{ID: "7:5", Producer: "p"}}}
	return &compared{Result: verification.Result{Problems: []verification.Problem{problem}}}
}

// wantFinding takes the beginning of "level: text (subjects)", or "" for no finding at all.
func wantFinding(t *testing.T, name string, found migration.Findings, want string) {
	t.Helper()
	for _, f := range found {
		if want != "" && strings.HasPrefix(fmt.Sprint(f.Level, ": ", f), want) {
			return
		}
	}
	if want != "" || len(found) > 0 {
		t.Errorf("%s: %q, want %q", name, found, want)
	}
}

func TestWhichStepsAreSafe(t *testing.T) {
	const all, none = "consumers producers finish", ""
	for name, c := range map[string]struct {
		change        func(*partition)
		safe, finding string
	}{
		"all has arrived":    {func(*partition) {}, all, ""},
		"a client on Pulsar": {func(p *partition) { p.from.connectConsumer() }, "consumers producers", ""},
		"entries on the way": {(*partition).fallBehind, none, "waiting: Entries are on their way."},
		"no replicator": {func(p *partition) {
			p.caughtUp, p.from.linked = false, false
		}, none, "waiting: Pulsar has no replicator"},
		"not copied":       {func(p *partition) { p.topic.namespace.state = cancelled }, none, "waiting: A namespace is not copied"},
		"other partitions": {func(p *partition) { p.topic.inGeminga = absent }, none, "waiting: A topic is not on Geminga"},
		"no subscription":  {func(p *partition) { clear(p.to.Subscriptions) }, none, "waiting: A subscription is not on Geminga"},
		"created by a client": {func(p *partition) {
			clear(p.to.replicator.Move.Subscriptions)
		}, none, "waiting: A client has created"},
		"a third cluster":  {func(p *partition) { p.from.Replication["west"] = replicatorStats{} }, none, "gap: The cluster west"},
		"keys are missing": {func(p *partition) { p.lacksKeys = errLacksKeys }, none, "gap: Geminga lacks keys"},
		"an open transaction": {func(p *partition) {
			p.fallBehind()
			p.heldBy = []string{"(0,7)"}
		}, none, "waiting: " + OpenTransaction + " (acme/shop/orders: (0,7))"},
		"no way back": {func(p *partition) {
			p.to.replicator.BlockedOn = "peerRefuses"
			p.from.connectConsumer()
		}, "consumers", "note: What is published on Geminga does not reach Pulsar."},
		"a link without rights": {func(p *partition) {
			p.to.Publishers = []publisherStats{{Name: "pulsar.repl.old-->new"}}
		}, all, "note: Pulsar's replicator counts as an ordinary producer"},
		"a message is missing": {func(p *partition) {
			p.compared = withProblem(verification.Missing, false)
		}, none, "gap: Geminga lacks messages that Pulsar has. (acme/shop/orders: the entry 7:5 (producer p,"},
		"it may be behind a transaction": {func(p *partition) {
			p.compared = withProblem(verification.Missing, false)
			p.compared.heldBack = true
		}, none, "waiting: A transaction is open on Geminga"},
		"a local message is consumed": {func(p *partition) {
			p.compared = withProblem(verification.NotReplicated, true)
		}, all, "note: Pulsar does not send"},
		"and retained": {func(p *partition) {
			p.compared = withProblem(verification.NotReplicated, true)
			p.compared.retained = true
		}, none, "gap: Geminga lacks messages that their producer"},
		"no comparison": {func(p *partition) {
			p.compared = &compared{err: errors.New("why")}
		}, none, "gap: The two sides cannot be compared: why."},
	} {
		p := arrivedPartition()
		c.change(p)
		status := statusOf(p.survey(), testNames, false)
		safe := ""
		for i, is := range []bool{status.Total.SwitchConsumers, status.Total.SwitchProducers, status.Total.Finish} {
			if is {
				safe = strings.TrimSpace(safe + " " + strings.Fields(all)[i])
			}
		}
		if safe != c.safe || (len(obstaclesToFinish(p.survey(), testNames, false)) == 0) != (safe == all) {
			t.Errorf("%s: safe are %q, want %q", name, safe, c.safe)
		}
		wantFinding(t, name, status.Findings, c.finding)
		accepted := len(obstaclesToFinish(p.survey(), testNames, true)) == 0
		if accepted != (safe == all || strings.HasPrefix(c.finding, "gap")) {
			t.Errorf("%s: with gaps accepted, finish may begin: %t", name, accepted)
		}
	}
}

func TestAClusterThatATopicOnlyReceivesFromIsNoLink(t *testing.T) {
	stats := fromJSON[topicStats](`{"replication":{"new":{"connected":false,"inboundConnection":"10.0.0.1:5"}},
		"subscriptions":{"geminga-migration":{"isDurable":true},"geminga-migration-X":{"consumers":[{}]},
		"__compaction":{"isDurable":true}}}`)
	v := newView(adminclient.InternalStats{}, stats, "new")
	if v.linked || v.sent != nil || v.hold == nil || len(v.Subscriptions) > 0 {
		t.Errorf("%+v", v)
	}
}

func TestAReplicatorThatKeepsUpHasCaughtUp(t *testing.T) {
	p := arrivedPartition()
	for _, c := range []struct {
		last, sent int64
		want       bool
	}{{20, 8, false}, {30, 19, false}, {40, 30, true}} {
		now := p.from
		now.internal.Last, now.sent, now.replicator.Backlog = at(7, c.last), new(at(7, c.sent)), c.last-c.sent
		p.setSource(now)
		if p.caughtUp != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestWhenOnlyTheLogsCanTell(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*partition)
		want   bool
	}{
		"the counters fit":      {func(*partition) {}, false},
		"entries are to come":   {func(p *partition) { p.to.internal.Entries, p.from.replicator.Backlog = 7, 3 }, false},
		"consumed on Geminga":   {func(p *partition) { p.to.Subscriptions["billing"] = subscriptionStats{Durable: true} }, false},
		"an entry too few":      {func(p *partition) { p.to.internal.Entries-- }, true},
		"skipped on Geminga":    {func(p *partition) { p.to.passed("billing").Skipped = make([]adminclient.Range, 1) }, true},
		"rewound on Pulsar":     {func(p *partition) { p.to.passed("billing").CarriedFrom = at(7, 4) }, true},
		"ahead, with no record": {func(p *partition) { p.to.replicator.Move, p.to.Subscriptions = nil, nil }, true},
	} {
		p := arrivedPartition()
		c.change(p)
		if p.inDoubt() != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}

func TestWhichPositionIsCarried(t *testing.T) {
	forget := func(p *partition) { clear(p.to.replicator.Move.Subscriptions) }
	rewound := func(p *partition) { p.to.passed("billing").CarriedFrom = at(7, 8) }
	moved := func(p *partition) { p.to.connectConsumer() }
	for name, c := range map[string]struct {
		changes []func(*partition)
		want    string
	}{
		"as usual":                      {nil, "carry"},
		"nothing has arrived":           {[]func(*partition){func(p *partition) { p.to.internal.Entries = 0 }}, ""},
		"its consumers have moved":      {[]func(*partition){moved}, ""},
		"they were too early":           {[]func(*partition){moved, forget}, "rewind"},
		"rewound on Pulsar":             {[]func(*partition){rewound}, "rewind"},
		"after its consumers had moved": {[]func(*partition){rewound, moved}, ""},
		"an older broker":               {[]func(*partition){func(p *partition) { p.to.replicator.Move = nil }}, "carry"},
	} {
		p, got := arrivedPartition(), ""
		for _, change := range c.changes {
			change(p)
		}
		carry, needed := p.carryOf("billing")
		if needed {
			got = map[bool]string{false: "carry", true: "rewind"}[carry.Rewind]
		}
		if got != c.want || carry.Position != at(7, 3) {
			t.Errorf("%s: %q to %v, want %q", name, got, carry.Position, c.want)
		}
	}
}

func TestWhatIsCompared(t *testing.T) {
	p := arrivedPartition()
	if c := comparisonOf(&p.from, &p.to, testNames); c.Through != at(7, 9) || c.Subscriptions[0].Passed.CarriedTo != at(2, 3) {
		t.Errorf("%+v", c)
	}
	p.fallBehind()
	p.from.sent, p.to.replicator.Move = new(at(7, 6)), nil
	c := comparisonOf(&p.from, &p.to, testNames)
	if c.Through != at(7, 6) || c.Subscriptions[0].Passed.Skipped[0].Through != at(2, 3) {
		t.Errorf("%+v", c)
	}
}

func TestWhatKeepsAMoveFromBeingCancelled(t *testing.T) {
	for want, change := range map[string]func(*partition){
		"":                               func(p *partition) { p.from.connectConsumer() },
		"waiting: Clients are connected": func(p *partition) { p.to.connectConsumer() },
		"waiting: Geminga does not":      func(p *partition) { p.to.linked = false },
	} {
		p := arrivedPartition()
		change(p)
		wantFinding(t, want, obstaclesToCancel(p.survey()), want)
	}
}

func TestATransactionIsNamedByAnyFormOfItsTopic(t *testing.T) {
	name := arrivedPartition().name
	all := fromJSON[[]openTransaction](`[{"txnId":"(0,7)","openTimestamp":1000,"timeoutAt":60000,
		"producedPartitions":{"acme/shop/orders":{}}},
		{"txnId":"(0,8)","producedPartitions":{"persistent://acme/shop/other":{}}}]`)
	if got := fmt.Sprint(holdersOf(name, all)); got != "[(0,7), opened 1970-01-01T00:00:01Z with a timeout of 1m0s]" {
		t.Error(got)
	}
	if got := holdersOf(name, nil); len(got) != 1 {
		t.Error(got)
	}
}
