package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/topics/sharepartition"
)

// TopicAdmin makes changes that involve the owners of a topic's partitions, for the front ends of other protocols. It checks no
// permission.
type TopicAdmin struct {
	api     topicsAPI
	shares  *serving.Subscriptions
	brokers func() []ownership.Member // the live ones, this one first
}

// NewTopicAdmin returns one that calls other brokers as Options.Client and Options.PeerTLS say.
func NewTopicAdmin(core *broker.Core, client *http.Client, peerTLS bool) *TopicAdmin {
	owners := &forwarder{
		peers:   peers{client: client, tls: peerTLS},
		lookups: core.Owners.Lookups, listeners: core.Owners.Listeners, catalog: core.Catalog,
	}
	subscriptions := &subscriptionsAPI{owners: owners, catalog: core.Catalog, subscriptions: core.Topics.Subscriptions}
	api := topicsAPI{owners: owners, subscriptions: subscriptions, catalog: core.Catalog, topics: core.Topics.Admin}
	return &TopicAdmin{api, core.Topics.Subscriptions, core.Owners.Live}
}

// Delete removes a topic with or without partitions, by force.
func (t *TopicAdmin) Delete(ctx context.Context, name naming.TopicName) error {
	remove := func(name naming.TopicName) error { return t.api.deleteAtOwner(ctx, name, true) }
	switch n, err := t.api.catalog.Partitions(ctx, name); {
	case err != nil:
		return err
	case n == 0:
		return remove(name)
	}
	return t.api.catalog.DeletePartitions(ctx, name, remove)
}

// Grow gives a partitioned topic so many partitions.
func (t *TopicAdmin) Grow(ctx context.Context, name naming.TopicName, partitions int) error {
	return t.api.grow(ctx, name, partitions)
}

type shareAnswer struct {
	Progress *sharepartition.Progress `json:"progress"`
}

// ShareProgress returns how far a share group has come in a partition, or nil if it has not begun there.
func (t *TopicAdmin) ShareProgress(ctx context.Context, name naming.TopicName, groupID string) (*sharepartition.Progress, error) {
	var answer shareAnswer
	err := t.onShare(ctx, name, groupID, peerCall{method: http.MethodGet, answer: &answer}, func() (err error) {
		answer.Progress, err = t.shares.ShareProgress(ctx, name, groupID)
		return err
	})
	return answer.Progress, err
}

// MoveShare makes a share group go on at an offset of a partition.
func (t *TopicAdmin) MoveShare(ctx context.Context, name naming.TopicName, groupID string, offset int64) error {
	return t.onShare(ctx, name, groupID, peerCall{method: http.MethodPut, body: offset}, func() error {
		return t.shares.MoveShare(ctx, name, groupID, offset)
	})
}

// DeleteShare deletes the subscription of a share group in a partition, if there is one.
func (t *TopicAdmin) DeleteShare(ctx context.Context, name naming.TopicName, groupID string) error {
	return t.onShare(ctx, name, groupID, peerCall{method: http.MethodDelete}, func() error {
		return t.shares.DeleteShare(ctx, name, groupID)
	})
}

func (t *TopicAdmin) onShare(ctx context.Context, name naming.TopicName, groupID string, call peerCall, local func() error) error {
	call.subpath, call.query = subpathShare, url.Values{"id": {groupID}}
	err := ofOlderBuild(t.api.owners.atOwner(ctx, name, call, local))
	if _, remote := errors.AsType[*peerError](err); remote && statusOf(err) == http.StatusMethodNotAllowed {
		return fmt.Errorf("%w: %w", refusal.ErrNotAllowed, err)
	}
	return err
}
