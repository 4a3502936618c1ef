package broker_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

// While nobody answers, with a message under way, shutting down is quick and no error.
func TestCloseWhileNobodyAnswers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := &brokertest.HeldStore{}
		cluster := bookietest.New(bookietest.Options{Groups: 1})
		t.Cleanup(cluster.Close)
		s := brokertest.StartOn(t, cluster, func(o *brokertest.Options) {
			brokertest.InBubble(o)
			o.Ledger.LedgerStallTimeout = time.Hour
			store.Async, o.Store = o.Store, store
		})
		p := brokertest.Pipe(t, s)
		p.Handshake()
		p.Producer(brokertest.Name(1), 1, "")
		cluster.Delay(1, time.Minute)
		p.Write(brokertest.SendFrame(t, 1, 0, "x"))
		synctest.Wait()
		store.Hold()
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			t.Error(err)
		}
		if d := time.Since(start); d > metastore.Timeout+time.Second {
			t.Errorf("it took %v", d)
		}
		store.Release()
	})
}

// While the ledgers of a topic are silent and the metadata answers, shutting down is quick and no error, and the bundle is
// given up, also when the time is short.
func TestCloseWhileLedgersAreSilent(t *testing.T) {
	n, err := naming.ParseTopicName(brokertest.Name(1))
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []time.Duration{8 * time.Second, metastore.Timeout + time.Second} {
		bubble.Test(t, func(t *testing.T) {
			cluster := bookietest.New(bookietest.Options{Groups: 1})
			t.Cleanup(cluster.Close)
			s := brokertest.StartOn(t, cluster, func(o *brokertest.Options) {
				brokertest.InBubble(o)
				o.Ledger.LedgerStallTimeout = time.Hour
			})
			p := brokertest.Pipe(t, s)
			p.Handshake()
			p.Producer(brokertest.Name(1), 1, "")
			cluster.Hold(1)
			p.Write(brokertest.SendFrame(t, 1, 0, "x"))
			synctest.Wait()
			key := s.Owners.Owned(n).Key
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			if err := s.Close(ctx); err != nil {
				t.Errorf("in %v: %v", limit, err)
			}
			if d := time.Since(start); d > 4*time.Second {
				t.Errorf("in %v: it took %v", limit, d)
			}
			if owner := ownerIn(t, cluster, key); owner.Broker != "" {
				t.Errorf("in %v: the owner is still %+v", limit, owner)
			}
			cluster.Release(1)
		})
	}
}

func ownerIn(t *testing.T, cluster *bookietest.Cluster, key string) (info metadata.OwnerInfo) {
	t.Helper()
	answer := make(chan error, 1)
	cluster.Client().Get(key, func(item metadata.Item, err error) {
		answer <- errors.Join(err, json.Unmarshal(item.Value, &info))
	})
	if err := <-answer; err != nil {
		t.Fatal(err)
	}
	return info
}
