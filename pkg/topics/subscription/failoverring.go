package subscription

import (
	"strconv"

	"geminga/pkg/messaging/entryformat"
)

// On Failover, partition p goes to consumer p mod n, which spreads partitions evenly. A topic that is not partitioned has no
// number, and the first consumer by name would get all such topics. So each consumer has failoverPoints points on a ring,
// and the topic goes to the next point after its own hash. activeConsumerFailoverConsistentHashing does the same for
// partitions, so that fewer of them move when consumers join and leave.
//
// Names, points and hash are Pulsar's, so the same consumer is active as there.
const (
	failoverPoints = 100
	failoverRing   = 1 << 31 // places
)

// ringDistance is the distance along the ring from the topic to the consumer's next point. It never changes, so pick compares
// distances and no ring has to be kept.
func ringDistance(topic, consumer string) int32 {
	at := entryformat.Murmur3([]byte(topic))
	nearest := int32(failoverRing - 1)
	b := []byte(consumer)
	for i := range failoverPoints {
		b = strconv.AppendInt(b[:len(consumer)], int64(i), 10)
		nearest = min(nearest, int32((entryformat.Murmur3(b)-at)%failoverRing))
	}
	return nearest
}

// pick chooses among at least one consumer of one priority level, sorted by name.
func (a *activeConsumer) pick(cs []*Consumer) *Consumer {
	if !a.failover || a.partition >= 0 && !a.consistentHashing {
		return cs[max(0, a.partition)%len(cs)]
	}
	next := cs[0]
	for _, c := range cs[1:] {
		if c.ringDistance <= next.ringDistance { // on a tie the last one wins
			next = c
		}
	}
	return next
}
