package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
)

// FetchBytes is about the most that one call of Fetch returns.
const FetchBytes = 8 << 20

const (
	readCommitted = 1
	// importBytes keeps a request well below what a broker takes.
	importBytes = 32 << 20
)

// Partition names one.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

// atLeaders calls send for each leader at once, with the places of its partitions. send sets the errors of the answered ones.
func (c *Client) atLeaders(
	ctx context.Context, parts []Partition, send func(leader kmsg.Requestor, places []int, errs []error) error,
) []error {
	errs, byLeader := make([]error, len(parts)), map[int32][]int{}
	unknown := c.learnLeaders(ctx, parts)
	unanswered := fmt.Errorf("%w from %s for a partition", ErrUnreachable, c.name)
	for i, p := range parts {
		if leaders := c.leaders[p.Topic]; int(p.Index) < len(leaders) && leaders[p.Index] >= 0 {
			byLeader[leaders[p.Index]] = append(byLeader[leaders[p.Index]], i)
			errs[i] = unanswered
		} else {
			errs[i] = cmp.Or(unknown, c.refused(p, kerr.LeaderNotAvailable.Code, nil))
		}
	}
	var all sync.WaitGroup
	for leader, places := range byLeader {
		all.Go(func() {
			if err := send(c.conns.Broker(int(leader)), places, errs); err != nil {
				for _, i := range places {
					errs[i] = err
				}
			}
		})
	}
	all.Wait()
	for i, err := range errs {
		if Retryable(err) {
			delete(c.leaders, parts[i].Topic)
		}
	}
	return errs
}

func (c *Client) learnLeaders(ctx context.Context, parts []Partition) error {
	missing := map[string]bool{}
	for _, p := range parts {
		if int(p.Index) >= len(c.leaders[p.Topic]) {
			missing[p.Topic] = true
		}
	}
	if len(missing) == 0 {
		return nil
	}
	cluster, err := c.Describe(ctx, slices.Collect(maps.Keys(missing))...)
	for name, t := range cluster.Topics {
		c.leaders[name] = t.Leaders
	}
	return err
}

// byTopic returns some places grouped by their topics, in the order in which those first occur, and the place of each partition.
func byTopic(parts []Partition, places []int) (groups [][]int, placeOf map[Partition]int) {
	groupOf, placeOf := map[string]int{}, map[Partition]int{}
	for _, i := range places {
		g, known := groupOf[parts[i].Topic]
		if !known {
			g = len(groups)
			groupOf[parts[i].Topic] = g
			groups = append(groups, nil)
		}
		groups[g] = append(groups[g], i)
		placeOf[parts[i]] = i
	}
	return groups, placeOf
}

// Bound is one of a partition's offsets.
type Bound int

// The bounds.
const (
	Start  Bound = iota
	Stable       // where the oldest open transaction begins, or else the end
	End
)

// Offsets returns a bound of each partition.
func (c *Client) Offsets(ctx context.Context, bound Bound, parts ...Partition) ([]int64, error) {
	offsets := make([]int64, len(parts))
	errs := c.atLeaders(ctx, parts, func(leader kmsg.Requestor, places []int, errs []error) error {
		req, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
		asked.Timestamp = -1
		switch bound {
		case Start:
			asked.Timestamp = -2
		case Stable:
			req.IsolationLevel = readCommitted
		}
		groups, placeOf := byTopic(parts, places)
		for _, group := range groups {
			t := kmsg.ListOffsetsRequestTopic{Topic: parts[group[0]].Topic}
			for _, i := range group {
				asked.Partition = parts[i].Index
				t.Partitions = append(t.Partitions, asked)
			}
			req.Topics = append(req.Topics, t)
		}
		resp, err := ask[*kmsg.ListOffsetsResponse](ctx, c, leader, req)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if i, ok := placeOf[Partition{t.Topic, p.Partition}]; ok {
					offsets[i], errs[i] = p.Offset, c.refused(parts[i], p.ErrorCode, nil)
				}
			}
		}
		return nil
	})
	return offsets, cmp.Or(errs...)
}

// Position is where a Fetch reads.
type Position struct {
	Partition
	TopicID  [16]byte // zero: the cluster has no topic ids
	Offset   int64
	MaxBytes int32 // 0: as much as fits
}

// Fetched is what a partition has from a Position on, before its last stable offset. The first batch may begin earlier.
type Fetched struct {
	Batches []kafkaimport.Batch
	Bytes   int
	Next    int64 // the offset after the last batch; without one, that of the Position
	Stable  int64
	Err     error
}

