package console_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// The topics are all open, which is the expensive case: their figures come from their executors.
func TestConsoleAtScale(t *testing.T) {
	needBrowser(t)
	if *manyTopics == 0 {
		t.Skip("make measure WHAT=console runs it")
	}
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = 64
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1})
	broker := c.Brokers[0]
	testkit.InParallel(t, *manyTopics-1, func(i int) error {
		status, answer := testkit.AdminCall(t.Context(), broker, "PUT",
			fmt.Sprintf("persistent/public/default/device-%05d/subscription/s", i), "")
		if status/100 != 2 {
			return fmt.Errorf("%d %s", status, answer)
		}
		return nil
	})
	s := &shop{c, testkit.NewClient(t, c.URLs[0])}
	const busy = "persistent://public/default/orders"
	keepBusy(t, s.producer(t, busy, pulsar.NewAvroSchema(secondOrder, nil)), s.consumer(t, busy, "warehouse", pulsar.Shared),
		func(float64) float64 { return 5000 }, order)
	fmt.Print(runScript(t, "scale.js", broker, facts{
		"topics": fmt.Sprint(*manyTopics), "rounds": fmt.Sprint(*rounds), "costs": fmt.Sprint(*costs), "pid": fmt.Sprint(broker.PID()),
	}))
}
