package frames

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// frame is what came from the broker. One without a command is the end of the connection.
type frame struct {
	*pulsarpb.BaseCommand
	body []byte
	err  error // it could not be decoded
}

func (f frame) is(kind string) bool { return f.BaseCommand != nil && f.GetType().String() == kind }

// conn is a connection that answers PING, as clients do, until it is made silent. It stays open until the test ends.
type conn struct {
	s       *session
	socket  net.Conn
	frames  chan frame
	request uint64 // id of the last one
	silent  atomic.Bool
}

func (s *session) dial() *conn {
	socket, err := net.DialTimeout("tcp", s.addr, s.patience())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { socket.Close() })
	c := &conn{s: s, socket: socket, frames: make(chan frame, 100)}
	go c.listen()
	return c
}

const hello = `client_version:"frames" protocol_version:21 `

func (s *session) connect() *conn { return s.dial().tell("CONNECT", hello).await("CONNECTED") }

func (c *conn) listen() {
	defer close(c.frames)
	for {
		raw := make([]byte, 4)
		if _, err := io.ReadFull(c.socket, raw); err != nil {
			return
		}
		raw = append(raw, make([]byte, binary.BigEndian.Uint32(raw))...)
		if _, err := io.ReadFull(c.socket, raw[4:]); err != nil {
			return
		}
		if f := decode(raw); !f.is("PING") {
			c.frames <- f
		} else if !c.silent.Load() {
			c.socket.Write(protocol.AppendPong(nil))
		}
	}
}

func decode(raw []byte) frame {
	f := frame{BaseCommand: new(pulsarpb.BaseCommand)}
	end := 8 + int(binary.BigEndian.Uint32(raw[4:]))
	f.err = proto.Unmarshal(raw[8:end], f.BaseCommand)
	if f.err == nil && end < len(raw) {
		var section entryformat.Section
		f.err = section.Parse(raw[end:])
		if f.err == nil {
			f.body, f.err = section.Body, section.Verify()
		}
	}
	return f
}

// inner returns the command in cmd, whose field has the number of its type.
func inner(cmd *pulsarpb.BaseCommand) protoreflect.Message {
	m := cmd.ProtoReflect()
	return m.Mutable(m.Descriptor().Fields().ByNumber(protoreflect.FieldNumber(cmd.GetType()))).Message()
}

// write sends a command whose fields are given in protobuf's text format.
func (c *conn) write(kind, fields string, section []byte) *conn {
	cmd := &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_Type(pulsarpb.BaseCommand_Type_value[kind]).Enum()}
	if err := prototext.Unmarshal([]byte(fields), inner(cmd).Interface()); err != nil {
		c.s.t.Fatalf("%s %s: %v", kind, fields, err)
	}
	raw, err := protocol.AppendPayloadFrame(nil, cmd, section)
	if err != nil {
		c.s.t.Fatal(err)
	}
	c.socket.SetWriteDeadline(time.Now().Add(c.s.patience()))
	c.socket.Write(raw) // if the broker has closed the connection, listen reports that
	c.socket.SetWriteDeadline(time.Time{})
	return c
}

func (c *conn) tell(kind, fields string) *conn { return c.write(kind, fields, nil) }

// ask sends a command with the next request id.
func (c *conn) ask(kind, format string, args ...any) *conn {
	c.request++
	return c.tell(kind, fmt.Sprintf("request_id:%d %s", c.request, fmt.Sprintf(format, args...)))
}

// lookup comes before PRODUCER and SUBSCRIBE: a broker need not serve a topic that nobody looked up.
func (c *conn) lookup(topic string) *conn {
	return c.ask("LOOKUP", "topic:%q", topic).await("LOOKUP_RESPONSE")
}

func (s *session) producer(topic, fields string) *conn {
	return s.connect().lookup(topic).ask("PRODUCER", "topic:%q producer_id:1 %s", topic, fields)
}

func (s *session) consumer(topic, subscription, subType, fields string) *conn {
	return s.connect().lookup(topic).
		ask("SUBSCRIBE", "topic:%q subscription:%q subType:%s consumer_id:1 %s", topic, subscription, subType, fields)
}

func (c *conn) flow(permits int) *conn {
	return c.tell("FLOW", fmt.Sprintf("consumer_id:1 messagePermits:%d", permits))
}

func (s *session) message(sequence uint64, body string, age time.Duration) []byte {
	section, err := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
		ProducerName: new("p"), SequenceId: &sequence, PublishTime: new(uint64(time.Now().Add(-age).UnixMilli())),
	}, []byte(body))
	if err != nil {
		s.t.Fatal(err)
	}
	return section
}

func (c *conn) send(sequence uint64, body string) *conn { return c.sendAged(sequence, body, 0) }

func (c *conn) sendAged(sequence uint64, body string, age time.Duration) *conn {
	return c.write("SEND", fmt.Sprintf("producer_id:1 sequence_id:%d", sequence), c.s.message(sequence, body, age))
}
