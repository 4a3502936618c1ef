package subscription

import (
	"fmt"
	"slices"
	"testing"

	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/topics/keyshared"
)

// A reader with ranges gets the entries of those keys, and spends no permits on the others.
func TestReaderOfKeyRanges(t *testing.T) {
	f, sink := newFakeCursor(), newFakeSink(t, "c")
	var want, got []int
	for i := range 50 {
		key := fmt.Sprint("key-", i)
		f.add(entrytest.Keyed(t, key, uint64(i), 0))
		if h := keyshared.HashOf([]byte(key)); h <= 9999 || h >= 50_000 {
			want = append(want, i)
		}
	}
	exec, done := executor.New("test"), make(chan struct{})
	defer exec.Close()
	exec.PostFunc(func() {
		defer close(done)
		request := Request{
			Sink: sink, Keys: keyshared.Policy{Sticky: true}, KeyRanges: []keyshared.Range{
				{Start: 0, End: 9999}, {Start: 50_000, End: 65_535},
			},
		}
		newTestSubscription(exec, Options{}, f).Connect(request, func(c *Consumer, _ error) { c.Flow(uint32(len(want))) })
		for more := true; more; {
			more = f.complete()
		}
	})
	<-done
	for _, d := range sink.order {
		got = append(got, int(d.Entry.Position.Entry))
	}
	if !slices.Equal(got, want) || f.owner.refs.Load() != 0 {
		t.Errorf("entries %v instead of %v; %d retained", got, want, f.owner.refs.Load())
	}
}
