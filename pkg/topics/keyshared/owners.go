package keyshared

import "slices"

// Assignment says how hashes get their owners.
type Assignment struct {
	Buckets bool // see Policy
	Sticky  bool // each consumer names its ranges
	// Otherwise a new consumer gets half of the largest range, or, without SplitRanges, so many points of a ring.
	SplitRanges bool
	RingPoints  int
}

// Owners gives each hash at most one consumer, of type C. Reset must precede all other calls.
type Owners[C any] struct {
	selector  selector[C]
	consumers []*C
	spans     space[C]
	index     index[C]         // of spans
	buckets   *bucketDealer[C] // nil unless it is the selector
}

// Reset forgets all consumers.
func (o *Owners[C]) Reset(a Assignment) {
	o.buckets = nil
	switch {
	case a.Buckets:
		o.buckets = &bucketDealer[C]{}
		o.selector = o.buckets
	case a.Sticky:
		o.selector = &stickyRanges[C]{}
	case a.SplitRanges:
		o.selector = &splitRanges[C]{}
	default:
		o.selector = &hashRing[C]{replicas: a.RingPoints}
	}
	o.consumers = nil
	o.update()
}

// Join gives a consumer its hashes. ranges count only with Sticky or Buckets. After an error nothing has changed.
func (o *Owners[C]) Join(c *C, name string, ranges []Range) error {
	if err := o.selector.Join(c, name, ranges); err != nil {
		return err
	}
	o.consumers = append(o.consumers, c)
	o.update()
	return nil
}

// Leave frees the hashes of a consumer that has joined.
func (o *Owners[C]) Leave(c *C) {
	o.selector.Leave(c)
	o.consumers = slices.DeleteFunc(o.consumers, func(other *C) bool { return other == c })
	o.update()
}

func (o *Owners[C]) update() {
	o.spans = o.selector.Spans(o.spans[:0])
	o.index.build(o.spans)
}

// Consumers returns those that have joined and not left. The caller must not change the slice.
func (o *Owners[C]) Consumers() []*C { return o.consumers }

// Of returns the owner of a hash, or nil.
func (o *Owners[C]) Of(h Hash) *C { return o.index.owner(o.spans, h) }

// EachRange calls f with the ranges of one consumer, in ascending order.
func (o *Owners[C]) EachRange(c *C, f func(Range)) { o.spans.each(c, f) }
