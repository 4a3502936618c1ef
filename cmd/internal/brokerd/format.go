package brokerd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

var errFormatNotRaised = errors.New("this broker has not yet made sure that all daemons can handle its maxMessageSize")

// checkedStore writes nothing before it has checked the cluster's format: a broker listens before the bookies answer.
type checkedStore struct {
	*bookieclient.Client
	needed  int // the format that this broker's settings need; raiseFormat stores it
	checked atomic.Bool
}

// Commit is the client's, after the check.
func (s *checkedStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	if s.checked.Load() {
		s.Client.Commit(txn, done)
		return
	}
	s.Get(metadata.ClusterKey, func(item metadata.Item, err error) {
		if err == nil {
			err = metadata.CheckFormat(item)
		}
		if err == nil && metadata.FormatOf(item) < s.needed {
			err = errFormatNotRaised
		}
		if err != nil {
			done(metadata.Outcome{}, err)
			return
		}
		s.checked.Store(true)
		s.Client.Commit(txn, done)
	})
}

// watchFormat ends the daemon when the cluster has a newer format.
func (s *server) watchFormat(ctx context.Context) {
	s.client.Watch(ctx, metadata.ClusterKey, func(items []metadata.Item, _ bool) {
		for _, item := range items {
			if err := metadata.CheckFormat(item); item.Key == metadata.ClusterKey && errors.Is(err, metadata.ErrNewerFormat) {
				s.fail(ctx, err)
			} else if item.Key == metadata.ClusterKey && metadata.FormatOf(item) >= metadata.FormatWithLargeEntries &&
				s.neededFormat() < metadata.FormatWithLargeEntries {
				s.log.Warn("another broker has or had a larger maxMessageSize: Pulsar consumers on this one cannot receive larger messages",
					"maxMessageSize", s.conf.BrokerOptions().MaxMessageSize)
			}
		}
	})
}

// neededFormat returns the format that the cluster must have before this broker stores anything.
func (s *server) neededFormat() int {
	if s.conf.BrokerOptions().MaxMessageSize > entryformat.DefaultMaxMessageSize {
		return metadata.FormatWithLargeEntries
	}
	return metadata.FirstFormat
}

// raiseFormat gives the cluster the format that the settings need, and fails if a running daemon is of an older build. One that is
// down cannot start afterwards.
func (s *server) raiseFormat(ctx context.Context) error {
	needed := s.neededFormat()
	for needed > metadata.FirstFormat && ctx.Err() == nil {
		item, err := jobs.Await(ctx, "read the format", func(done func(metadata.Item, error)) { s.client.Get(metadata.ClusterKey, done) })
		if err == nil && metadata.FormatOf(item) >= needed {
			return nil
		}
		older, known := s.members.BelowFormat(needed)
		if len(older) > 0 {
			return fmt.Errorf("maxMessageSize is above %d, which the older build on %s cannot handle: upgrade all bookies and brokers first",
				entryformat.DefaultMaxMessageSize, strings.Join(older, ", "))
		}
		if err == nil && item.Version != 0 && (known || s.standalone()) {
			txn := metadata.Txn{}.If(metadata.ClusterKey, item.Version).Then(metadata.SetFormat(item, needed)...)
			if out, err := s.client.CommitSync(ctx, txn); err == nil && out.Err == nil {
				return nil
			}
		}
		jobs.Receive(ctx, time.After(100*time.Millisecond))
	}
	return nil
}

// fail ends the daemon.
func (s *server) fail(ctx context.Context, err error) {
	select {
	case s.failed <- err:
	case <-ctx.Done():
	}
}
