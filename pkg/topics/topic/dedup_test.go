package topic

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/subscription"
	"geminga/rpc/pulsarpb"
)

// TestDedupScript runs testdata/dedup on a topic over bookies in memory. Its commands:
//
//	open [interval=n] [off]     close      crash
//	producer p=<name> [as=<label>] [epoch=n]
//	send p=<label> <seq> | <first>-<highest> | <first>+<messages> | <first>~<messages> (encrypted) |
//	    <seq>:<chunk>/<chunks> | <seq>@<cluster> | marker …
//	hold                        the log answers nothing until…
//	release                     …now
//	log                         sequence ids of what is stored
//	snapshot                    the stored snapshot
func TestDedupScript(t *testing.T) {
	inWorld(t, func(w *world) {
		r := &dedupRig{w: w}
		datadriven.RunTest(t, "testdata/dedup", r.run)
	})
}

func TestDedupStoresWhatIsNew(t *testing.T) {
	inWorld(t, func(w *world) {
		r := &dedupRig{w: w}
		datadriven.RunTest(t, "testdata/dedup_overlap", r.run)
	})
}

// A batch whose ids are hidden is known by its fingerprint. Its resend is answered only when the batch is stored.
func TestResendOfAnEncryptedBatch(t *testing.T) {
	inWorld(t, func(w *world) {
		r := &dedupRig{w: w}
		datadriven.RunTest(t, "testdata/dedup_encrypted", r.run)
	})
}

type dedupRig struct {
	w         *world
	producers map[string]*Producer
	sinks     map[string]*lockedSink
}

func (r *dedupRig) run(t *testing.T, d *datadriven.TestData) string {
	w := r.w
	switch d.Cmd {
	case "open":
		w.options = Options{Dedup: dedup.Options{Enabled: !d.HasArg("off")}}
		d.MaybeScanArgs(t, "interval", &w.options.Dedup.EntriesInterval)
		r.producers, r.sinks = map[string]*Producer{}, map[string]*lockedSink{}
		if err := w.open(); err != nil {
			return err.Error() + "\n"
		}
	case "close":
		w.close()
	case "crash":
		w.crash()
	case "producer":
		return r.producer(t, d)
	case "send":
		r.send(t, d)
	case "hold":
		w.hold()
	case "release":
		w.release()
	case "log":
		return r.log()
	case "snapshot":
		return r.snapshot()
	default:
		return "unknown command\n"
	}
	return r.receipts()
}

func (r *dedupRig) producer(t *testing.T, d *datadriven.TestData) string {
	var name string
	d.ScanArgs(t, "p", &name)
	label, epoch := name, 0
	if d.HasArg("as") {
		d.ScanArgs(t, "as", &label)
	}
	d.MaybeScanArgs(t, "epoch", &epoch)
	sink := r.w.sink()
	p, last, err := r.w.producer(ProducerRequest{ID: 1, Name: name, Epoch: uint64(epoch), Sink: sink})
	if err != nil {
		return "error: " + err.Error() + "\n"
	}
	r.producers[label], r.sinks[label] = p, sink
	return fmt.Sprintf("last sequence id %d\n", last)
}

