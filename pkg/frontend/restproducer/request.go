package restproducer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"geminga/pkg/frontend/gateway"
	"geminga/pkg/remote/client"
	"geminga/pkg/sys/textfile"
)

const (
	maxBody     = 16 << 20
	maxMessages = 10_000
	// maxEncoded bounds the payloads of a request after a schema has filled in its defaults.
	maxEncoded = 4 * maxBody
)

var errTooManyMessages = fmt.Errorf("a request has at most %d messages", maxMessages)

type request struct {
	ProducerName           gateway.Text
	ValueSchema, KeySchema string // each the JSON of a SchemaInfo
	SchemaVersion          *int64
	PayloadFormat          string
	Messages               messageList
}

type message struct {
	Payload, Key              *gateway.Text
	Properties                map[string]gateway.Text
	EventTime                 gateway.Text
	SequenceID                *int64
	ReplicationClusters       []string
	DisableReplication        bool
	DeliverAt, DeliverAfterMs json.Number
}

// messageList counts while it decodes: two bytes of JSON make a message.
type messageList []*message

func (l *messageList) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if first, err := d.Token(); err != nil || first != json.Delim('[') {
		return errors.New("messages is not a list")
	}
	for *l = nil; d.More(); {
		if len(*l) == maxMessages {
			return errTooManyMessages
		}
		m := &message{}
		if err := d.Decode(m); err != nil {
			return fmt.Errorf("message %d: %w", len(*l), err)
		}
		*l = append(*l, m)
	}
	return nil
}

func readRequest(body io.Reader) (*request, error) {
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, fmt.Errorf("the body, of at most %d bytes: %w", maxBody, err)
	}
	if text, err = textfile.ToUTF8(text, nil); err != nil {
		return nil, fmt.Errorf("%w: the body: %w", gateway.ErrBadRequest, err)
	}
	req := &request{}
	if err = json.Unmarshal(text, req); err == nil && len(req.Messages) == 0 {
		err = errors.New("there are no messages")
	}
	if err != nil {
		return nil, fmt.Errorf(`%w: the body must be like {"messages":[{"payload":"hello"}]}: %w`, gateway.ErrBadRequest, err)
	}
	return req, nil
}

func (r *request) outgoing(e *encoder) (all []*client.Outgoing, _ error) {
	size := 0
	for i, m := range r.Messages {
		out, err := m.outgoing(e)
		if err != nil {
			return nil, fmt.Errorf("%w: message %d: %w", gateway.ErrBadRequest, i, err)
		}
		size += len(out.Payload) + len(out.Key)
		if size > maxEncoded {
			return nil, fmt.Errorf("%w: encoded, the messages of a request have at most %d bytes", client.ErrTooLarge, maxEncoded)
		}
		all = append(all, out)
	}
	return all, nil
}

func (m *message) outgoing(e *encoder) (_ *client.Outgoing, err error) {
	out := &client.Outgoing{Properties: gateway.Strings(m.Properties), ReplicateTo: m.ReplicationClusters, SequenceID: m.SequenceID}
	if m.SequenceID != nil && *m.SequenceID < 0 {
		return nil, errors.New("sequenceId is negative")
	}
	if m.DisableReplication {
		out.ReplicateTo = []string{"__local__"}
	}
	if m.EventTime != "" {
		millis, err := strconv.ParseInt(string(m.EventTime), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("eventTime %.100q is not a number of milliseconds since 1970", m.EventTime)
		}
		out.EventTime = time.UnixMilli(millis)
	}
	out.DeliverAt, err = gateway.DeliveryTime(m.DeliverAt, m.DeliverAfterMs)
	if err != nil {
		return nil, err
	}
	return out, e.encode(m, out)
}
