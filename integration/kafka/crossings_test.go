package kafka

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// The load of TestCrossings: each zone has a producer with keys, and a consumer that reads everything.
const (
	crossingPartitions = 48
	crossingRecord     = 1000
	crossingTick       = 50 * time.Millisecond
	recordsPerTick     = 256 // of each producer: 15 MB/s in all
	// crossingWarmUp lets the bookies spread the leaders of their groups, and the writers return to their racks.
	crossingWarmUp = 25 * time.Second
)

// TestCrossings counts how often a byte crosses zones, by the kernel's counters of all sockets. The first layout is that of
// brokers which know no racks.
func TestCrossings(t *testing.T) {
	if *testkit.CrossingsFor == 0 {
		t.Skip("needs -crossings.for")
	}
	t.Run("brokers without racks", func(t *testing.T) { measureCrossings(t, "rack=") })
	t.Run("brokers with racks", func(t *testing.T) { measureCrossings(t) })
}

// place is the kind and the zone of a process or a client.
type place struct{ kind, zone string }

// sockets knows to whom the sockets on this machine belong.
type sockets struct {
	byProcess map[string]place // by process id
	clients   sync.Map         // place by local address
	sent      map[link]float64 // as last seen, so that a socket still counts after it has closed
}

// link is a socket whose ends are in different zones.
type link struct{ hop, from, to string }

func (s *sockets) dialer(at place) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			s.clients.Store(conn.LocalAddr().String(), at)
		}
		return conn, err
	})
}

// crossed returns the bytes that sockets have sent to other zones, by hop. It misses what one sends between a call and its closing.
func (s *sockets) crossed(t *testing.T) map[string]float64 {
	out := testkit.Must[[]byte](t)(exec.CommandContext(t.Context(), "ss", "-tinpHO", "state", "established").Output())
	row := regexp.MustCompile(`(?m)^\d+ +\d+ +(\S+) +(\S+) +users:\(\(".*?",pid=(\d+)(?:.* bytes_sent:(\d+))?`)
	rows, owners := row.FindAllStringSubmatch(string(out), -1), map[[2]string]place{}
	for _, r := range rows {
		owners[[2]string{r[1], r[2]}] = s.byProcess[r[3]]
		if at, isClient := s.clients.Load(r[1]); isClient {
			owners[[2]string{r[1], r[2]}] = at.(place)
		}
	}
	for _, r := range rows {
		from, to := owners[[2]string{r[1], r[2]}], owners[[2]string{r[2], r[1]}]
		if sent, _ := strconv.ParseFloat(r[4], 64); from.zone != "" && to.zone != "" && from.zone != to.zone {
			s.sent[link{from.kind + " to " + to.kind, r[1], r[2]}] = sent
		}
	}
	bytes := map[string]float64{}
	for l, sent := range s.sent {
		bytes[l.hop] += sent
	}
	return bytes
}

func measureCrossings(t *testing.T, sets ...string) {
	s, c := clusterInZones(t, sets...)
	all := &sockets{byProcess: map[string]place{}, sent: map[link]float64{}}
	for kind, daemons := range map[string][]*harness.Proc{"bookie": c.Bookies, "broker": c.Brokers} {
		for i, p := range daemons {
			all.byProcess[strconv.Itoa(p.PID())] = place{kind, zoneNames()[i]}
		}
	}
	testkit.Must[kadm.CreateTopicResponse](t)(s.admin().CreateTopic(s.ctx(), crossingPartitions, -1, nil, "t"))
	var consumed atomic.Int64
	var producers []*kgo.Client
	for _, zone := range zoneNames() {
		producers = append(producers, s.client(all.dialer(place{"producer", zone}), kgo.DefaultProduceTopic("t"),
			kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchCompression(kgo.NoCompression())))
		cl := s.client(all.dialer(place{"consumer", zone}), kgo.Rack(zone), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(500*time.Millisecond))
		go func() {
			for t.Context().Err() == nil {
				consumed.Add(int64(cl.PollFetches(t.Context()).NumRecords()))
			}
		}()
	}
	var produced int64
	load := func(d time.Duration) {
		produced += produceWithKeys(t, producers, d)
		testkit.AwaitTrue(t, "all is consumed", func() bool { return consumed.Load() == produced*int64(len(producers)) })
	}
	load(crossingWarmUp)
	before, earlier := all.crossed(t), produced
	for range max(1, *testkit.CrossingsFor/time.Second) {
		load(time.Second)
		all.crossed(t)
	}
	reportCrossings(t, before, all.crossed(t), float64(produced-earlier)*crossingRecord)
}

func produceWithKeys(t *testing.T, producers []*kgo.Client, d time.Duration) (records int64) {
	value := make([]byte, crossingRecord)
	for range d / crossingTick {
		for _, cl := range producers {
			for range recordsPerTick {
				records++
				cl.Produce(t.Context(), &kgo.Record{Key: strconv.AppendInt(nil, records%4096, 36), Value: value}, nil)
			}
		}
		testkit.Wait(t.Context(), crossingTick)
	}
	return records
}

func reportCrossings(t *testing.T, before, after map[string]float64, written float64) {
	var inside float64
	lines := []string{fmt.Sprintf("%.0f MB of values; bytes that crossed zones for each byte written:", written/1e6)}
	for _, hop := range slices.Sorted(maps.Keys(after)) {
		crossings := (after[hop] - before[hop]) / written
		lines = append(lines, fmt.Sprintf("  %-22s %.3f", hop, crossings))
		if !strings.Contains(hop, "producer") && !strings.Contains(hop, "consumer") {
			inside += crossings
		}
	}
	t.Logf("%s\n  %-22s %.3f", strings.Join(lines, "\n"), "inside the cluster", inside)
}
