package schemabridge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/storage/metastore"
)

// Marker converts Pulsar's entries for one of Kafka's consumers of a partition. It is for one goroutine at a time.
type Marker struct {
	history
	names     []string
	highest   int64 // of the versions that entries have named
	began     time.Time
	state     *subjects.State
	subject   *subjects.Version // the newest
	sharedLog any               // see Share

	// Compacted is that of kafkabatch.Conversion.
	Compacted bool
}

// NewMarker does not block.
func (b *Bridge) NewMarker(topic naming.TopicName) *Marker {
	return &Marker{
		history: history{bridge: b, id: schema.IDOf(topic)}, names: b.Subjects.ValueSubjects(topic), highest: kafkabatch.NoVersion - 1,
	}
}

// Begin says that entries have been read from the log, which may be of versions that are new.
func (m *Marker) Begin() { m.began = time.Now() }

// Share says whether other consumers read the same log, which is any comparable value. Then an entry that needs no marks is
// converted once for all of them.
func (m *Marker) Share(log any, others bool) {
	m.sharedLog = nil
	if others {
		m.sharedLog = log
	}
}

func (m *Marker) unmarked(entry []byte) []byte {
	if m.sharedLog == nil {
		return kafkabatch.Conversion{Compacted: m.Compacted}.AppendFetched(nil, entry)
	}
	return m.bridge.converted.Fetched(m.sharedLog, entry, m.Compacted)
}

// Fetched is kafkabatch.AppendFetched with marks. It fails, rather than leave one out, while the metadata does not answer.
func (m *Marker) Fetched(ctx context.Context, entry []byte) (batch []byte, err error) {
	if !m.bridge.Active() {
		return m.unmarked(entry), nil
	}
	number := kafkabatch.SchemaVersion(entry)
	if number > m.highest { // the subject may be as new
		if _, err := m.bridge.Subjects.Recent(ctx); err != nil {
			return nil, err
		}
		m.highest = number
	}
	m.use(m.bridge.Subjects.Cached())
	if m.subject == nil {
		return m.unmarked(entry), nil
	}
	if err := m.refresh(ctx); err != nil {
		return nil, err
	}
	how := kafkabatch.Conversion{Compacted: m.Compacted, PrefixOf: func(value []byte) (prefix []byte) {
		if err == nil {
			prefix, err = m.prefixOf(ctx, number, value)
		}
		return prefix
	}}
	batch = how.AppendFetched(nil, entry)
	return batch, err
}

// use forgets the ids that have been deleted.
func (m *Marker) use(s *subjects.State) {
	if s == m.state {
		return
	}
	for _, v := range m.versions {
		mark, _ := schemaid.Find(nil, v.prefix)
		v.marked = v.marked && (v.prefix == nil || s.Schema(mark.Name) != nil)
	}
	m.state, m.subject = s, newest(s, m.names)
}

func (m *Marker) prefixOf(ctx context.Context, number int64, value []byte) ([]byte, error) {
	if number == kafkabatch.NoVersion {
		return m.guess(ctx, value)
	}
	v := m.numbered(number)
	deleted := len(m.versions) > 0 && number < m.versions[0].Version
	if (v == nil && !deleted || v != nil && v.form().misfits(value)) && !m.read.After(m.began) {
		if err := m.reload(ctx); err != nil {
			return nil, err
		}
		v = m.numbered(number)
	}
	switch {
	case m.isMarked(value) && (v == nil || !v.form().fits(value)): // an application has passed it on
		return nil, nil
	case v == nil || v.form().misfits(value):
		return noSchema(value), nil
	}
	return m.prefixOfVersion(ctx, v, value)
}

func (m *Marker) isMarked(value []byte) bool {
	mark, ok := schemaid.Find(nil, value)
	return ok && m.state.IsLiveIn(mark.Name, m.names)
}

// noSchema marks a value with the id 0, which no schema has, if a deserializer would take its first bytes for a mark.
func noSchema(value []byte) []byte {
	if _, ok := schemaid.Find(nil, value); ok {
		return schemaid.Prefix(0, nil)
	}
	return nil
}

func (m *Marker) prefixOfVersion(ctx context.Context, v *version, value []byte) (_ []byte, err error) {
	if !v.marked {
		ctx, cancel := context.WithTimeout(ctx, 2*metastore.Timeout)
		defer cancel()
		e := export{Bridge: m.bridge, topic: wholeTopic(m.id), subject: m.subject.Subject, hidden: true}
		v.prefix, err = e.run(ctx, v.Schema)
		if err := ifRetryable(err); err != nil {
			return nil, err
		}
		v.marked = true
	}
	if v.prefix == nil && v.Type == schema.Avro {
		return noSchema(value), nil
	}
	return v.prefix, nil
}

// guess is for a message that names no version, as those of the Go client without batching. It takes the newest version that
// fits, unless another would read other values.
func (m *Marker) guess(ctx context.Context, value []byte) ([]byte, error) {
	if m.state.SchemaOf(m.subject).Type == subjects.JSON && json.Valid(value) {
		return schemaid.Prefix(m.subject.ID, nil), nil
	}
	if err := m.refreshSince(ctx, m.began); err != nil {
		return nil, err
	}
	fits := func(v *version) bool { return v.form().fits(value) }
	chosen := m.find(fits)
	if chosen == nil {
		return nil, nil
	}
	disagrees := func(v *version) bool { return v != chosen && fits(v) && !readAlike(v.form(), chosen.form(), value) }
	if m.isMarked(value) || chosen.Type == schema.Avro && slices.ContainsFunc(m.versions, disagrees) {
		return noSchema(value), nil
	}
	return m.prefixOfVersion(ctx, chosen, value)
}

func readAlike(a, b *form, value []byte) bool {
	one, badOne := a.codec.Decode(schemacodec.Message{Value: value})
	other, badOther := b.codec.Decode(schemacodec.Message{Value: value})
	return cmp.Or(badOne, badOther) == nil && bytes.Equal(one, other)
}
