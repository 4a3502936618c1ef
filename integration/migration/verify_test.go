package migration

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"geminga/integration/internal/testkit"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration/pulsarmove"
	"geminga/pkg/migration/verification"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/topics/entrycopy"
	"geminga/pkg/topics/replication"
)

var compared = flag.String("migration.verify", "", "numbers of messages for TestVerifyTime, separated by commas; none skips it")

// readAll visits the entries of a topic.
func (s side) readAll(name naming.TopicName, visit func(*verification.Entry)) {
	o := verification.ReaderOptions{Topic: name, Subscription: "test", After: adminclient.Earliest, Patience: time.Minute}
	reader := testkit.Must[*verification.Reader](s.t)(verification.Open(s.t.Context(), s.client(), o))
	defer reader.Close(s.t.Context())
	for {
		e, err := reader.Next(s.t.Context())
		if e == nil {
			testkit.AllSucceed(s.t, err)
			return
		}
		visit(e)
	}
}

// copyWithFault sends Geminga the messages a, b and c before the replicator does, whose copies are then dropped as duplicates.
// The message b gets another body, or is left out if that is empty. It returns the id of b on Pulsar.
func (e *estate) copyWithFault(body string) (id string) {
	e.create("orders")
	e.old.publish(e.topic("orders"), "a b c")
	e.prepareGeminga()
	receipts := make(chan client.Receipt, 3)
	o := client.PipeOptions{
		Topic: e.name("orders"), Name: naming.ReplicatorProducer(oldName, "geminga"),
		Receipt: func(r client.Receipt) { receipts <- r }, Ended: func(error) {},
	}
	if !e.real {
		created := testkit.Must[string](e.t)(e.old.admin.Created(e.t.Context(), o.Topic))
		log := testkit.Must[time.Time](e.t)(time.Parse(time.RFC3339, created)).UnixMilli()
		o.Metadata = map[string]string{replication.KeyLog: strconv.FormatInt(log, 10)}
	}
	pipe := testkit.Must[*client.Pipe](e.t)(e.fresh.client().OpenPipe(e.t.Context(), o))
	e.old.readAll(o.Topic, func(entry *verification.Entry) {
		if string(entry.Section.Body) == "b" {
			id, entry.Section.Body = fmt.Sprint(entry.Position.Ledger, ":", entry.Position.Entry), []byte(body)
		}
		if len(entry.Section.Body) > 0 {
			c := entrycopy.Changes{From: oldName, Ledger: entry.Position.Ledger, Entry: entry.Position.Entry}
			pipe.WriteEntry(&entry.Metadata, func(frame []byte) []byte { return c.Append(frame, &entry.Section) })
			<-receipts
		}
	})
	pipe.Close()
	return id
}

// refusesToFinish checks that verify and finish name one entry, and that the refusal leaves the link as it is.
func (e *estate) refusesToFinish(kind verification.Kind, id, words string) {
	e.t.Helper()
	e.migrate("verify", 6, words, "the entry "+id+" (producer ")
	var report pulsarmove.Report
	_ = json.NewDecoder(strings.NewReader(e.migrate("verify -o json", 6))).Decode(&report)
	if p := report.Problems; report.Complete || len(p) != 1 || p[0].Kind != kind || p[0].Entries != 1 || p[0].First[0].ID != id {
		e.t.Errorf("%+v", report)
	}
	e.migrate("finish --yes", 6, words, id)
	for _, s := range []side{e.old, e.fresh} {
		s.has("namespaces/" + e.namespace + `/replication => ["geminga","standalone"]`)
	}
}

func findsOneRemoved(e *estate) {
	id := e.copyWithFault("")
	e.migrate("copy", 0, "gap: Geminga lacks messages that Pulsar has.", "not with these gaps")
	e.refusesToFinish(verification.Missing, id, "Geminga lacks messages that Pulsar has.")
	e.migrate("cancel --yes", 0)
}

func findsOneChanged(e *estate) {
	id := e.copyWithFault("B")
	e.migrate("copy", 0)
	e.refusesToFinish(verification.Changed, id, "Messages differ between Pulsar and Geminga.")
	e.migrate("cancel --yes", 0)
}

