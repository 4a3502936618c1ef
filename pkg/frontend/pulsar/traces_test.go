package pulsar

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// tracedEntry has a message for each of flags, which end its traceparent; "": it has none. As the Go client does, it repeats
// the properties of the first message in the entry.
func tracedEntry(compression pulsarpb.CompressionType, flags ...string) (entry []byte, st *loopState) {
	meta := &pulsarpb.MessageMetadata{
		ProducerName: new("p"), SequenceId: proto.Uint64(1), PublishTime: proto.Uint64(1), Compression: &compression,
	}
	var body []byte
	for i, f := range flags {
		properties := []*pulsarpb.KeyValue{{Key: new("other"), Value: new("traceparent")}}
		if f != "" {
			properties = append(properties, &pulsarpb.KeyValue{
				Key: new("traceparent"), Value: new(fmt.Sprintf("00-%032x-%016x-%s", i+1, 1, f)),
			})
		}
		if i == 0 {
			meta.Properties = properties
		} else {
			meta.NumMessagesInBatch = new(int32(len(flags)))
		}
		single, _ := proto.Marshal(&pulsarpb.SingleMessageMetadata{Properties: properties, PayloadSize: proto.Int32(4)})
		body = append(append(binary.BigEndian.AppendUint32(body, uint32(len(single))), single...), "body"...)
	}
	entry, _ = entryformat.AppendSection(nil, meta, body)
	st = &loopState{}
	st.section.Parse(entry)
	st.meta.Parse(st.section.Metadata)
	return entry, st
}

func TestSample(t *testing.T) {
	parents, all := tracing.Sampler{ParentBased: true}, tracing.Sampler{ParentBased: true, Ratio: 1}
	for _, c := range []struct {
		by          tracing.Sampler
		compression pulsarpb.CompressionType
		flags       []string
		want        string
	}{
		{parents, 0, []string{""}, ""},
		{parents, 0, []string{"01"}, "-1 false,"},
		{parents, 0, []string{"01", "00", "", "zz", "03"}, "0 false,4 false,"},
		{parents, pulsarpb.CompressionType_LZ4, []string{"01", "01"}, "-1 false,"},
		{all, 0, []string{"00"}, ""},
		{all, 0, []string{"zz", ""}, "-1 true,"},
		{tracing.Sampler{Ratio: 1}, 0, []string{"00"}, "-1 false,"},
		{tracing.Sampler{Ratio: 1, IgnoreParents: true}, 0, []string{"01"}, "-1 true,"},
	} {
		_, st := tracedEntry(c.compression, c.flags...)
		got := ""
		for _, s := range sample(c.by, "t", &st.section, &st.meta) {
			got += fmt.Sprintf("%d %t,", s.index, s.root)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
	_, st := tracedEntry(0, slices.Repeat([]string{"01"}, 2*maxTracedPerEntry)...)
	if n := len(sample(parents, "t", &st.section, &st.meta)); n != maxTracedPerEntry {
		t.Errorf("%d messages of a large batch", n)
	}
}

// The broker has never looked into a batch to accept it, so its bytes may be anything.
func TestSampleOfABrokenBatch(t *testing.T) {
	_, st := tracedEntry(0, "01", "01")
	whole, by := st.section.Body, tracing.Sampler{ParentBased: true}
	for i := range whole {
		st.section.Body = whole[:i]
		if n := len(sample(by, "t", &st.section, &st.meta)); n != 2*i/len(whole) {
			t.Errorf("cut at %d: %d messages", i, n)
		}
		st.section.Body = slices.Clone(whole)
		st.section.Body[i] ^= 0xff
		if n := len(sample(by, "t", &st.section, &st.meta)); n < 2*i/len(whole) {
			t.Errorf("a flip at %d hides the message before it", i)
		}
	}
}

func TestAcknowledgedMessagesAreNotTracedAgain(t *testing.T) {
	d := delivery{Delivery: subscription.Delivery{AckSet: []int64{0b10}}}
	for index, want := range map[int32]bool{-1: false, 0: true, 1: false, 65: true} {
		if d.acknowledged(sampled{index: index}) != want {
			t.Errorf("message %d: want %t", index, want)
		}
	}
}

// unsampled publishes and delivers an entry as far as tracing is concerned.
func unsampled(flags ...string) func() {
	entry, st := tracedEntry(0, flags...)
	section, meta := st.section, st.meta
	c := &conn{
		state: st, server: &Frontend{
			opts: &broker.Options{Tracer: &tracing.Tracer{Sampler: tracing.Sampler{ParentBased: true, Ratio: 1e-9}}},
		},
	}
	lt := &serving.Loaded{FullName: "persistent://public/default/t"}
	p := &producer{Sender: ingress.Sender{Producer: &serving.Producer{Loaded: lt}}}
	return func() {
		st.section, st.meta = section, meta
		c.tracePublish(p, &topic.Message{})
		c.traceDelivery(&consumer{loaded: lt}, &delivery{
			Delivery: subscription.Delivery{Entry: ledger.Entry{Payload: ledger.Payload{Data: entry}}},
		})
	}
}

func TestUnsampledMessagesAllocateNothing(t *testing.T) {
	for _, flags := range [][]string{{""}, {"00"}, {"zz"}, {"", "00"}} {
		if n := testing.AllocsPerRun(100, unsampled(flags...)); n != 0 {
			t.Errorf("%q: %v allocations", flags, n)
		}
	}
}

func BenchmarkUnsampled(b *testing.B) {
	for name, flags := range map[string][]string{
		"traceparent": {"00"}, "batch of 100 with traceparents": slices.Repeat([]string{"00"}, 100),
	} {
		b.Run(name, func(b *testing.B) {
			run := unsampled(flags...)
			for b.Loop() {
				run()
			}
		})
	}
}
