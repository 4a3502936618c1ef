package txnstate

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/sys/recordcodec"
)

// ErrBadRecord says that stored records are damaged, or were written by a newer build.
var ErrBadRecord = errors.New("a record of a transaction coordinator cannot be read")

// A record is stored as its kind and its fields. Other fields need another kind, which this build refuses.
type record interface {
	kind() uint8
	fields(*recordcodec.Codec)
	// apply reports false if the record does not fit the state.
	apply(*Coordinator) bool
}

const (
	kindCounter = iota + 1
	kindBegun
	kindAdded
	kindDecided
	kindFinished
	kindPage
	kindProducerPut
	kindProducerRemoved
)

func newRecord(kind uint8) record {
	switch kind {
	case kindCounter:
		return &counter{}
	case kindBegun:
		return &begun{}
	case kindAdded:
		return &added{}
	case kindDecided:
		return &decided{}
	case kindFinished:
		return &finished{}
	case kindPage:
		return &pagePut{}
	case kindProducerPut:
		return &producerPut{}
	case kindProducerRemoved:
		return &producerRemoved{}
	}
	return nil
}

func write(to *recordcodec.Codec, r record) {
	kind := r.kind()
	recordcodec.Number(to, &kind)
	r.fields(to)
}

// change is the only way in which the stored state changes, so a replay cannot differ.
func (c *Coordinator) change(r record) {
	write(&c.changes, r)
	r.apply(c)
	c.urgent = true
}

// Changes returns the records of what has changed since the last call. They must be stored as a whole or not at all.
func (c *Coordinator) Changes() []byte {
	if !c.urgent {
		return nil
	}
	b := c.changes.B
	c.changes.B, c.urgent = nil, false
	return b
}

// Snapshot returns records that make a new coordinator equal to this one.
func (c *Coordinator) Snapshot() []byte {
	var to recordcodec.Codec
	write(&to, &counter{c.serial})
	for _, p := range inOrder(c.producers) {
		write(&to, &producerPut{*p})
	}
	for _, t := range inOrder(c.transactions) {
		write(&to, &begun{t.Transaction})
		for _, m := range t.Members {
			write(&to, &added{t.Serial, m})
		}
		if t.Status != Open {
			write(&to, &decided{t.Serial, t.Status.Commits(), t.Cause, t.MarkerEpoch})
		}
	}
	for _, number := range slices.Sorted(maps.Keys(c.outcomes)) {
		for _, p := range c.outcomes[number] {
			write(&to, &pagePut{number, p})
		}
	}
	return to.B
}

// Apply replays what Changes or Snapshot has returned. After an error the coordinator is of no use.
func (c *Coordinator) Apply(records []byte) error {
	from := recordcodec.Reader(records)
	for len(from.B) > 0 {
		var kind uint8
		at := len(records) - len(from.B)
		recordcodec.Number(&from, &kind)
		r := newRecord(kind)
		if r != nil {
			r.fields(&from)
		}
		if r == nil || from.Bad() || !r.apply(c) {
			return fmt.Errorf("%w: kind %d at byte %d of %d", ErrBadRecord, kind, at, len(records))
		}
	}
	return nil
}

// Fields describes a participant in records and in calls between brokers.
func (p *Participant) Fields(c *recordcodec.Codec) {
	recordcodec.Number(c, &p.Kind)
	c.Texts(&p.Topic, &p.Name)
	if p.Kind > Group {
		c.Fail()
	}
}

// Fields describes a producer in records and in calls between brokers.
func (p *Producer) Fields(c *recordcodec.Codec) {
	recordcodec.Number(c, &p.ID)
	recordcodec.Number(c, &p.Epoch)
}

type counter struct{ serial uint64 }

func (*counter) kind() uint8 { return kindCounter }

func (r *counter) fields(c *recordcodec.Codec) { recordcodec.Number(c, &r.serial) }

func (r *counter) apply(c *Coordinator) bool {
	c.serial = r.serial
	return true
}

type begun struct{ Transaction }

func (*begun) kind() uint8 { return kindBegun }

func (r *begun) fields(c *recordcodec.Codec) {
	recordcodec.Number(c, &r.Serial)
	c.Time(&r.Opened)
	c.Time(&r.Deadline)
	c.Texts(&r.Owner, &r.TransactionalID)
	if r.IsKafka() {
		r.Producer.Fields(c)
	}
}

