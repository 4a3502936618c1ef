package kafka

import (
	"context"

	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/naming"
)

// ForREST returns what the admin REST calls, after Attach. It is nil for a nil front end. It leads to the same coordinator and
// the same configs as the requests of Kafka's own tools do.
func (f *Frontend) ForREST() *kafkaadmin.Service {
	if f == nil {
		return nil
	}
	records := f.core.Catalog
	return &kafkaadmin.Service{
		Groups: &restGroups{
			Coordinator: f.groups, Shares: f.shares, Authorizer: records.Authorizer, TopicName: f.topicName,
			Topic: func(ctx context.Context, name naming.TopicName) (group.Topic, error) {
				t, err := records.Describe(ctx, name)
				return asGroupTopic(t), err
			},
		},
		Topics: &restTopics{Catalog: records, Limits: f.configLimits(), CheckNewName: checkNewName,
			ConfigsOf: f.configsOf},
		Shares:     f.shares,
		ServeRelay: f.serveRelay,
		Locate: func(ctx context.Context, groupID string) (ownership.Location, error) {
			return f.bundles.Locate(ctx, coordinator.TopicOf(groupID), false)
		},
	}
}
