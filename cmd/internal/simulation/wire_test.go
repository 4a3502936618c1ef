//go:build synctests

package simulation

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// operationTimeout is the default of Pulsar's clients.
const operationTimeout = 30 * time.Second

// wire is a connection of Pulsar's protocol, with one request at a time, for what remote/client cannot send.
type wire struct {
	net.Conn
	requests uint64
	payload  []byte // of the last command that has come
}

func (app *application) connect(address string) (*wire, error) {
	conn, err := dialerOf(app.Process)(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &wire{Conn: conn}
	_, err = c.call(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{
		ClientVersion: new("simulation"), ProtocolVersion: new(int32(21)), AuthMethodName: new("token"), AuthData: []byte(app.token(app.role)),
	}}, nil)
	return c, err
}

// connectToOwner follows the redirects of a lookup. The application's end closes the connections.
func (app *application) connectToOwner(topic string) (*wire, error) {
	address, authoritative := pick(app.actor, app.brokers()...).address(pulsarPort), false
	for range 20 {
		c, err := app.connect(address)
		if err != nil {
			return nil, err
		}
		answer, err := c.call(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_LOOKUP.Enum(), LookupTopic: &pulsarpb.CommandLookupTopic{
			Topic: &topic, RequestId: c.id(), Authoritative: &authoritative,
		}}, nil)
		if err != nil {
			return nil, err
		}
		found := answer.GetLookupTopicResponse()
		address = strings.TrimPrefix(cmp.Or(found.GetBrokerServiceUrlTls(), found.GetBrokerServiceUrl()), pulsarScheme())
		authoritative = found.GetAuthoritative()
		if found.GetResponse() == pulsarpb.CommandLookupTopicResponse_Connect {
			return app.connect(address)
		}
	}
	return nil, errors.New("too many redirects")
}

func (c *wire) id() *uint64 {
	c.requests++
	return new(c.requests)
}

// call returns the next command that is no PING. One that carries an error is returned as that.
func (c *wire) call(cmd *pulsarpb.BaseCommand, section []byte) (*pulsarpb.BaseCommand, error) {
	frame := sure(protocol.AppendPayloadFrame(nil, cmd, section))
	must(c.SetDeadline(time.Now().Add(operationTimeout)))
	if _, err := c.Write(frame); err != nil {
		return nil, err
	}
	for {
		answer, err := c.next()
		if err != nil {
			return nil, err
		}
		body := protocol.BodyOf(answer).ProtoReflect()
		if field := body.Descriptor().Fields().ByName("error"); field != nil && body.Has(field) || answer.CloseProducer != nil {
			return answer, fmt.Errorf("%v is answered with %v", cmd.GetType(), answer)
		}
		if answer.Ping == nil {
			return answer, nil
		}
	}
}

func (c *wire) next() (*pulsarpb.BaseCommand, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(c, frame[4:]); err != nil {
		return nil, err
	}
	var parsed protocol.Frame
	cmd := new(pulsarpb.BaseCommand)
	must(parsed.Parse(frame))
	c.payload = parsed.Payload
	return cmd, parsed.Unmarshal(cmd)
}

// openProducer returns a connection with the producer 1, or nil for a segment that has been sealed.
func (app *application) openProducer(topic, name string) (c *wire) {
	app.retry(func(context.Context) (err error) {
		if c != nil {
			c.Close()
		}
		c, err = app.connectToOwner(topic)
		if err == nil {
			_, err = c.call(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PRODUCER.Enum(), Producer: &pulsarpb.CommandProducer{
				Topic: &topic, ProducerId: new(uint64(1)), RequestId: c.id(), ProducerName: &name,
			}}, nil)
		}
		if err != nil && app.isSealed(sure(naming.ParseTopicName(topic))) {
			c = nil
			return nil
		}
		return err
	})
	return c
}

func (c *wire) send(meta *pulsarpb.MessageMetadata, body []byte) error {
	_, err := c.call(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEND.Enum(), Send: &pulsarpb.CommandSend{
		ProducerId: new(uint64(1)), SequenceId: meta.SequenceId, IsChunk: new(meta.Uuid != nil),
		TxnidMostBits: meta.TxnidMostBits, TxnidLeastBits: meta.TxnidLeastBits,
	}}, sure(entryformat.AppendSection(nil, meta, body)))
	return err
}
