package model

import (
	"slices"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/subjects"
)

func (w *world) registerSchemas(t *Topic) {
	if !w.Typed {
		return
	}
	bridge, subject := w.broker.Catalog.Schemas.Bridge, t.Name.Local+"-value"
	for version, text := range AvroVersions {
		c, err := bridge.Subjects.Prepare(w.ctx(), bridge.Subjects.Cached(), subjects.Request{
			Subject: subject, Content: subjects.Content{Text: text},
		})
		w.must(err)
		done, err := bridge.Register(w.ctx(), subject, c)
		w.must(err)
		w.Marks[version] = schemaid.Prefix(done.Schema.ID, nil)
	}
}

// kafkaValue changes the version from record to record, so that batches mix them.
func (w *world) kafkaValue(r *Record) []byte {
	if !w.Typed {
		return []byte(r.Value)
	}
	version := int(r.Value[len(r.Value)-1]) % len(AvroVersions)
	return slices.Concat(w.Marks[version], AsAvro(version, r.Value))
}

// pulsarVersion is that of all messages in one entry.
func (w *world) pulsarVersion(first *Record) []byte {
	if !w.Typed {
		return nil
	}
	return []byte{7: first.Value[len(first.Value)-1] % byte(len(AvroVersions))}
}

func pulsarValue(version []byte, r *Record) []byte {
	if version == nil {
		return []byte(r.Value)
	}
	return AsAvro(int(version[7]), r.Value)
}
