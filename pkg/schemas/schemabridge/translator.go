package schemabridge

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/schemas/subjects"
)

// Translator rewrites Kafka's records for one of Pulsar's consumers, and the Pulsar messages that it would misread. It is for one
// goroutine at a time.
type Translator struct {
	history
	names     []string
	declared  schema.Schema
	decoder   schemacodec.Decoder
	forCopies bool

	own     *form // the declared schema; with AUTO_CONSUME the topic's newest, or nil
	known   int   // history.changes when the two fields below were empty
	writers map[writerKey]*writer
	files   map[*subjects.Schema][][]int // the paths of their messages

	readings map[int64]schemacodec.Reading // of the versions that Pulsar's entries have named; nil for one that is harmless

	state                         *subjects.State
	isFresh, reloaded, hasSubject bool // in this call of Translate
	path                          []int
}

// NewTranslator returns nil for a consumer that takes values as bytes, text or numbers. It does not block.
func (b *Bridge) NewTranslator(topic naming.TopicName, declared *schema.Schema, d schemacodec.Decoder) *Translator {
	if declared == nil || !isStructured(declared.Type) && declared.Type != schema.AutoConsume {
		return nil
	}
	return &Translator{history: history{bridge: b, id: schema.IDOf(topic)}, declared: *declared, decoder: d}
}

func isStructured(t schema.Type) bool {
	return t == schema.Avro || t == schema.JSON || t == schema.ProtobufNative || t == schema.KeyValue
}

