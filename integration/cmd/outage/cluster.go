//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/netns"
	"geminga/pkg/sys/jobs"
)

// The probes write to each partition of "out" every tick, and read "in", which this program feeds in the same way. So the pause
// of a consumer does not include that of a slow producer.
const (
	partitions = 12
	tick       = 500 * time.Millisecond
	patience   = 3 * time.Minute
)

// cluster is three zones, two hosts for clients, and the host of this program.
type cluster struct {
	harness.Cluster
	opts      *options
	network   *netns.Network
	outside   netip.Addr
	zones     []zone
	clients   host
	impatient host // its kernel gives connections up early
	kafka     *kgo.Client
}

type zone struct{ bookie, broker netip.Addr }

type host struct {
	addr  netip.Addr
	enter []string // the command that runs a program there
}

func (c *cluster) path(name string) string { return filepath.Join(c.opts.dir, name) }

// startCluster returns a cluster to be killed, also with an error.
func startCluster(ctx context.Context, o *options) (c *cluster, err error) {
	c = &cluster{opts: o}
	c.network, c.outside, err = netns.NewNetwork(0)
	if err != nil {
		return c, err
	}
	hosts := make([]host, 8)
	for i := range hosts {
		hosts[i].addr, hosts[i].enter, err = c.network.AddHost()
		if err != nil {
			return c, err
		}
	}
	bookies, brokers := hosts[:3], hosts[3:6]
	c.clients, c.impatient = hosts[6], hosts[7]
	for i := range bookies {
		c.zones = append(c.zones, zone{bookies[i].addr, brokers[i].addr})
	}
	// On a disk that others keep busy, the bookies would add to the pauses.
	if err := errors.Join(os.Mkdir(c.path("data"), 0o755), unix.Mount("tmpfs", c.path("data"), "tmpfs", 0, "size=8g")); err != nil {
		return c, err
	}
	if err := errors.Join(c.addDaemons(bookies, brokers), c.impatient.run(ctx, "sh", "-c", impatientKernel)); err != nil {
		return c, err
	}
	for _, p := range c.All() {
		if err := p.Start(); err != nil {
			return c, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return c, c.WaitReady(ctx)
}

const impatientKernel = "echo 4 >/proc/sys/net/ipv4/tcp_retries2 && echo 1 >/proc/sys/net/ipv4/tcp_syn_retries"

func (h host) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, h.enter[0], slices.Concat(h.enter[1:], args)...)
}

func (h host) run(ctx context.Context, args ...string) error {
	return harness.Execute(h.command(ctx, args...))
}

func (c *cluster) addDaemons(bookies, brokers []host) error {
	bookied, brokerd := filepath.Join(c.opts.bin, "bookied"), filepath.Join(c.opts.bin, "brokerd")
	var members []string
	for i, h := range bookies {
		members = append(members, fmt.Sprintf("bookie-%c=%s:3181", 'a'+i, h.addr))
	}
	for i := range c.zones {
		rack := string(rune('a' + i))
		proc := func(name string, at host, port string, args ...string) *harness.Proc {
			args = append(args, "--set", "advertisedAddress="+at.addr.String(), "--set", "rack="+rack,
				"--set", "gossipJoin="+c.bookieAddresses(7946))
			return &harness.Proc{
				Name: name, Log: c.path(name + ".log"), HTTP: at.addr.String() + port, Args: slices.Concat(at.enter, args),
			}
		}
		data := c.path("data/" + rack)
		if err := harness.Execute(exec.Command(bookied, "init", "--data", data, "--id", "bookie-"+rack, "--cluster-id", "outage",
			"--members", strings.Join(members, ","))); err != nil {
			return err
		}
		c.Bookies = append(c.Bookies, proc("bookie-"+rack, bookies[i], ":8000", bookied, "run", "--data", data,
			"--set", "journalMaxSizeMB=4"))
		c.Brokers = append(c.Brokers, proc("broker-"+rack, brokers[i], ":8080", brokerd, "run",
			"--set", "metadataStoreUrl=bookied:"+c.bookieAddresses(3181), "--set", "kafkaListeners=PLAINTEXT://:9092",
			"--set", "defaultNumberOfNamespaceBundles=64",
			"--set", "loadBalancerEnabled=false")) // it would move partitions into a fault
	}
	return nil
}

func (c *cluster) addresses(of func(zone) netip.Addr, port uint16) string {
	var all []string
	for _, z := range c.zones {
		all = append(all, netip.AddrPortFrom(of(z), port).String())
	}
	return strings.Join(all, ",")
}

func (c *cluster) bookieAddresses(port uint16) string {
	return c.addresses(func(z zone) netip.Addr { return z.bookie }, port)
}

func (c *cluster) brokerAddresses(port uint16) string {
	return c.addresses(func(z zone) netip.Addr { return z.broker }, port)
}

// createTopics returns the partitions that are not measured.
func (c *cluster) createTopics(ctx context.Context, f fault) (spared map[stream]bool, err error) {
	c.kafka, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(c.brokerAddresses(9092), ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DialTimeout(250*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	admin := kadm.NewClient(c.kafka)
	for brokers := (kadm.BrokerDetails{}); len(brokers) < len(c.zones); brokers, _ = admin.ListBrokers(ctx) {
		if err := jobs.Pause(ctx, 3*time.Second); err != nil {
			return nil, fmt.Errorf("the brokers do not find each other: %w", err)
		}
	}
	spared = map[stream]bool{}
	for role, topic := range map[string]string{"produce": "out", "consume": "in"} {
		owners, err := c.createTopic(ctx, admin, topic)
		if err != nil {
			return nil, err
		}
		for partition, owner := range owners {
			spared[stream{role, partition}] = f.hidesBroker && owner == c.zones[clientsZone].broker.String()
		}
	}
	return spared, nil
}

// createTopic returns the host that owns each partition.
func (c *cluster) createTopic(ctx context.Context, admin *kadm.Client, topic string) (map[int32]string, error) {
	if _, err := admin.CreateTopic(ctx, partitions, -1, nil, topic); err != nil {
		return nil, err
	}
	for partition := range int32(partitions) {
		if err := c.kafka.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("x")}).FirstErr(); err != nil {
			return nil, err
		}
	}
	m, err := admin.Metadata(ctx, topic)
	owners, used := map[int32]string{}, map[string]bool{}
	for _, p := range m.Topics[topic].Partitions {
		if i := slices.IndexFunc(m.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == p.Leader }); i >= 0 {
			owners[p.Partition], used[m.Brokers[i].Host] = m.Brokers[i].Host, true
		}
	}
	if err == nil && len(used) < len(c.zones) {
		err = fmt.Errorf("not each broker owns a partition of %s: %v", topic, owners)
	}
	return owners, err
}

// groupName returns a name whose coordinator is in the zone that the faults hit. That is the worst case. The clients
// still reach that zone when they lose the broker of their own.
func (c *cluster) groupName(ctx context.Context, prefix string) (string, error) {
	for i := range 100 {
		name := fmt.Sprint(prefix, "-", i)
		found := kadm.NewClient(c.kafka).FindGroupCoordinators(ctx, name)[name]
		if found.Err == nil && found.Host == c.zones[lostZone].broker.String() {
			return name, nil
		}
	}
	return "", errors.New("the broker of zone c coordinates no group")
}

func (c *cluster) feed(ctx context.Context) {
	for jobs.Pause(ctx, tick) == nil {
		for partition := range int32(partitions) {
			c.kafka.Produce(ctx, &kgo.Record{Topic: "in", Partition: partition, Value: []byte("x")}, nil)
		}
	}
}
