package kafka

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

func TestAQuotaActsOnATopicThatKafkasClientHasCreated(t *testing.T) {
	t.Parallel()
	const limit, size = 1 << 20, 100_000
	s := standaloneForGroups(t, "defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0", "brokerClosedTopicsSweepIntervalSeconds=1")
	b := s.brokers[0]
	s.createWith("t")
	s.rest("POST", inDefault+"t/backlogQuota", `{"limitSize":1048576,"policy":"producer_exception"}`)
	s.write("t", "first")
	s.commitNow("forgotten", "t", 1)
	testkit.AwaitTrue(t, "the group in the stats", func() bool { return s.backlog(b, "t", "forgotten") == 0 })

	produce := func() error {
		cl := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		return cl.ProduceSync(s.ctx(), &kgo.Record{Topic: "t", Value: make([]byte, size)}).FirstErr()
	}
	var stored int64
	err := produce()
	for ; err == nil && stored < 300; err = produce() {
		stored++
	}
	if !errors.Is(err, kerr.PolicyViolation) || stored*size > limit*3/2 {
		t.Fatalf("after %d bytes the producer gets %v", stored*size, err)
	}

	isTrue := func(bytes int64) bool { return bytes >= stored*size && bytes < stored*size*101/100 }
	consoleShows := func() bool {
		topics := askJSON[struct {
			Topics []struct{ BacklogBytes int64 }
		}](s, b, "/admin/geminga/v1/topics?fresh=true&search=default/t").Topics
		return len(topics) == 1 && isTrue(topics[0].BacklogBytes)
	}
	if st := askJSON[struct{ BacklogSize int64 }](s, b, "/admin/v2/"+inDefault+"t/partitioned-stats"); !isTrue(st.BacklogSize) {
		t.Errorf("the stats show %d bytes for %d records", st.BacklogSize, stored)
	}
	testkit.AwaitTrue(t, "the size in the console", consoleShows)
	s.rest("PUT", inDefault+"t/unload", "")
	testkit.AwaitTrue(t, "the topic to be closed", func() bool { return testkit.MetricSum(t, b, "geminga_broker_topic_closed_count") == 1 })
	testkit.AwaitTrue(t, "the size of the closed topic in the console", consoleShows)

	s.commitNow("forgotten", "t", 1+stored)
	testkit.AwaitTrue(t, "the quota to admit a producer", func() bool { return produce() == nil })
}
