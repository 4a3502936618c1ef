package readlane

import (
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

func TestAPollLetsAReadyReaderRun(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	defer to.Close()
	var received atomic.Int32
	go func() {
		for {
			if _, err := from.Read(make([]byte, 1)); err != nil {
				return
			}
			received.Add(1)
		}
	}()
	poll, prompt := newPoll(), 0
	for sent := range int32(1000) {
		if _, err := to.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		poll()
		poll() // the first may return this goroutine before the reader
		if received.Load() > sent {
			prompt++
		}
		for received.Load() <= sent {
			runtime.Gosched()
		}
	}
	if prompt < 500 { // the kernel may stop the reader's thread within its system call
		t.Errorf("the reader got only %d of 1000 bytes during the polls", prompt)
	}
}

func TestJobsGetHalfTheTimeOfABusyProcess(t *testing.T) {
	for others, want := range map[time.Duration]int{0: 100, 10 * time.Millisecond: 10, 72 * time.Hour: 5} {
		bubble.Test(t, func(t *testing.T) {
			polls := 0
			gate := turnstile{poll: func() {
				polls++
				<-time.After(others)
			}}
			for range 100 {
				gate.pass()
				<-time.After(time.Millisecond)
			}
			if polls != want {
				t.Errorf("100 ms of work gave way %d times for %v, want %d", polls, others, want)
			}
		})
	}
}
