package cli

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// shows compares as the manual is compared.
func (u user) shows(page string, args ...string) {
	u.t.Helper()
	if got := u.ok(args...); !matches(page, got) {
		u.t.Errorf("geminga %q printed\n%s\nwant\n%s", args, got, page)
	}
}

func (u user) awaitShown(page string, args ...string) {
	u.t.Helper()
	var got []byte
	defer func() {
		if u.t.Failed() {
			u.t.Logf("it last printed\n%s", got)
		}
	}()
	testkit.AwaitTrue(u.t, fmt.Sprintf("geminga %q prints\n%s", args, page), func() bool {
		got, _ = u.command(args...).Output()
		return matches(page, string(got))
	})
}

// fill stores ten records in each of two partitions. Record i has the time 2020-01-01T00:0i:00Z.
func fill(t *testing.T, c *kgo.Client, topic string) {
	var records []*kgo.Record
	for i := range 20 {
		at := time.Date(2020, 1, 1, 0, i%10, 0, 0, time.UTC)
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i / 10), Timestamp: at, Value: fmt.Append(nil, i)})
	}
	testkit.AllSucceed(t, c.ProduceSync(testkit.Deadline(t, time.Minute), records...).FirstErr())
}

func byHand() kgo.Opt { return kgo.RecordPartitioner(kgo.ManualPartitioner()) }

// committed is what Kafka's tools see of a group in the partitions of a topic.
func committed(t *testing.T, c *kgo.Client, group, topic string) string {
	offsets := testkit.Must[kadm.OffsetResponses](t)(kadm.NewClient(c).FetchOffsets(testkit.Deadline(t, time.Minute), group))
	var all []string
	for _, o := range offsets.Sorted() {
		if o.Topic == topic {
			all = append(all, fmt.Sprint(o.Partition, ":", o.At))
		}
	}
	return strings.Join(all, " ")
}

// A group that keeps its backlog is listed as a durable subscription, but the commands for subscriptions do not act on it.
func testAGroupIsNoSubscription(t *testing.T, b broker) {
	b.ok("topics", "create", "kept", "--partitions", "2")
	fill(t, b.kafkaClient(byHand()), "kept")
	b.ok("groups", "reset", "keeper", "--topic", "kept", "--to", "earliest", "--yes")
	testkit.AwaitTrue(t, "the topic shows the group", func() bool { return strings.Contains(b.ok("topics", "show", "kept"), "keeper") })
	for _, command := range []string{"delete", "clear"} {
		b.fails(6, "geminga groups", "subscriptions", command, "kept", "keeper", "--yes")
	}
}

func testGroupsAreReset(t *testing.T, b broker) {
	c := b.kafkaClient(byHand())
	b.ok("topics", "create", "rewind", "--kafka", "--partitions", "3")
	fill(t, c, "rewind")
	var start kadm.Offsets
	start.AddOffset("rewind", 1, 2, -1)
	testkit.Must[kadm.DeleteRecordsResponses](t)(kadm.NewClient(c).DeleteRecords(t.Context(), start))
	b.shows("PARTITION FIRST LAST NEXT\n0 0 9 10\n1 2 9 10\n2 - - 0", "topics", "offsets", "rewind")

	b.fails(3, "no such Kafka group", "groups", "reset", "rewinder", "--to", "earliest", "--yes")
	for _, step := range [][2]string{
		{"--topic rewind --partition 0 --to 4", "0:4"},
		{"--shift 2", "0:6"},
		{"--to earliest", "0:0 1:2 2:0"},
		{"--to latest --partition 1", "0:0 1:10 2:0"},
		{"--to 2020-01-01T00:04:30Z", "0:5 1:5 2:0"},
		{"--shift -4", "0:1 1:2 2:0"},
		{"--shift 9223372036854775807", "0:10 1:10 2:0"},
		{"--to 0", "0:0 1:2 2:0"},
		{"--to 1h", "0:10 1:10 2:0"},
	} {
		args, before := append([]string{"groups", "reset", "rewinder"}, strings.Fields(step[0])...),
			committed(t, c, "rewinder", "rewind")
		b.fails(2, "add --yes", args...)
		testkit.WantLine(t, b.ok(append(args, "--dry-run", "--yes")...), "Nothing was changed.")
		if got := committed(t, c, "rewinder", "rewind"); got != before {
			t.Fatalf("the preview of %s has changed %s to %s", step[0], before, got)
		}
		b.ok(append(args, "--yes")...)
		if got := committed(t, c, "rewinder", "rewind"); got != step[1] {
			t.Errorf("after %s the offsets are %s, want %s", step[0], got, step[1])
		}
	}
	b.shows(strings.Join([]string{
		"TOPIC PARTITION FROM TO LAG NOTE", "public/default/rewind 0 10 1 9 -",
		"public/default/rewind 1 10 2 8 the partition goes from 2 to 10",
		"Nothing was changed. It would receive 17 messages again, and skip 0.",
	}, "\n"), "groups", "reset", "rewinder", "--to", "1", "--partition", "0,1", "--dry-run")
	b.fails(2, "no partition has reached the offset", "groups", "reset", "rewinder", "--to", "1577836800000", "--yes")
	b.fails(2, "has no partition 3", "groups", "reset", "rewinder", "--to", "0", "--partition", "3", "--yes")
	b.fails(3, "topics list", "groups", "reset", "rewinder", "--to", "0", "--topic", "rewind", "--topic", "rewnid", "--yes")
	if status, answer := b.post("/admin/geminga/v1/kafka/group/reset?id=rewinder",
		`{"to":"earliest","dry_run":true}`); status != 400 {
		t.Errorf("a misspelt field: %d %s", status, answer)
	}

	b.ok("groups", "reset", "rewinder", "--shift", "-1", "--partition", "0", "--yes")
	b.ok("topics", "unload", "rewind")
	b.shows("…\nLag 1\n…\npublic/default/rewind 0 0 9 10 1 -\n…", "groups", "show", "rewinder")
	member := b.kafkaClient(kgo.ConsumerGroup("rewinder"), kgo.ConsumeTopics("rewind"))
	if got := member.PollFetches(testkit.Deadline(t, time.Minute)).Records(); len(got) != 1 || string(got[0].Value) != "9" {
		t.Errorf("after the reset a consumer has got %v", got)
	}
}

