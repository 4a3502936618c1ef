package schema

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/storage/metadata"
	"geminga/rpc/pulsarpb"
)

// maxUncertain is how many commits of one call may end without an answer.
const maxUncertain = 3

// head is the value of a metadata.SchemaKey. The versions from First to before Next are live. If there are none,
// Series is what was deleted last: keys of it may be left, and whoever replaces or removes the head sweeps them first.
type head struct {
	Head

	key      string
	revision int64 // of the key; 0 if it is absent
}

// save writes h, unless the key has changed since it was read.
func (h head) save() metadata.Txn {
	value, _ := json.Marshal(h) // a string and numbers
	return metadata.Txn{}.If(h.key, h.revision).Then(metadata.Put(h.key, value))
}

// withHead calls try with the topic's head, and again with a fresh one if that has moved or may have.
func withHead[V any](ctx context.Context, r *Registry, id ID, try func(head) (V, error)) (none V, err error) {
	key := metadata.SchemaKey(id.Tenant, id.Namespace, id.Topic)
	for uncertain, moved := 0, int64(0); ; {
		item, err := await(ctx, r.store.Get, key)
		if err != nil {
			return none, err
		}
		h := head{key: key, revision: item.Version}
		if item.Version != 0 && json.Unmarshal(item.Value, &h) != nil {
			return none, fmt.Errorf("%w: %s", errDamaged, key)
		}
		if moved != 0 && moved == h.revision {
			return none, fmt.Errorf("%w: a version of %s is missing", errDamaged, key)
		}
		value, err := try(h)
		switch {
		case errors.Is(err, errHeadMoved):
			moved = h.revision
		case errors.Is(err, errUncertain) && uncertain < maxUncertain:
			uncertain++
		default:
			return value, err
		}
	}
}

// record is the value of a metadata.SchemaVersionKey: 8 bytes of timestamp, then the Schema of the binary protocol.
type record struct {
	hashed
	timestamp int64
}

func toWire(s Schema) *pulsarpb.Schema {
	wire := &pulsarpb.Schema{Name: new(""), Type: new(pulsarpb.Schema_Type(s.Type)), SchemaData: s.Data}
	if s.Data == nil {
		wire.SchemaData = []byte{} // the field is required
	}
	for key, value := range s.Properties {
		wire.Properties = append(wire.Properties, &pulsarpb.KeyValue{Key: &key, Value: &value})
	}
	return wire
}

func encodeRecord(s Schema, timestamp int64) ([]byte, error) {
	return proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint64(nil, uint64(timestamp)), toWire(s))
}

func decodeRecord(item metadata.Item) (record, error) {
	var wire pulsarpb.Schema
	if len(item.Value) < 8 || proto.Unmarshal(item.Value[8:], &wire) != nil {
		return record{}, fmt.Errorf("%w: %s", errDamaged, item.Key)
	}
	s := Schema{Type: Type(wire.GetType()), Data: wire.SchemaData, Properties: map[string]string{}}
	for _, p := range wire.Properties {
		s.Properties[p.GetKey()] = p.GetValue()
	}
	return record{hash(s), int64(binary.BigEndian.Uint64(item.Value))}, nil
}

// record reads a version that is live in h.
func (r *Registry) record(ctx context.Context, h head, version int64) (record, error) {
	const propertyOverhead = 64
	key := metadata.SchemaVersionKey(h.Series, version)
	return r.records.Get(ctx, key, func() (record, int, error) {
		item, err := await(ctx, r.store.Get, key)
		if err != nil {
			return record{}, 0, err
		}
		if item.Version == 0 {
			return record{}, 0, errHeadMoved
		}
		rec, err := decodeRecord(item)
		return rec, rec.size() + propertyOverhead*len(rec.Properties), err
	})
}

// versionOf returns the live version that has a fingerprint, or ErrNotFound.
func (r *Registry) versionOf(ctx context.Context, h head, fingerprint string) (int64, error) {
	if !h.Live() {
		return 0, ErrNotFound
	}
	item, err := await(ctx, r.store.Get, metadata.SchemaFingerprintKey(h.Series, fingerprint))
	if err != nil {
		return 0, err
	}
	if item.Version == 0 {
		return 0, ErrNotFound
	}
	return decodeVersion(item)
}

func decodeVersion(item metadata.Item) (int64, error) {
	version, err := strconv.ParseInt(string(item.Value), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: %s", errDamaged, item.Key)
	}
	return version, nil
}
