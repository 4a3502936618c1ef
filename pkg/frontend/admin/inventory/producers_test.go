package inventory

import (
	"testing"

	"geminga/pkg/messaging/naming"
)

func TestAKafkaProducerCountsOnce(t *testing.T) {
	part := func(pulsar int, kafka ...string) *Part {
		return &Part{Figures: Figures{Producers: pulsar + len(kafka)}, KafkaProducers: kafka}
	}
	for what, c := range map[string]struct {
		parts []*Part
		want  int
	}{
		"one on three partitions":          {[]*Part{part(0, "h a"), nil, part(0, "h a"), part(0, "h a")}, 1},
		"the same client.id on two hosts":  {[]*Part{part(0, "h a"), part(0, "i a")}, 2},
		"two processes with one client.id": {[]*Part{part(0, "h a"), part(0, "h a", "h a"), part(0, "h a")}, 2},
		"beside Pulsar's":                  {[]*Part{part(1, "h a"), part(1, "h a")}, 3},
	} {
		if got := topicOf(naming.TopicName{}, len(c.parts), c.parts...).Producers; got != c.want {
			t.Errorf("%s: %d producers, want %d", what, got, c.want)
		}
	}
}
