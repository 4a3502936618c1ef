package schemabridge

import (
	"context"
	"slices"
	"sync"
	"time"

	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/storage/metastore"
)

// form is a schema as translating needs it. It never changes.
type form struct {
	kind    schema.Type
	avro    *schema.AvroText   // of Avro
	codec   *schemacodec.Codec // nil: the library refuses the schema
	message string             // of ProtobufNative
}

// fits reports that a payload is certainly a value of the schema.
func (f *form) fits(payload []byte) bool { return f.codec != nil && f.codec.Fits(payload) }

// misfits reports that a payload is certainly not one. Only the readers of Avro do not notice that themselves.
func (f *form) misfits(payload []byte) bool {
	return f.kind == schema.Avro && f.codec != nil && !f.codec.Fits(payload)
}

func (f *form) sameAvro(other *form) bool {
	return f.avro != nil && other.avro != nil && f.avro.Whole == other.avro.Whole
}

type formKey struct {
	kind schema.Type
	data string
}

const formCacheSize = 4 << 20

// formOf lets the readers of all partitions share their forms.
func (b *Bridge) formOf(s schema.Schema) *form {
	f, _ := b.forms.Get(context.Background(), formKey{s.Type, string(s.Data)}, func() (*form, int, error) {
		return newForm(s), len(s.Data), nil
	})
	return f
}

func newForm(s schema.Schema) *form {
	f := &form{kind: s.Type, message: s.RootMessage()}
	if s.Type == schema.Avro {
		if text, err := schema.ParseAvroText(string(s.Data)); err == nil {
			f.avro, s.Data = text, []byte(text.Whole)
		}
	}
	if s.Type == schema.Avro || s.Type == schema.JSON || s.Type == schema.ProtobufNative {
		f.codec, _ = schemacodec.New(schemacodec.Schema{Type: s.Type.String(), Data: s.Data})
	}
	if f.codec == nil && f.avro != nil { // clients accept defaults that do not fit their types
		f.codec, _ = schemacodec.New(schemacodec.Schema{Type: s.Type.String(), Data: []byte(f.avro.Encoding())})
	}
	return f
}

// version is one of a topic's, as one reader knows it.
type version struct {
	schema.Stored
	form func() *form

	marked bool // for a Marker: prefix is known
	prefix []byte
}

// history has the versions of a topic for one reader.
type history struct {
	bridge   *Bridge
	id       schema.ID
	versions []*version
	read     time.Time
	failed   time.Time
	changes  int
}

const (
	// historyAge bounds how long a reader goes on with the numbers of a schema that was deleted by force.
	historyAge = 2 * time.Second
	// outagePause is how long it goes on with what it knows after the metadata has not answered.
	outagePause = 30 * time.Second
)

func (h *history) refresh(ctx context.Context) error {
	return h.refreshSince(ctx, time.Now().Add(-historyAge))
}

// refreshSince reads the versions unless that has been done after a time. It fails only if they have never been read.
func (h *history) refreshSince(ctx context.Context, since time.Time) error {
	if h.read.After(since) || time.Since(h.failed) < outagePause {
		return nil
	}
	err := h.reload(ctx)
	if err != nil && !h.read.IsZero() {
		h.failed, err = time.Now(), nil
	}
	return err
}

func (h *history) reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.Timeout)
	defer cancel()
	all, err := h.bridge.topics.All(ctx, h.id)
	if err != nil {
		return err
	}
	h.read = time.Now()
	same := func(v *version, s schema.Stored) bool { return v.Version == s.Version && v.Timestamp == s.Timestamp }
	if slices.EqualFunc(h.versions, all, same) {
		return nil
	}
	h.versions, h.changes = nil, h.changes+1
	for _, s := range all {
		h.versions = append(h.versions, &version{Stored: s, form: sync.OnceValue(func() *form { return h.bridge.formOf(s.Schema) })})
	}
	return nil
}

// find returns the newest version that matches, or nil.
func (h *history) find(matches func(*version) bool) *version {
	for _, v := range slices.Backward(h.versions) {
		if matches(v) {
			return v
		}
	}
	return nil
}

func (h *history) numbered(n int64) *version {
	return h.find(func(v *version) bool { return v.Version == n })
}
