package traffic

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/sys/selfreport"
	"geminga/pkg/testkit/bubble"
)

func TestRecentRatesForgetOldTraffic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, err := NewMeter("a", noop.NewMeterProvider())
		if err != nil {
			t.Fatal(err)
		}
		go m.Run(t.Context())
		m.Add(Append, "b", 1<<30)
		time.Sleep(2*window + 200*time.Second)
		m.Add(Append, "a", 6000)
		m.Add(Consume, "", 2000)
		want := []selfreport.TrafficRate{
			{Hop: "append", PeerRack: "same", BytesPerSecond: 3}, {Hop: "consume", PeerRack: "unknown", BytesPerSecond: 1},
		}
		if got := m.Recent(); !slices.Equal(got, want) || m.Bytes(Append, OtherRack) != 1<<30 {
			t.Errorf("rates %v, want %v; %d bytes to other racks", got, want, m.Bytes(Append, OtherRack))
		}
	})
}
