package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/frontend/kafka/sharing"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txnbuffer"
)

// Package sharing serves the requests of share groups. This file joins it to a connection.

func (f *Frontend) startShareGroups() {
	f.shares = sharing.New(sharing.Env{
		Core: f.core, Groups: f.groups, Owners: f.own.Topics(f.core), ReadAhead: &f.ahead, AllShare: f.nodes.allShare,
		AllKnowDeadLetters: f.nodes.allKnowDeadLetters, TopicName: f.topicName, KafkaName: f.kafkaName,
	})
	f.core.Topics.ServeShareGroups(f.shares)
}

// serveShare is serve for the requests of share groups.
func serveShare[R kmsg.Request](
	least, most int16, handle func(*sharing.Service, context.Context, sharing.Client, R) kmsg.Response,
) apiKey {
	return serveFetcher(least, most, func(ctx context.Context, c *fetcher, req R) kmsg.Response {
		return handle(c.front.shares, ctx, shareClient{c}, req)
	})
}

// shareFetched is the result of a ShareFetch. It is encoded by hand, so that stored batches are not copied.
type shareFetched struct {
	*kmsg.ShareFetchResponse
	result *sharing.Result
}

func handleShareFetch(ctx context.Context, c *fetcher, req *kmsg.ShareFetchRequest) kmsg.Response {
	req.MaxBytes = c.quota.limitFetch(req.MaxBytes)
	f := &shareFetched{kmsg.NewPtrShareFetchResponse(), c.front.shares.Fetch(ctx, shareClient{c}, req)}
	f.ThrottleMillis = c.quota.spend(quota.Consumer, f.result.Bytes)
	c.front.core.Options.Traffic.Add(traffic.Consume, "", f.result.Bytes)
	return f
}

// encode appends the response. The pieces take over the references of the batches.
func (f *shareFetched) encode(w writer) (_ []byte, pieces []piece) {
	w.int32(f.ThrottleMillis)
	w.result(f.result.Code, f.result.Message)
	w.int32(f.result.LockMillis)
	topics := f.result.ByTopic()
	w.length(len(topics))
	for _, partitions := range topics {
		w.b = append(w.b, partitions[0].TopicID[:]...)
		w.length(len(partitions))
		for _, p := range partitions {
			w.int32(p.Partition)
			w.result(p.Code, p.Message)
			w.result(p.AckCode, p.AckMessage)
			w.int32(-1) // neither the leader nor its epoch is named, so a client asks Metadata
			w.int32(-1)
			w.noTags()
			w.length(p.Bytes)
			for _, batch := range p.Batches {
				pieces = append(pieces, piece{len(w.b), batch})
			}
			w.length(len(p.Acquired))
			for _, a := range p.Acquired {
				w.int64(a.First)
				w.int64(a.Last)
				w.int16(a.Deliveries)
				w.noTags()
			}
			w.noTags()
		}
		w.noTags()
	}
	w.length(0) // endpoints
	w.noTags()
	return w.b, pieces
}

// shareClient implements sharing.Client.
type shareClient struct{ c *fetcher }

func (s shareClient) Caller() coordinator.Caller                 { return s.c.groupCaller() }
func (s shareClient) AsMember() group.Client                     { return s.c.groupClient() }
func (s shareClient) AsFetcher() kafkareaders.Client             { return s.c.asFetcher() }
func (s shareClient) GroupCode(code group.Code, err error) int16 { return s.c.groupCode(code, err) }
func (s shareClient) PartitionCode(err error) int16              { return codeOf(err) }

func (s shareClient) Refused(reason error) {
	s.c.Warn(ingress.KindNotAdmitted, "Kafka share consumer not served", "client", s.c.clientID, "reason", reason)
}

func (s shareClient) GroupOperations(ctx context.Context, groupID string) int32 {
	return s.c.authorizedOperations(ctx, acl.Group, authz.Request{Name: groupID})
}

func (s shareClient) ShownName(groupID, fullName string) (string, bool) {
	return s.c.front.shownName(fullName), s.c.sees(groupID, fullName)
}

func (s shareClient) Topics(ctx context.Context, groupID string, need authz.Need, names []string) []sharing.Topic {
	topics := make([]sharing.Topic, len(names))
	for i, t := range s.c.consumableTopics(ctx, groupUse{groupID, need}, len(names), func(i int) topicRef {
		return topicRef{name: names[i]}
	}) {
		if t.err == nil {
			topics[i].Topic = t.Topic
		} else if !errors.Is(t.err, errBadName) {
			topics[i].Code, topics[i].Err = s.c.offsetCode(t, 0), t.err
		}
	}
	return topics
}

func (s shareClient) Open(ctx context.Context, keys []sharing.Key) ([]sharing.Source, []error) {
	partitions := make([]partitionKey, len(keys))
	for i, key := range keys {
		partitions[i] = partitionKey{topicRef{id: key.TopicID, byID: true}, key.Partition}
	}
	readers, errs := s.c.openReaders(ctx, partitions, authz.Consume)
	sources := make([]sharing.Source, len(keys))
	for i, r := range readers {
		if r == nil {
			continue
		}
		if r.marker == nil {
			r.marker = s.c.front.core.Catalog.Schemas.Bridge.NewMarker(r.loaded.Name)
		}
		sources[i] = shareSource{r}
	}
	return sources, errs
}

// shareSource implements sharing.Source.
type shareSource struct{ r *partitionReader }

func (s shareSource) Loaded() *serving.Loaded         { return s.r.loaded }
func (s shareSource) Log() *offsetlog.Log             { return s.r.log }
func (s shareSource) BeginBatches()                   { s.r.marker.Begin() }
func (s shareSource) Pause() time.Duration            { return s.r.pause() }
func (s shareSource) Delivered(messages, bytes int64) { s.r.delivered(messages, bytes) }

func (s shareSource) Judge(entry []byte, at ledger.Position) txnbuffer.Verdict {
	return s.r.loaded.Topic.Transactions().Judge(entry, at)
}

func (s shareSource) Convert(ctx context.Context, entry []byte) ([]byte, error) {
	return s.r.marker.Fetched(ctx, entry)
}
