package pulsarmove

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// copySchemas suspends the topic's strategy if it must: the versions may have been added under another.
func (cp *copier) copySchemas(ctx context.Context, t *topic) error {
	oldestFirst := slices.SortedFunc(slices.Values(t.schemas), func(a, b adminclient.Schema) int {
		return cmp.Compare(a.Version, b.Version)
	})
	addAll := func() error {
		for _, s := range oldestFirst {
			if _, err := cp.geminga.AddSchema(ctx, t.Name, s); err != nil {
				return cp.geminga.failed(fmt.Sprint("version ", s.Version, " of the schema of ", t.Name), err)
			}
		}
		return nil
	}
	strategy, namespace := policyOf(strategyField), t.namespace.String()
	suspended := override{at: strategy.at(t.scope()), now: valueOf("ALWAYS_COMPATIBLE")}
	err := addAll()
	if adminclient.StatusOf(err) == http.StatusConflict {
		suspended.before, err = cp.geminga.readPolicy(ctx, strategy, suspended.at)
		if err != nil {
			return err
		}
		if err := cp.policies.override(ctx, cp.geminga, kindPolicy, namespace, suspended); err != nil {
			return err
		}
		err = cp.retryOn(ctx, http.StatusConflict, addAll)
	}
	if err != nil {
		return err
	}
	return cp.policies.restore(ctx, cp.geminga, kindPolicy, namespace, suspended.at)
}

// sameSchema is true also where Pulsar has deleted its version, so that consumers there cannot read the message either.
func (vf *verifier) sameSchema(ctx context.Context, name naming.TopicName, source, target int64) (bool, error) {
	if source == client.NoSchema && target == client.NoSchema {
		return true, nil
	}
	from, err := vf.pulsar.schemaOf(ctx, name, source)
	if err != nil || from == nil && source != client.NoSchema {
		return true, err
	}
	to, err := vf.geminga.schemaOf(ctx, name, target)
	return equalSchemas(from, to), err
}

// schemaOf is nil for a version that is none, is deleted, or stands for plain bytes.
func (c *cluster) schemaOf(ctx context.Context, name naming.TopicName, version int64) (*client.Schema, error) {
	brokers, err := c.brokers(ctx, name)
	if err != nil {
		return nil, err
	}
	s, _, err := brokers.Schema(ctx, name.String(), version)
	if errors.Is(err, client.ErrNoSchema) || err == nil && s.Type == pulsarpb.Schema_None {
		return nil, nil
	}
	return s, c.failed("the schema of "+name.String(), err)
}

// equalSchemas ignores white space and the order of members, as both registries do.
func equalSchemas(a, b *client.Schema) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Type == b.Type && (bytes.Equal(a.Data, b.Data) || reflect.DeepEqual(definitionsOf(a), definitionsOf(b)))
}

// definitionsOf returns a schema's parsed JSON, or its bytes. A key-value schema has two, each behind its length.
func definitionsOf(s *client.Schema) (all []any) {
	parts := [][]byte{s.Data}
	if s.Type == pulsarpb.Schema_KeyValue {
		parts = splitKeyValue(s.Data)
	}
	for _, part := range parts {
		var parsed any
		if json.Unmarshal(part, &parsed) != nil && len(part) > 0 {
			parsed = part
		}
		all = append(all, parsed)
	}
	return all
}

func splitKeyValue(data []byte) (parts [][]byte) {
	const lengthSize = 4
	for rest := data; len(rest) >= lengthSize; {
		size := max(0, int(int32(binary.BigEndian.Uint32(rest)))) // the C++ client writes -1 for an empty part
		if size > len(rest)-lengthSize {
			return [][]byte{data}
		}
		parts, rest = append(parts, rest[lengthSize:lengthSize+size]), rest[lengthSize+size:]
	}
	return parts
}
