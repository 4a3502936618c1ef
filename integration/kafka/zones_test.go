package kafka

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func zoneNames() []string { return []string{"a", "b", "c"} }

// clusterInZones has a bookie and a broker in each zone, with TLS between them and authorization.
func clusterInZones(t *testing.T, sets ...string) (*groupSite, *harness.Cluster) {
	s, c := &groupSite{t: t}, testkit.StartCluster(t, harness.Options{Bookies: 3, Racks: zoneNames(), Secure: true})
	for range zoneNames() {
		own := s.brokerSets(sets...)
		own[0] = strings.Replace(own[0], "PLAINTEXT", "SASL_PLAINTEXT", 1)
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(own...))
		c.Brokers = append(c.Brokers, p)
		testkit.AllSucceed(t, p.Start())
	}
	for _, p := range c.Brokers {
		testkit.AllSucceed(t, p.WaitReady(testkit.Deadline(t, time.Minute)))
	}
	token := testkit.Must[[]byte](t)(os.ReadFile(c.Secret("clients/admin.token")))
	s.options = []kgo.Opt{kgo.SASL(plain.Auth{User: "admin", Pass: "token:" + strings.TrimSpace(string(token))}.AsMechanism())}
	s.brokers = c.Brokers
	testkit.AwaitTrue(t, "all brokers are known", func() bool {
		brokers, _ := s.admin().ListBrokers(s.ctx())
		return len(brokers) == len(c.Brokers)
	})
	return s, c
}

// traffic adds up a hop's bytes for one value of peer_rack.
func traffic(t *testing.T, daemons []*harness.Proc, hop, peerRack string) (sum float64) {
	line := regexp.MustCompile(`(?m)^geminga_traffic_bytes_total\{.*hop="` + hop + `".*peer_rack="` + peerRack + `".*\} (\S+)`)
	for _, p := range daemons {
		found := line.FindStringSubmatch(testkit.ScrapeText(t, p))
		if found == nil {
			t.Fatalf("%s has no metric of the hop %s", p.Name, hop)
		}
		sum += testkit.Must[float64](t)(strconv.ParseFloat(found[1], 64))
	}
	return sum
}

// inOrder reads on until each partition has given so many records, and checks that none is missing or repeated.
func inOrder(ctx context.Context, cl *kgo.Client, next map[int32]int64, each int64) error {
	for done := 0; done < groupPartitions; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("at the offsets %v: %w", next, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset != next[r.Partition] {
				return fmt.Errorf("partition %d gives offset %d, not %d", r.Partition, r.Offset, next[r.Partition])
			}
			if next[r.Partition]++; next[r.Partition] == each {
				done++
			}
		}
	}
	return nil
}

func TestRecordsStayInTheirZones(t *testing.T) {
	t.Parallel()
	s, c := clusterInZones(t)
	testkit.Must[kadm.CreateTopicResponse](t)(s.admin().CreateTopic(s.ctx(), groupPartitions, -1, nil, "t"))
	readers, next := map[string]*kgo.Client{}, map[string]map[int32]int64{}
	for zone, group := range map[string][]kgo.Opt{
		"a": nil, "b": {kgo.ConsumerGroup("classic")}, "c": {kgo.ConsumerGroup("new"), kgo.ServerSideBalancer()},
	} {
		readers[zone], next[zone] = s.client(append(group, kgo.Rack(zone), kgo.ConsumeTopics("t"))...), map[int32]int64{}
	}
	written := int64(0)
	writeAndRead := func() {
		t.Helper()
		s.fill("t", 50)
		written += 50
		var reading sync.WaitGroup
		for zone, cl := range readers {
			reading.Go(func() {
				if err := inOrder(s.ctx(), cl, next[zone], written); err != nil {
					t.Errorf("in zone %s: %v", zone, err)
				}
			})
		}
		reading.Wait()
	}
	writeAndRead()
	writeAndRead()
	for _, hop := range []string{"relay", "consume"} {
		if crossed := traffic(t, c.Brokers, hop, "other"); crossed > 0 {
			t.Errorf("%.0f bytes have crossed zones on the hop %s", crossed, hop)
		}
	}
	if read, replicated := traffic(t, c.Brokers, "read", "same"), traffic(t, c.Bookies, "replicate", "other"); read == 0 || replicated == 0 {
		t.Errorf("%.0f bytes were read within zones, and %.0f replicated across them", read, replicated)
	}
	c.Brokers[0].Kill()
	c.Bookies[0].Kill()
	s.seeds = s.seeds[1:]
	writeAndRead()
}
