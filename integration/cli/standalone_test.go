package cli

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// broker is a standalone that tests share, each with topics of its own.
type broker struct {
	user
	proc       *harness.Proc
	url, kafka string
}

func TestOnAStandalone(t *testing.T) {
	t.Parallel()
	b := broker{kafka: testkit.Must[string](t)(harness.FreeAddr())}
	b.proc, b.url = testkit.StartStandalone(t, append([]string{
		"kafkaListeners=PLAINTEXT://" + b.kafka, "kafkaGroupInitialRebalanceDelayMs=0", "transactionCoordinatorEnabled=true",
	}, usualRetention...)...)
	for name, test := range map[string]func(*testing.T, broker){
		"bytes": testBytes, "odd names": testOddNames, "consume": testConsumeAcknowledgesWhatItWrote,
		"produce": testProduceNamesWhatFailed,
		"tail":    testTail, "follow": testFollow, "Pulsar's client": testWithPulsarsClient, "Kafka": testKafkaGroup,
		"backlogs":     testBacklogs,
		"transactions": testTransactions, "damage": testConsumeLosesNothing, "signals": testSignalsRepeatNothing,
		"deletions with clients": testRecursiveDeleteMeetsClients, "indented": testIndentedJSONIsOneLine,
		"keys": testKeysGoWhereKafkaPutsThem, "saved text": testSavedText, "charsets": testOtherCharsets, "headers": testHeaders,
		"tombstones": testPartitionsAndTombstones, "reset": testGroupsAreReset, "members": testGroupsWithMembers,
		"from an offset": testReadingFromAnOffset, "configs": testConfigs, "a group is no subscription": testAGroupIsNoSubscription,
		"policies": testEveryPolicy, "deletions": testDeletions, "terminal": testTerminal, "many lines": testManyLines,
		"completion": testCompletion, "without a store": testWithoutAStore,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := b
			b.user = newUser(t, "GEMINGA_URL=http://"+b.proc.HTTP)
			test(t, b)
		})
	}
}

