package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/admin/kafkagroups"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
)

// kafkaTopicsAPI serves the configs and offsets of topics, as Kafka's clients see them.
type kafkaTopicsAPI struct {
	on      *adapter
	owners  *forwarder
	kafka   *kafkaadmin.Service
	offsets *serving.Messages
	cluster *kafkagroups.Cluster
}

func (a *kafkaTopicsAPI) kafkaTopicRoutes() []route {
	return []route{
		{"PUT", pathKafka + "/topics" + pathTopicName, authz.CreateTopic, "create a topic as a Kafka client would",
			a.on.persistent(a.createTopic)},
		{"GET", pathKafka + "/configs" + pathTopicName, authz.DescribeConfigs, "a topic's configs", a.on.persistent(a.serveConfigs)},
		{"POST", pathKafka + "/configs" + pathTopicName, authz.AlterConfigs, "change some of them",
			a.on.persistent(a.changeConfigs)},
		{"GET", pathKafka + "/offsets" + pathTopicName, authz.DescribeOffsets, "the first and the next offset of each partition",
			a.on.persistent(a.serveRanges)},
		{"GET", pathPersistent + subpathOffsets, superuser, "those of one partition; for other brokers",
			a.on.owner(a.serveRangeHere)},
	}
}

func (a *kafkaTopicsAPI) createTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) (err error) {
	var topic struct {
		Partitions int               `json:"partitions"`
		Configs    map[string]string `json:"configs,omitempty"`
	}
	if err := readStrictJSON(r, &topic); err != nil {
		return err
	}
	topic.Partitions, err = a.kafka.Topics.Create(r.Context(), name, topic.Partitions, topic.Configs)
	return reply(w, topic, err)
}

func (a *kafkaTopicsAPI) serveConfigs(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	configs, err := a.kafka.Topics.Configs(r.Context(), name.Partitioned())
	return reply(w, configs, err)
}

func (a *kafkaTopicsAPI) changeConfigs(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %s is a partition, which has the configs of its topic", errBadValue, name)
	}
	var changes map[string]*string
	if err := readStrictJSON(r, &changes); err != nil {
		return err
	}
	return replyNoContent(w, a.kafka.Topics.ChangeConfigs(r.Context(), name, changes))
}

func timeIn(r *http.Request) (*int64, error) {
	text := r.URL.Query().Get("time")
	if text == "" {
		return nil, nil
	}
	millis, err := strconv.ParseInt(text, 10, 64)
	if err != nil || millis < 0 {
		return nil, fmt.Errorf("%w: time must be milliseconds since 1970", errBadValue)
	}
	return &millis, nil
}

func (a *kafkaTopicsAPI) serveRanges(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := timeIn(r)
	if err != nil {
		return err
	}
	ranges, err := a.cluster.Ranges(r.Context(), name, millis)
	return reply(w, object{"partitions": ranges}, err)
}

func (a *kafkaTopicsAPI) serveRangeHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	millis, err := timeIn(r)
	if err != nil {
		return err
	}
	offsets, err := a.rangeHere(r.Context(), name, millis)
	return reply(w, offsets, err)
}

func (a *kafkaTopicsAPI) rangeHere(ctx context.Context, name naming.TopicName, millis *int64) (serving.OffsetRange, error) {
	offsets, err := a.offsets.OffsetRange(ctx, name, millis)
	if name.Partition < 0 || !errors.Is(err, catalog.ErrNoSuchTopic) {
		return offsets, err
	}
	var unused serving.OffsetRange
	if millis != nil {
		unused.AtTime = &unused.End
	}
	return unused, nil
}

func (a *kafkaTopicsAPI) rangeAtOwner(ctx context.Context, name naming.TopicName, millis *int64) (serving.OffsetRange, error) {
	var offsets serving.OffsetRange
	call := peerCall{method: http.MethodGet, subpath: subpathOffsets, answer: &offsets}
	if millis != nil {
		call.query = url.Values{"time": {strconv.FormatInt(*millis, 10)}}
	}
	err := a.owners.atOwner(ctx, name, call, func() (err error) {
		offsets, err = a.rangeHere(ctx, name, millis)
		return err
	})
	return offsets, ofOlderBuild(err)
}
