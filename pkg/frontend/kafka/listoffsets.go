package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// The times in ListOffsets that are none.
const (
	timeLatest   = -1
	timeEarliest = -2
	timeLargest  = -3

	timeEarliestLocal   = -4
	timeLatestTiered    = -5
	timeEarliestPending = -6 // the next to be uploaded
)

// The versions from which on there are tiers, and a timeout for what needs an object store.
const (
	tiersSince        = 8
	storeTimeoutSince = 10
)

// ListOffsets finds the end of a partition, its start, the bounds of its tiers, or the first record at or after a time.
func handleListOffsets(ctx context.Context, c *fetcher, req *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrListOffsetsResponse()
	var keys []partitionKey
	var times []int64
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			keys, times = append(keys, partitionKey{topicRef{name: t.Topic}, p.Partition}), append(times, p.Timestamp)
		}
	}
	readers, errs := c.openReaders(ctx, keys, authz.DescribeOffsets)
	results := make([]kmsg.ListOffsetsResponseTopicPartition, len(keys))
	confirmOwner := c.front.confirmOwner(ctx)
	storeDeadline := time.Now().Add(millis(req.TimeoutMillis))
	jobs.All(len(keys), func(i int) {
		found, err := offsetlog.Found{Offset: -1, Timestamp: -1}, errs[i]
		if err == nil {
			err = confirmOwner(&readers[i].openPartition)
		}
		code := codeOf(err)
		if err == nil {
			found, code = c.front.listOffset(ctx, &readers[i].openPartition, req, times[i], storeDeadline)
		}
		results[i] = kmsg.NewListOffsetsResponseTopicPartition()
		results[i].Partition, results[i].ErrorCode = keys[i].index, code
		if code == 0 {
			results[i].Offset, results[i].Timestamp = found.Offset, found.Timestamp
		}
	})
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: results[:len(t.Partitions)]})
		results = results[len(t.Partitions):]
	}
	return resp
}

func (f *Frontend) listOffset(
	ctx context.Context, p *openPartition, req *kmsg.ListOffsetsRequest, millis int64, storeDeadline time.Time,
) (offsetlog.Found, int16) {
	switch {
	case req.Version < tiersSince:
	case millis < timeEarliestPending:
		return offsetlog.Found{}, codeUnsupportedVersion
	case millis <= timeEarliestLocal:
		offset, err := f.boundOfTier(ctx, p, millis)
		return offsetlog.Found{Offset: offset, Timestamp: -1}, codeOf(err)
	case req.Version >= storeTimeoutSince && req.TimeoutMillis > 0 && p.log.UsesStore():
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, storeDeadline)
		defer cancel()
	}
	found, err := p.findReadable(ctx, millis, req.IsolationLevel == readCommitted)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return found, codeAdminTimedOut
	}
	if err == nil && millis == timeLatest {
		p.loaded.Topic.Kafka().Fetchers().Hold(found.Offset)
	}
	return found, codeOf(err)
}

// boundOfTier gives the start, -1 and -1 for a partition without tiers, as Kafka does.
func (f *Frontend) boundOfTier(ctx context.Context, p *openPartition, which int64) (int64, error) {
	if which == timeEarliestLocal {
		return jobs.Await(ctx, "first offset on the bookies", p.log.LocalStart)
	}
	pending, err := jobs.Await(ctx, "last offset in a store", p.log.AfterUploads)
	switch {
	case which == timeLatestTiered:
		return max(-1, pending-1), err
	case pending >= 0 || err != nil:
		return pending, err
	}
	_, policies, err := f.core.Catalog.Policies.PoliciesOfTopic(ctx, p.loaded.Name)
	if rules := f.core.Stores.OffloadRules(&policies); err != nil || !rules.Uploads() {
		return -1, err
	}
	return p.start(ctx)
}

// findReadable is find for a partition that ends at its last stable offset, if only committed records are wanted.
func (p *openPartition) findReadable(ctx context.Context, millis int64, committed bool) (offsetlog.Found, error) {
	found, err := p.find(ctx, millis)
	if !committed || err != nil || millis == timeEarliest {
		return found, err
	}
	start, err := p.start(ctx)
	stable := max(start, p.log.Stable())
	if millis == timeLatest {
		found.Offset = min(found.Offset, stable)
	} else if found.Offset >= stable {
		found = offsetlog.Found{Offset: -1, Timestamp: -1}
	}
	return found, err
}

func (p *openPartition) find(ctx context.Context, millis int64) (offsetlog.Found, error) {
	switch millis {
	case timeLatest:
		return offsetlog.Found{Offset: p.log.End(), Timestamp: -1}, nil
	case timeEarliest:
		start, err := p.start(ctx)
		return offsetlog.Found{Offset: start, Timestamp: -1}, err
	case timeLargest:
		return jobs.Await(ctx, "largest timestamp", p.log.FindLatestTime)
	}
	return jobs.Await(ctx, "offset for a time", func(done func(offsetlog.Found, error)) { p.log.FindTime(millis, done) })
}
