package loopback

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

// both runs a test on the machine's ports and on those in memory, which must behave alike.
func both(t *testing.T, f func(*testing.T)) {
	t.Run("real", f)
	bubble.Run(t, "virtual", f)
}

func pair(t *testing.T) (here, there net.Conn) {
	t.Helper()
	l := Of(t).Listen(AnyPort)
	here, err := Of(t).Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { here.Close() })
	there, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { there.Close() })
	return here, there
}

func TestWhatIsWrittenBeforeACloseArrives(t *testing.T) {
	both(t, func(t *testing.T) {
		here, there := pair(t)
		sent := bytes.Repeat([]byte("0123456"), window)
		go func() {
			here.Write(sent)
			here.Close()
		}()
		if got, err := io.ReadAll(there); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%d of %d bytes: %v", len(got), len(sent), err)
		}
	})
}

func TestDeadlinesEndCallsThatWait(t *testing.T) {
	both(t, func(t *testing.T) {
		here, _ := pair(t)
		here.SetDeadline(time.Now().Add(10 * time.Millisecond))
		if _, err := here.Write(make([]byte, 64<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("write: %v", err)
		}
		if _, err := here.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read: %v", err)
		}
	})
}

func TestAClosedPortRefusesAndCanBeOpenedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := Of(t)
		l := n.Listen(AnyPort)
		l.Close()
		if _, err := n.Dial(t.Context(), l.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("closed: %v", err)
		}
		n.Listen(l.Addr().String())
		if _, err := n.Dial(t.Context(), l.Addr().String()); err != nil {
			t.Errorf("open again: %v", err)
		}
	})
}

func TestHTTP(t *testing.T) {
	both(t, func(t *testing.T) {
		s := Of(t).HTTP(http.NotFoundHandler())
		answer, err := s.Client().Get(s.URL)
		if err != nil || answer.StatusCode != http.StatusNotFound {
			t.Fatal(answer, err)
		}
		answer.Body.Close()
	})
}
