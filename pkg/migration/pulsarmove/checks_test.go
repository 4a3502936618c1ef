package pulsarmove

import (
	"errors"
	"fmt"
	"testing"

	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

func TestWhatAPlanFinds(t *testing.T) {
	for want, change := range map[string]func(*partition){
		"": func(*partition) {},
		"blocker: Pulsar replicates to Geminga already": func(p *partition) {
			p.topic.namespace.state, p.topic.namespace.Clusters = finished, []string{"old", "new"}
		},
		"blocker: A topic's replication clusters lack old":   func(p *partition) { p.topic.clusters = []string{"new"} },
		"blocker: Geminga has a topic of the same name with": func(p *partition) { p.topic.inGeminga = 2 },
		"blocker: " + unreadableText + " (why)":              func(p *partition) { p.unreadable = errors.New("why") },
		"blocker: Geminga has a terminated topic": func(p *partition) {
			p.caughtUp, p.to.internal.State = false, "Terminated"
		},
		"blocker: Geminga has a compacted topic": func(p *partition) {
			p.topic.namespace.state, p.from.internal.Compacted.Entries = cancelled, 1
		},
		"note: A terminated topic":    func(p *partition) { p.from.internal.State = "Terminated" },
		"note: A transaction is open": func(p *partition) { p.heldBy = []string{"(0,1)"} },
		"note: The policy newest has no": func(p *partition) {
			p.topic.namespace.fields = fromJSON[policyFields](`{"newest":7,"off":false}`)
		},
		"note: Exclusive access holds": func(p *partition) { p.from.Publishers = []publisherStats{{AccessMode: "WaitForExclusive"}} },
		"note: A replicated subscription keeps": func(p *partition) {
			p.from.TopicEpoch, p.from.Subscriptions["billing"] = new(int64(0)), subscriptionStats{Durable: true, Replicated: true}
		},
	} {
		p := arrivedPartition()
		change(p)
		c := checker{names: testNames, found: &migration.Findings{}}
		c.checkConflicts(p.topic.namespace)
		c.checkNamespace(p.topic.namespace, nil)
		wantFinding(t, want, *c.found, want)
	}
}

func TestACompactionThatWouldKeepLessIsABlocker(t *testing.T) {
	p := arrivedPartition()
	p.from.internal.Compacted.Entries = 1
	for want, onGeminga := range map[string]bool{"": true, "blocker: Pulsar's compaction keeps messages without a key": false} {
		c := checker{testNames, settings{keepsKeyless: true}, settings{keepsKeyless: onGeminga}, &migration.Findings{}}
		c.checkConflicts(p.topic.namespace)
		wantFinding(t, want, *c.found, want)
	}
}

func TestSizesThatDifferAreNamed(t *testing.T) {
	const larger = "note: Pulsar takes larger messages than Geminga, and one of them would stop its topic's copy. "
	for want, sizes := range map[string][2]int{
		"":                                      {5 << 20, 5 << 20},
		larger + "Set maxMessageSize=5242880.":  {5 << 20, 1 << 20},
		larger + "Set maxMessageSize=10485760.": {10 << 20, 5 << 20},
		larger + "Geminga's maxMessageSize is":  {40 << 20, 5 << 20},
		"note: Geminga takes larger":            {1 << 20, 5 << 20},
	} {
		c := checker{testNames, settings{"maxMessageSize": sizes[0]}, settings{"maxMessageSize": sizes[1]}, &migration.Findings{}}
		c.checkSettings()
		wantFinding(t, fmt.Sprint(sizes), *c.found, want)
	}
}

func TestWhichVersionsSendPositions(t *testing.T) {
	for version, want := range map[string]bool{
		"2.11.4": false, "3.0.10": false, "3.0.11": true, "3.2.4": false, "3.3.6": true, "4.0.3": false, "4.0.4": true, "5.0.1": true,
		"vendor": true,
	} {
		if sendsPositions(version) != want {
			t.Errorf("%s: want %t", version, want)
		}
	}
}

func TestNoListLosesItsOwnCluster(t *testing.T) {
	for _, c := range []struct {
		list []string
		with bool
		want string
	}{
		{[]string{"west", "old"}, true, "[west old new]"}, {[]string{"new", "old"}, true, "[old new]"},
		{[]string{"new", "old", "west"}, false, "[old west]"},
		{[]string{"west"}, true, "[]"}, {[]string{"new"}, false, "[]"}, {nil, true, "[]"},
	} {
		got, err := editedList(c.list, "old", "new", c.with)
		if fmt.Sprint(got) != c.want || errors.Is(err, errOwnAbsent) != (c.want == "[]") {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestWhichRecordOfAClusterIsWritten(t *testing.T) {
	given := Link{Record: map[string]any{"brokerClientTlsEnabled": true, "serviceUrlTls": "https://balancer"}}
	for i, c := range []struct {
		link     Link
		existing registration
		want     bool
	}{
		{Link{}, registration{}, true}, {Link{Needed: true}, registration{}, false},
		{Link{}, registration{exists: true, ours: true}, false},
		{given, registration{exists: true}, false}, {given, registration{exists: true, ours: true}, true},
	} {
		if c.link.writes(c.existing) != c.want {
			t.Errorf("case %d: want %t", i, c.want)
		}
	}
	own := adminclient.ClusterData{"brokerServiceUrl": "pulsar://b", "brokerServiceUrlTls": "pulsar+ssl://b",
		"serviceUrlTls": "https://b"}
	const want = "map[brokerClientTlsEnabled:true brokerServiceUrlTls:pulsar+ssl://b serviceUrlTls:https://balancer]"
	if got := fmt.Sprint(given.recordWith(own)); got != want {
		t.Error(got)
	}
}

func TestWhichSchemasAreEqual(t *testing.T) {
	avro := func(text string) *client.Schema {
		return &client.Schema{Type: pulsarpb.Schema_Avro, Data: []byte(text)}
	}
	pair := func(data string) *client.Schema {
		return &client.Schema{Type: pulsarpb.Schema_KeyValue, Data: []byte(data)}
	}
	for i, c := range []struct {
		a, b *client.Schema
		want bool
	}{
		{nil, nil, true}, {avro(`"int"`), nil, false}, {avro(`"int"`), avro(`"long"`), false},
		{avro(`{"type":"fixed","size":1}`), avro(`{ "size": 1, "type": "fixed" }`), true},
		{&client.Schema{Type: pulsarpb.Schema_Int32}, &client.Schema{Type: pulsarpb.Schema_String}, false},
		{pair("\x00\x00\x00\x00\x00\x00\x00\x03[1]"), pair("\xff\xff\xff\xff\x00\x00\x00\x04[ 1]"), true},
		{pair("\x00\x00\x00\x00\x00\x00\x00\x03[1]"), pair("\x00\x00\x00\x00\x00\x00\x00\x03[2]"), false},
	} {
		if equalSchemas(c.a, c.b) != c.want {
			t.Errorf("case %d: want %t", i, c.want)
		}
	}
}

// A move that a released build has begun is found again by these keys and this digest.
func TestTheJournalKeepsItsFormat(t *testing.T) {
	p := arrivedPartition()
	at := policyOf("backlog_quota_map").at(p.topic.scope())
	r := record{Source: "old", Kind: kindPolicy, On: onPulsar, Owner: "acme/shop", Place: at}
	if got := r.key() + " " + digest(p.topic.namespace); got != "45068de66a52b5df4834 290ace5b68ca21d5f72a" {
		t.Error(got)
	}
}
