package websocket

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ws "github.com/coder/websocket"
)

// pingFor pings every ten seconds, and waits for no pong.
func (p *peer) pingFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		ctx, cancel := context.WithTimeout(p.g.Ctx, 10*time.Second)
		_ = p.Ping(ctx)
		<-ctx.Done()
		cancel()
	}
}

func TestAConsumerThatPingsStaysWhileItDoesNotRead(t *testing.T) {
	for name, question := range map[string]string{"only pings": "", "a question first": `{"type":"isEndOfTopic"}`} {
		t.Run(name, func(t *testing.T) {
			onStage(t, Options{PingDuration: 30 * time.Second, SessionIdleTimeout: time.Minute}, func(g *stage) {
				var pongs atomic.Int32
				o := as("root")
				o.OnPongReceived = func(context.Context, []byte) { pongs.Add(1) }
				k, _ := g.dial("v2/consumer/T/a/s", o)
				large := strings.Repeat("x", 2*fragmentSize)
				g.send("a", large)
				synctest.Wait()
				if question != "" {
					k.say("%s", question)
				}
				k.pingFor(20 * time.Minute)
				k.wants(large)
				time.AfterFunc(time.Second, func() { g.send("a", "later") })
				if question != "" {
					k.wants("")
				}
				k.wants("later")
				if n := pongs.Load(); n != maxPongs {
					t.Errorf("%d pongs have waited, want %d", n, maxPongs)
				}
			})
		})
	}
}

func TestOurOwnPingCutsNobodyBeforeTheIdleTimeout(t *testing.T) {
	onStage(t, Options{PingDuration: 30 * time.Second, SessionIdleTimeout: 5 * time.Minute}, func(g *stage) {
		k := g.open("root", "v2/consumer/T/a/s")
		time.Sleep(4 * time.Minute)
		g.send("a", "late")
		k.wants("late")
	})
}

func TestAPingIsAnsweredAtOnce(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		p := g.open("root", "v2/producer/T/a")
		p.CloseRead(g.Ctx)
		began := time.Now()
		g.OK(p.Ping(g.Ctx))
		if took := time.Since(began); took > 0 {
			t.Error("the pong came after", took)
		}
	})
}

func TestAFrameThatIsNoUTF8ClosesTheSocket(t *testing.T) {
	onStage(t, Options{}, func(g *stage) {
		for _, path := range []string{"v2/producer/T/a", "v2/consumer/T/a/s", "v2/reader/T/a"} {
			for _, kind := range []ws.MessageType{ws.MessageText, ws.MessageBinary} {
				for _, bad := range []string{"\xff", "\xc3", "\xc0\xaf", "\xed\xa0\x80"} {
					p := g.open("root", path)
					g.OK(p.Write(g.Ctx, kind, []byte(`{"type":"isEndOfTopic","payload":"","key":"`+bad+`"}`)))
					p.closesWith(ws.StatusInvalidFramePayloadData, 0)
					synctest.Wait()
				}
			}
		}
		if n := g.stats("a").MsgInCounter; n != 0 {
			t.Errorf("%d messages are stored", n)
		}
	})
}
