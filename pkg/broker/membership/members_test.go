package membership

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/testkit/bubble"
)

// TestRefusedConnections walks a broker through life, death and restart in virtual time; it is asked about every 100 ms.
func TestRefusedConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var answer error
		r := portProber{dial: func(string) error { return answer }}
		ask := func(d time.Duration) (refuses bool) {
			for end := time.Now().Add(d); !time.Now().After(end); time.Sleep(100 * time.Millisecond) {
				refuses = r.refuses("a")
				synctest.Wait()
			}
			return refuses
		}
		if ask(2 * time.Second) {
			t.Error("a broker that answers counts as dead")
		}
		answer = errors.New("i/o timeout")
		if ask(5 * time.Second) {
			t.Error("silence counts as a refusal")
		}
		answer = syscall.ECONNREFUSED
		if ask(refusedFor - 100*time.Millisecond) {
			t.Error("a broker that is only shutting down counts as dead")
		}
		if !ask(time.Second) {
			t.Error("a broker that refuses does not count as dead")
		}
		answer = nil
		if ask(time.Second) {
			t.Error("a broker that is back counts as dead")
		}
	})
}

// TestOldRefusalsAreForgotten: nobody asked for a while, and the broker may have come back meanwhile.
func TestOldRefusalsAreForgotten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := portProber{dial: func(string) error { return syscall.ECONNREFUSED }}
		for range 30 {
			r.refuses("a")
			time.Sleep(100 * time.Millisecond)
		}
		if !r.refuses("a") {
			t.Fatal("not refused after three seconds")
		}
		synctest.Wait()
		time.Sleep(time.Minute)
		if r.refuses("a") {
			t.Error("an answer of a minute ago counts")
		}
		synctest.Wait()
	})
}

// TestAnswers: clients are sent to a broker that takes connections, or of which nobody can tell; not to one that has just
// gone silent, for as long as gossip may take to find out.
func TestAnswers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var answer error
		r := portProber{dial: func(string) error { return answer }}
		expect := func(addr string, err error, want bool) {
			t.Helper()
			answer = err
			time.Sleep(probeRecent)
			got := make(chan bool, 2)
			r.ask(addr, func(ok bool) { got <- ok })
			r.ask(addr, func(ok bool) { got <- ok })
			if a, b := <-got, <-got; a != want || b != want {
				t.Errorf("%s after %v: %v, %v", addr, err, a, b)
			}
		}
		silence := errors.New("i/o timeout")
		expect("far", silence, true)
		expect("near", nil, true)
		expect("near", silence, false)
		for began := time.Now(); time.Since(began) < silentFor; time.Sleep(time.Second) { // whoever waits asks again
			asked := make(chan bool, 1)
			r.ask("near", func(ok bool) { asked <- ok })
			<-asked
		}
		expect("near", silence, true)
		time.Sleep(time.Minute)
		expect("near", silence, true) // as before: it lives, says gossip, and nobody can tell
		expect("near", nil, true)
		expect("near", silence, false)
		time.Sleep(time.Minute)
		expect("near", silence, false) // anew
		expect("near", nil, true)
		expect("near", syscall.ECONNREFUSED, false)
		expect("near", nil, true)
	})
}