func numbers(from, to int) string {
	var b strings.Builder
	for i := from; i <= to; i++ {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}

func testBytes(t *testing.T, b broker) {
	var all []byte
	for i := range 256 {
		all = append(all, byte(i))
	}
	odd := "\uFEFFa\r\n\n\x1b[2J\xff\x00\n"
	for i, c := range []struct {
		input, want string
		flags       []string
	}{
		{"\uFEFFa\r\n\r\nü\r\nlast", "a\nü\nlast\n", nil},
		{"\xff\xfea\x00\r\x00\n\x00\xfc\x00", "a\nü\n", nil},
		{odd, odd, []string{"--raw"}},
		{string(all), string(all) + "\n", []string{"--file", "-"}},
		{strings.Repeat("x", 1<<20) + "\n", strings.Repeat("x", 1<<20) + "\n", []string{"--compression", "zstd"}},
	} {
		topic := fmt.Sprint("bytes", i)
		b.run(0, c.input, append([]string{"produce", topic}, c.flags...)...)
		b.prints(c.want, "consume", topic, "s", "--drain")
	}
	b.run(0, "\xff\t\xfe\n", "produce", "binary", "-K", `\t`)
	b.prints("\xff\t\xfe\n", "tail", "binary", "-K", `\t`)
	testkit.WantLine(t, b.ok("tail", "binary", "-o", "json"), `"key":"/w==","keyEncoding":"base64"`,
		`"encoding":"base64","value":"/g=="`)
}

func testOddNames(t *testing.T, b broker) {
	for _, name := range []string{"a+b c%41?#ü", "..", "100%"} {
		b.ok("topics", "create", name)
		b.ok("subscriptions", "create", name, name)
		b.ok("produce", name, "m", "n")
		b.ok("policies", "set", name, "max-producers", "5")
		b.prints("n\n", "tail", name, "-l", "1")
		b.ok("subscriptions", "skip", name, name, "1", "--yes")
		b.prints("n\n", "consume", name, name, "--drain")
		b.ok("subscriptions", "delete", name, name, "--yes")
		b.ok("topics", "delete", name, "--yes")
		b.fails(3, "topics list", "topics", "show", name)
	}
}

func testConsumeAcknowledgesWhatItWrote(t *testing.T, b broker) {
	b.run(0, numbers(1, 10), "produce", "acks") // as a batch
	readOnly := testkit.Must[*os.File](t)(os.Open(os.DevNull))
	defer readOnly.Close()
	gone, pipe, err := os.Pipe()
	testkit.AllSucceed(t, err, gone.Close())
	defer pipe.Close()
	for code, out := range map[int]*os.File{1: readOnly, 141: pipe} {
		cmd := b.command("consume", "acks", "s", "--drain")
		cmd.Stdout = out
		if cmd.Run() == nil || cmd.ProcessState.ExitCode() != code {
			t.Errorf("with an output that takes nothing: %v, want code %d", cmd.ProcessState, code)
		}
	}
	b.prints(numbers(1, 3), "consume", "acks", "s", "--count", "3")
	b.prints(numbers(4, 5), "consume", "acks", "s", "--count", "2", "--type", "shared")
	if out, _ := b.run(5, "", "consume", "acks", "s", "--count", "9", "--idle", "500ms"); out != numbers(6, 10) {
		t.Errorf("the rest is %q", out)
	}
	b.prints("", "consume", "acks", "s", "--drain")
}

func testConsumeLosesNothing(t *testing.T, b broker) {
	b.fails(3, "--create-topic", "consume", "damaegd", "s", "--drain")
	b.fails(3, "topics list", "topics", "show", "damaegd")
	b.prints("", "consume", "damaged", "s", "--drain", "--create-topic")

	b.ok("produce", "damaged", "before")
	c := testkit.Must[*client.Client](t)(client.New(client.Options{URL: b.url}))
	defer c.Close()
	p := testkit.Must[*client.Producer](t)(c.NewProducer(t.Context(), client.ProducerOptions{Topic: "damaged"}))
	meta := &pulsarpb.MessageMetadata{ProducerName: new("p"), SequenceId: new(uint64(1)), PublishTime: new(uint64(1)),
		Compression: pulsarpb.CompressionType_ZSTD.Enum(), UncompressedSize: new(uint32(5))}
	testkit.AllSucceed(t, p.SendEntry(t.Context(), meta, []byte("not zstd"), func(client.MessageID, error) {}), p.Flush(t.Context()))
	b.ok("produce", "damaged", "after")
	for _, want := range []string{"before\n", ""} {
		out, diagnostics := b.run(1, "", "consume", "damaged", "s", "--drain")
		testkit.WantLine(t, diagnostics, "an entry cannot be read", "subscriptions skip")
		if out != want || b.backlog("damaged", "s") != 2 {
			t.Errorf("printed %q, want %q and a backlog of 2", out, want)
		}
	}
	b.ok("subscriptions", "skip", "damaged", "s", "1", "--yes")
	b.prints("after\n", "consume", "damaged", "s", "--drain")
}

func TestWhatConsumeHasPrintedStaysAcknowledgedAfterAKill(t *testing.T) {
	t.Parallel()
	p, _ := testkit.StartStandalone(t, usualRetention...)
	u := newUser(t, "GEMINGA_URL=http://"+p.HTTP)
	u.ok("subscriptions", "create", "jobs", "s")
	u.run(0, numbers(1, 10), "produce", "jobs")
	u.prints(numbers(1, 3), "consume", "jobs", "s", "--count", "3")
	u.prints(numbers(4, 7), "consume", "jobs", "s", "--count", "4")
	p.Kill()
	testkit.Restart(testkit.Deadline(t, time.Minute), t, p)
	u.prints(numbers(8, 10), "consume", "jobs", "s", "--drain")
}

func testProduceNamesWhatFailed(t *testing.T, b broker) {
	_, diagnostics := b.run(2, "a=1\n\nb\nc=3\n", "produce", "failing", "-K", "=")
	testkit.WantLine(t, diagnostics, `line 3: it has no "="`, "1 message acknowledged; not sent: from line 3 on")
	_, diagnostics = b.run(2, "2\n"+strings.Repeat("x", 6<<20)+"\n4\n", "produce", "failing")
	testkit.WantLine(t, diagnostics, "line 2: the message is too large", "1 message acknowledged; not sent: from line 2 on")
	b.prints("1\n2\n", "tail", "failing")

	interrupted := b.start("produce", "failing")
	io.WriteString(interrupted.input, "3\nhalf a li")
	testkit.AwaitTrue(t, "the first line is stored", func() bool { return b.ok("tail", "failing", "-l", "1") == "3\n" })
	interrupted.Process.Signal(os.Interrupt)
	interrupted.ends(t, 130)
	testkit.WantLine(t, interrupted.err.String(), "1 message acknowledged; not sent: from line 2 on")

	refused := b.start("produce", "failing", "-o", "json") // its input stays open
	io.WriteString(refused.input, "4\n")
	testkit.AwaitTrue(t, "the first line is stored", func() bool { return b.ok("tail", "failing", "-l", "1") == "4\n" })
	testkit.MustAdmin(t, b.proc, "POST", "persistent/public/default/failing/terminate", "")
	io.WriteString(refused.input, "5\n")
	refused.ends(t, 6)
	result := strings.Join(strings.Fields(refused.out.String()), "")
	if !strings.HasSuffix(result, `"firstUnsent":2}`) { // else it has heard of the end before it read the line
		testkit.WantLine(t, result, `"unacknowledged":[[2,2]],"firstUnsent":3`)
	}
	testkit.WantLine(t, result, `"acknowledged":1,`)
	b.prints("1\n2\n3\n4\n", "consume", "failing", "s") // ends with the terminated topic
}

func testTail(t *testing.T, b broker) {
	b.run(0, numbers(1, 2500), "produce", "batches")
	b.prints(numbers(2491, 2500), "tail", "batches")
	b.prints(numbers(1267, 2500), "tail", "batches", "--last", "1234")
	b.prints(numbers(1, 2500), "tail", "batches", "--last", "9999")
	b.prints("", "tail", "batches", "--since", "2200-01-01")

	b.ok("topics", "create", "parts", "--partitions", "3")
	b.ok("subscriptions", "create", "parts", "s")
	b.prints("", "tail", "parts")
	for i := 1; i <= 7; i++ {
		b.ok("produce", "parts", "--key", fmt.Sprint(i), fmt.Sprint(i))
	}
	b.prints(numbers(6, 7), "tail", "parts", "--last", "2")
	b.prints(numbers(1, 7), "tail", "parts", "--since", "1h")
	b.prints("5\n", "tail", "parts-partition-2", "--last", "1") // the hash of "5" is 53
	testkit.AwaitTrue(t, "the readers are gone", func() bool {
		return slices.Equal(testkit.AdminList(t, b.proc, "persistent/public/default/parts/subscriptions"), []string{"s"})
	})
	if n := b.backlog("parts", "s"); n != 7 {
		t.Errorf("the backlog is %d", n)
	}
	b.fails(3, "topics list", "tail", "missing")
	b.fails(3, "topics list", "topics", "show", "missing")
}

func testFollow(t *testing.T, b broker) {
	early := b.start("tail", "later", "--follow")
	early.err.await(t, "does not exist yet")
	b.ok("topics", "create", "later", "--partitions", "2")
	b.ok("produce", "later", "-k", "a", "1", "2")
	late := b.start("tail", "later", "--follow", "--last", "1")
	early.out.await(t, "2\n")
	late.out.await(t, "2\n")
	b.ok("topics", "grow", "later", "3")
	b.ok("produce", "later-partition-2", "3")
	for r, want := range map[*running]string{early: numbers(1, 3), late: numbers(2, 3)} {
		r.out.await(t, "3\n")
		r.Process.Signal(os.Interrupt)
		r.ends(t, 130)
		if r.out.String() != want {
			t.Errorf("%q printed %q, want %q", r.Args, &r.out, want)
		}
	}
}

func testWithPulsarsClient(t *testing.T, b broker) {
	const definition = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"item","type":"string"}]}`
	type order struct {
		ID   int64  `avro:"id"`
		Item string `avro:"item"`
	}
	c, schema := testkit.NewClient(t, b.url), pulsar.NewAvroSchema(definition, nil)
	producer := testkit.Must[pulsar.Producer](t)(c.CreateProducer(pulsar.ProducerOptions{Topic: "avro", Schema: schema}))
	testkit.Must[pulsar.MessageID](t)(producer.Send(t.Context(), &pulsar.ProducerMessage{Value: order{1<<62 + 1, "tea"}}))
	line := `{"id":4611686018427387905,"item":"tea"}` + "\n"
	b.prints(line, "tail", "avro")
	consumer := testkit.Must[pulsar.Consumer](t)(c.Subscribe(pulsar.ConsumerOptions{
		Topic: "avro", SubscriptionName: "s", Schema: schema,
	}))
	b.run(0, line, "produce", "avro", "--key", "k", "-p", "a=b=c")
	m, got := testkit.Must[pulsar.Message](t)(consumer.Receive(testkit.Deadline(t, time.Minute))), order{}
	err := m.GetSchemaValue(&got)
	if err != nil || got != (order{1<<62 + 1, "tea"}) || m.Key() != "k" || m.Properties()["a"] != "b=c" {
		t.Errorf("the client got %v, key %q, %v: %v", got, m.Key(), m.Properties(), err)
	}
	b.fails(6, "subscriptions show", "consume", "avro", "s")
	b.fails(6, "--force", "subscriptions", "delete", "avro", "s", "--yes")
	b.fails(6, "--force", "topics", "delete", "avro", "--yes")

	testkit.AllSucceed(t,
		os.WriteFile(filepath.Join(b.dir, "copy.json"), []byte("\uFEFF"+b.ok("schemas", "show", "avro", "-o", "json")), 0o600))
	_, warning := b.run(0, "", "schemas", "add", "copy", "copy.json")
	testkit.WantLine(t, warning, "the topic public/default/copy does not exist")
	if _, warning := b.run(0, "", "schemas", "add", "avro", "copy.json"); warning != "" {
		t.Errorf("for a topic that exists: %s", warning)
	}
	b.prints(b.ok("schemas", "show", "avro"), "schemas", "show", "copy", "0")
	b.ok("schemas", "delete", "copy", "--yes")
	b.fails(3, "schemas list", "schemas", "show", "copy")

	chunking := testkit.Must[pulsar.Producer](t)(c.CreateProducer(pulsar.ProducerOptions{
		Topic: "chunks", DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 100,
	}))
	for _, letter := range []string{"a", "b"} {
		testkit.Must[pulsar.MessageID](t)(chunking.Send(t.Context(), &pulsar.ProducerMessage{
			Payload: []byte(strings.Repeat(letter, 1000)),
		}))
	}
	b.prints(strings.Repeat("b", 1000)+"\n", "tail", "chunks", "--last", "1")
}

// The topic ends with entries that no consumer gets, so the commands must find its end without them.
func testTransactions(t *testing.T, b broker) {
	c := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: b.url, EnableTransaction: true, Logger: log.DefaultNopLogger(),
	}))
	defer c.Close()
	b.ok("subscriptions", "create", "ledger", "s")
	producer := testkit.Must[pulsar.Producer](t)(c.CreateProducer(pulsar.ProducerOptions{Topic: "ledger"}))
	send := func(text string) pulsar.Transaction {
		txn := testkit.Must[pulsar.Transaction](t)(c.NewTransaction(time.Hour))
		testkit.Must[pulsar.MessageID](t)(producer.Send(t.Context(), &pulsar.ProducerMessage{Payload: []byte(text), Transaction: txn}))
		return txn
	}
	testkit.AllSucceed(t, send("committed").Commit(t.Context()), send("aborted").Abort(t.Context()))
	send("open")
	b.prints("committed\n", "tail", "ledger")
	b.prints("committed\n", "tail", "ledger", "--since", "earliest")
	b.prints("committed\n", "consume", "ledger", "s", "--drain")
}

func testKafkaGroup(t *testing.T, b broker) {
	c := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("records")))
	defer c.Close()
	testkit.AllSucceed(t,
		c.ProduceSync(t.Context(), kgo.StringRecord("1"), kgo.StringRecord("2"), kgo.KeyStringRecord("k", "3")).FirstErr())
	var offsets kadm.Offsets
	offsets.AddOffset("records", 0, 1, -1)
	testkit.AllSucceed(t, kadm.NewClient(c).CommitAllOffsets(t.Context(), "readers", offsets))
	b.prints("=2\nk=3\n", "tail", "records", "--last", "2", "-K", "=")
	testkit.AwaitTrue(t, "the group is listed with its lag", func() bool {
		return matches("SUBSCRIPTION …\nreaders Kafka 0 0 2 …", b.ok("subscriptions", "list", "records"))
	})
	b.fails(6, "geminga groups reset", "subscriptions", "clear", "records", "readers", "--yes")
}

func testBacklogs(t *testing.T, b broker) {
	b.ok("subscriptions", "create", "queue", "s")
	b.run(0, "a=1\nb=2\na=3\nb=4\n", "produce", "queue", "-K", "=")
	testkit.WantLine(t, b.ok("subscriptions", "show", "queue", "s"), "4 entries", "No consumer is connected.", "Start a consumer")
	id := decoded[struct{ ID string }](b.user, "tail", "queue", "--last", "1").ID
	for _, c := range []struct {
		command string
		backlog int
	}{
		{"skip queue s 1", 3}, {"reset queue s --to " + id, 1}, {"reset queue s --to earliest", 4}, {"reset queue s --to latest", 0},
		{"reset queue s --to 2000-01-01", 4},
	} {
		args, before := strings.Fields("subscriptions "+c.command), b.backlog("queue", "s")
		b.fails(2, "add --yes", args...)
		if b.backlog("queue", "s") != before {
			t.Fatalf("%s has acted without --yes", c.command)
		}
		if got := decoded[struct{ Backlog int }](b.user, append(args, "--yes")...).Backlog; got != c.backlog {
			t.Errorf("after %s the backlog is %d, want %d", c.command, got, c.backlog)
		}
	}
	b.fails(3, "A time needs its date", "subscriptions", "reset", "queue", "s", "--to", "23:59", "--yes")
	b.prints("Compacted public/default/queue.\n", "topics", "compact", "queue", "--yes")
	b.ok("topics", "truncate", "queue", "--yes")
	b.prints("", "consume", "queue", "s", "--drain")
}

// Each policy that the broker lists is set to something else, read back, and removed, on each level that has it.
func testEveryPolicy(t *testing.T, b broker) {
	values := map[string]string{
		"retention": "time=7d size=unlimited", "message-ttl": "1h30m", "backlog-size": "limit=500MB action=evict",
		"backlog-age":             "limit=2d action=refuse",
		"subscription-expiration": "30d", "inactive-topics": "delete=off after=5m when=caught-up", "compaction-threshold": "100MiB",
		"publish-rate": "messages=1000 bytes=unlimited", "dispatch-rate": "messages=5 bytes=1MB per=2s beyond-publishing=on",
		"subscription-dispatch-rate": "messages=unlimited bytes=1KiB per=1s", "subscribe-rate": "times=9 per=1m",
		"max-message-size": "1MiB",
		"deduplication":    "on", "deduplication-snapshot-interval": "5s", "delayed-delivery": "active=on tick=50ms max=1h",
		"auto-topic-creation": "allow=on partitions=3", "auto-subscription-creation": "off", "subscription-types": "shared,key-shared",
		"preferred-racks": "a,b", "subscription-auth-mode": "prefix", "encryption-required": "on", "schema-compatibility": "backward-transitive",
		"schema-auto-update": "off",
		"schema-validation":  "on", "replicator-dispatch-rate": "messages=7 bytes=unlimited per=1s",
		"offload": "size=0 age=never lag=1h store=main",
	}
	type row struct{ Name, Text, Level string }
	b.ok("topics", "create", "public/policies/t")
	for level, scope := range map[string]string{"namespace": "public/policies", "topic": "public/policies/t"} {
		before, set := decoded[[]row](b.user, "policies", "list", scope), map[string]string{}
		for _, r := range before {
			value := cmp.Or(values[r.Name], "7")
			out, err := b.command(append([]string{"policies", "set", scope, r.Name, "--yes"}, strings.Fields(value)...)...).
				CombinedOutput()
			if err == nil {
				set[r.Name] = value
			} else if !strings.Contains(string(out), "a "+level+" has no policy") {
				t.Errorf("%s of a %s: %s", r.Name, level, out)
			}
		}
		for _, r := range decoded[[]row](b.user, "policies", "list", scope) {
			if value, ok := set[r.Name]; ok && r != (row{r.Name, value, level}) {
				t.Errorf("after %s was set for the %s: %v", value, level, r)
			}
		}
		for name := range set {
			b.ok("policies", "unset", scope, name, "--yes")
		}
		if after := decoded[[]row](b.user, "policies", "list", scope); !slices.Equal(before, after) || len(set) < 23 {
			t.Errorf("%d policies of the %s were set and removed: from\n%v to\n%v", len(set), level, before, after)
		}
	}
	b.prints("Set retention of public/policies to time=1d size=unlimited.\n", "policies", "set", "public/policies",
		"retention", "1 day")
	b.fails(2, "from time=1d size=unlimited to time=1d size=1GiB", "policies", "set", "public/policies/t", "retention", "size=1G")
	b.fails(2, "from time=1d size=unlimited to off", "policies", "unset", "public/policies", "retention")
}

func testDeletions(t *testing.T, b broker) {
	b.ok("tenants", "create", "old")
	b.prints("The admins of old are: a, b.\n", "tenants", "update", "old", "--add-admin", "b", "--add-admin", "a")
	b.fails(6, "--if-not-exists", "tenants", "create", "old")
	b.ok("tenants", "create", "old", "--if-not-exists")
	b.ok("namespaces", "create", "old/ns")
	b.ok("topics", "create", "-n", "old/ns", "a", "b")
	b.ok("topics", "create", "old/ns/c", "non-persistent://old/ns/d", "--partitions", "2")
	b.prints("old/ns/c has 3 partitions now.\n", "topics", "grow", "old/ns/c", "3")
	b.ok("produce", "old/ns/c", "m")
	b.fails(3, "topics list", "topics", "delete", "old/ns/a", "old/ns/typo", "--yes")
	b.fails(6, "--recursive", "namespaces", "delete", "old/ns", "--yes")
	b.fails(2, "deletes 4 topics", "tenants", "delete", "old", "--recursive")
	b.prints("Deleted the tenant old, 1 namespace and 4 topics.\n", "tenants", "delete", "old", "--recursive", "--yes")
	b.fails(3, "tenants list", "tenants", "show", "old")
	testkit.AllSucceed(t, b.proc.WaitLogged(testkit.Deadline(t, time.Minute), "bundle of a deleted namespace given up"))
	if log := b.proc.Tail(100_000); strings.Contains(log, "bundle lost") {
		t.Errorf("an orderly deletion warns:\n%s", log)
	}
}

func testCompletion(t *testing.T, b broker) {
	b.ok("topics", "create", "public/complete/one", "public/complete/$(two)", "public/complete/\x1b[2J")
	b.ok("subscriptions", "create", "public/complete/one", "billing")
	testkit.AwaitTrue(t, "the topic is offered", func() bool {
		return b.ok("__complete", "tail", "public/compl") == "public/complete/one\n:4\n"
	})
	b.prints("one\n:4\n", "__complete", "-n", "public/complete", "consume", "on")
	b.prints("billing\n:4\n", "__complete", "subscriptions", "clear", "public/complete/one", "")
	b.prints("action=hold\naction=refuse\naction=evict\n:4\n", "__complete", "policies", "set", "t", "backlog-size", "action=")
}

// With -full the lines take 200 MB, twice the bound.
func testManyLines(t *testing.T, b broker) {
	const maxMemory = 100 << 20
	n := testkit.Sizes(20_000, 1_000_000)
	line := func(i int) string { return fmt.Sprintf("%0199d", i) }
	b.ok("subscriptions", "create", "many", "s")
	producer := b.start("produce", "many")
	w := bufio.NewWriter(producer.input)
	for i := range n {
		fmt.Fprintln(w, line(i))
	}
	testkit.AllSucceed(t, w.Flush())
	produced := peakMemory(t, producer.Process.Pid)
	producer.input.Close()
	producer.ends(t, 0)

	consumer := b.command("consume", "many", "s")
	lines := bufio.NewScanner(testkit.Must[io.ReadCloser](t)(consumer.StdoutPipe()))
	testkit.AllSucceed(t, consumer.Start())
	for i := range n {
		if !lines.Scan() || lines.Text() != line(i) {
			t.Fatalf("line %d is %q: %v", i, lines.Text(), lines.Err())
		}
	}
	consumed := peakMemory(t, consumer.Process.Pid)
	consumer.Process.Signal(os.Interrupt)
	consumer.Wait()
	t.Logf("%d lines: produce took %d MiB, consume %d MiB", n, produced>>20, consumed>>20)
	if left := b.backlog("many", "s"); left != 0 || max(produced, consumed) > maxMemory {
		t.Errorf("%d entries are left, or a command took more than %d MiB", left, maxMemory>>20)
	}
}

// peakMemory asks a process that still runs: the usage of one that has ended includes that of its parent.
func peakMemory(t *testing.T, pid int) (bytes int) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Skip("this system does not tell a process's memory")
	}
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	testkit.Must[int](t)(fmt.Sscan(peak, &bytes))
	return bytes << 10
}
