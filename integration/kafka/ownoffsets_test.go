package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

// readFrom is a run of a job that assigns its own partition, and keeps its offset in a checkpoint of its own.
func (s *groupSite) readFrom(topic string, offset, last int64) (all []*kgo.Record) {
	s.t.Helper()
	cl, ctx := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}})), s.ctx()
	defer cl.Close()
	for len(all) == 0 || all[len(all)-1].Offset < last {
		fetches := cl.PollFetches(ctx)
		testkit.AllSucceed(s.t, fetches.Err())
		all = append(all, fetches.Records()...)
	}
	return all
}

func TestAConsumerWithItsOwnOffsetsKeepsItsPlace(t *testing.T) {
	t.Parallel()
	sets := slices.DeleteFunc(slices.Clone(hurried), func(set string) bool { return set == "kafkaFetchedRetentionMinutes=0" })
	s := standaloneForGroups(t, sets...)
	for _, topic := range []string{"flink", "spark"} {
		s.rest("PUT", inDefault+topic+"/partitions", "1")
	}
	s.write("flink", "a")
	s.wantRecords("0:a", s.readFrom("flink", 0, 0))
	testkit.Must[kadm.ListedOffsets](t)(s.admin().ListEndOffsets(s.ctx(), "spark")) // it fetches only when the end has moved
	s.writeApart("flink", "b", "c")
	s.writeApart("spark", "a", "b")
	s.awaitHousekeeping()
	s.rest("PUT", inDefault+"flink/unload", "")
	s.writeApart("flink", "d")
	s.wantRecords("0:a 1:b", s.readFrom("spark", 0, 1))
	s.brokers[0].Kill()
	testkit.Restart(s.ctx(), t, s.brokers[0])
	s.writeApart("flink", "e")
	s.wantRecords("1:b 2:c 3:d 4:e", s.readFrom("flink", 1, 4))
}
