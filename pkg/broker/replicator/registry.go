package replicator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/storage/ledger"
)

// registryWork is what a session does for Kafka's records that name their schemas by ids of the registry. Read with another
// schema, or with the id as part of the value, Avro gives wrong values and no error.
//
// A Geminga gets the records as they are, once it is certain that the topic's ids mean the same there, or nothing. A Pulsar gets
// them as its own consumers would here: without the id, and with a version of the topic's schema.
type registryWork struct {
	revision   int64 // of the registry, when all the topic's ids had been compared
	compared   map[int32]bool
	uncompared []int32

	translator   *schemabridge.Translator
	positions    []ledger.Position // of untranslated
	untranslated [][]byte
	translated   map[ledger.Position][]byte // nil: the entry needs no change
}

func (r *replicator) bridge() *schemabridge.Bridge { return r.manager.catalog.Schemas.Bridge }

// idsCompared reports false if the replicator must pause for compareIDs.
func (r *replicator) idsCompared(s *session) bool {
	w, revision := &s.registry, r.bridge().Subjects.Cached().Revision()
	if revision == w.revision {
		return true
	}
	w.uncompared = slices.DeleteFunc(r.bridge().IDsOf(r.topic.name), func(id int32) bool { return w.compared[id] })
	if len(w.uncompared) > 0 {
		return false
	}
	w.revision = revision
	return true
}

func (r *replicator) compareIDs(s *session) {
	w := &s.registry
	ids, agreed := w.uncompared, 0
	w.uncompared = nil // after a refusal the entry asks again
	r.background(func(ctx context.Context) error {
		for _, id := range ids {
			if err := s.compareID(ctx, id); err != nil {
				return err
			}
			agreed++
		}
		return nil
	}, func(err error) {
		if w.compared == nil {
			w.compared = map[int32]bool{}
		}
		for _, id := range ids[:agreed] {
			w.compared[id] = true
		}
		if err != nil && r.session == s {
			r.fail(err, false)
		}
	})
}

func (s *session) compareID(ctx context.Context, id int32) error {
	r := s.replicator
	theirs, _, err := s.remote.Schema(ctx, r.topic.name.String(), schemaid.Version(id, 0))
	if errors.Is(err, client.ErrNoSchema) {
		return nil
	}
	if err != nil {
		return err
	}
	ours, err := r.bridge().Named(ctx, schemaid.OfID(id), 0)
	switch {
	case errors.Is(err, schema.ErrNotFound):
		return nil
	case err == nil && (schema.Type(theirs.Type) != ours.Type || !bytes.Equal(theirs.Data, ours.Data)):
		return fmt.Errorf("%w: the id %d is another schema in its registry, where the topic's records would be misread", errSchema, id)
	}
	return err
}

// asPulsarEntry converts one of Kafka's entries. It reports false if the replicator must pause for translateEntries.
func (r *replicator) asPulsarEntry(s *session, at ledger.Position, entry []byte) (_ []byte, ready bool) {
	w := &s.registry
	translated, known := w.translated[at]
	if translated != nil {
		return translated, true
	}
	converted := kafkabatch.ToPulsar(entry, r.manager.maxMessageSize)
	if w.translator == nil {
		w.translator = r.bridge().NewCopyTranslator(r.topic.name)
	}
	if known || !w.translator.Concerns(converted) {
		return converted, true
	}
	w.positions, w.untranslated = append(w.positions, at), append(w.untranslated, converted)
	return nil, false
}

// addToTranslation takes an entry that is dropped in a pause, so that one pause serves all that have been read together.
func (r *replicator) addToTranslation(at ledger.Position, entry []byte) {
	if s := r.session; s != nil && len(s.registry.untranslated) > 0 && entryformat.IsKafkaEntry(entry) {
		r.asPulsarEntry(s, at, entry)
	}
}

func (r *replicator) translateEntries(s *session) {
	w := &s.registry
	positions, entries := w.positions, w.untranslated
	w.positions, w.untranslated = nil, nil
	done := map[ledger.Position][]byte{}
	r.background(func(ctx context.Context) error {
		for i, at := range positions {
			out, err := w.translator.Translate(ctx, entries[i:i+1])
			if errors.Is(err, schemabridge.ErrNotCopied) {
				err = fmt.Errorf("%w: the entry %s: %w", errSchema, at, err)
			}
			if err != nil {
				return err
			}
			done[at] = out[0]
		}
		return nil
	}, func(err error) {
		w.translated = done
		if len(done) == 0 && r.session == s { // else the entries before the failure go first
			r.fail(err, false)
		}
	})
}
