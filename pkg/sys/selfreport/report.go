package selfreport

import "time"

// Cluster is the reports of all daemons.
type Cluster struct {
	Standalone bool        `json:"standalone"` // its broker reports for the bookies too
	Brokers    []Answer    `json:"brokers"`
	Bookies    []Answer    `json:"bookies"`
	Namespaces []Namespace `json:"namespaces"`
	// NamespacesError says why there are no Namespaces.
	NamespacesError string `json:"namespacesError,omitempty"`
}

// Answer is what came of asking a daemon.
type Answer struct {
	Name string `json:"name"`
	// The daemon read its clock between these two times of the broker that asked.
	Asked    time.Time `json:"asked"`
	Answered time.Time `json:"answered"`

	Error   string `json:"error,omitempty"`
	Older   bool   `json:"older,omitempty"` // its build makes no reports
	*Daemon        // nil with Error or Older
}

// Daemon is the report of a broker or a bookie.
type Daemon struct {
	Version  string    `json:"version"`
	Platform string    `json:"platform"`
	Machine  string    `json:"machine"`
	Clock    time.Time `json:"clock"`

	Settings        map[string]string `json:"settings"`        // in force
	UnknownSettings int               `json:"unknownSettings"` // only counted: a stray secret may look like a name
	OpenFiles       uint64            `json:"openFiles"`       // its limit; 0: not known
	Seeds           []string          `json:"seeds"`           // the bookies that a broker asks at its start

	ClusterTLS      bool          `json:"clusterTls"` // it takes no other connections between daemons
	GossipEncrypted bool          `json:"gossipEncrypted"`
	Certificates    []Certificate `json:"certificates"`

	Rack    string        `json:"rack,omitempty"`    // of a broker; see also Storage
	Traffic []TrafficRate `json:"traffic,omitempty"` // of a broker, lately

	Storage Storage `json:"storage,omitzero"`
	Clients Clients `json:"clients,omitzero"`
	// Stores are the names of a broker's object stores. FailingStores has the errors of those that it cannot use.
	Stores        []string          `json:"stores,omitempty"`
	FailingStores map[string]string `json:"failingStores,omitempty"`

	// These are large, and given only on request.
	Metrics    string `json:"metrics,omitempty"`
	Goroutines string `json:"goroutines,omitempty"`
}

// TrafficRate is the traffic on one hop, in the terms of package traffic.
type TrafficRate struct {
	Hop            string  `json:"hop"`
	PeerRack       string  `json:"peerRack"`
	BytesPerSecond float64 `json:"bytesPerSecond"`
}

// Certificate is one that a daemon presents, or a CA that it trusts.
type Certificate struct {
	File      string    `json:"file"`
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"notBefore"`
	NotAfter  time.Time `json:"notAfter"`
	Stale     bool      `json:"stale"` // its file has become unusable, and the next start would fail
}

// Storage is the part of a bookie or a standalone.
type Storage struct {
	Rack   string `json:"rack"`
	NoSync bool   `json:"noSync"`
	Disks  []Disk `json:"disks"`
}

// Disk is a directory with the size of its file system.
type Disk struct {
	Use  string `json:"use"`
	Dir  string `json:"dir"`
	Size uint64 `json:"sizeBytes"`
	Free uint64 `json:"freeBytes"`
}

// Clients is the part of a broker.
type Clients struct {
	Authentication     bool      `json:"authentication"`
	Authorization      bool      `json:"authorization"`
	AnonymousSuperuser bool      `json:"anonymousSuperuser"`
	PlainPorts         []string  `json:"plainPorts"` // the settings that open a port without TLS
	CreatesTopics      bool      `json:"createsTopics"`
	CreatesNamespaces  bool      `json:"createsNamespaces"`
	Advertised         []Address `json:"advertised"`
}

// The protocols of an Address.
const (
	Pulsar = "Pulsar"
	Kafka  = "Kafka"
)

// Address is one to which a broker sends clients.
type Address struct {
	Protocol string `json:"protocol"`
	Listener string `json:"listener"` // "": Pulsar's default
	HostPort string `json:"hostPort"`
	TLS      bool   `json:"tls"`
}

// Namespace says what the policies in force mean for the persistent topics of one.
type Namespace struct {
	Name          string `json:"name"`
	Topics        int    `json:"topics"`
	LimitsBacklog bool   `json:"limitsBacklog"` // of topics that set nothing
	// Unlimited are the topics whose backlog can grow without end.
	Unlimited Sample `json:"unlimited"`
	// Unkept are those that have neither a subscription nor a policy that keeps messages.
	Unkept Sample `json:"unkept"`
	// PreferredRacks are those of the namespace's policy.
	PreferredRacks []string `json:"preferredRacks,omitempty"`
	// ShareGroups are the first of those that keep records beyond the retention, or cannot write their dead letters.
	ShareGroups []ShareGroup `json:"shareGroups,omitempty"`
}

// ShareGroup is one of Kafka's share groups in one topic.
type ShareGroup struct {
	Topic                string `json:"topic"`
	Group                string `json:"group"`
	BytesBeyondRetention int64  `json:"bytesBeyondRetention,omitempty"`
	DeadLetterError      string `json:"deadLetterError,omitempty"`
}

// Sample counts topics, and names the first.
type Sample struct {
	Count int    `json:"count"`
	First string `json:"first,omitempty"`
}

// Add counts a topic.
func (s *Sample) Add(topic string) {
	if s.Count == 0 {
		s.First = topic
	}
	s.Count++
}
