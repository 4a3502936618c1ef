package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// Codes of the group requests, besides those of package group.
const (
	codeCoordinatorLoading      = 14
	codeCoordinatorNotAvailable = 15
	codeNotCoordinator          = 16
	codeGroupNotAuthorized      = 30
	codeUnstableOffset          = 88
	codeInvalidRegex            = 128
)

var errBadName = errors.New("no topic can have this name")

// startGroups joins a coordinator to the broker.
func (f *Frontend) startGroups() {
	core := f.core
	f.bundles = statelog.Bundles{Owners: core.Owners, Namespaces: core.Catalog.Namespaces}
	env := coordinator.Env{
		Env: statelog.Env{
			Bookies: core.Bookies, Archive: core.Stores.Reader(), Store: core.Metadata.Async, Logger: f.log, Acquire: f.bundles.Acquire,
		},
		TopicID: f.currentTopicID, Topics: f.topicsNamed,
	}
	if core.Transactions != nil {
		env.Abandoned = f.abandoned
	}
	f.groups = coordinator.New(env, f.own.Groups)
	if core.Transactions != nil {
		core.Transactions.ServeGroups(f.endInGroup)
	}
	if core.Backups != nil {
		core.Backups.ReadGroupsWith(coordinator.BackupReader())
	}
	context.AfterFunc(core.Lifecycle.Context, f.groups.Close)
	go f.keepGroupsLoaded(core.Lifecycle.Context)
}

// loadGroupsInterval is how long the groups of a broker that has gone may be without a coordinator, if no client asks for them.
const loadGroupsInterval = 30 * time.Second

// keepGroupsLoaded loads the logs of the groups that this broker owns or should own, until ctx ends.
func (f *Frontend) keepGroupsLoaded(ctx context.Context) {
	isMine := func(ctx context.Context, topic string) bool {
		at, err := f.bundles.Locate(ctx, topic, false)
		return err == nil && at.OwnBundle() != nil
	}
	for jobs.Receive(ctx, time.After(loadGroupsInterval)) {
		if f.core.Lifecycle.Leaving.Load() {
			continue
		}
		round, cancel := context.WithTimeout(ctx, loadGroupsInterval)
		if err := f.groups.LoadStored(round, isMine); err != nil {
			f.log.Debug("not all groups are loaded", "error", err)
		}
		cancel()
	}
}

func (f *Frontend) currentTopicID(ctx context.Context, topic string) (group.TopicID, bool, error) {
	name, err := naming.ParseTopicName(topic)
	if err != nil {
		return group.TopicID{}, false, err
	}
	t, err := f.core.Catalog.Describe(ctx, name)
	if errors.Is(err, catalog.ErrNoSuchTopic) {
		return group.TopicID{}, false, nil
	}
	return t.ID(), true, err
}

// topicsNamed checks no permission: a group assigns to a member only the topics with which that was admitted.
func (f *Frontend) topicsNamed(ctx context.Context, names []string) (group.Topics, error) {
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	topics := make([]group.Topic, len(names))
	err := jobs.Each(len(names), func(i int) (err error) {
		if name, bad := f.topicName(names[i]); bad == nil {
			topics[i], err = f.groupTopic(ctx, name)
		}
		return err
	})
	known := group.Topics{}
	for i, name := range names {
		known[name] = topics[i]
	}
	return known, err
}

// shownName is kafkaName for a full name, which is how groups keep their topics.
func (f *Frontend) shownName(topic string) string {
	if name, err := naming.ParseTopicName(topic); err == nil {
		return f.kafkaName(name)
	}
	return topic
}

func (c *client) groupClient() group.Client {
	return group.Client{ID: c.clientID, Host: "/" + c.Host(), Role: c.identity.Role}
}

func (c *client) groupCaller() coordinator.Caller {
	return coordinator.Caller{Identity: c.identity, Authorizer: c.front.core.Catalog.Authorizer}
}

// groupUse is a group, with what a request needs on the topics that it names.
type groupUse struct {
	id   string
	need authz.Need
}

