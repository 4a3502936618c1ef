package host

import (
	"io"
	"net"
	"os"
	"testing"
)

func TestEventsCountEachSend(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	from, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	to, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	if len(connections(os.Getpid())) == 0 {
		t.Skip("this system does not allow pidfd_getfd")
	}
	m, b := NewMeter(os.Getpid()), make([]byte, 10)
	before := m.Events()
	for range 7 {
		if _, err := from.Write(b); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(to, b); err != nil {
			t.Fatal(err)
		}
	}
	e := m.Events().Since(before)
	if e[Sends] != 7 || e[InnerSends] != 7 || e[Arrivals] != 7 || e[SentBytes] != 70 || e[ArrivedBytes] != 70 {
		t.Error(e)
	}
}