func (r *dedupRig) send(t *testing.T, d *datadriven.TestData) {
	var label string
	d.ScanArgs(t, "p", &label)
	p := r.producers[label]
	var batch []Message
	for _, a := range d.CmdArgs[1:] {
		m := Message{Producer: p, Messages: 1}
		md := &pulsarpb.MessageMetadata{ProducerName: proto.String(p.Name), PublishTime: proto.Uint64(1)}
		var chunk, chunks int32
		var body []byte
		if n, _ := fmt.Sscanf(a.Key, "%d:%d/%d", &m.SequenceID, &chunk, &chunks); n == 3 {
			m.Chunk = true
			md.ChunkId, md.NumChunksFromMsg = proto.Int32(chunk), proto.Int32(chunks)
		} else if n, _ := fmt.Sscanf(a.Key, "%d-%d", &m.SequenceID, &m.HighestSequenceID); n == 2 {
			md.HighestSequenceId = proto.Uint64(m.HighestSequenceID)
		} else if n, _ := fmt.Sscanf(a.Key, "%d+%d", &m.SequenceID, &m.Messages); n == 2 {
			md.NumMessagesInBatch = new(m.Messages)
		} else if n, _ := fmt.Sscanf(a.Key, "%d~%d", &m.SequenceID, &m.Messages); n == 2 {
			md.NumMessagesInBatch, body = new(m.Messages), []byte(a.Key)
			md.EncryptionKeys = []*pulsarpb.EncryptionKeys{{Key: new("key"), Value: []byte("key")}}
		} else if _, cluster, ok := strings.Cut(a.Key, "@"); ok {
			m.Replicated, md.ReplicatedFrom = true, &cluster
		} else if a.Key == "marker" {
			m.Marker, md.MarkerType = true, new(int32(10))
		}
		md.SequenceId = proto.Uint64(m.SequenceID)
		data, err := entryformat.AppendSection(nil, md, body)
		if err != nil {
			t.Fatal(err)
		}
		m.Payload = ledger.Payload{Data: data}
		batch = append(batch, m)
	}
	r.w.on(func() { r.w.topic.Publish(batch, time.Now()) })
}

func (r *dedupRig) receipts() string {
	out := ""
	for _, label := range slices.Sorted(maps.Keys(r.sinks)) {
		if text := r.sinks[label].answers(); text != "" {
			out += label + ": " + text + "\n"
		}
	}
	return out
}

// log reads the topic from the beginning.
func (r *dedupRig) log() string {
	w := r.w
	sink := w.sink()
	c := w.mustSubscribe(subscription.Request{Subscription: "reader", Start: ledger.Earliest, ConsumerID: 1, Sink: sink})
	w.flow(c, 1000)
	out := strings.Trim(fmt.Sprint(sink.taken()), "[]")
	w.closeConsumer(c)
	return out + "\n"
}

func (r *dedupRig) snapshot() string {
	key := metadata.DedupKey(Key(naming.TopicName{
		Domain: naming.Persistent, Tenant: "public", Namespace: "default", Local: "t",
	}))
	it := r.w.cluster.Item(key)
	if it.Version == 0 {
		return "none\n"
	}
	at, sequenceIDs, err := dedup.Describe(it.Value)
	if err != nil {
		return err.Error() + "\n"
	}
	out := fmt.Sprintf("up to entry %d\n", at.Entry)
	for _, name := range slices.Sorted(maps.Keys(sequenceIDs)) {
		out += fmt.Sprintf("%s: %d\n", name, sequenceIDs[name])
	}
	return out
}

// A snapshot that cannot be written is tried again, and none is lost by it.
func TestSnapshotFailure(t *testing.T) {
	inWorld(t, func(w *world) {
		w.options = Options{Dedup: dedup.Options{Enabled: true, EntriesInterval: 2}}
		w.mustOpen()
		r := &dedupRig{w: w}
		p := w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()})
		w.cluster.FailNext("commit", 1, ledger.ErrUnknown)
		w.send(p, 0, 1)
		same(t, "failed", r.snapshot(), "none\n")
		<-time.After(2 * time.Second)
		w.send(p, 2)
		synctest.Wait()
		same(t, "written", r.snapshot(), "up to entry 2\np: 2\n")
	})
}

// A policy that shortens the time between snapshots reaches a topic that is open.
func TestSnapshotIntervalChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		w.options = Options{Dedup: dedup.Options{Enabled: true}}
		w.mustOpen()
		r := &dedupRig{w: w}
		p := w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()})
		<-time.After(2 * time.Second)
		w.send(p, 0)
		same(t, "with the default", r.snapshot(), "none\n")
		next := w.options
		next.Dedup.SnapshotInterval = time.Second
		w.on(func() { w.topic.Configure(next) })
		w.send(p, 1)
		synctest.Wait()
		same(t, "with a second", r.snapshot(), "up to entry 1\np: 1\n")
	})
}