func reading(groupID string) groupUse    { return groupUse{groupID, authz.Consume} }
func describing(groupID string) groupUse { return groupUse{groupID, authz.DescribeOffsets} }

func (g groupUse) on(name naming.TopicName) authz.Request { return authz.InGroup(g.need, name, g.id) }

// sees reports whether the client is shown that a group has a topic, which is given by its full name.
func (c *client) sees(groupID, topic string) bool {
	name, err := naming.ParseTopicName(topic)
	return err == nil && c.may(describing(groupID).on(name))
}

// consumableName translates the name of a topic that the client may use in a group, whether it exists or not.
func (c *client) consumableName(ctx context.Context, topic string, g groupUse) (naming.TopicName, error) {
	name, err := c.front.topicName(topic)
	if err != nil {
		return name, fmt.Errorf("%w: %w", errBadName, err)
	}
	return name, c.authorize(ctx, g.on(name))
}

// consumableTopic is consumableName with what the topic is now. One that does not exist has no partitions.
func (c *client) consumableTopic(ctx context.Context, topic string, g groupUse) (group.Topic, error) {
	name, err := c.consumableName(ctx, topic, g)
	if err != nil {
		return group.Topic{}, err
	}
	return c.front.groupTopic(ctx, name)
}

func (f *Frontend) groupTopic(ctx context.Context, name naming.TopicName) (group.Topic, error) {
	t, err := f.core.Catalog.Describe(ctx, name)
	if errors.Is(err, catalog.ErrNoSuchTopic) {
		return group.Topic{Name: name.String()}, nil
	}
	return asGroupTopic(t), err
}

func asGroupTopic(t catalog.TopicInfo) group.Topic {
	return group.Topic{Name: t.Name.String(), ID: t.ID(), Partitions: int32(partitionCount(t))}
}

// askedTopic is the result of consumableTopic.
type askedTopic struct {
	group.Topic
	err error
}

func (c *client) consumableTopics(ctx context.Context, g groupUse, n int, ref func(i int) topicRef) []askedTopic {
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	topics, unlearned := make([]askedTopic, n), c.front.learnIDs(ctx, n, ref)
	jobs.All(n, func(i int) {
		t, r := &topics[i], ref(i)
		if r.byID {
			r.name, t.err = c.front.nameOfID(r.id, unlearned)
		}
		if t.err == nil {
			t.Topic, t.err = c.consumableTopic(ctx, r.name, g)
		}
		if t.err == nil && r.byID && t.ID != r.id {
			t.err = errUnknownTopicID
		}
	})
	return topics
}

// offsetCode says why a group can have no offset in a partition.
func (c *client) offsetCode(t askedTopic, partition int32) int16 {
	switch err := t.err; {
	case errors.Is(err, authz.ErrDenied):
		return codeTopicNotAuthorized
	case errors.Is(err, errUnknownTopicID):
		return codeUnknownTopicID
	case err != nil && !errors.Is(err, errBadName):
		return c.groupCode(0, err)
	case partition < 0 || partition >= t.Partitions:
		return codeUnknownTopic
	}
	return 0
}

// groupCode returns the code for the results of a coordinator's method. Clients repeat the request after any but a denial.
func (c *client) groupCode(code group.Code, err error) int16 {
	switch {
	case err == nil:
		return int16(code)
	case errors.Is(err, authz.ErrDenied):
		c.Warn(ingress.KindNotAdmitted, "Kafka group request denied", "client", c.clientID, "reason", err)
		return codeGroupNotAuthorized
	case errors.Is(err, statelog.ErrNotCoordinator):
		return codeNotCoordinator
	case errors.Is(err, statelog.ErrLoading):
		return codeCoordinatorLoading
	}
	return codeCoordinatorNotAvailable
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// shortText fits into a string of any version, whatever names the error quotes.
func shortText(err error) *string { return orNull(fmt.Sprintf("%.1000s", err)) }

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }
