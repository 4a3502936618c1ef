package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/authz"
)

// DeleteTopics removes topics with their messages, subscriptions and configs, also while clients use them, as in Kafka.
func handleDeleteTopics(ctx context.Context, c *client, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	var refs []topicRef
	for _, name := range req.TopicNames {
		refs = append(refs, topicRef{name: name})
	}
	for _, t := range req.Topics {
		refs = append(refs, refIn(t.Topic == nil, orEmpty(t.Topic), t.TopicID))
	}
	unlearned := c.front.learnIDs(ctx, len(refs), func(i int) topicRef { return refs[i] })
	resp := kmsg.NewPtrDeleteTopicsResponse()
	for _, ref := range refs {
		out := kmsg.DeleteTopicsResponseTopic{TopicID: ref.id}
		if !ref.byID {
			out.Topic = &ref.name
		}
		resp.Topics = append(resp.Topics, out)
	}
	errs := administer(ctx, refs, itself, func(ctx context.Context, i int) error {
		t, err := c.describeRef(ctx, refs[i], authz.DeleteTopic, unlearned)
		if err != nil {
			return err
		}
		resp.Topics[i].Topic, resp.Topics[i].TopicID = cmp.Or(resp.Topics[i].Topic, new(c.front.kafkaName(t.Name))), t.ID()
		return c.front.own.Topics(c.front.core).Delete(ctx, t.Name)
	})
	for i, err := range errs {
		resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage = adminResult(err)
	}
	return resp
}
