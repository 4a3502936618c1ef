package messages

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schemacodec"
	"geminga/rpc/pulsarpb"
)

// pollInterval is how often the end of a topic is asked for new messages.
const pollInterval = 200 * time.Millisecond

// offsetReader prints messages from one of Kafka's offsets on. It reads pages by the admin REST, because a reader of the binary
// protocol is told no offsets, and gets either the log or what compaction has kept, but not both.
type offsetReader struct {
	*printer
	offset int64
	count  uint64        // 0: no limit
	follow bool          // else it ends where the partitions ended at its start
	idle   time.Duration // 0: no limit

	admin   *adminclient.Client
	ranges  map[int]adminclient.OffsetRange // by partition
	written atomic.Int64
}

func (r *offsetReader) run(ctx context.Context) (err error) {
	r.admin, err = r.Admin()
	if err != nil {
		return err
	}
	ranges, err := r.admin.OffsetRanges(ctx, r.conn.topic)
	if err != nil {
		return session.HintOn(session.NotFound, err, "geminga topics list shows the topics that exist.")
	}
	r.ranges = map[int]adminclient.OffsetRange{}
	for _, p := range ranges {
		r.ranges[p.Partition] = p
		if p.Start > r.offset {
			r.Warn(fmt.Sprintf("partition %d begins at the offset %d", p.Partition, p.Start))
		}
	}
	defer r.progress(&r.written)()
	if r.follow {
		return r.printPages(ctx, r.conn.topic, math.MaxInt64)
	}
	for _, p := range ranges {
		name := r.conn.topic
		if len(ranges) > 1 {
			name = name.WithPartition(p.Partition)
		}
		if p.End > max(r.offset, p.Start) && !r.hasEnough() {
			if err := r.printPages(ctx, name, p.End); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *offsetReader) hasEnough() bool { return r.count > 0 && uint64(r.written.Load()) >= r.count }

// printPages stops before the offset end.
func (r *offsetReader) printPages(ctx context.Context, name naming.TopicName, end int64) error {
	var page adminclient.RawPage
	for last := time.Now(); ; {
		var err error
		if page, err = r.nextPage(ctx, name, page.Next); err != nil {
			return err
		}
		before := r.written.Load()
		ended, err := r.addPage(ctx, page.Messages, end)
		if err := cmp.Or(r.flush(), err); err != nil || ended || page.End && !r.follow {
			return err
		}
		if r.written.Load() > before {
			last = time.Now()
		}
		if !page.End {
			continue
		}
		if r.idle > 0 && time.Since(last) >= r.idle {
			return tooFew(r.written.Load(), r.count, "geminga topics offsets shows where the partitions end.")
		}
		if err := pause(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// tooFew is the error of a command that has waited in vain for a count of messages. It is nil if there is no count.
func tooFew(written int64, count uint64, hint string) error {
	if count == 0 {
		return nil
	}
	return session.Fail(session.Unreachable, fmt.Errorf("only %d of %s came", written, units.Plural(int64(count), "message")),
		hint)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// nextPage outlasts the move of a partition, and the restart of a broker.
func (r *offsetReader) nextPage(ctx context.Context, name naming.TopicName, next string) (adminclient.RawPage, error) {
	for began := time.Now(); ; {
		page, err := r.admin.MessagesFromOffset(ctx, name, r.offset, next)
		if session.CodeOf(err) != session.Unreachable || time.Since(began) > r.Timeout {
			return page, err
		}
		if err := pause(ctx, pollInterval); err != nil {
			return page, err
		}
	}
}

func (r *offsetReader) addPage(ctx context.Context, messages []adminclient.RawMessage, end int64) (ended bool, _ error) {
	for i := range messages {
		m := &messages[i]
		offset := int64(noOffset)
		if m.Offset != nil {
			offset = *m.Offset
			if offset >= end {
				return true, nil
			}
			if offset < max(r.offset, r.ranges[max(0, m.Partition)].Start) {
				continue
			}
		}
		if err := r.addMessage(ctx, m, offset); err != nil || r.hasEnough() {
			return true, err
		}
	}
	return false, nil
}

// addMessage warns of a message that it cannot read, and goes on.
func (r *offsetReader) addMessage(ctx context.Context, raw *adminclient.RawMessage, offset int64) error {
	why := raw.Value.Error
	switch {
	case raw.Encrypted:
		why = errEncrypted.Error()
	case raw.Value.Truncated:
		why = "it is longer than " + units.Size(maxMessage)
	}
	if why != "" {
		r.Warn(fmt.Sprintf("the message %s is left out: %s", raw.ID, why))
		return nil
	}
	m, err := messageOf(raw)
	if err != nil {
		return fmt.Errorf("%w: the message %s: %w", adminclient.ErrBadAnswer, raw.ID, err)
	}
	if err := r.addAt(ctx, m, offset); err != nil {
		return err
	}
	r.written.Add(1)
	return nil
}

// messageOf returns what a reader would have received.
func messageOf(raw *adminclient.RawMessage) (*client.Message, error) {
	m := &client.Message{
		PublishTime: time.UnixMilli(raw.PublishTime), Producer: raw.Producer, ReplicatedFrom: raw.ReplicatedFrom,
		SchemaVersion: *cmp.Or(raw.SchemaVersion, new(client.NoSchema)),
		NullValue:     raw.Value.Encoding == schemacodec.AsNull, HasKey: raw.Key != nil,
	}
	if raw.EventTime > 0 {
		m.EventTime = time.UnixMilli(raw.EventTime)
	}
	if m.HasKey {
		m.Key, m.KeyBase64 = raw.Key.Data, raw.Key.Encoding == schemacodec.AsBase64
	}
	var badID, badValue, badHeaders error
	m.ID, badID = parseID(raw.ID)
	m.ID.Partition = int32(raw.Partition)
	m.Payload = []byte(raw.Value.Data)
	if raw.Value.Encoding == schemacodec.AsBase64 {
		m.Payload, badValue = base64.StdEncoding.DecodeString(raw.Value.Data)
	}
	m.PropertyList, badHeaders = propertiesOf(raw)
	return m, errors.Join(badID, badValue, badHeaders)
}

func propertiesOf(raw *adminclient.RawMessage) (list []*pulsarpb.KeyValue, _ error) {
	if raw.Headers == nil {
		for name, value := range raw.Properties {
			list = append(list, &pulsarpb.KeyValue{Key: &name, Value: &value})
		}
		return list, nil
	}
	var headers []schemacodec.Header
	err := json.Unmarshal(raw.Headers, &headers)
	for _, h := range headers {
		key, value := h.Bytes()
		list = append(list, &pulsarpb.KeyValue{Key: new(string(key)), Value: new(string(value))})
	}
	return list, err
}
