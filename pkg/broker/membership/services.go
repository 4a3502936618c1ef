package membership

import (
	"cmp"
	"strconv"
	"strings"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/cluster"
)

// What a broker's gossip says of it.
const (
	servicePulsar      = "pulsar"
	serviceIncarnation = "inc"
	serviceWeb         = "web"
	servicePulsarTLS   = "ssl"
	serviceWebTLS      = "https"
	serviceACLs        = "a"  // set: it applies ACLs, stored users and quotas; the value is the metadata.Format that it reads, or "1"
	serviceSegments    = "g"  // set: it serves the segments of scalable topics
	serviceStores      = "os" // only from a broker that has object stores
)

// shortenURL leaves out the host if it is that of the broker's id: gossip has 512 bytes for all of a member's addresses.
func shortenURL(url, id string) string { return strings.Replace(url, "//"+withoutPort(id), "//:", 1) }

func expandURL(url, id string) string { return strings.Replace(url, "//:", "//"+withoutPort(id), 1) }

func withoutPort(id string) string { return id[:strings.LastIndex(id, ":")+1] }

// Services returns what a broker gossips of itself. Other brokers call it at the two web URLs.
func Services(self ownership.Member, webURL, webURLTLS string, hasStores bool) map[string]string {
	services := map[string]string{
		servicePulsar:      self.ServiceURL,
		serviceIncarnation: self.Incarnation,
		serviceWeb:         webURL,
		servicePulsarTLS:   shortenURL(self.TLSURL, self.ID),
		serviceWebTLS:      shortenURL(webURLTLS, self.ID),
	}
	services[serviceACLs] = strconv.Itoa(metadata.Format) // a key of its own could exceed the 512 bytes
	services[serviceSegments] = "1"
	if hasStores {
		services[serviceStores] = storesWithMarkers
	}
	return services
}

// WithoutStores returns the ids of the brokers that have no object store, as those of older builds.
func (m *Members) WithoutStores() []string { return m.without(serviceStores) }

// storesWithMarkers is the value of serviceStores. Builds that keep no markers in the stores gossip "1".
const storesWithMarkers = "2"

// WithoutStoreMarkers returns the ids of the brokers whose builds know no forks and no moves of object stores.
func (m *Members) WithoutStoreMarkers() (ids []string) {
	for _, b := range m.gossiped() {
		if b.Services[serviceStores] < storesWithMarkers {
			ids = append(ids, b.Name)
		}
	}
	return ids
}

// WithoutACLs returns the ids of the brokers whose builds know no ACLs.
func (m *Members) WithoutACLs() []string { return m.without(serviceACLs) }

// WithoutSegments returns the ids of the brokers whose builds know no scalable topics.
func (m *Members) WithoutSegments() []string { return m.without(serviceSegments) }

// WithoutContexts returns the ids of the brokers whose builds know neither the contexts of the schema registry nor ACLs on subjects.
// Those builds name no format.
func (m *Members) WithoutContexts() (ids []string) {
	for _, b := range m.gossiped() {
		if value := b.Services[serviceACLs]; value == "" || value == "1" {
			ids = append(ids, b.Name)
		}
	}
	return ids
}

func (m *Members) without(service string) (ids []string) {
	for _, b := range m.gossiped() {
		if b.Services[service] == "" {
			ids = append(ids, b.Name)
		}
	}
	return ids
}

// BelowFormat returns the live brokers and bookies whose builds do not read a metadata.Format. It reports false until gossip has had
// time to find them all, and while it shows no bookie.
func (m *Members) BelowFormat(format int) (names []string, known bool) {
	if !m.Settled() {
		return nil, false
	}
	for _, member := range m.Gossip().Members() {
		known = known || member.Role == cluster.Bookie
		if reads, _ := strconv.Atoi(cmp.Or(member.Services[cluster.ServiceFormat], member.Services[serviceACLs])); reads < format {
			names = append(names, member.Name)
		}
	}
	return names, known
}
