package topic

import (
	"math/rand/v2"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/entrytest"
)

// sendTimed sends a batch of Pulsar's whose event times may lie far ahead, and returns the timestamps that Kafka's clients see.
func (w *kafkaWorld) sendTimed(random *rand.Rand, now int) (timestamps []int64) {
	var eventTimes []uint64
	for range 1 + random.IntN(3) {
		at := uint64(random.IntN(4) * random.IntN(now+20))
		eventTimes, timestamps = append(eventTimes, at), append(timestamps, max(1, int64(at)))
	}
	m := Message{
		Producer: w.mustProducer(ProducerRequest{Sink: w.sink()}), Messages: int32(len(eventTimes)), PublishTime: 1,
		Payload: ledger.Payload{Data: entrytest.Timed(w.t, eventTimes...)},
	}
	w.on(func() { w.topic.Publish([]Message{m}, time.Now()) })
	return timestamps
}

// Until Kafka's clients come, a topic stores its entries as all earlier builds did: without a look at the event times.
func TestSearchesFindEventTimes(t *testing.T) {
	for seed := range uint64(8) {
		inKafkaWorld(t, func(w *kafkaWorld) {
			random := rand.New(rand.NewPCG(seed, 3))
			var model []int64
			var start int64
			w.mustOpen()
			for range random.IntN(30) {
				model = append(model, w.sendTimed(random, len(model))...)
			}
			w.connect()
			for range 40 {
				switch random.IntN(10) {
				case 0:
					w.crash()
					w.start()
				case 1:
					w.close()
					w.start()
				case 2:
					start, _ = w.deleteRecords(random.Int64N(int64(len(model))/2 + 1))
				case 3:
					model = append(model, 1+random.Int64N(int64(len(model)+20)))
					w.produce(timedBatch(model[len(model)-1]))
				default:
					model = append(model, w.sendTimed(random, len(model))...)
				}
				if random.IntN(3) == 0 && len(model) > 0 {
					w.expectTimes(model, start, model[random.IntN(len(model))]+random.Int64N(2))
				}
			}
			for _, at := range model {
				w.expectTimes(model, start, at)
			}
		})
	}
}
