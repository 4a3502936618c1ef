package tracing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
)

func TestParse(t *testing.T) {
	const ids = "-0123456789abcdef0123456789abcdef-0123456789abcdef-"
	for text, want := range map[string]bool{
		"00" + ids + "01": true, "00" + ids + "02": true, "01" + ids + "01-more": true,
		"": false, "00" + ids + "0": false, "00" + ids + "01-more": false, "01" + ids + "011": false, "ff" + ids + "01": false,
		"00" + ids + "0x":                      false,
		fmt.Sprintf("00-%032x-%016x-01", 0, 1): false, fmt.Sprintf("00-%032x-%016x-01", 1, 0): false,
	} {
		if new(Parent).Parse([]byte(text)) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}

func TestRatioAgreesWithTheSDK(t *testing.T) {
	for _, ratio := range []float64{0, 0.01, 0.5, 1} {
		for range 1000 {
			p := Parent{trace: traceID(rand.Uint64(), rand.Uint64())}
			want := sdk.TraceIDRatioBased(ratio).ShouldSample(sdk.SamplingParameters{TraceID: p.trace}).Decision == sdk.RecordAndSample
			if (Sampler{Ratio: ratio}).SamplesChild(&p) != want {
				t.Fatalf("%v of %v: want %t", ratio, p.trace, want)
			}
		}
	}
}

func TestBeginsTakesItsShare(t *testing.T) {
	traces := map[string]bool{}
	for i := range 100_000 {
		ids, ok := (Sampler{Ratio: 0.01}).SamplesRoot(&Entry{
			Topic: fmt.Sprint(i % 2), SequenceID: uint64(i / 2 % 100), Checksum: uint32(i / 200),
		})
		if ok {
			traces[ids.TraceID().String()] = true
		}
	}
	if len(traces) < 900 || len(traces) > 1100 {
		t.Errorf("%d traces", len(traces))
	}
}

func TestContextsOnTheWire(t *testing.T) {
	span := sampledContext(traceID(1, 2), spanID(3))
	b := make([]byte, wireSize) // an invalid one
	for i := range 2 * MaxPerRequest {
		b = AppendContext(b, i+1, span)
	}
	if got := maps.Collect(Contexts(b[:len(b)-1])); len(got) != MaxPerRequest-2 || !got[7].Equal(span) {
		t.Errorf("%d contexts, %v", len(got), got[7])
	}
}
