package brokerconf

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/frontend/websocket"
)

type webSocketSettings struct {
	Enabled     *bool // nil: in a standalone
	PingSeconds int
	Options     websocket.Options
}

func (w *webSocketSettings) register(s *settings.Set) {
	s.Func("webSocketServiceEnabled", "", "serve the WebSocket API on the web ports; empty: true in standalone, else false",
		func(v string) error {
			w.Enabled = nil
			if v == "" {
				return nil
			}
			on, err := strconv.ParseBool(strings.ToLower(v))
			w.Enabled = &on
			if err != nil {
				return errors.New("want true or false")
			}
			return nil
		})
	o := &w.Options
	s.Limit(&o.MaxConnections, "webSocketMaxConnections", 10_000,
		"WebSockets of a broker; 0, and more than that: half of the files that the process may have open").In("sockets")
	s.Int(&o.MaxTextFrameSize, "webSocketMaxTextFrameSize", 1<<20, settings.Range{Min: 1024, Max: 16 << 20},
		"largest frame that a WebSocket's peer may send").In("bytes")
	s.DurationOrNone(&o.SessionIdleTimeout, "webSocketSessionIdleTimeoutMillis", 300_000, time.Millisecond,
		"a WebSocket without a frame or a pong for so long is closed; 0: never")
	s.Int(&w.PingSeconds, "webSocketPingDurationSeconds", 30, settings.Range{Min: -1, Max: 86_400},
		"silence after which a WebSocket is pinged; 0 or -1: never").In("seconds")
}
