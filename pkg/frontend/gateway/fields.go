package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Text is a string in JSON. Like Pulsar, it takes a number or a boolean for its text.
type Text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '"':
		return json.Unmarshal(b, (*string)(t))
	case '{', '[':
		return errors.New("an object or a list where a string belongs")
	case 'n': // null
	default:
		*t = Text(b)
	}
	return nil
}

// Strings converts the properties of a message.
func Strings(texts map[string]Text) map[string]string {
	if len(texts) == 0 {
		return nil
	}
	m := make(map[string]string, len(texts))
	for key, text := range texts {
		m[key] = string(text)
	}
	return m
}

// DeliveryTime reads the fields deliverAt and deliverAfterMs of a message. It is zero if neither is above 0.
func DeliveryTime(at, after json.Number) (time.Time, error) {
	const most = 1 << 50 // some ten thousand years, and no overflow
	var millis [2]int64
	for i, text := range []json.Number{at, after} {
		var err error
		millis[i], err = cmp.Or(text, "0").Int64()
		if err != nil || millis[i] > most {
			return time.Time{}, fmt.Errorf("%s %.100q is not a number of milliseconds", []string{"deliverAt", "deliverAfterMs"}[i], text)
		}
	}
	switch {
	case millis[1] > 0:
		return time.UnixMilli(time.Now().UnixMilli() + millis[1]), nil
	case millis[0] > 0:
		return time.UnixMilli(millis[0]), nil
	}
	return time.Time{}, nil
}
