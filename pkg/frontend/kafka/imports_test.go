package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

const copying = "geminga.migration=copying:old/t"

// stretchOf has one batch, with records at some offsets.
func stretchOf(after, until int64, offsets ...int64) kafkaimport.Stretch {
	var records []kafkatest.Record
	for _, o := range offsets {
		records = append(records, kafkatest.Record{Offset: o, Timestamp: 1000 + o, Key: []byte("k"), Value: fmt.Append(nil, "v", o)})
	}
	batch := kafkaimport.Batch{Data: kafkatest.Stored(after, until, records, nil)}
	return kafkaimport.Stretch{Source: "old/t", After: after, Until: until, Batches: []kafkaimport.Batch{batch}}
}

func sendStretch(c *kafkatest.Client, s kafkaimport.Stretch) kmsg.ProduceResponseTopicPartition {
	req := produceRequest("t", s.Encode())
	req.TransactionID = new(kafkaimport.TransactionalID)
	return kafkatest.Call[*kmsg.ProduceResponse](c, req).Topics[0].Partitions[0]
}

// imported waits until the topic knows its mark, and returns its end.
func imported(t *testing.T, c *kafkatest.Client, s kafkaimport.Stretch) int64 {
	t.Helper()
	var answer kmsg.ProduceResponseTopicPartition
	brokertest.Eventually(t, "the stretch is taken", func() bool {
		answer = sendStretch(c, s)
		return answer.ErrorCode == 0
	})
	return answer.BaseOffset
}

func TestOnlyTheCopyWritesUntilTheSwitch(t *testing.T) {
	r := start(t)
	c, name := r.dial(), brokertest.Parse(t, partitionName)
	expect(t, "create", createBy(c, creation("t", 1, copying)), 0)
	expect(t, "the end", imported(t, c, stretchOf(0, 10, 3, 4, 7)), 10)
	expect(t, "a repeated stretch", imported(t, c, stretchOf(0, 12, 3, 11)), 10)
	expect(t, "one after a hole", imported(t, c, stretchOf(11, 12, 11)), 10)

	expect(t, "a tool replaces all configs", replaceConfigs(c, kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "60000"), 0)
	expect(t, "the mark stays", strings.Contains(ownConfigs(c, "t"), copying), true)
	expect(t, "Kafka's producer", produce(c, "t", batchOf("early")).ErrorCode, 56)
	expect(t, "Pulsar's producer", brokertest.Connect(t, r.Broker).Refusal(partitionName), pulsarpb.ServerError_NotAllowedError)
	brokertest.Steps(t, r.Topics.EndTransaction(t.Context(), name, "", txn.End{ID: txn.ID{Least: 1}}), nil)
	brokertest.Steps(t, r.Services().Topics.Unload(t.Context(), name), nil)

	c = r.dial()
	expect(t, "a consumer that is ahead", fetch(c, "t", 11).ErrorCode, 0)
	expect(t, "the next stretch", imported(t, c, stretchOf(10, 20, 10)), 20)
	expect(t, "the start", listOffset(c, "t", -2).Offset, 0)
	expect(t, "a search by time", listOffset(c, "t", 1005).Offset, 7)
	expect(t, "switch", changeConfigs(c, "t", false, "set geminga.migration=switched:20:old/t"), 0)
	brokertest.Eventually(t, "producers are taken", func() bool { return produce(c, "t", batchOf("own")).ErrorCode == 0 })
	expect(t, "a late stretch", sendStretch(c, stretchOf(21, 22, 21)).ErrorCode, 6)
	expect(t, "a consumer that is ahead now", fetch(c, "t", 30).ErrorCode, 1)
	expect(t, "the records", listed(t, fetch(c, "t", 0).RecordBatches), " 3=v3 4=v4 7=v7 10=v10 20=own")
}

func TestAClosedTopicTakesNothing(t *testing.T) {
	r := start(t)
	c := r.dial()
	expect(t, "create", createBy(c, creation("t", 1, "geminga.migration=switched:0:old/t")), 0)
	expect(t, "a producer", produce(c, "t", batchOf("own")).ErrorCode, 0)
	for _, closure := range []kafkaimport.Closure{kafkaimport.Stopped, kafkaimport.RolledBack, kafkaimport.Cancelled} {
		mark := kafkaimport.Mark{Source: "old/t", Closed: closure, Ends: 7}
		parsed, _ := kafkaimport.ParseMark(mark.String())
		expect(t, "the parsed mark", parsed, mark)
		expect(t, "close", changeConfigs(c, "t", false, "set geminga.migration="+mark.String()), 0)
		s := stretchOf(1, 2, 1)
		s.Source = mark.ImportSource()
		expect(t, "the end", imported(t, c, s), 1)
		expect(t, "a stretch of the copy", sendStretch(c, stretchOf(1, 2, 1)).ErrorCode, 6)
		expect(t, "Kafka's producer", produce(r.dial(), "t", batchOf("late")).ErrorCode, 56)
		expect(t, "Pulsar's producer", brokertest.Connect(t, r.Broker).Refusal(partitionName), pulsarpb.ServerError_NotAllowedError)
	}
	expect(t, "the records", listed(t, fetch(c, "t", 0).RecordBatches), " 0=own")
}