func testGroupsWithMembers(t *testing.T, b broker) {
	c := b.kafkaClient(byHand())
	b.ok("topics", "create", "team-a", "team-b", "--kafka", "--partitions", "2")
	fill(t, c, "team-a")
	for protocol, options := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		group := "team-" + protocol
		b.ok("groups", "reset", group, "--topic", "team-a", "--topic", "team-b", "--to", "3", "--yes")
		member := b.kafkaClient(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("team-a"), kgo.ClientID("ann"),
			kgo.DisableAutoCommit())...)
		b.awaitShown(strings.Join([]string{
			"Group " + group, "State Stable", "Protocol " + protocol, "Assignor …", "Members 1", "Lag 14", "Owner -",
			"TOPIC PARTITION START OFFSET END LAG CLIENT",
			"public/default/team-a 0 0 3 10 7 ann", "public/default/team-a 1 0 3 10 7 ann",
			"public/default/team-b 0 0 0 0 0 -", "public/default/team-b 1 0 0 0 0 -",
			"MEMBER INSTANCE CLIENT HOST PARTITIONS", "… - ann 127.0.0.1 public/default/team-a:0,1",
		}, "\n"), "groups", "show", group)
		b.awaitShown("GROUP …\n"+group+" Stable 1 14 public/default/team-a,public/default/team-b", "groups", "list", group)

		b.fails(6, `has members, such as "ann" at 127.0.0.1`, "groups", "reset", group, "--to", "latest", "--yes")
		b.fails(6, "Stop its consumers", "groups", "delete", group, "--yes")
		b.fails(6, "subscribe there", "groups", "delete", group, "--topic", "team-a", "--yes")
		b.ok("groups", "delete", group, "--topic", "team-b", "--yes")
		if a, other := committed(t, c, group, "team-a"), committed(t, c, group, "team-b"); a != "0:3 1:3" || other != "" {
			t.Errorf("the offsets are %q and %q", a, other)
		}

		member.Close()
		b.fails(2, "with its offsets in 2 partitions and a lag of 14 messages", "groups", "delete", group)
		b.prints("Deleted the group "+group+".\n", "groups", "delete", group, "--yes")
		b.fails(3, "groups list", "groups", "show", group)
	}
}

func TestAGroupCountsOnce(t *testing.T) {
	t.Parallel()
	p, _ := testkit.StartStandalone(t, anyKafkaPort)
	u := newUser(t, "GEMINGA_URL=http://"+p.HTTP)
	u.ok("topics", "create", "a", "b", "--kafka", "--partitions", "2")
	u.ok("subscriptions", "create", "a", "one")
	for _, topic := range []string{"a", "b"} {
		u.ok("produce", topic, "m")
	}
	for _, group := range []string{"one", "two", "three"} {
		u.ok("groups", "reset", group, "--topic", "a", "--topic", "b", "--to", "earliest", "--yes")
	}
	const topics = " Empty 0 2 public/default/a,public/default/b"
	const list = "GROUP …\none" + topics + "\nthree" + topics + "\ntwo" + topics
	u.awaitShown(list, "groups", "list")
	testkit.WantLine(t, u.ok("cluster", "status"), "2, with 1 subscription, 3 Kafka groups, ")

	testkit.AllSucceed(t, p.Term(time.Minute))
	testkit.Restart(testkit.Deadline(t, time.Minute), t, p)
	u.awaitShown(list, "groups", "list")
	testkit.WantLine(t, u.ok("cluster", "status"), "2, with 1 subscription, 3 Kafka groups, ")
}