// Translate returns entries as the consumer is to get them, and nil for those that stay as they are. It fails while the metadata
// does not answer.
func (t *Translator) Translate(ctx context.Context, entries [][]byte) ([][]byte, error) {
	t.state, t.isFresh, t.reloaded = t.bridge.Subjects.Cached(), !t.bridge.Active(), false
	defer func() { t.state = nil }()
	if t.names == nil {
		t.names = t.bridge.Subjects.ValueSubjects(wholeTopic(t.id))
	}
	t.hasSubject = newest(t.state, t.names) != nil
	out := make([][]byte, len(entries))
	for i, entry := range entries {
		var err error
		if c := kafkabatch.ParseConverted(entry); c != nil {
			c.MaxMessageSize = t.bridge.maxMessageSize
			out[i], err = t.translateRecords(ctx, c)
		} else {
			out[i], err = t.checkVersion(ctx, entry)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (t *Translator) translateRecords(ctx context.Context, c *kafkabatch.Converted) ([]byte, error) {
	if c.Fault == nil && !t.hasSubject && !slices.ContainsFunc(c.Messages, t.mayBeMarked) {
		return nil, nil
	}
	if err := t.prepare(ctx); err != nil || t.own == nil || !isStructured(t.own.kind) {
		return nil, err
	}
	return t.translate(ctx, c)
}

func (t *Translator) mayBeMarked(m kafkabatch.Message) bool {
	_, marked := schemaid.Find(m.SchemaHeader, m.Value)
	if t.declared.Type == schema.KeyValue || t.declared.Type == schema.AutoConsume {
		_, markedKey := schemaid.Find(nil, m.Key)
		return marked || markedKey
	}
	return marked
}

func (t *Translator) prepare(ctx context.Context) error {
	err := t.refresh(ctx)
	switch {
	case err != nil:
	case t.declared.Type == schema.AutoConsume:
		if len(t.versions) == 0 && t.bridge.Active() {
			err = t.reloadOnce(ctx)
		}
		t.own = nil
		if n := len(t.versions); n > 0 {
			t.own = t.versions[n-1].form()
		}
	case t.own == nil:
		t.own = t.bridge.formOf(t.declared)
	}
	if t.writers == nil || t.known != t.changes || len(t.writers)+len(t.files) > maxWriters {
		t.writers, t.files, t.known = map[writerKey]*writer{}, map[*subjects.Schema][][]int{}, t.changes
	}
	return err
}

func (t *Translator) reloadOnce(ctx context.Context) error {
	if t.reloaded {
		return nil
	}
	t.reloaded = true
	return t.reload(ctx)
}

func (t *Translator) translate(ctx context.Context, c *kafkabatch.Converted) (_ []byte, err error) {
	writers, changed := make([]*writer, len(c.Messages)), c.Fault != nil
	for i := range c.Messages {
		m := &c.Messages[i]
		if t.own.kind == schema.KeyValue {
			err = t.refusePair(ctx, m)
		} else if mark, ok := schemaid.Find(m.SchemaHeader, m.Value); ok && m.Value != nil {
			writers[i], err = t.unmark(ctx, m, mark)
		} else {
			t.checkBare(m)
		}
		if err != nil {
			return nil, err
		}
		changed = changed || writers[i] != nil || m.Fault != nil
	}
	if !changed {
		return nil, nil
	}
	common := t.unify(c.Messages, writers)
	entry, whole := c.Rewrite(t.exposeFaults(c.Messages, common), t.misfit())
	if t.forCopies && !whole {
		return nil, ErrNotCopied
	}
	return entry, nil
}

// schemaNamed returns nil if there is none. A record can reach a broker before the watch has brought its schema.
func (t *Translator) schemaNamed(ctx context.Context, name schemaid.Name) (_ *subjects.Schema, err error) {
	if v := t.state.ImportedFor(name, t.names); v != nil {
		return t.state.SchemaOf(v), nil
	}
	if stored := t.state.Schema(name); stored != nil || t.isFresh {
		return stored, nil
	}
	t.state, err = t.bridge.Subjects.Fresh(ctx)
	if err != nil {
		return nil, err
	}
	t.isFresh = true
	return t.state.Schema(name), nil
}

var errNoAvro = errors.New("the record names no schema, and is no value of the consumer's or of the topic's newest")

// checkBare is for a record without a mark. On a topic without a subject, applications have their own agreement about those.
func (t *Translator) checkBare(m *kafkabatch.Message) {
	if t.hasSubject && m.Value != nil && t.own.misfits(m.Value) && !t.isBareAvro(m.Value) {
		m.Fault = errNoAvro
	}
}

var errPair = errors.New("its key or value names a schema of the registry, which a KEY_VALUE schema cannot read")

func (t *Translator) refusePair(ctx context.Context, m *kafkabatch.Message) error {
	for _, part := range [][2][]byte{{m.SchemaHeader, m.Value}, {nil, m.Key}} {
		mark, ok := schemaid.Find(part[0], part[1])
		if !ok {
			continue
		}
		stored, err := t.schemaNamed(ctx, mark.Name)
		if err != nil {
			return err
		}
		if stored != nil {
			m.Fault = errPair
		}
	}
	return nil
}

// unmark cuts the mark off a value and returns its writer. It returns none for bare Avro that only begins like a mark, and for a
// message to which it has given a fault.
func (t *Translator) unmark(ctx context.Context, m *kafkabatch.Message, mark schemaid.Mark) (*writer, error) {
	stored, err := t.schemaNamed(ctx, mark.Name)
	if err != nil {
		return nil, err
	}
	var w *writer
	var payload []byte
	why := "which the registry does not have"
	if stored != nil {
		why = "and does not fit that schema"
		w, payload, err = t.writerOf(ctx, stored, mark)
		if err != nil {
			return nil, err
		}
	}
	if w != nil && !w.form.misfits(payload) {
		return t.accept(m, mark, w, payload), nil
	}
	if !t.isSafeAsItIs(m.Value, mark) {
		m.Fault = fmt.Errorf("the record names %s, %s", mark.Name, why)
	}
	return nil, nil
}

func (t *Translator) accept(m *kafkabatch.Message, mark schemaid.Mark, w *writer, payload []byte) *writer {
	switch {
	case !w.ofTopic && !mark.InHeader && t.isBareAvro(m.Value):
		m.Fault = fmt.Errorf("the record fits both the topic's schema and that with %s", mark.Name)
	case w.unreadable != nil:
		m.Fault = w.unreadable
	default:
		m.Fault = misreading(w.reading, payload)
	}
	if m.Fault != nil {
		return nil
	}
	m.Value, m.SchemaHeader = payload, nil
	return w
}

// isSafeAsItIs reports that the consumer will either read a value rightly or fail: neither JSON nor Protobuf begins with 0.
func (t *Translator) isSafeAsItIs(value []byte, mark schemaid.Mark) bool {
	if mark.InHeader {
		return t.own.kind == schema.JSON
	}
	return t.own.kind != schema.Avro || t.isBareAvro(value)
}

func (t *Translator) isBareAvro(value []byte) bool {
	n := len(t.versions) // without a version, clients decode by their own schema or by the newest
	return t.own.kind == schema.Avro && (t.own.fits(value) || n > 0 && t.versions[n-1].form().fits(value))
}
