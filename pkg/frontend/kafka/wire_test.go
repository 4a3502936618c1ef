package kafka

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Produce that passes the walk gets an answer that the reference codec reads, with a place for each of its partitions.
func FuzzProduce(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 2))
	for version := int16(3); version <= 10; version++ {
		req := kmsg.ProduceRequest{Version: version, Topics: []kmsg.ProduceRequestTopic{
			{
				Topic: "a", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 1, Records: []byte("batch")}, {Partition: 2}},
			}, {Topic: "b"},
		}}
		good := req.AppendTo(nil)
		for i := range 300 {
			body := bytes.Clone(good)
			if i > 0 {
				body[random.IntN(len(body))] = byte(random.Uint32())
				body = body[:len(body)-random.IntN(len(body))*random.IntN(2)]
			}
			f.Add(uint8(version-3), body)
		}
	}
	f.Fuzz(func(t *testing.T, v uint8, body []byte) {
		p, partitions := produceRequest{header: header{version: 3 + int16(v%8)}}, 0
		p.topics = reader{b: body, flexible: p.version >= 9}
		p.topics.string()
		p.topics.take(6)
		if !p.walk(nil, func([]byte, int32, []byte) bool {
			partitions++
			return true
		}) {
			return
		}
		c := producer{pipeline: &pipeline{}}
		c.prepareAnswer(&p)
		resp, answer := kmsg.ProduceResponse{Version: p.version}, reader{b: c.answer.buf[8:], flexible: p.topics.flexible}
		answer.skipTags()
		err, answered := resp.ReadFrom(answer.b), 0
		for _, topic := range resp.Topics {
			answered += len(topic.Partitions)
		}
		if err != nil || answered != partitions || len(c.slots) != partitions {
			t.Errorf("%d partitions, %d answered: %v", partitions, answered, err)
		}
	})
}
