package client

import (
	"time"

	"geminga/rpc/pulsarpb"
)

// flow decides how many messages a broker may send for one partition.
type flow struct {
	permits     int // granted and not used; negative after a batch that was larger
	queued      int // messages in the consumer's queue
	messageSize int // follows larger messages at once, and smaller ones slowly; 0: none has arrived
	starved     bool
	// spilled are the entries for which the queue had no room, to be asked for again.
	spilled []Position
	// spills counts how often that happened to an entry, since its broker takes each time for a failure of the application.
	spills map[Position]int
}

// maxSpills bounds flow.spills, whose entries may have gone to other consumers.
const maxSpills = 10_000

// arrive queues an entry, unless it is stale, has arrived before, or finds no room.
func (pc *partitionConsumer) arrive(e *entry, epoch *uint64) {
	k, persistent := pc.k, pc.link.topic.IsPersistent()
	pc.permits -= e.permits
	pc.messageSize = max(e.size/max(1, e.permits), pc.messageSize-pc.messageSize/8)
	defer pc.grant()
	switch {
	case pc.seeking, k.ordered() && epoch != nil && *epoch < pc.epoch:
	case pc.repeated != nil && e.position.compare(*pc.repeated) <= 0:
	case len(pc.spilled) > 0 || len(k.queue) > 0 && k.queueBytes+e.size > 2*k.opts.QueueBytes:
		if persistent {
			pc.spilled = append(pc.spilled, e.position)
		}
	default:
		pc.repeated = nil
		if p := e.position.completed(); pc.arrived == nil || p.compare(*pc.arrived) > 0 {
			pc.arrived = new(p)
		}
		e.redeliveries = max(0, e.redeliveries-pc.spills[e.position])
		k.queue, k.queueBytes, pc.queued = append(k.queue, e), k.queueBytes+e.size, pc.queued+e.permits
	}
	k.changed.raise()
}

// window is how many messages of this partition may be queued or on their way.
func (pc *partitionConsumer) window() int {
	k, share := pc.k, max(1, len(pc.k.partitions))
	switch {
	case !pc.link.topic.IsPersistent(): // its broker drops what has no permit
		return k.opts.QueueSize
	case pc.messageSize == 0:
		return 1
	}
	return max(1, min(k.opts.QueueSize, k.opts.QueueBytes/pc.messageSize)/share)
}

// grant fills the window, or has the partition wait its turn while the queue is short of room.
func (pc *partitionConsumer) grant() {
	k := pc.k
	switch {
	case pc.starved, len(pc.spilled) == 0 && pc.wanted() == 0:
	case k.queueBytes >= k.opts.QueueBytes || len(pc.spilled) > 0 || len(k.starved) > 0:
		pc.starved, k.starved = true, append(k.starved, pc)
	default:
		pc.fill()
	}
}

// wanted is the free part of the window, once that is half of it.
func (pc *partitionConsumer) wanted() int {
	window := pc.window()
	if free := window - pc.permits - pc.queued; free >= (window+1)/2 {
		return free
	}
	return 0
}

func (pc *partitionConsumer) fill() {
	if pc.session.conn == nil || pc.seeking { // the next session begins anew
		pc.spilled = nil
		return
	}
	if len(pc.spilled) > 0 {
		pc.askForSpilled()
	}
	if n := pc.wanted(); n > 0 {
		pc.permits += n
		pc.send(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_FLOW.Enum(), Flow: &pulsarpb.CommandFlow{
				ConsumerId: new(pc.session.id), MessagePermits: new(uint32(n)),
			},
		})
	}
}

// feedAgain is how long the partitions that were fed have the queue to themselves. They may have no message to send.
const feedAgain = 20 * time.Millisecond

// feedStarved lets as many partitions go on as will fit. It waits for an empty queue: an entry that was spilled may be larger
// than any room beside others.
func (k *Consumer) feedStarved() {
	if len(k.queue) > 0 {
		return
	}
	for room := k.opts.QueueBytes; len(k.starved) > 0 && room > 0; {
		pc := k.starved[0]
		pc.starved, k.starved = false, k.starved[1:]
		pc.fill()
		room -= pc.window() * pc.messageSize
	}
	switch {
	case len(k.starved) == 0 || k.life.Err() != nil:
	case k.feeder != nil:
		k.feeder.Reset(feedAgain)
	default:
		k.feeder = time.AfterFunc(feedAgain, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.feedStarved()
		})
	}
}

// askForSpilled has the discarded entries sent again. Each round uses up permits that were granted for smaller messages.
func (pc *partitionConsumer) askForSpilled() {
	spilled := pc.spilled
	pc.spilled = nil
	if pc.k.ordered() {
		pc.repeated = pc.arrived
		pc.rewind()
		return
	}
	if pc.spills == nil || len(pc.spills) > maxSpills {
		pc.spills = map[Position]int{}
	}
	for _, p := range spilled {
		pc.spills[p]++
	}
	pc.redeliver(spilled)
}
