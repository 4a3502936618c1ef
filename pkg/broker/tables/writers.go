package tables

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"geminga/pkg/remote/adminclient"
	"geminga/pkg/storage/metadata"
)

const (
	// missedHeartbeats is after how many of its intervals a writer's tables go to the others.
	missedHeartbeats = 4
	longestInterval  = time.Minute
)

// heartbeat is the stored report of a writer. Its time is that of the broker that took it.
type heartbeat struct {
	Expires time.Time                            `json:"expires"`
	Tables  map[string]adminclient.TableProgress `json:"tables,omitempty"`
}

// writers has the live ones, by their names.
type writers map[string]heartbeat

// ownerOf chooses by rendezvous hashing, so a writer that comes or goes moves only its own share. It is empty if there is none.
func (ws writers) ownerOf(table string) (owner string) {
	var highest uint64
	for name := range ws {
		if score := xxhash.Sum64String(name + "/" + table); score >= highest {
			owner, highest = name, score
		}
	}
	return owner
}

func writerKey(name string) string { return writersPrefix + metadata.Escape(name) }

func (s *Service) readWriters(ctx context.Context) (live writers, expiredKeys []string, _ error) {
	items, err := s.meta.List(ctx, writersPrefix)
	live = writers{}
	for _, item := range items {
		var h heartbeat
		name, ok := metadata.Unescape(strings.TrimPrefix(item.Key, writersPrefix))
		if ok && json.Unmarshal(item.Value, &h) == nil && time.Now().Before(h.Expires) {
			live[name] = h
		} else {
			expiredKeys = append(expiredKeys, item.Key)
		}
	}
	return live, expiredKeys, err
}

// RemoveWriter is for a writer that stops.
func (s *Service) RemoveWriter(ctx context.Context, name string) error {
	_, err := s.meta.Commit(ctx, metadata.Txn{}.Then(metadata.Delete(writerKey(name))))
	return err
}

// Heartbeat stores a writer's report, and returns its share of the work.
func (s *Service) Heartbeat(ctx context.Context, name string, report adminclient.WriterReport) (adminclient.WriterWork, error) {
	work := adminclient.WriterWork{Store: s.opts.StoreURL}
	if !s.HasStore() {
		return work, ErrNoStore
	}
	if err := s.storeReport(ctx, name, report); err != nil {
		return work, err
	}
	v, err := s.readView(ctx)
	if err != nil {
		return work, err
	}
	records, enabled, err := s.readAll(ctx)
	if err != nil {
		return work, err
	}
	for _, r := range s.reconcile(ctx, records, enabled, v) {
		if t := s.describe(r, enabled[r.name], v); t.Writer == name && t.State != adminclient.TableRestored {
			work.Tables = append(work.Tables, t)
		}
	}
	work.Dropped, err = s.readDropped(ctx)
	work.Tables = s.withoutDropped(work.Tables, work.Dropped)
	work.Dropped = slices.DeleteFunc(work.Dropped, func(d adminclient.DroppedTable) bool { return v.writers.ownerOf(d.ID) != name })
	return work, err
}

func (s *Service) storeReport(ctx context.Context, name string, report adminclient.WriterReport) error {
	const mostDeletions = 400 // of each kind in one transaction; a writer reports the rest again
	if report.IntervalMillis < 1 || report.IntervalMillis > longestInterval.Milliseconds() {
		return fmt.Errorf("%w: intervalMillis must be from 1 to %d", ErrBadRequest, longestInterval.Milliseconds())
	}
	lifetime := missedHeartbeats * max(time.Duration(report.IntervalMillis)*time.Millisecond, time.Second)
	value, err := json.Marshal(heartbeat{Expires: time.Now().Add(lifetime), Tables: report.Tables})
	if err != nil {
		return err
	}
	_, expired, err := s.readWriters(ctx)
	if err != nil {
		return err
	}
	txn := metadata.Txn{}.Then(metadata.Put(writerKey(name), value))
	for _, key := range expired[:min(len(expired), mostDeletions)] {
		if key != writerKey(name) {
			txn = txn.Then(metadata.Delete(key))
		}
	}
	for _, id := range report.Deleted[:min(len(report.Deleted), mostDeletions)] {
		txn = txn.Then(metadata.Delete(droppedKey(id)))
	}
	_, err = s.meta.Commit(ctx, txn)
	return err
}
