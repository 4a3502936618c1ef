package tables

import (
	"context"
	"encoding/json"
	"time"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/storage/metadata"
)

// Drop deletes a topic's table. A writer deletes its files later.
func (s *Service) Drop(ctx context.Context, name naming.TopicName) error {
	return s.meta.Retry(ctx, func(ctx context.Context) error {
		r, err := s.current(ctx, name)
		if err != nil {
			return err
		}
		return s.drop(ctx, r)
	})
}

// dropAllOf drops the tables of a topic, a namespace or a tenant that is being deleted.
func (s *Service) dropAllOf(ctx context.Context, owner keyspace.Path) error {
	return s.meta.Retry(ctx, func(ctx context.Context) error {
		records, err := s.recordsOf(ctx, owner)
		for i := 0; err == nil && i < len(records); i++ {
			err = s.drop(ctx, records[i])
		}
		return err
	})
}

func (s *Service) recordsOf(ctx context.Context, owner keyspace.Path) ([]record, error) {
	if len(owner) < 3 {
		return s.readRecords(ctx, recordKind().KeyOf(owner, ""))
	}
	name, err := owner.Topic()
	if err != nil {
		return nil, err
	}
	r, err := s.readRecord(ctx, name)
	if r.version == 0 {
		return nil, err
	}
	return []record{r}, err
}

// drop deletes a record, and in the same transaction leaves a note for the writers. The note does not name the files of a
// table in the operator's catalog. An earlier note stays: the record has then come back with a restore, and names an older metadata
// file, so that a writer would take the newer ones for another cluster's and keep them all.
func (s *Service) drop(ctx context.Context, r record) error {
	key := recordKey(r.name)
	txn := metadata.Txn{}.If(key, r.version).Then(metadata.Delete(key))
	note, err := s.meta.Get(ctx, droppedKey(r.ID))
	if err != nil {
		return err
	}
	if !r.isCopy() && note.Version == 0 {
		dropped := adminclient.DroppedTable{ID: r.ID, DroppedAt: time.Now()}
		if r.Catalog == "" {
			dropped.History, dropped.Location, dropped.MetadataLocation = r.History, r.Location, r.MetadataLocation
		}
		value, err := json.Marshal(dropped)
		if err != nil {
			return err
		}
		txn = txn.Then(metadata.Put(droppedKey(r.ID), value))
	}
	_, err = s.meta.Commit(ctx, txn)
	return err
}

func droppedKey(id string) string { return droppedPrefix + metadata.Escape(id) }

func (s *Service) readDropped(ctx context.Context) (all []adminclient.DroppedTable, _ error) {
	items, err := s.meta.List(ctx, droppedPrefix)
	for _, item := range items {
		var dropped adminclient.DroppedTable
		if json.Unmarshal(item.Value, &dropped) == nil {
			all = append(all, dropped)
		}
	}
	return all, err
}