// Fetch waits if there is nothing. Where there is more than fits, the first positions are served first.
func (c *Client) Fetch(ctx context.Context, wait time.Duration, from ...Position) []Fetched {
	parts, results, names := make([]Partition, len(from)), make([]Fetched, len(from)), map[[16]byte]string{}
	for i, p := range from {
		parts[i], names[p.TopicID] = p.Partition, p.Topic
	}
	errs := c.atLeaders(ctx, parts, func(leader kmsg.Requestor, places []int, errs []error) error {
		groups, placeOf := byTopic(parts, places)
		req := fetchRequest(from, groups)
		req.MaxWaitMillis, req.MaxBytes = int32(wait.Milliseconds()), int32(FetchBytes*int64(len(places))/int64(len(from)))
		var sent kmsg.Request = req
		if _, lacksID := names[[16]byte{}]; lacksID {
			sent = fetchByName{req}
		}
		resp, err := ask[*kmsg.FetchResponse](ctx, c, leader, sent)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if i, ok := placeOf[Partition{cmp.Or(t.Topic, names[t.TopicID]), p.Partition}]; ok {
					results[i], err = unpack(from[i], &p)
					errs[i] = cmp.Or(c.refused(parts[i], p.ErrorCode, nil), err)
				}
			}
		}
		return c.refused("Fetch", resp.ErrorCode, nil)
	})
	for i, err := range errs {
		results[i].Err = err
	}
	return results
}

// fetchByName is a Fetch of a version that names topics. A Kafka whose inter.broker.protocol.version is below 2.8 offers the
// later versions, although its topics have no ids.
type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return 12 }

func fetchRequest(from []Position, groups [][]int) *kmsg.FetchRequest {
	req, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.MinBytes, req.IsolationLevel = 1, readCommitted
	for _, group := range groups {
		t := kmsg.FetchRequestTopic{Topic: from[group[0]].Topic, TopicID: from[group[0]].TopicID}
		for _, i := range group {
			asked.Partition, asked.FetchOffset = from[i].Index, from[i].Offset
			asked.PartitionMaxBytes = cmp.Or(from[i].MaxBytes, FetchBytes/2)
			t.Partitions = append(t.Partitions, asked)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// unpack finds the aborted batches as a consumer does: they are a producer's from a listed offset on, up to its abort marker.
func unpack(from Position, p *kmsg.FetchResponseTopicPartition) (Fetched, error) {
	f := Fetched{Next: from.Offset, Stable: p.LastStableOffset, Bytes: len(p.RecordBatches)}
	listed, aborting := p.AbortedTransactions, map[int64]bool{}
	slices.SortFunc(listed, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	for records := p.RecordBatches; ; {
		batch, rest, err := kafkabatch.Cut(records)
		if err != nil && len(f.Batches) == 0 { // otherwise the next Fetch meets it
			return f, fmt.Errorf("%v, offset %d: %w", from.Partition, f.Next, err)
		}
		if batch == nil {
			return f, nil
		}
		h := kafkabatch.HeaderOf(batch)
		if h.BaseOffset >= f.Stable {
			return f, nil
		}
		for ; len(listed) > 0 && listed[0].FirstOffset < h.Next(); listed = listed[1:] {
			aborting[listed[0].ProducerID] = true
		}
		if kafkabatch.Aborts(batch) {
			delete(aborting, h.ProducerID)
		}
		if h.Next() > f.Next {
			f.Batches = append(f.Batches, kafkaimport.Batch{Data: batch, Aborted: h.Transactional && !h.Control && aborting[h.ProducerID]})
			f.Next = h.Next()
		}
		records = rest
	}
}

// Import sends a stretch to each of some partitions of a Geminga, and returns their ends. It leaves out what does not fit into a
// request, with a retryable error.
func (c *Client) Import(ctx context.Context, parts []Partition, stretches []kafkaimport.Stretch) ([]int64, []error) {
	ends := make([]int64, len(parts))
	return ends, c.atLeaders(ctx, parts, func(leader kmsg.Requestor, places []int, errs []error) error {
		req, room := &kmsg.ProduceRequest{TransactionID: new(kafkaimport.TransactionalID), Acks: -1}, importBytes
		groups, placeOf := byTopic(parts, places)
		for _, group := range groups {
			t := kmsg.ProduceRequestTopic{Topic: parts[group[0]].Topic}
			for ; len(group) > 0 && room > 0; group = group[1:] {
				encoded := stretches[group[0]].Encode()
				t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: parts[group[0]].Index, Records: encoded})
				room -= len(encoded)
			}
			req.Topics = append(req.Topics, t)
		}
		resp, err := ask[*kmsg.ProduceResponse](ctx, c, leader, req)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if i, ok := placeOf[Partition{t.Topic, p.Partition}]; ok {
					ends[i], errs[i] = p.BaseOffset, c.refused(parts[i], p.ErrorCode, p.ErrorMessage)
				}
			}
		}
		return nil
	})
}
