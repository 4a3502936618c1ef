package websocket

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"sync"

	ws "github.com/coder/websocket"
)

// maxPongs is how many may wait for a peer that does not read. RFC 6455 allows answering only the most recent pings.
const maxPongs = 32

// The first bytes of final frames with these opcodes.
const (
	pingFrame = 0x89
	pongFrame = 0x8a
)

// control holds the pings, pongs and answers that wait for their turn between two messages, so that the reader never waits
// for the writer. The library's own pings and pongs close a socket whose peer has not taken them within five seconds.
type control struct {
	mu          sync.Mutex
	pongs       [][]byte
	ping        bool
	endsOfTopic int // answers to isEndOfTopic
	endOfTopic  func() bool
	flushing    bool
}

func (k *socket) sendPing() {
	k.queueControl(func(c *control) { c.ping = true })
}

func (k *socket) sendPong(payload []byte) {
	k.queueControl(func(c *control) {
		if len(c.pongs) == maxPongs {
			c.pongs = slices.Delete(c.pongs, 0, 1)
		}
		c.pongs = append(c.pongs, bytes.Clone(payload))
	})
}

// sendEndOfTopic calls reached when the answer is written.
func (k *socket) sendEndOfTopic(reached func() bool) {
	k.queueControl(func(c *control) {
		c.endsOfTopic++
		c.endOfTopic = reached
	})
}

func (k *socket) queueControl(add func(*control)) {
	c := &k.control
	c.mu.Lock()
	defer c.mu.Unlock()
	add(c)
	if !c.flushing {
		c.flushing = true
		go k.flushControl()
	}
}

func (k *socket) flushControl() {
	k.turn <- struct{}{}
	defer func() { <-k.turn }()
	frames, answers, reached := k.control.take()
	var err error
	if len(frames) > 0 {
		_, err = k.transport.Write(frames)
	}
	for ; answers > 0 && err == nil; answers-- {
		answer, _ := json.Marshal(map[string]bool{"endOfTopic": reached()}) // a map of booleans always encodes
		err = k.conn.Write(context.Background(), ws.MessageText, answer)
	}
	if err != nil {
		k.end(errPeerGone)
	}
}

// take returns the pings and pongs as frames, which a server does not mask.
func (c *control) take() (frames []byte, answers int, reached func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, payload := range c.pongs {
		frames = append(frames, pongFrame, byte(len(payload)))
		frames = append(frames, payload...)
	}
	if c.ping {
		frames = append(frames, pingFrame, 0)
	}
	answers = c.endsOfTopic
	c.pongs, c.ping, c.endsOfTopic, c.flushing = nil, false, 0, false
	return frames, answers, c.endOfTopic
}
