package client_test

import (
	"context"
	"sync"
	"testing"

	"geminga/pkg/remote/client"
)

// The race detector judges this test. Without it, a fault shows only now and then, as a channel that is closed twice.
func TestProducersLeaveAFullConnectionAtOnce(t *testing.T) {
	c, err := client.New(client.Options{URL: "pulsar://127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	full := c.FullConn()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var producers sync.WaitGroup
	for id := range uint64(4) {
		producers.Go(func() {
			for range 50 {
				full.AwaitRoom(ended)
				full.Withdraw(id + 1)
			}
		})
	}
	producers.Wait()
}