func TestACopyKeepsEverythingUntilItsMoveEnds(t *testing.T) {
	r := start(t, func(o *brokertest.Options) {
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime = 1, time.Nanosecond
	})
	c, name := r.dial(), brokertest.Parse(t, partitionName)
	expect(t, "create", createBy(c, creation("t", 1, copying, "retention.bytes=1")), 0)
	expect(t, "an empty partition", imported(t, c, kafkaimport.Stretch{Source: "old/t", Start: 50, Until: 50}), 50)
	for offset := int64(50); offset < 55; offset++ {
		s := stretchOf(offset, offset+1)
		s.Batches[0].Data = kafkatest.Stored(offset, offset+1, []kafkatest.Record{{Offset: offset, Value: make([]byte, 600<<10)}}, nil)
		imported(t, c, s)
	}
	trimmedTo := func() int64 {
		brokertest.Steps(t, r.Topics.Admin.Trim(t.Context(), name), nil)
		return listOffset(c, "t", -2).Offset
	}
	expect(t, "the start", trimmedTo(), 50)
	expect(t, "finish", changeConfigs(c, "t", false, "delete geminga.migration"), 0)
	brokertest.Eventually(t, "retention acts", func() bool { return trimmedTo() > 50 })
}

func TestRefusedStretches(t *testing.T) {
	r := startGuarded(t)
	c := r.dialAs("root")
	expect(t, "a wrong mark", createBy(c, creation("t", 1, "geminga.migration=yes")), 40)
	expect(t, "create", createBy(c, creation("t", 1, copying)), 0)
	imported(t, c, kafkaimport.Stretch{Source: "old/t"})
	for _, role := range roles[:slices.Index(roles, "root")] {
		expect(t, role, sendStretch(r.dialAs(role), stretchOf(0, 1, 0)).ErrorCode, 29)
	}
	huge := kafkatest.Stored(0, 1, []kafkatest.Record{{Value: make([]byte, 6<<20)}}, nil)
	for what, bad := range map[string]struct {
		change func(*kafkaimport.Stretch)
		code   int16
	}{
		"another source":  {func(s *kafkaimport.Stretch) { s.Source = "new/t" }, 6},
		"damage":          {func(s *kafkaimport.Stretch) { s.Batches[0].Data[65]++ }, 2},
		"half a batch":    {func(s *kafkaimport.Stretch) { s.Batches[0].Data = s.Batches[0].Data[:65] }, 87},
		"beyond its end":  {func(s *kafkaimport.Stretch) { s.Until = 2 }, 87},
		"an offset twice": {func(s *kafkaimport.Stretch) { s.Batches = append(s.Batches, s.Batches[0]) }, 87},
		"disorder":        {func(s *kafkaimport.Stretch) { *s = stretchOf(0, 5, 3, 2) }, 87},
		"no transaction":  {func(s *kafkaimport.Stretch) { s.Batches[0].Aborted = true }, 87},
		"too large":       {func(s *kafkaimport.Stretch) { s.Batches[0].Data = huge }, 10},
	} {
		s := stretchOf(0, 5, 1, 2)
		bad.change(&s)
		expect(t, what, sendStretch(c, s).ErrorCode, bad.code)
	}
	expect(t, "the end", listOffset(c, "t", -1).Offset, 0)

	expect(t, "delete", deleteTopic(c, "t"), 0)
	expect(t, "create again", createBy(c, creation("t", 1)), 0)
	brokertest.Eventually(t, "it takes a record", func() bool { return produce(c, "t", batchOf("own")).ErrorCode == 0 })
	expect(t, "mark", changeConfigs(c, "t", false, "set "+copying), 0)
	brokertest.Eventually(t, "its record refuses a copy", func() bool { return sendStretch(c, stretchOf(1, 2, 1)).ErrorCode == 44 })
}
