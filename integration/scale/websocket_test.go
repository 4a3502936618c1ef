package scale

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
)

var socketCount = flag.Int("websocket.sockets", 200, "sockets of TestManySockets, at least 200")

// TestManySockets opens sockets on 50 topics, half of them producers, and sends through all at once. Then some consumers stop
// reading while their topic gets large messages. In the end the broker must hold nothing of any.
func TestManySockets(t *testing.T) {
	const topics, stalled, large = 50, 20, 512 << 10
	n, ctx := *socketCount/(2*topics)*(2*topics), testkit.Deadline(t, 5*time.Minute)
	broker, _ := testkit.StartStandalone(t, "pprofEnabled=true", "managedLedgerCacheSizeMB=16")
	watch := torture.Watch{HTTP: broker.HTTP, PID: broker.PID()}
	before, began := testkit.Must[torture.State](t)(watch.Now(ctx)), time.Now()
	usage := func() harness.Usage { return testkit.Must[harness.Usage](t)(harness.UsageOf(broker.PID())) }
	used := usage()
	row := func(what string) torture.State {
		took, cpu := time.Since(began), usage().Minus(used).CPU
		now := testkit.Must[torture.State](t)(watch.Now(ctx))
		t.Logf("| %s | %.1f | %.1f | %d | %d |", what, took.Seconds(), cpu.Seconds(), now.Heap>>20, now.RSS>>20)
		began, used = time.Now(), usage()
		return now
	}
	dial := func(path string) (*websocket.Conn, error) {
		conn, _, err := websocket.Dial(ctx,
			"ws://"+broker.HTTP+"/ws/v2/"+strings.Replace(path, "/", "/persistent/public/default/", 1), nil)
		return conn, err
	}
	t.Log("| | seconds | CPU seconds | live heap, MiB | resident, MiB |")
	row("no sockets")
	sockets := make([]*websocket.Conn, n)
	testkit.InParallel(t, n/2, func(i int) (err error) {
		sockets[i], err = dial(fmt.Sprintf("producer/t%d", i%topics))
		if err == nil {
			sockets[n/2+i], err = dial(fmt.Sprintf("consumer/t%d/s%d", i%topics, i))
		}
		return err
	})
	row(fmt.Sprint(n, " sockets open"))
	if testkit.MetricSum(t, broker, "geminga_websocket_sockets") != float64(n) {
		t.Error("the metric does not count them")
	}
	each := n / 2 / topics
	testkit.InParallel(t, n, func(i int) error {
		if i < n/2 {
			return exchange(t, sockets[i], `{"payload":"aGVsbG8="}`)
		}
		for range each {
			var m struct{ MessageID string }
			_, frame, err := sockets[i].Read(ctx)
			if err != nil || json.Unmarshal(frame, &m) != nil {
				return fmt.Errorf("%s: %w", frame, err)
			}
			if err := sockets[i].Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"messageId":%q}`, m.MessageID)); err != nil {
				return err
			}
		}
		return nil
	})
	busy := row(fmt.Sprintf("%d sent, %d received and acknowledged", n/2, n/2*each))

	for i := range stalled {
		sockets = append(sockets, testkit.Must[*websocket.Conn](t)(dial(fmt.Sprint("consumer/large/s", i))))
	}
	producer := testkit.Must[*websocket.Conn](t)(dial("producer/large"))
	frame, count := `{"payload":"`+base64.StdEncoding.EncodeToString(make([]byte, large))+`"}`, min(400, n/8)
	for range count {
		testkit.AllSucceed(t, exchange(t, producer, frame))
	}
	full := row(fmt.Sprintf("%d more that do not read, with %d MiB waiting for each", stalled, count*large>>20))
	if grown, bound := full.Heap-busy.Heap, int64(stalled*(2<<20+3*large)+64<<20); grown > bound {
		t.Errorf("the heap has grown by %d MiB, more than %d", grown>>20, bound>>20)
	}
	for _, conn := range append(sockets, producer) {
		conn.CloseNow()
	}
	testkit.AwaitTrue(t, "no socket, producer or consumer is left", func() bool {
		return testkit.MetricSum(t, broker, "geminga_websocket_sockets")+testkit.MetricSum(t, broker, "pulsar_producers_count")+
			testkit.MetricSum(t, broker, "pulsar_consumers_count") == 0
	})
	if after := row("all closed"); after.Goroutines > before.Goroutines+50 {
		t.Errorf("%d goroutines, and %d before", after.Goroutines, before.Goroutines)
	}
}

func exchange(t *testing.T, producer *websocket.Conn, frame string) error {
	if err := producer.Write(t.Context(), websocket.MessageText, []byte(frame)); err != nil {
		return err
	}
	if _, answer, err := producer.Read(t.Context()); err != nil || !strings.Contains(string(answer), `"ok"`) {
		return fmt.Errorf("%s: %w", answer, err)
	}
	return nil
}
