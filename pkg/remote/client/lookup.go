package client

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

const maxRedirects = 20

// anyBroker returns a connection to one of the addresses of the service URL.
func (c *Client) anyBroker(ctx context.Context) (cn *conn, err error) {
	first := int(c.seed.Load())
	for i := range c.seeds {
		at := (first + i) % len(c.seeds)
		if cn, err = c.connect(ctx, route{address: c.seeds[at]}); !errors.Is(err, errDisconnected) {
			c.seed.Store(uint32(at))
			return cn, err
		}
	}
	return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
}

// Broker is what a broker has said of itself on a connection.
type Broker struct {
	Version  string
	Features *pulsarpb.FeatureFlags
	// Connection differs between any two connections.
	Connection string
}

// IsGeminga reports that it is no Pulsar.
func (b Broker) IsGeminga() bool { return strings.HasPrefix(b.Version, "Geminga") }

// Broker describes one of those of the service URL.
func (c *Client) Broker(ctx context.Context) (Broker, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	cn, err := c.anyBroker(ctx)
	if err != nil {
		return Broker{}, err
	}
	return cn.broker, nil
}

// ask sends a request to any broker, again after passing errors. check returns the error within an answer.
func (c *Client) ask(
	ctx context.Context, build func(*uint64) *pulsarpb.BaseCommand, check func(*pulsarpb.BaseCommand) error,
) error {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	return retry(ctx, passing, func() error {
		cn, err := c.anyBroker(ctx)
		if err != nil {
			return err
		}
		answer, err := cn.request(ctx, build)
		if err != nil {
			return c.avoid(cn, err)
		}
		return c.avoid(cn, check(answer))
	})
}

// avoid turns to the next address of the service URL if a broker is not ready, as one is that shuts down.
func (c *Client) avoid(cn *conn, err error) error {
	if i := slices.Index(c.seeds, cn.route.address); i >= 0 && HasCode(err, pulsarpb.ServerError_ServiceNotReady) {
		c.seed.Store(uint32((i + 1) % len(c.seeds)))
	}
	return err
}

// lookup returns the route to the owner of a topic.
func (c *Client) lookup(ctx context.Context, topic string) (route, error) {
	cn, err := c.anyBroker(ctx)
	if err != nil {
		return route{}, err
	}
	seed, authoritative := cn.route.address, false
	for range maxRedirects {
		answer, err := cn.request(ctx, func(request *uint64) *pulsarpb.BaseCommand {
			return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_LOOKUP.Enum(), LookupTopic: &pulsarpb.CommandLookupTopic{
				RequestId: request, Topic: &topic, Authoritative: &authoritative, AdvertisedListenerName: optional(c.opts.ListenerName),
			}}
		})
		if err != nil {
			return route{}, c.avoid(cn, err)
		}
		r := answer.LookupTopicResponse
		next, err := c.routeOf(r, seed)
		if err != nil {
			return route{}, c.avoid(cn, err)
		}
		if r.GetResponse() == pulsarpb.CommandLookupTopicResponse_Connect {
			return next, nil
		}
		authoritative = r.GetAuthoritative()
		if cn, err = c.connect(ctx, next); err != nil {
			return route{}, err
		}
	}
	return route{}, fmt.Errorf("%w: the lookup of %s was redirected %d times", errDisconnected, topic, maxRedirects)
}

func (c *Client) routeOf(r *pulsarpb.CommandLookupTopicResponse, seed string) (route, error) {
	if r.GetResponse() == pulsarpb.CommandLookupTopicResponse_Failed {
		return route{}, &ServerError{r.GetError(), r.GetMessage()}
	}
	url := r.GetBrokerServiceUrl()
	if c.secure {
		url = r.GetBrokerServiceUrlTls()
	}
	addresses, err := Addresses(url)
	switch {
	case r.GetProxyThroughServiceUrl() && (url == "" || slices.Contains(addresses, seed)):
		return route{address: seed}, nil
	case err != nil:
		return route{}, fmt.Errorf("%w: the topic's broker has no address of the same scheme as %s", errDisconnected, c.opts.URL)
	case r.GetProxyThroughServiceUrl():
		return route{address: seed, broker: addresses[0]}, nil
	}
	return route{address: addresses[0]}, nil
}

