package serving

import (
	"context"
	"errors"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

var errClosedMeanwhile = metastore.NewRetryable("the topic has just closed or moved")

// OffsetRange is what Kafka's consumers can read of a partition.
type OffsetRange struct {
	Start int64 `json:"start"` // the first offset
	End   int64 `json:"end"`   // the offset that the next message will get
	// AtTime is the first offset whose record is not older than the time that was asked for, or else End.
	AtTime *int64 `json:"atTime,omitempty"`
	// Gaps are the offsets that restores have left out.
	Gaps kafkaoffset.Gaps `json:"gaps,omitempty"`
}

// OffsetRange returns that of a partition. millis is a time to look for, or nil.
func (m *Messages) OffsetRange(ctx context.Context, name naming.TopicName, millis *int64) (OffsetRange, error) {
	o, err := onTopic(ctx, m.caller, name, func(lt *Loaded, done func(openedLog, error)) {
		lt.Topic.Kafka().InspectOffsets(func(log *offsetlog.Log, err error) { done(openedLog{lt, log}, err) })
	})
	if err == nil {
		err = o.topic.topics.owners.Confirm(ctx, o.topic.Bundle)
	}
	if err != nil {
		return OffsetRange{}, err
	}
	r, err := rangeOf(ctx, o.log, millis)
	if errors.Is(err, offsetlog.ErrClosed) {
		return r, errClosedMeanwhile
	}
	return r, err
}

func rangeOf(ctx context.Context, log *offsetlog.Log, millis *int64) (r OffsetRange, err error) {
	r.Start, err = jobs.Await(ctx, "start of the log", log.Start)
	if err != nil {
		return r, err
	}
	r.Gaps = log.Gaps()
	r.End = max(r.Start, log.End()) // before the search, so that a record which comes in between is not passed over
	if millis == nil {
		return r, nil
	}
	found, err := jobs.Await(ctx, "offset for a time", func(done func(offsetlog.Found, error)) { log.FindTime(*millis, done) })
	r.AtTime = new(r.End)
	if found.Offset >= 0 {
		r.AtTime = new(min(found.Offset, r.End))
	}
	return r, err
}
