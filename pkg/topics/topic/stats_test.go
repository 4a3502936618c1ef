package topic

import (
	"testing"

	"geminga/pkg/topics/topicstats"
)

// Messages that the bookies have not given yet are being read.
func TestReasonReading(t *testing.T) {
	inWorld(t, func(w *world) {
		w.mustOpen()
		w.send(w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()}), 0, 1)
		w.on(func() { w.held = w.topic.log.Stats().Current.Group })
		w.close()
		w.mustOpen() // nothing is cached
		c := w.mustSubscribe(durable("s", w.sink()))
		w.cluster.Hold(w.held)
		w.flow(c, 10)
		same(t, "held", w.stats().Subscriptions["s"].BlockedOn, topicstats.ReasonReading)
		w.release()
		same(t, "released", w.stats().Subscriptions["s"].BlockedOn, topicstats.ReasonUnacked)
	})
}