// Partitions returns the number of a topic's partitions, and 0 if it is not partitioned. It creates no topic, unless the
// broker lacks the feature SupportsGetPartitionedMetadataWithoutAutoCreation. Such a broker never says that a topic is missing.
func (c *Client) Partitions(ctx context.Context, topic string) (int, error) {
	name, err := naming.ParseTopicName(topic)
	if err != nil {
		return 0, err
	}
	p, err := c.partitioning(ctx, name, false)
	return p.count, err
}

// partitioning is what a broker says of a topic's partitions.
type partitioning struct {
	count      int
	kafkaTopic bool
}

func (c *Client) partitioning(ctx context.Context, name naming.TopicName, create bool) (p partitioning, err error) {
	err = c.ask(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PARTITIONED_METADATA.Enum(),
			PartitionMetadata: &pulsarpb.CommandPartitionedTopicMetadata{
				RequestId: request, Topic: new(name.String()), MetadataAutoCreationEnabled: &create, AskKafkaTopic: new(true),
			}}
	}, func(answer *pulsarpb.BaseCommand) error {
		r := answer.PartitionMetadataResponse
		if r.GetResponse() == pulsarpb.CommandPartitionedTopicMetadataResponse_Failed {
			return &ServerError{r.GetError(), r.GetMessage()}
		}
		p = partitioning{int(r.GetPartitions()), r.GetKafkaTopic()}
		return nil
	})
	return p, err
}

// expand returns the partitions of a topic, or the topic itself.
func (c *Client) expand(ctx context.Context, name naming.TopicName, create bool) ([]naming.TopicName, error) {
	p, err := c.partitioning(ctx, name, create)
	return p.names(name), err
}

func (p partitioning) names(topic naming.TopicName) []naming.TopicName {
	if p.count == 0 || topic.Partition >= 0 {
		return []naming.TopicName{topic}
	}
	names := make([]naming.TopicName, p.count)
	for i := range names {
		names[i] = topic.WithPartition(i)
	}
	return names
}

// Topics returns the full names of the persistent topics of a namespace, each partition by itself.
func (c *Client) Topics(ctx context.Context, namespace string) ([]string, error) {
	return c.list(ctx, namespace, pulsarpb.CommandGetTopicsOfNamespace_PERSISTENT)
}

func (c *Client) list(
	ctx context.Context, namespace string, mode pulsarpb.CommandGetTopicsOfNamespace_Mode,
) (topics []string, err error) {
	err = c.ask(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_GET_TOPICS_OF_NAMESPACE.Enum(),
			GetTopicsOfNamespace: &pulsarpb.CommandGetTopicsOfNamespace{
				RequestId: request, Namespace: &namespace, Mode: &mode,
			}}
	}, func(answer *pulsarpb.BaseCommand) error {
		topics = answer.GetTopicsOfNamespaceResponse.GetTopics()
		return nil
	})
	return topics, err
}

// Pattern selects topics of one namespace and domain.
type Pattern struct {
	Namespace naming.NamespaceName
	domain    string
	local     *regexp.Regexp
}

// ParsePattern reads a topic's name, full or short, whose last part is a regular expression.
func ParsePattern(pattern string) (*Pattern, error) {
	name, err := naming.ParseTopicName(pattern)
	if err != nil {
		return nil, err
	}
	if _, err = regexp.Compile(name.Local); err != nil {
		return nil, fmt.Errorf("%w: the pattern of topics: %w", ErrBadOption, err)
	}
	local, err := regexp.Compile("^(?:" + name.Local + ")$")
	if err != nil {
		return nil, fmt.Errorf("%w: the pattern of topics: %w", ErrBadOption, err)
	}
	return &Pattern{name.NamespaceName(), name.Domain, local}, nil
}

// matches leaves out Pulsar's system topics, as its clients do.
func (c *Client) matches(ctx context.Context, p *Pattern) (names []naming.TopicName, _ error) {
	mode := pulsarpb.CommandGetTopicsOfNamespace_PERSISTENT
	if p.domain == naming.NonPersistent {
		mode = pulsarpb.CommandGetTopicsOfNamespace_NON_PERSISTENT
	}
	topics, err := c.list(ctx, p.Namespace.String(), mode)
	for _, topic := range topics {
		name, err := naming.ParseTopicName(topic)
		system := strings.HasPrefix(name.Local, "__change_events") || strings.HasPrefix(name.Local, "__transaction_")
		if err == nil && !system && p.local.MatchString(name.Partitioned().Local) {
			names = append(names, name)
		}
	}
	return names, err
}
