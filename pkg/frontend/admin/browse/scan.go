package browse

import (
	"context"
	"iter"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/storage/ledger"
)

// Partition is one that this broker owns, or a topic without partitions.
type Partition struct {
	View     func(context.Context) (managedledger.View, error)
	FindTime func(ctx context.Context, millis int64) (ledger.Position, error)
	Schema   func(ctx context.Context, version int64) (schema.Stored, error)
	// CheckOffsets fails unless the indexes in the entries are Kafka's offsets. They change when older messages get theirs.
	CheckOffsets func(context.Context) error
}

// Scanned is what a query has found in one partition.
type Scanned struct {
	Found   []Found `json:"found"`
	Start   Place   `json:"start"`
	Reached Place   `json:"reached"`
	Horizon int64   `json:"horizon"` // the publish time of the last entry that was read
	End     bool    `json:"end"`
	Work
}

// Found is a message with the place from which a scan in the same direction finds it again.
type Found struct {
	Message Message `json:"message"`
	From    Place   `json:"from"`
}

// Work is what has been looked at, found or not. Bytes count again when they are decompressed or decoded.
type Work struct {
	Messages int `json:"scannedMessages"`
	Bytes    int `json:"scannedBytes"`
}

const (
	// maxScanTime ends a scan early, so that slow bookies give short pages rather than timeouts.
	maxScanTime = 5 * time.Second
	// messageOverhead is counted for each message, so that a batch of empty ones is not free.
	messageOverhead = 32
	scanAttempts    = 3
)

// Scan reads until it has found enough, has used up its bytes, or is at the end. It always gets further.
func (p Partition) Scan(ctx context.Context, q *Query) (*Scanned, error) {
	from := q.from
	if q.fromTime != nil {
		at, err := p.FindTime(ctx, *q.fromTime)
		from = placeOf(at, 0)
		if err != nil {
			return nil, err
		}
	}
	if q.fromOffset != nil {
		if err := p.CheckOffsets(ctx); err != nil {
			return nil, err
		}
	}
	for attempt := 1; ; attempt++ {
		view, err := p.View(ctx)
		if err != nil {
			return nil, err
		}
		s := &scan{
			query: q, text: strings.ToLower(q.text), log: newStoredLog(view), until: time.Now().Add(maxScanTime),
			decoders: decoders{get: p.Schema, byVersion: map[int64]decoder{}, off: q.raw, marked: schemacodec.Marked{Get: p.registered}},
		}
		if err := s.run(ctx, from); err == nil || !view.Outdated() || attempt == scanAttempts {
			return &s.Scanned, err
		}
	}
}

type scan struct {
	Scanned
	query    *Query
	text     string // in lower case
	log      *storedLog
	decoders decoders
	until    time.Time
}

func (s *scan) run(ctx context.Context, from Place) (err error) {
	if offset := s.query.fromOffset; offset != nil {
		if from, err = s.log.findOffset(ctx, *offset); err != nil {
			return err
		}
	}
	from.Entry = max(0, from.Entry)
	if from == latest() {
		from = s.log.end()
	}
	s.Start, s.Reached = from, from
	entries, err := s.entries(ctx)
	if err != nil {
		return err
	}
	for e, err := range entries {
		if err != nil || s.done() {
			return err
		}
		if whole, err := s.scanEntry(ctx, e); err != nil || !whole {
			return err
		}
	}
	s.End = true
	return nil
}

func (s *scan) entries(ctx context.Context) (iter.Seq2[entry, error], error) {
	at := s.Start.position()
	if s.query.backward && s.Start.Index > 0 { // a part of that entry lies before the start
		at.Entry++
	}
	i, err := s.log.find(ctx, at)
	if s.query.backward {
		return s.log.backward(ctx, i), err
	}
	return s.log.forward(ctx, i), err
}

func (s *scan) done() bool {
	return s.Reached != s.Start && (len(s.Found) >= s.query.limit || s.Bytes >= s.query.maxScanBytes || time.Now().After(s.until))
}

// scanEntry reports whether it has got through the entry.
func (s *scan) scanEntry(ctx context.Context, e entry) (bool, error) {
	u, err := s.log.unpack(ctx, e)
	if err != nil {
		return false, err
	}
	s.Horizon = int64(u.meta.GetPublishTime())
	defer func() { s.Bytes += u.work }() // afterwards, or a large batch would be unpacked for one message a page
	for n := range u.count {
		from, past := placeOf(e.position, n), placeOf(e.position, n+1)
		if s.query.backward {
			from, past = placeOf(e.position, u.count-n), placeOf(e.position, u.count-n-1)
		}
		switch {
		case s.query.backward && s.Start.before(from), !s.query.backward && from.before(s.Start):
			continue
		case s.done():
			return false, nil
		}
		if err := s.scanMessage(ctx, u, from, min(from.Index, past.Index)); err != nil {
			return false, err
		}
		s.Reached = past
	}
	s.Reached = placeOf(e.position, 0)
	if !s.query.backward {
		s.Reached.Entry++
	}
	return true, nil
}

func (s *scan) scanMessage(ctx context.Context, u *unpacked, from Place, index int64) error {
	single, value := u.message(int(index))
	s.Bytes += messageOverhead
	if single.GetCompactedOut() {
		return nil
	}
	s.Messages++
	raw := schemacodec.Message{Key: keyOf(single), Value: value}
	if q := s.query; q.key != nil && string(raw.Key) != *q.key {
		return nil
	}
	if single.GetNullValue() {
		raw.Value = nil
	}
	m := describe(u, Place{from.Ledger, from.Entry, index}, single)
	if err := s.decoders.decode(ctx, &m, raw, u.fault); err != nil {
		return err
	}
	if err := s.decoders.decodeMarked(ctx, &m, raw, single.Properties); err != nil {
		return err
	}
	s.Bytes += len(m.Value.Data) + proto.Size(single)
	if s.text != "" && !m.contains(s.text, raw) {
		return nil
	}
	m.Value = m.Value.Cut(s.query.maxValueBytes)
	if m.Key != nil {
		s.Bytes += len(m.Key.Data)
		m.Key = new(m.Key.Cut(s.query.maxValueBytes))
	} else if raw.Key != nil {
		m.Key = new(schemacodec.Show(raw.Key, s.query.maxValueBytes))
	}
	s.Found = append(s.Found, Found{m, from})
	return nil
}
