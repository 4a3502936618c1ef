package membership

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/sys/cluster"
	"geminga/pkg/testkit/bubble"
)

type neverAnswers struct{}

func (neverAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

func TestBrokerIsLostWithItsZone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		m := &Members{ports: portProber{dial: func(string) error {
			if silent.Load() {
				return os.ErrDeadlineExceeded
			}
			return nil
		}}}
		b := cluster.Member{Name: "b:6650", Services: map[string]string{servicePulsar: "pulsar://b:6650", serviceWeb: "http://b:8080"}}
		expect := func(what string, silentBookies int, d time.Duration, want bool) {
			t.Helper()
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(cutOffCheck) {
				m.refuses(b)
				m.noteSilentBookies(silentBookies, 3, []cluster.Member{b})
			}
			synctest.Wait()
			if m.lostWithZone(b) != want {
				t.Errorf("%s: the broker counts as lost: %v", what, !want)
			}
		}
		result := make(chan error, 1)
		call := func() {
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://b:8080/calls", nil)
			_, err := m.Transport(neverAnswers{}).RoundTrip(req)
			result <- err
		}
		go call()
		expect("only a bookie is silent", 1, 3*time.Second, false)
		silent.Store(true)
		expect("one connection is ignored", 1, cutOffCheck, false)
		expect("only the broker is silent", 0, 3*time.Second, false)
		expect("most bookies are silent too", 2, 3*time.Second, false)
		if len(result) > 0 {
			t.Fatalf("the call has ended early: %v", <-result)
		}
		expect("a bookie is silent too", 1, cutOffCheck, true)
		running := <-result
		call()
		if later := <-result; !errors.Is(running, errZoneLost) || !errors.Is(later, errZoneLost) || len(m.calls.running) > 0 {
			t.Errorf("the calls end with %v and %v, and %d are left", running, later, len(m.calls.running))
		}
		expect("gossip still has the broker", 1, lostUntil, false)
		if len(m.calls.lost) > 0 {
			t.Errorf("calls are still refused: %v", m.calls.lost)
		}
	})
}

type upgrades struct{ conn net.Conn }

func (u upgrades) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusSwitchingProtocols, Body: u.conn}, nil
}

// Brokers relay Kafka's fetches over WebSocket.
func TestUpgradedConnectionStaysWritable(t *testing.T) {
	conn, _ := net.Pipe()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://b:8080/relay", nil)
	resp, err := new(Members).Transport(upgrades{conn}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, ok := resp.Body.(io.ReadWriteCloser); !ok {
		t.Errorf("the body is a %T", resp.Body)
	}
}
