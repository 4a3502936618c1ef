package bookieclient

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

func TestBatcher(t *testing.T) {
	for took, last := range map[time.Duration]time.Duration{time.Millisecond: time.Millisecond, time.Minute: batchWait} {
		bubble.Test(t, func(t *testing.T) {
			sent, began := make(chan string, 3), time.Now()
			b := batcher[int, int]{send: func(_ int, calls []int, ended func()) {
				sent <- fmt.Sprint(len(calls), time.Since(began))
				time.AfterFunc(took, ended)
			}}
			for i := range 1 + batchCalls + 7 {
				b.add(1, i)
			}
			got, want := []string{<-sent, <-sent, <-sent}, []string{"1 0s", fmt.Sprint(batchCalls, " 0s"), fmt.Sprint(7, last)}
			if !slices.Equal(got, want) {
				t.Errorf("requests %q, want %q", got, want)
			}
			time.Sleep(time.Hour)
			b.mu.Lock()
			defer b.mu.Unlock()
			if len(b.byKey) > 0 {
				t.Error("an idle key is kept")
			}
		})
	}
}

// A burst runs in rounds, however long that takes; in an outage it ends after two timeouts.
func TestCallQueue(t *testing.T) {
	const timeout, rounds = 10 * time.Second, 8
	for each, want := range map[time.Duration]time.Duration{timeout / 2: rounds * timeout / 2, timeout: 2 * timeout} {
		bubble.Test(t, func(t *testing.T) {
			var all sync.WaitGroup
			var ran atomic.Int64
			q, began := callQueue{limit: readsAtOnce, timeout: timeout, spawn: all.Go}, time.Now()
			for range rounds * readsAtOnce {
				q.add(func() {
					time.Sleep(each)
					ran.Add(1)
				})
			}
			all.Wait()
			if took := time.Since(began); took != want || ran.Load() != rounds*readsAtOnce || q.running != 0 {
				t.Errorf("%d calls of %v took %v, want %v; %d still run", ran.Load(), each, took, want, q.running)
			}
		})
	}
}

func patientClient(t *testing.T, f *fakeCluster) *Client {
	c := f.client(t, func(o *Options) { o.CallTimeout, o.TryTimeout = time.Minute, time.Minute })
	ready(t, c, 1)
	return c
}

func TestMergedCommitsKeepTheirOutcomes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, 1)
		c := patientClient(t, f)
		var requests, refused atomic.Int64
		f.setHooks(hooks{commit: func(*fakeBookie) act {
			requests.Add(1)
			return doIt
		}})
		var answers sync.WaitGroup
		var all []commit
		put := func(i, version int64) {
			key := fmt.Sprint("/key/", i)
			answers.Add(1)
			all = append(all, commit{metadata.Txn{}.If(key, version).Then(metadata.Put(key, nil), metadata.Add(key+"/n", i)),
				func(out metadata.Outcome, err error) {
					defer answers.Done()
					if errors.Is(out.Err, metadata.ErrBadVersion) && out.Failed == 0 && (version != 0 || i == 5) {
						refused.Add(1)
					} else if err != nil || !slices.Equal(out.Versions, []int64{int64(out.Revision), i}) {
						t.Errorf("%s: %+v, %v", key, out, err)
					}
				}})
		}
		for i := range int64(200) {
			put(i, 0)
		}
		put(200, 999)
		put(5, 0) // one of the two wins
		c.committer.send(struct{}{}, all, func() {})
		answers.Wait()
		if refused.Load() != 2 || requests.Load() > 40 {
			t.Errorf("%d refusals in %d requests", refused.Load(), requests.Load())
		}
	})
}

func TestConditionsSeeEarlierWritesOfTheirBatch(t *testing.T) {
	write := func(key string) commit {
		return commit{txn: metadata.Txn{}.If("/a", 0).If("/b", 0).Then(metadata.Put(key, nil))}
	}
	if n := mergeable([]commit{write("/c"), write("/a"), write("/b")}); n != 2 {
		t.Errorf("%d are merged", n)
	}
}

func TestBatchedCommandsKeepTheirResults(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 3, 1)
		c := patientClient(t, f)
		var batched atomic.Int64
		troubles := map[int64]act{10: moveLeader, 30: loseAck, 50: sayUnknown, 70: overload}
		f.setHooks(hooks{append: func(*fakeBookie, *fakeGroup, *ledger.Command) act { return troubles[batched.Add(1)] }})
		var answers sync.WaitGroup
		for id := ledger.ID(1); id <= 600; id++ {
			ref, want := ledger.Ref{ID: id, Group: 1}, []error{ledger.ErrNoLedger, nil, ledger.ErrFenced}[id%3]
			if id%3 > 0 {
				f.must(ref, ledger.Command{Op: ledger.OpCreate, Ledger: id, Epoch: ledger.Epoch(id % 3)})
			}
			answers.Add(1)
			c.Fence(ref, 1, func(_ ledger.Extent, err error) {
				defer answers.Done()
				if !errors.Is(err, want) {
					t.Errorf("%v: %v, want %v", ref, err, want)
				}
			})
		}
		answers.Wait()
		if batched.Load() == 0 {
			t.Error("each command had a request of its own")
		}
	})
}

func TestEqualReadsShareARequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, 1)
		c := patientClient(t, f)
		var requests atomic.Int64
		asked, answers := make(chan struct{}), make(chan error, 6)
		f.setHooks(hooks{read: func(*fakeBookie, *bookiepb.ReadRequest) bookiepb.Code {
			requests.Add(1)
			<-asked
			return bookiepb.Code_NO_LEDGER
		}})
		for i := range cap(answers) {
			c.Read(ledger.Ref{ID: 1, Group: 1}, ledger.EntryID(i%2), 9, ledger.Limits{},
				func(_ []ledger.Entry, err error) { answers <- err })
		}
		close(asked)
		for range cap(answers) {
			if err := <-answers; !errors.Is(err, ledger.ErrNoLedger) {
				t.Error(err)
			}
		}
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests for two different reads", n)
		}
	})
}