// slowStore leaves the commit of a deduplication snapshot unanswered, for the test to answer.
type slowStore struct {
	metastore.Async
	answer func(metadata.Outcome, error)
}

func (s *slowStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	if strings.HasPrefix(txn.Ops[0].Key, metadata.DedupPrefix) {
		s.answer = done
		return
	}
	s.Async.Commit(txn, done)
}

// Close waits for a snapshot in flight, and ends also if that snapshot fails.
func TestCloseAfterSnapshotFailure(t *testing.T) {
	inWorld(t, func(w *world) {
		w.options = Options{Dedup: dedup.Options{Enabled: true, EntriesInterval: 2}}
		w.mustOpen()
		slow := &slowStore{Async: w.client}
		w.on(func() { w.topic.env.Ledger.Store = slow })
		w.send(w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()}), 0, 1)
		closed := false
		w.on(func() { w.topic.Close(func(error) { closed = true }) })
		w.on(func() { same(t, "closed while the snapshot is in flight", closed, false) })
		slow.answer(metadata.Outcome{}, ledger.ErrUnknown)
		<-time.After(time.Minute)
		w.on(func() { same(t, "closed", closed, true) })
	})
}

// A topic that never ends could not be opened on its broker again.
func TestALostTopicEndsAfterItsSnapshotInFlight(t *testing.T) {
	for _, outcome := range []error{nil, ledger.ErrUnknown} {
		inWorld(t, func(w *world) {
			w.options = Options{Dedup: dedup.Options{Enabled: true, EntriesInterval: 2}}
			w.mustOpen()
			old, slow := w.topic, &slowStore{Async: w.client}
			w.on(func() { old.env.Ledger.Store = slow })
			p := w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()})
			w.send(p, 0, 1)
			w.mustOpen()
			w.exec(old.exec, func() {
				old.Publish([]Message{{Producer: p, SequenceID: 2, Messages: 1, Payload: ledger.Payload{Data: []byte("x")}}}, time.Now())
			})
			same(t, "reports", len(w.lost), 1)
			closed := false
			w.exec(old.exec, func() { old.Close(func(error) { closed = true }) })
			slow.answer(metadata.Outcome{Versions: []int64{1}}, outcome)
			<-time.After(time.Minute)
			w.exec(old.exec, func() { same(t, "closed", closed, true) })
		})
	}
}

// TestSequencesOutliveTrimmedLedgers: full ledgers that all subscriptions are behind go, but not before a snapshot covers
// them: a producer that sends again what was stored gets the answer that it is a duplicate.
func TestSequencesOutliveTrimmedLedgers(t *testing.T) {
	inWorld(t, func(w *world) {
		w.options.Dedup.Enabled = true
		w.options.Dedup.EntriesInterval = 30
		w.ledgers = managedledger.Options{MaxEntriesPerLedger: 5, MinRolloverTime: 1}
		w.mustOpen()
		p := w.mustProducer(ProducerRequest{ID: 1, Name: "p", Sink: w.sink()})
		for seq := range uint64(42) {
			w.send(p, seq)
		}
		w.on(func() {
			if st := w.topic.log.Stats(); st.Ledgers > 4 || st.Entries < 12 {
				t.Errorf("%d ledgers with %d entries", st.Ledgers, st.Entries)
			}
		})
		w.crash()
		w.mustOpen()
		out := w.sink()
		p = w.mustProducer(ProducerRequest{ID: 1, Name: "p", Sink: out})
		w.send(p, 35, 41)
		same(t, "answers", out.answers(), "35:duplicate 41:duplicate")
	})
}
