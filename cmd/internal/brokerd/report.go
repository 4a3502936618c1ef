package brokerd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/sys/selfreport"
)

// report describes this broker for geminga doctor.
func (s *server) report(details bool) *selfreport.Daemon {
	values, _ := s.broker.Settings.RuntimeSettings() // a daemon always has them
	d := daemon.NewReport(s.tele, values, details)
	d.UnknownSettings, d.OpenFiles = s.unknownSettings, openFiles()
	d.Rack, d.Traffic = s.conf.Options.Rack, s.traffic.Recent()
	d.Certificates = append(s.serverCerts.Describe(), s.peerCerts.Describe()...)
	rules, anonymous := s.broker.Catalog.Rules(), s.conf.Authentication.Options.AnonymousRole
	isAnonymous := func(role string) bool { return strings.TrimSpace(role) == anonymous }
	d.Clients = selfreport.Clients{
		Authentication: s.authenticator != nil, Authorization: s.broker.Options.Authorization.Enabled,
		AnonymousSuperuser: anonymous != "" && slices.ContainsFunc(strings.Split(values["superUserRoles"], ","), isAnonymous),
		CreatesTopics:      !rules.DisableAutoTopicCreation, CreatesNamespaces: !rules.DisableAutoNamespaceCreation,
		PlainPorts: s.plainPorts(), Advertised: s.advertised(),
	}
	if s.broker.Stores != nil {
		d.Stores = s.broker.Stores.Names()
	}
	d.FailingStores = map[string]string{}
	for name, err := range s.broker.Stores.Failing(s.broker.Lifecycle.Context, true) {
		d.FailingStores[name] = fmt.Sprintf("%.500s", err)
	}
	for _, b := range s.bookies {
		d.Storage.NoSync = s.conf.JournalOf(b.BookieID()).NoSync
		for _, disk := range b.Disks() {
			d.Storage.Disks = append(d.Storage.Disks, selfreport.Disk(disk))
		}
	}
	if !s.standalone() {
		d.Seeds, _ = s.conf.Bookies() // checked at the start
		s.conf.Links.Describe(d, s.links, s.conf.GossipKey)
	}
	return d
}

func (s *server) plainPorts() (settings []string) {
	for scheme, setting := range map[string]string{"pulsar": "brokerServicePort", "http": "webServicePort"} {
		if _, open := s.conf.MainPort(scheme); open {
			settings = append(settings, setting)
		}
		if len(s.conf.BindAddresses(scheme)) > 0 {
			settings = append(settings, "bindAddresses")
		}
	}
	kafka, _ := s.conf.KafkaOptions() // checked with the settings
	for _, l := range kafka.Listeners {
		if !l.TLS {
			settings = append(settings, "kafkaListeners")
		}
	}
	if address, secure := s.conf.SchemaRegistryAddress(); address != "" && !secure {
		settings = append(settings, "schemaRegistryPort")
	}
	slices.Sort(settings)
	return slices.Compact(settings)
}

func (s *server) advertised() (all []selfreport.Address) {
	listeners := s.broker.Owners.Listeners.OuterListeners()
	listeners[""] = s.broker.Self().Service()
	if s.standalone() {
		clear(listeners) // Pulsar's clients keep to the address that they have dialled
	}
	for _, name := range slices.Sorted(maps.Keys(listeners)) {
		for _, url := range []string{listeners[name].Plain, listeners[name].TLS} {
			if scheme, hostPort, ok := strings.Cut(url, "://"); ok {
				secure := scheme != "pulsar"
				all = append(all, selfreport.Address{Protocol: selfreport.Pulsar, Listener: name, HostPort: hostPort, TLS: secure})
			}
		}
	}
	kafka, _ := s.conf.KafkaOptions() // checked with the settings
	for _, l := range kafka.Listeners {
		hostPort := s.kafka.Advertised(l.Name)
		all = append(all, selfreport.Address{Protocol: selfreport.Kafka, Listener: l.Name, HostPort: hostPort, TLS: l.TLS})
	}
	return all
}
