package schemacodec

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
)

const maxPairNesting = 8

// pair is the schema KEY_VALUE.
type pair struct {
	key, value format
	separated  bool // the key is that of the message, and the payload only the value
}

type pairJSON struct{ Key, Value json.RawMessage }

func parsePair(s Schema, withinPairs int) (format, error) {
	if withinPairs == maxPairNesting {
		return nil, fmt.Errorf("pairs are nested more than %d deep", maxPairNesting)
	}
	var data Message
	var shown pairJSON
	err := json.Unmarshal(s.Data, &shown)
	data = Message{shown.Key, shown.Value}
	if err != nil {
		if data, err = splitPair(s.Data); err != nil {
			return nil, err
		}
	}
	part := func(side string, data []byte) (format, error) {
		of := Schema{Type: s.Properties[side+".schema.type"], Data: data}
		_ = json.Unmarshal([]byte(s.Properties[side+".schema.properties"]), &of.Properties) // most types need none
		f, err := parse(of, withinPairs+1)
		return f, inPart(side, err)
	}
	key, badKey := part("key", data.Key)
	value, badValue := part("value", data.Value)
	return &pair{key, value, s.Properties["kv.encoding.type"] == "SEPARATED"}, errors.Join(badKey, badValue)
}

func inPart(side string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", side, err)
	}
	return nil
}

// splitPair reads two parts, each behind its length. The length -1 is null.
func splitPair(data []byte) (m Message, _ error) {
	for _, part := range []*[]byte{&m.Key, &m.Value} {
		if len(data) < 4 {
			return m, errShort
		}
		n := signed(data[:4])
		if data = data[4:]; n < -1 || n > int64(len(data)) {
			return m, errors.New("it is not a key and a value, each behind its length")
		}
		if n >= 0 {
			*part, data = data[:n], data[n:]
		}
	}
	return m, nil
}

func (p *pair) decode(payload []byte) ([]byte, error) {
	m, err := splitPair(payload)
	if err != nil {
		return nil, err
	}
	return p.decodeParts(m)
}

func (p *pair) decodeParts(m Message) ([]byte, error) {
	part := func(f format, payload []byte) ([]byte, error) {
		if payload == nil {
			return []byte("null"), nil
		}
		return f.decode(payload)
	}
	key, err := part(p.key, m.Key)
	if err != nil {
		return nil, inPart("key", err)
	}
	value, err := part(p.value, m.Value)
	if len(key)+len(value) > MaxJSON {
		return nil, errTooMuchJSON
	}
	return fmt.Appendf(nil, `{"key":%s,"value":%s}`, key, value), inPart("value", err)
}

func (p *pair) encode(text []byte) (payload []byte, _ error) {
	m, err := p.encodeParts(text)
	for _, part := range [][]byte{m.Key, m.Value} {
		n := int32(len(part))
		if part == nil {
			n = -1
		}
		payload = append(binary.BigEndian.AppendUint32(payload, uint32(n)), part...)
	}
	return payload, err
}

func (p *pair) encodeParts(text []byte) (Message, error) {
	var given pairJSON
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if d.Decode(&given) != nil || given.Key == nil && given.Value == nil {
		return Message{}, errors.New(`it must be {"key": …, "value": …}`)
	}
	part := func(f format, text []byte) ([]byte, error) {
		if text == nil || string(text) == "null" {
			return nil, nil
		}
		payload, err := f.encode(text)
		return append([]byte{}, payload...), err
	}
	key, badKey := part(p.key, given.Key)
	value, badValue := part(p.value, given.Value)
	return Message{key, value}, errors.Join(inPart("key", badKey), inPart("value", badValue))
}
