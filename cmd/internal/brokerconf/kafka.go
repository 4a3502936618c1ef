package brokerconf

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/messaging/naming"
)

// kafkaSettings have the names of Pulsar's plugin for Kafka.
type kafkaSettings struct {
	Listeners, advertised []listenerEntry // with the name as their scheme
	protocols             []string
	tenant, namespace     string
	groups                group.Options
	replicationFactor     int
}

func (k *kafkaSettings) register(s *settings.Set) {
	s.Func("kafkaListeners", "", "NAME://host:port,…: ports for Kafka's clients. NAME is PLAINTEXT, SSL, SASL_PLAINTEXT, "+
		"SASL_SSL, or one of kafkaProtocolMap; without a host, bindAddress; empty: none",
		kafkaAddresses(&k.Listeners))
	s.Func("kafkaAdvertisedListeners", "", "NAME://host:port,…: what the clients of those listeners are told; by default their "+
		"own host, or advertisedAddress, and their port",
		kafkaAddresses(&k.advertised))
	s.List(&k.protocols, "kafkaProtocolMap", "", "NAME:PROTOCOL,…: the security protocols of Kafka listeners with other names")
	s.String(&k.tenant, "kafkaTenant", "public", "tenant of the topics that Kafka's clients name without one")
	s.String(&k.namespace, "kafkaNamespace", "default", "their namespace")
	s.Int(&k.replicationFactor, "kafkaDefaultReplicationFactor", 1, settings.Range{Min: 1, Max: topicconfig.MaxReplicationFactor},
		"the factor that Kafka's clients are shown for a topic that was given none, or the number of the brokers' racks if that is "+
			"more; the bookies decide the real one").In("replicas")
	k.registerGroups(s)
}

func (k *kafkaSettings) registerGroups(s *settings.Set) {
	g := &k.groups
	s.DurationOrNone(&g.InitialRebalanceDelay, "kafkaGroupInitialRebalanceDelayMs", 3000, time.Millisecond,
		"how long an empty Kafka group waits for further members before it assigns partitions")
	s.Duration(&g.MinSessionTimeout, "kafkaGroupMinSessionTimeoutMs", 6000, time.Millisecond, "least session.timeout.ms of a member")
	s.Duration(&g.MaxSessionTimeout, "kafkaGroupMaxSessionTimeoutMs", 1_800_000, time.Millisecond,
		"greatest session.timeout.ms of a member")
	s.Duration(&g.ConsumerSessionTimeout, "kafkaGroupConsumerSessionTimeoutMs", 45_000, time.Millisecond,
		"session timeout of the members with group.protocol=consumer")
	s.Duration(&g.ConsumerHeartbeatInterval, "kafkaGroupConsumerHeartbeatIntervalMs", 5000, time.Millisecond,
		"their heartbeat interval")
	s.Int(&g.MaxMembers, "kafkaGroupMaxSize", 10_000, settings.Range{Min: 1, Max: math.MaxInt32},
		"most members of a Kafka group").In("members")
	s.Duration(&g.OffsetsRetention, "kafkaOffsetsRetentionMinutes", 10_080, time.Minute,
		"how long a Kafka group keeps its offsets in a topic that none of its members subscribes to")
}

func kafkaAddresses(entries *[]listenerEntry) func(string) error {
	return func(v string) error {
		*entries = nil
		v, err := expandVariables(v)
		if err != nil {
			return err
		}
		for entry := range strings.SplitSeq(v, ",") {
			name, address, _ := strings.Cut(strings.TrimSpace(entry), "://")
			name = strings.ToUpper(name)
			_, port, err := net.SplitHostPort(address)
			_, badPort := strconv.ParseUint(port, 10, 16)
			switch {
			case strings.TrimSpace(entry) == "":
			case err != nil || badPort != nil || name == "":
				return fmt.Errorf("%q is not NAME://host:port, as in PLAINTEXT://127.0.0.1:9092", entry)
			case slices.ContainsFunc(*entries, func(e listenerEntry) bool { return e.Name == name }):
				return fmt.Errorf("the listener %s is named twice", name)
			default:
				*entries = append(*entries, listenerEntry{name, &url.URL{Host: address}})
			}
		}
		return nil
	}
}

// KafkaOptions are those of the front end for Kafka's protocol, without TLS.
func (c *Config) KafkaOptions() (o kafka.Options, err error) {
	k := &c.Kafka
	o.Namespace, err = naming.ParseNamespaceName(k.tenant + "/" + k.namespace)
	if err != nil {
		return o, fmt.Errorf("%w: kafkaTenant and kafkaNamespace: %w", settings.ErrBadSetting, err)
	}
	o.ReplicationFactor = k.replicationFactor
	o.Groups = k.groups
	if err := o.Groups.Validate(); err != nil {
		return o, fmt.Errorf("%w: the settings that begin with kafkaGroup: %w", settings.ErrBadSetting, err)
	}
	for _, a := range k.advertised {
		if len(k.Listeners) > 0 && !slices.ContainsFunc(k.Listeners, func(e listenerEntry) bool { return e.Name == a.Name }) {
			return o, fmt.Errorf("%w: kafkaAdvertisedListeners names %s, which is not in kafkaListeners", settings.ErrBadSetting, a.Name)
		}
	}
	for _, e := range k.Listeners {
		l, err := c.kafkaListener(e)
		if err != nil {
			return o, fmt.Errorf("%w: kafkaListeners: %s: %w", settings.ErrBadSetting, e.Name, err)
		}
		o.Listeners = append(o.Listeners, l)
	}
	return o, nil
}

func (c *Config) kafkaListener(e listenerEntry) (kafka.Listener, error) {
	security, host := e.Name, cmp.Or(e.Url.Hostname(), c.Bind)
	for _, pair := range c.Kafka.protocols {
		if name, mapped, _ := strings.Cut(strings.ToUpper(pair), ":"); strings.TrimSpace(name) == e.Name {
			security = strings.TrimSpace(mapped)
		}
	}
	l := kafka.Listener{
		Name: e.Name, Address: net.JoinHostPort(host, e.Url.Port()),
		TLS: strings.HasSuffix(security, "SSL"), SASL: strings.HasPrefix(security, "SASL_"),
	}
	l.Advertised = l.Address
	if e.Url.Hostname() == "" || net.ParseIP(host).IsUnspecified() {
		l.Advertised = net.JoinHostPort(c.host(), e.Url.Port())
	}
	for _, a := range c.Kafka.advertised {
		if a.Name == e.Name {
			l.Advertised = net.JoinHostPort(cmp.Or(a.Url.Hostname(), c.host()), a.Url.Port())
		}
	}
	switch {
	case !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, security):
		return l, errors.New("kafkaProtocolMap must give it one of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")
	case l.TLS && !c.ServesTLS():
		return l, errors.New("it needs the broker's certificate: set brokerServicePortTls or webServicePortTls with their files")
	}
	return l, nil
}