func (r *begun) apply(c *Coordinator) bool {
	t := &transaction{Transaction: r.Transaction, has: map[Participant]bool{}}
	t.Status = Open
	if c.transactions[t.Serial] != nil {
		return false
	}
	if t.IsKafka() {
		p := c.producers[t.TransactionalID]
		if p == nil || p.transaction != nil {
			return false
		}
		p.transaction, c.byProducer[t.Producer.ID] = t, t
		if p.current == t.Producer {
			p.previous = NoProducer()
		}
	}
	c.transactions[t.Serial], c.serial = t, max(c.serial, t.Serial)
	c.openOf.add(t.Owner, 1)
	return true
}

type added struct {
	serial uint64
	member Member
}

func (*added) kind() uint8 { return kindAdded }

func (r *added) fields(c *recordcodec.Codec) {
	recordcodec.Number(c, &r.serial)
	r.member.Fields(c)
	c.Text(&r.member.Alias)
}

func (r *added) apply(c *Coordinator) bool {
	t := c.transactions[r.serial]
	if t != nil {
		t.Members, t.has[r.member.Participant] = append(t.Members, r.member), true
	}
	return t != nil
}

type decided struct {
	serial      uint64
	commit      bool
	cause       Cause
	markerEpoch int16
}

func (*decided) kind() uint8 { return kindDecided }

func (r *decided) fields(c *recordcodec.Codec) {
	recordcodec.Number(c, &r.serial)
	c.Flag(&r.commit)
	recordcodec.Number(c, &r.cause)
	recordcodec.Number(c, &r.markerEpoch)
}

func (r *decided) apply(c *Coordinator) bool {
	t := c.transactions[r.serial]
	if t == nil || t.Status != Open || r.cause > ByAdmin {
		return false
	}
	t.Status, t.Cause, t.MarkerEpoch = Aborting, r.cause, r.markerEpoch
	if r.commit {
		t.Status = Committing
	}
	return true
}

// finished may be stored after a snapshot that has its effect already.
type finished struct{ serial uint64 }

func (*finished) kind() uint8 { return kindFinished }

func (r *finished) fields(c *recordcodec.Codec) { recordcodec.Number(c, &r.serial) }

func (r *finished) apply(c *Coordinator) bool {
	t := c.transactions[r.serial]
	if t == nil {
		return true
	}
	delete(c.transactions, r.serial)
	c.openOf.add(t.Owner, -1)
	if t.IsKafka() {
		c.producers[t.TransactionalID].transaction = nil
		delete(c.byProducer, t.Producer.ID)
	} else {
		c.outcomes.put(&t.Transaction)
	}
	return t.Status != Open
}

type pagePut struct {
	number uint64
	page
}

func (*pagePut) kind() uint8 { return kindPage }

func (r *pagePut) fields(c *recordcodec.Codec) {
	for _, n := range []*uint64{&r.number, &r.committed, &r.aborted, &r.timedOut, &r.cancelled} {
		recordcodec.Number(c, n)
	}
	c.Text(&r.owner)
	c.Time(&r.deadline)
}

func (r *pagePut) apply(c *Coordinator) bool {
	c.outcomes[r.number] = append(c.outcomes[r.number], r.page)
	return true
}

type producerPut struct{ producer }

func (*producerPut) kind() uint8 { return kindProducerPut }

func (r *producerPut) fields(c *recordcodec.Codec) {
	c.Texts(&r.name, &r.owner)
	r.current.Fields(c)
	r.previous.Fields(c)
	recordcodec.Number(c, &r.timeout)
	recordcodec.Number(c, &r.last)
	c.Time(&r.usedAt)
}

func (r *producerPut) apply(c *Coordinator) bool {
	p := c.producers[r.name]
	if p == nil {
		p = &producer{}
	} else {
		c.forget(p)
	}
	r.transaction = p.transaction
	*p = r.producer
	c.producers[p.name], c.producerIDs[p.current.ID] = p, p
	c.producersOf.add(p.owner, 1)
	return p.last <= Aborted
}

func (c *Coordinator) forget(p *producer) {
	delete(c.producers, p.name)
	delete(c.producerIDs, p.current.ID)
	c.producersOf.add(p.owner, -1)
}

type producerRemoved struct{ name string }

func (*producerRemoved) kind() uint8 { return kindProducerRemoved }

func (r *producerRemoved) fields(c *recordcodec.Codec) { c.Text(&r.name) }

func (r *producerRemoved) apply(c *Coordinator) bool {
	p := c.producers[r.name]
	if p == nil || p.transaction != nil {
		return false
	}
	c.forget(p)
	return true
}
