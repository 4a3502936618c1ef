package formats

import (
	"context"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
)

// checkState compares what the broker shows with a state.json, which the oldest build lacks.
func checkState(ctx context.Context, t *testing.T, p *harness.Proc, client pulsar.Client, file string) {
	if !exists(file) {
		return
	}
	for name, want := range readJSON[map[string]any](t, file) {
		var got any
		switch {
		case strings.Contains(name, "/"):
			getAdmin(ctx, t, p, name, &got)
		case name == "delayed backlog":
			var stats struct {
				Subscriptions map[string]struct{ MsgBacklog float64 }
			}
			getAdmin(ctx, t, p, "persistent/shop/live/later/stats", &stats)
			sum := 0.0
			for _, subscription := range stats.Subscriptions {
				sum += subscription.MsgBacklog
			}
			got = sum
		default:
			topic, compacted := strings.CutSuffix(name, " compacted")
			got = keysAndPayloads(ctx, t, client, "persistent://shop/live/"+topic, compacted)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

func getAdmin(ctx context.Context, t *testing.T, p *harness.Proc, path string, into any) {
	t.Helper()
	getJSON(ctx, t, p, "http://"+p.HTTP+"/admin/v2/"+path, into)
}

func keysAndPayloads(ctx context.Context, t *testing.T, client pulsar.Client, topic string, compacted bool) (pairs []any) {
	reader, err := client.CreateReader(pulsar.ReaderOptions{
		Topic: topic, StartMessageID: pulsar.EarliestMessageID(), ReadCompacted: compacted,
	})
	check(t, err)
	defer reader.Close()
	for reader.HasNext() {
		m, err := reader.Next(ctx)
		check(t, err)
		pairs = append(pairs, []any{m.Key(), hex.EncodeToString(m.Payload())})
	}
	return pairs
}
