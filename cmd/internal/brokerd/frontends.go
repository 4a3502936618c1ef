package brokerd

import (
	"context"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/frontend/pulsar"
)

// frontends returns the protocols that the broker speaks.
func (s *server) frontends(o pulsar.Options) []broker.Frontend {
	s.pulsar = pulsar.New(o)
	all := []broker.Frontend{s.pulsar}
	k, _ := s.conf.KafkaOptions() // checked with the settings
	if len(k.Listeners) == 0 {
		return all
	}
	k.TLSConfig, k.ClusterID = o.TLSConfig, s.kafkaClusterID
	k.Topics = func(core *broker.Core) kafka.TopicAdmin {
		return admin.NewTopicAdmin(core, s.peers, s.conf.CallsByTLS())
	}
	k.Quorum, k.Peers = s.client.Quorum, s.peers
	s.kafka = kafka.New(k)
	return append(all, s.kafka)
}

// kafkaClusterID is never a stand-in for the UUID: clients take an id that changes for another cluster.
func (s *server) kafkaClusterID(ctx context.Context) string {
	if s.uuid.Get() == "" {
		_ = s.client.EnsureUUID(ctx) // then the answer names none
	}
	return s.uuid.Get()
}
