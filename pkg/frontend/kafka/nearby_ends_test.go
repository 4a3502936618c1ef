package kafka_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

// Applications stop reading, or report no lag, when their offset reaches the high watermark.
func TestAConsumerThatComesBackIsNotToldAnOldEnd(t *testing.T) {
	for _, away := range []time.Duration{2 * time.Second, time.Minute} {
		for _, waited := range []bool{false, true} {
			inZones(t, "ab", func(t *testing.T, z *zones) {
				metadataOf(z.writer, "busy", true)
				produce(z.writer, "busy", batchOf("x"))
				z.write()
				c := z.dial(2)
				expect(t, "at first", outcome(t, c, poll(0)), "end 1 0=0")
				if waited {
					expect(t, "at the end", outcome(t, c, poll(1)), "end 1")
				}
				for range 3 {
					z.write()
					synctest.Wait()
				}
				brokertest.Elapse(away)
				req := fetchInRack("b", 1, "t", "busy") // the other partition ends the Fetch at once
				req.Topics[1].Partitions[0].FetchOffset = 0
				end := kafkatest.Call[*kmsg.FetchResponse](c, req).Topics[0].Partitions[0].HighWatermark
				expect(t, fmt.Sprint("the end after ", away, ", a read has waited: ", waited), end, 4)
			})
		}
	}
}

func TestRecordsThatAreSlowToReadReachAConsumerThatPollsRarely(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		c, reads := z.waitingNearby(), &z.broker(2).reads
		reads.shut()
		z.write()
		var got string
		for range 2 {
			brokertest.Elapse(600 * time.Millisecond)
			reads.open()
			synctest.Wait()
			reads.shut()
			req := poll(1)
			req.MaxWaitMillis = 1
			got = outcome(t, c, req)
		}
		expect(t, "the second Fetch", got, "end 2 1=1")
	})
}

func TestAFetchDoesNotWaitForReadsThatNeedItsRoom(t *testing.T) {
	const size = 9 << 20
	inZones(t, "ab", func(t *testing.T, z *zones) {
		metadataOf(z.writer, "u", true)
		for _, topic := range []string{"t", "u"} {
			expect(t, "produce", produce(z.writer, topic, batchOf(strings.Repeat("x", size))).ErrorCode, 0)
		}
		c, began := z.dial(2), time.Now()
		kafkatest.Call[*kmsg.FetchResponse](c, fetchInRack("b", 0, "t", "u"))
		expect(t, "the Fetch has waited", time.Since(began) >= 500*time.Millisecond, false)
	}, func(o *brokertest.Options) { o.MaxMessageSize = size + 1024 })
}

func TestAPartitionWhoseRecordsHaveToWaitIsAnsweredWithItsEnds(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		metadataOf(z.writer, "u", true)
		produce(z.writer, "u", batchOf("x"))
		z.write()
		for _, reason := range []string{"no room", "slow bookies"} {
			req := fetchInRack("b", 0, "t", "u")
			req.MaxBytes, req.MaxWaitMillis = 1, 500
			for _, topic := range kafkatest.Call[*kmsg.FetchResponse](z.dial(2), req).Topics {
				p := topic.Partitions[0]
				expect(t, reason+": "+topic.Topic, fmt.Sprint(p.LogStartOffset, p.LastStableOffset, p.HighWatermark), "0 1 1")
			}
			z.broker(2).reads.shut()
		}
	})
}

// librdkafka seeks to the beginning by the start in the last answer, and skips to the end if that is out of range.
func TestAConsumerThatWaitsNearbyLearnsOfDeletedRecords(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		c := z.waitingNearby()
		req, first := kmsg.NewPtrDeleteRecordsRequest(), []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}
		req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: first}}
		expect(t, "delete", kafkatest.Call[*kmsg.DeleteRecordsResponse](z.writer, req).Topics[0].Partitions[0].ErrorCode, 0)
		expect(t, "the start", kafkatest.Call[*kmsg.FetchResponse](c, poll(1)).Topics[0].Partitions[0].LogStartOffset, 1)
	})
}

// A consumer whose partition has moved out of its rack is served on without an error, and so takes the nearby broker for the
// leader. Clients believe OFFSET_OUT_OF_RANGE only from the leader, and otherwise go back to it.
func TestAConsumerThatReturnsWithALostPositionHasToLookTheLeaderUp(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.write()
		c := z.dial(2)
		var got []string
		for _, offset := range []int64{9, 9, 9, 0, 9} {
			got = append(got, outcome(t, c, poll(offset)))
		}
		expect(t, "the answers", strings.Join(got, ", "), "go to 1, error 6, go to 1, end 1 0=0, go to 1")
	})
}
