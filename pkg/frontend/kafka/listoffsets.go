package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/offsetlog"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// The times in ListOffsets that are none.
const (
	timeLatest   = -1
	timeEarliest = -2
	timeLargest  = -3
)

// ListOffsets finds the end of a partition, its start, or the first record at or after a time.
func handleListOffsets(ctx context.Context, c *conn, req *kmsg.ListOffsetsRequest) kmsg.Response {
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
	jobs.All(len(keys), func(i int) {
		found, err := offsetlog.Found{Offset: -1, Timestamp: -1}, errs[i]
		if err == nil {
			err = confirmOwner(&readers[i].openPartition)
		}
		if err == nil {
			found, err = readers[i].findReadable(ctx, times[i], req.IsolationLevel == readCommitted)
		}
		results[i] = kmsg.NewListOffsetsResponseTopicPartition()
		results[i].Partition, results[i].ErrorCode = keys[i].index, codeOf(err)
		results[i].Offset, results[i].Timestamp = found.Offset, found.Timestamp
	})
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: results[:len(t.Partitions)]})
		results = results[len(t.Partitions):]
	}
	return resp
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
