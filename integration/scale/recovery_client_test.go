package scale

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geminga/integration/internal/torture"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// muxClient shares one connection to each broker among thousands of sessions. With 60,000 consumers the official client
// would take the cores that the daemons are measured on.
type muxClient struct {
	conns   map[string]*muxConn // by service URL
	urls    []string
	inboxes sync.Map // chan muxFrame, by session
	ids     atomic.Uint64
}

type muxConn struct {
	net.Conn
	out    chan []byte
	closed chan struct{}
}

type muxFrame struct {
	*pulsarpb.BaseCommand
	body string
}

// idsPerSession are a session's ids of requests, producers and consumers.
const idsPerSession = 1000

func dialMux(urls ...string) (*muxClient, error) {
	m := &muxClient{conns: map[string]*muxConn{}, urls: urls}
	for _, url := range urls {
		joined, err := torture.Join(strings.TrimPrefix(url, "pulsar://"), "")
		if err != nil {
			return nil, err
		}
		joined.SetDeadline(time.Time{})
		c := &muxConn{joined.Conn, make(chan []byte, 1<<17), make(chan struct{})}
		m.conns[url] = c
		go m.read(c)
		go c.write()
	}
	return m, nil
}

func (m *muxClient) close() {
	for _, c := range m.conns {
		c.Close()
	}
}

func (c *muxConn) write() {
	for w := bufio.NewWriterSize(c, 64<<10); ; {
		select {
		case b := <-c.out:
			w.Write(b)
			if len(c.out) == 0 {
				w.Flush()
			}
		case <-c.closed:
			return
		}
	}
}

func (m *muxClient) read(c *muxConn) {
	defer close(c.closed)
	for r := bufio.NewReaderSize(c, 64<<10); ; {
		head, err := r.Peek(4)
		if err != nil {
			return
		}
		var f protocol.Frame
		var section entryformat.Section
		b, cmd := make([]byte, 4+binary.BigEndian.Uint32(head)), new(pulsarpb.BaseCommand)
		if _, err := io.ReadFull(r, b); err != nil || f.Parse(b) != nil || f.Unmarshal(cmd) != nil {
			return
		}
		if cmd.Ping != nil {
			c.out <- protocol.AppendPong(nil)
		} else if cmd.Message != nil {
			section.Parse(f.Payload)
		}
		id := cmp.Or(cmd.LookupTopicResponse.GetRequestId(), cmd.ProducerSuccess.GetRequestId(), cmd.Success.GetRequestId(),
			cmd.Error.GetRequestId(), cmd.SendReceipt.GetProducerId(), cmd.Message.GetConsumerId(), cmd.AckResponse.GetConsumerId())
		if inbox, ok := m.inboxes.Load(id / idsPerSession); ok {
			inbox.(chan muxFrame) <- muxFrame{cmd, string(section.Body)}
		}
	}
}

// muxSession talks to the owner of one topic. After its first error it does nothing.
type muxSession struct {
	ctx   context.Context
	conn  *muxConn
	id    uint64 // the first of its ids
	inbox chan muxFrame
	err   error
}

func (m *muxClient) session(ctx context.Context, topic string) *muxSession {
	s := &muxSession{
		ctx: ctx, conn: m.conns[m.urls[rand.N(len(m.urls))]], id: m.ids.Add(idsPerSession), inbox: make(chan muxFrame, 64),
	}
	m.inboxes.Store(s.id/idsPerSession, s.inbox)
	for redirected := false; s.err == nil; redirected = true {
		s.command(&pulsarpb.BaseCommand{
			Type:        pulsarpb.BaseCommand_LOOKUP.Enum(),
			LookupTopic: &pulsarpb.CommandLookupTopic{Topic: &topic, RequestId: &s.id, Authoritative: &redirected},
		})
		r := s.next().GetLookupTopicResponse()
		s.conn = m.conns[r.GetBrokerServiceUrl()]
		if s.conn == nil {
			s.err = cmp.Or(s.err, fmt.Errorf("lookup: %v", r))
		} else if r.GetResponse() == pulsarpb.CommandLookupTopicResponse_Connect {
			break
		}
	}
	return s
}

func (s *muxSession) send(frame []byte) {
	if s.err == nil {
		s.conn.out <- frame
	}
}

func (s *muxSession) command(cmd *pulsarpb.BaseCommand) {
	frame, err := protocol.AppendCommand(nil, cmd)
	s.err = cmp.Or(s.err, err)
	s.send(frame)
}

// ack acknowledges one message, and asks for a receipt.
func (s *muxSession) ack(consumer uint64, id *pulsarpb.MessageIdData) {
	s.command(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
		ConsumerId: &consumer, RequestId: &consumer, AckType: pulsarpb.CommandAck_Individual.Enum(),
		MessageId: []*pulsarpb.MessageIdData{id},
	}})
}

func (s *muxSession) next() (f muxFrame) {
	if s.err != nil {
		return f
	}
	select {
	case f = <-s.inbox:
		if f.Error != nil || f.AckResponse.GetMessage() != "" {
			s.err = fmt.Errorf("refused: %v", f.BaseCommand)
		}
	case <-s.conn.closed:
		s.err = net.ErrClosed
	case <-s.ctx.Done():
		s.err = s.ctx.Err()
	}
	return f
}

// await takes n answers.
func (s *muxSession) await(n int) {
	for range n {
		s.next()
	}
}