func TestWithoutAKafkaListener(t *testing.T) {
	t.Parallel()
	p, _ := testkit.StartStandalone(t)
	u := newUser(t, "GEMINGA_URL=http://"+p.HTTP)
	u.ok("topics", "create", "t", "--retention", "36h", "--retention-size", "1.5MiB")
	u.shows("POLICY FROM VALUE\nretention topic time=1d12h size=2MiB", "policies", "list", "t", "retention")
	for _, command := range []string{
		"groups list", "groups show g", "groups reset g --to 0", "groups delete g --yes", "configs list t",
		"configs set t flush.ms=1",
		"topics offsets t", "topics create k --config flush.ms=1", "tail t --offset 0", "consume t --offset 0",
	} {
		u.fails(1, "set kafkaListeners on every broker", strings.Fields(command)...)
	}
}

// asAdminOf returns the options of a Kafka client for a secure cluster.
func asAdminOf(t *testing.T, cluster *harness.Cluster) []kgo.Opt {
	token := strings.TrimSpace(string(testkit.Must[[]byte](t)(os.ReadFile(cluster.Secret("clients/admin.token")))))
	log := testkit.Must[[]byte](t)(os.ReadFile(cluster.Brokers[0].Log))
	seed := regexp.MustCompile(`kafka\.SASL_PLAINTEXT=(\S+)`).FindSubmatch(log)[1]
	login := kgo.SASL(plain.Auth{User: "any", Pass: token}.AsMechanism())
	return []kgo.Opt{kgo.SeedBrokers(string(seed)), login, byHand()}
}

// testGroupsFromAnyBroker has so many groups and partitions that each broker has some.
func testGroupsFromAnyBroker(t *testing.T, u user, cluster *harness.Cluster) {
	c := testkit.Must[*kgo.Client](t)(kgo.NewClient(asAdminOf(t, cluster)...))
	defer c.Close()
	u.ok("topics", "create", "open", "secret", "--kafka", "--partitions", "6")
	u.ok("permissions", "grant", "open", "reader", "consume")
	fill(t, c, "open")
	readerToken := u.write("reader.token", testkit.RunDaemon(t, "brokerd", "tokens", "create", "--private-key",
		cluster.Secret("clients/token.key"), "--subject", "reader"))
	readerAt := func(broker int, args ...string) []string {
		return append(args, "--context", "secure", "--url", "https://"+cluster.Brokers[broker%2].HTTP, "--token-file",
			readerToken)
	}

	names := []string{"a/b", "100%", "%41", "a+b c", "größe 日本", "..", "x&id=y#?;"}
	for i, name := range names {
		u.ok(readerAt(i, "groups", "reset", name, "--topic", "open", "--to", "2020-01-01T00:04:00Z", "--yes")...)
		u.ok(readerAt(i+1, "groups", "reset", name, "--shift", "1", "--partition", "1", "--yes")...)
		if got := committed(t, c, name, "open"); got != "0:4 1:5 2:0 3:0 4:0 5:0" {
			t.Errorf("%q has the offsets %s", name, got)
		}
		u.shows("Group "+name+"\n…\nLag 11\n…", readerAt(i, "groups", "show", name)...)
	}
	for broker := range 2 {
		if listed := decoded[[]struct{ ID string }](u, readerAt(broker, "groups", "list")...); len(listed) != len(names) {
			t.Errorf("broker %d lists %q", broker, listed)
		}
		u.prints("8\n9\n18\n19\n", readerAt(broker, "tail", "open", "--offset", "8")...)
		for _, command := range []string{
			"groups reset new --topic secret --to 0 --dry-run", "groups reset new --topic missing --to 0 --dry-run",
			"topics offsets secret",
			"configs list secret", "configs set open flush.ms=1", "topics create mine --kafka", "tail secret --offset 0",
		} {
			u.fails(4, "reader", readerAt(broker, strings.Fields(command)...)...)
		}
	}

	// An offset in another topic neither locks the owner out nor shows to it. An admin's group on that topic stays hidden.
	u.ok("groups", "reset", names[0], "--topic", "secret", "--to", "0", "--yes")
	u.ok("groups", "reset", "theirs", "--topic", "secret", "--to", "0", "--yes")
	for broker := range 2 {
		u.ok(readerAt(broker, "groups", "reset", names[0], "--topic", "open", "--shift", "0", "--yes")...)
		for _, command := range [][]string{{"groups", "show", names[0]}, {"groups", "list"}} {
			if shown := u.ok(readerAt(broker, command...)...); strings.Contains(shown, "secret") || strings.Contains(shown, "theirs") {
				t.Errorf("the reader sees a topic that it may not consume:\n%s", shown)
			}
		}
		u.fails(4, "reader", readerAt(broker, "groups", "delete", names[0], "--topic", "secret", "--yes")...)
		for _, command := range []string{"show", "delete --yes", "delete --topic open --yes", "reset --topic open --to 0 --yes"} {
			u.fails(4, "may not consume every topic", readerAt(broker, append(strings.Fields("groups "+command), "theirs")...)...)
		}
	}
	for i, name := range names[1:] {
		u.ok(readerAt(i, "groups", "delete", name, "--yes")...)
		u.fails(3, "no such Kafka group", readerAt(i+1, "groups", "show", name)...)
	}
}
