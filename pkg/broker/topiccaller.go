package broker

import (
	"context"

	"geminga/pkg/protocol"
)

// topicCaller runs a request of the admin API on a topic's executor, and loads the topic first if need be.
type topicCaller struct {
	lookups *Lookups
	catalog *Catalog
	loaded  *topics
}

// onTopic calls do on the executor of a topic that exists and that this broker is to serve, and waits for its answer.
func onTopic[T any](ctx context.Context, tc *topicCaller, name protocol.TopicName, do func(*hosted, func(T, error))) (zero T, _ error) {
	b, err := tc.lookups.take(ctx, name)
	if err != nil {
		return zero, err
	}
	return await(ctx, name.String(), func(done func(T, error)) {
		tc.loaded.openIf(tc.catalog.exists, name, b, func(h *hosted, err error) {
			if err != nil {
				var none T
				done(none, err)
				return
			}
			do(h, done)
		})
	})
}

// change is onTopic without a result.
func (tc *topicCaller) change(ctx context.Context, name protocol.TopicName, do func(*hosted, func(error))) error {
	_, err := onTopic(ctx, tc, name, func(h *hosted, done func(struct{}, error)) {
		do(h, func(err error) { done(struct{}{}, err) })
	})
	return err
}