// findsOnePositionAhead skips a message between two that a consumer has acknowledged on Geminga.
func findsOnePositionAhead(e *estate) {
	orders, billing := e.topic("orders"), e.path("orders")+"/subscription/billing"
	e.create("orders")
	e.old.publish(orders, "a b c d")
	e.old.consume(orders, "a")
	var ids []client.Position
	e.old.readAll(e.name("orders"), func(entry *verification.Entry) { ids = append(ids, entry.Position) })
	id := func(i int) string { return fmt.Sprint(ids[i].Ledger, ":", ids[i].Entry) }
	e.migrate("copy", 0)

	const words = "A subscription on Geminga is past messages that wait on Pulsar"
	e.fresh.do(`POST %s/acknowledgeReplicated {"cluster":%q,"ledgerId":%d,"entryId":%d}`, billing, oldName, ids[1].Ledger,
		ids[1].Entry)
	e.migrate("verify", 6, words, `subscription "billing": the entry `+id(1))
	e.migrate("copy", 0, "Switch consumers  safe")

	e.fresh.consume(orders, "b")
	e.migrate("verify", 0, hasAll)
	e.fresh.do("POST %s/skip/1\nPUT %s/unload", billing, e.path("orders"))
	e.fresh.consume(orders, "d")
	e.migrate("status", 0, words, "not with these gaps")
	e.refusesToFinish(verification.Passed, id(2), words)

	e.fresh.do("POST %s/resetcursor/0", billing)
	e.migrate("finish --yes", 0, hasAll)
	e.fresh.consume(orders, "b c d")
}

// fill publishes messages of 100 bytes.
func (s side) fill(topic string, messages, batch int) {
	o := client.ProducerOptions{Topic: topic, SendTimeout: -1}
	if batch > 1 {
		o.BatchMessages, o.BatchDelay = batch, time.Second
	}
	p := testkit.Must[*client.Producer](s.t)(s.client().NewProducer(s.t.Context(), o))
	for i := range messages {
		m := &client.Outgoing{Payload: fmt.Appendf(nil, "%0100d", i)}
		testkit.AllSucceed(s.t, p.SendAsync(s.t.Context(), m, func(_ client.MessageID, err error) {
			if err != nil {
				s.t.Error(err)
			}
		}))
	}
	testkit.AllSucceed(s.t, p.Flush(s.t.Context()), p.Close(s.t.Context()))
}

// resumesAComparison interrupts verify while a dispatch rate holds it up in the middle of the topic.
func resumesAComparison(e *estate) {
	e.create("orders")
	e.old.fill(e.topic("orders"), 20_000, 1)
	e.migrate("copy", 0)
	e.fresh.do(`POST %s/dispatchRate {"dispatchThrottlingRateInMsg":2500,"ratePeriodInSecond":1}`, e.path("orders"))
	first := e.command(e.t.Context(), "verify")
	testkit.AllSucceed(e.t, first.Start())
	checkpoints := "persistent/" + pulsarmove.JournalNamespace + "/verify-" + oldName + "/stats"
	testkit.AwaitTrue(e.t, "a checkpoint", func() bool {
		stats := e.fresh.get(checkpoints)
		return strings.Contains(stats, `"msgInCounter":`) && !strings.Contains(stats, `"msgInCounter":0`)
	})
	testkit.AllSucceed(e.t, first.Process.Kill())
	_ = first.Wait()
	e.fresh.do("DELETE %s/dispatchRate", e.path("orders"))
	e.migrate("verify", 0, "An interrupted run had compared ", "Compared 20,000 messages: "+hasAll)
	e.fresh.has(checkpoints + " => 404")
	if out := e.migrate("verify", 0); strings.Contains(out, "interrupted") {
		e.t.Error("a run that has ended is trusted:", out)
	}
	e.migrate("finish --yes", 0, hasAll)
}

// TestVerifyTime prints the time of verify beside that of reading the two logs one after the other.
func TestVerifyTime(t *testing.T) {
	if *compared == "" {
		t.Skip("make measure WHAT=verify runs it")
	}
	clusters := startEstate(t, *version)
	for text := range strings.SplitSeq(*compared, ",") {
		messages := testkit.Must[int](t)(strconv.Atoi(text))
		for _, batch := range []int{100, 1} {
			e := clusters.in(t, fmt.Sprint("m", messages, "-", batch))
			e.create("orders")
			e.old.fill(e.topic("orders"), messages, batch)
			e.migrate("copy", 0)
			took := func(work func()) time.Duration {
				began := time.Now()
				work()
				return time.Since(began).Round(100 * time.Millisecond)
			}
			cmd := e.command(t.Context(), "verify")
			cmd.Stderr = os.Stderr
			verify := took(func() { testkit.WantLine(t, string(testkit.Must[[]byte](t)(cmd.Output())), hasAll) })
			old := took(func() { e.old.readAll(e.name("orders"), func(*verification.Entry) {}) })
			fresh := took(func() { e.fresh.readAll(e.name("orders"), func(*verification.Entry) {}) })
			t.Logf("%d messages in batches of %d: verify %v with %d MiB; reading Pulsar %v, Geminga %v",
				messages, batch, verify, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10, old, fresh)
			e.migrate("cancel --yes", 0)
		}
	}
}
