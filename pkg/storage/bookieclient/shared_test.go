package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
)

// checkQueries stores lists of 0 to 300 keys, and reads them and their keys in one batch.
func checkQueries(t *testing.T, c *Client) {
	t.Helper()
	sizes := []int{2, 0, 1, 300, 2}
	var answers sync.WaitGroup
	var all []query
	for i, size := range sizes {
		prefix, txn := fmt.Sprintf("/q/%d/", i%4), metadata.Txn{}.Then(metadata.Put("/other", nil))
		for k := range size {
			txn = txn.Then(metadata.Put(fmt.Sprint(prefix, k), []byte(prefix)))
		}
		if out, err := c.CommitSync(t.Context(), txn); err != nil || out.Err != nil {
			t.Fatal(out.Err, err)
		}
		all = append(all, query{key: prefix, list: func(items []metadata.Item, err error) {
			defer answers.Done()
			if err != nil || len(items) != size || size > 0 && string(items[size-1].Value) != prefix {
				t.Errorf("%s has %d items, want %d: %v", prefix, len(items), size, err)
			}
		}}, query{key: prefix + "0", get: func(item metadata.Item, err error) {
			defer answers.Done()
			if err != nil || item.Key != prefix+"0" || (item.Version != 0) != (size > 0) || size > 0 && string(item.Value) != prefix {
				t.Errorf("%s0 is %+v: %v", prefix, item, err)
			}
		}})
	}
	for _, batch := range [][]query{all, all[1:]} { // the first query travels in a field of its own if it is a Get
		answers.Add(len(batch))
		c.sendQueries(struct{}{}, batch, func() {})
		answers.Wait()
	}
}

// checkShortReads sends one batch of reads: of small entries, of too many large ones, and of what does not exist.
func checkShortReads(t *testing.T, c *Client) (keys []readKey) {
	t.Helper()
	created := make(chan ledger.Ref, 1)
	c.Create(1, 0, func(ref ledger.Ref, err error) {
		created <- ref
		if err != nil {
			t.Error(err)
		}
	})
	ref, stored := <-created, &progress{t: t, last: map[ledger.ID]ledger.EntryID{}, changed: make(chan struct{}, 1)}
	body := func(e ledger.EntryID) string { return strings.Repeat(fmt.Sprint(e), 1+int(e/4)*400<<10) }
	for e := range ledger.EntryID(8) {
		c.Append(ref, 1, e, []ledger.Payload{{Data: []byte(body(e))}}, stored)
		keys = append(keys, readKey{ref, e, 7, ledger.Limits{Entries: 2, Bytes: 1 << 20}})
	}
	stored.await(ref, 7)
	keys = append([]readKey{{ledger.Ref{ID: ref.ID + 99, Group: ref.Group}, 0, 0, ledger.Limits{}}}, keys...)
	var answers sync.WaitGroup
	for _, key := range keys {
		answers.Add(1)
		c.reader.shared.join(key, func(entries []ledger.Entry, err error) {
			defer answers.Done()
			exists := key.ref == ref
			if exists != (len(entries) > 0) || len(entries) > 2 || !exists && !errors.Is(err, ledger.ErrNoLedger) {
				t.Errorf("%v: %d entries, %v", key, len(entries), err)
			}
			for i, e := range entries {
				if want := key.first + ledger.EntryID(i); e.Position.Entry != want || string(e.Payload.Data) != body(want) {
					t.Errorf("%v: another entry than %d", key, want)
				}
			}
		})
	}
	c.shortReads.send(ref.Group, keys, func() {})
	answers.Wait()
	return keys
}

// The fake bookies know neither several queries in a Get nor ReadShort, like those of older builds.
func TestOlderBookiesAnswerEachCallAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := patientClient(t, newFakeCluster(t, 1, 1))
		checkQueries(t, c)
		keys := checkShortReads(t, c)
		if address := c.topology.pick(keys[0].ref.Group, 0); c.reader.penalties.has(address) {
			t.Error("the bookie counts as failed")
		}
	})
}

// checkSharedCalls needs real bookies.
func checkSharedCalls(t *testing.T, c *Client) {
	t.Helper()
	checkQueries(t, c)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got, err := c.meta.Query(ctx, []bookierpc.Query{{Key: "/q/0/", Prefix: true}, {Key: "/q/3/", Prefix: true}, {Key: "/none"}})
	if err != nil || !got[0].Complete || len(got[0].Items) != 2 || got[1].Complete || !got[2].Complete {
		t.Errorf("answers %v: %v", got, err)
	}
	keys := checkShortReads(t, c)[1:]
	answers := c.shortReads.ask(c.topology.pick(keys[0].ref.Group, 0), keys, 0)
	if len(answers) == len(keys) && answers[len(keys)-1].Count > 0 {
		t.Error("the size of an answer has no bound")
	}
	if len(answers) == 0 || answers[0].Count != 2 {
		t.Error("no read was answered in a shared request")
	}
}

func TestOnlyShortReadsOfABurstWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := shortReads{reader: &reader{env: &env{}}}
		s.batches.send = func(_ ledger.GroupID, keys []readKey, ended func()) {
			s.batched.Add(-int64(len(keys)))
			ended()
		}
		taken := func(reads int, confirmed ledger.EntryID, pause time.Duration) (n int) {
			time.Sleep(time.Second)
			for range reads {
				time.Sleep(pause)
				if s.add(readKey{confirmed: confirmed}) {
					n++
				}
			}
			return n
		}
		slow, long, burst := taken(100, 0, burstWindow/4), taken(100, shortReadEntries, 0), taken(100, 0, 0)
		if slow != 0 || long != 0 || burst != 100-burstReads {
			t.Errorf("batched are %d slow, %d long and %d quick reads", slow, long, burst)
		}
	})
}
