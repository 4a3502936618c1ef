package schemacodec

import (
	"encoding/base64"
	"encoding/json"
	"unicode/utf8"

	"geminga/rpc/pulsarpb"
)

// base64Property holds a JSON array of the names whose values the broker has put in Base64, because Kafka's headers are bytes.
const base64Property = "kafka.base64"

// Header is a property of Pulsar's or a header of Kafka's, as its producer sent it. An encoding is AsBase64, or empty for text.
type Header struct {
	Key         string `json:"key"`
	KeyEncoding string `json:"keyEncoding,omitempty"`
	Value       string `json:"value"`
	Encoding    string `json:"encoding,omitempty"`
}

// Bytes returns the name and the value without their encodings.
func (h Header) Bytes() (key, value []byte) {
	decode := func(text, encoding string) []byte {
		if encoding != AsBase64 {
			return []byte(text)
		}
		decoded, _ := base64.StdEncoding.DecodeString(text) // ShowProperties has encoded it
		return decoded
	}
	return decode(h.Key, h.KeyEncoding), decode(h.Value, h.Encoding)
}

// ShowProperties returns the last value of each name, as Pulsar's clients do, with what is not UTF-8 in Base64. If that map
// leaves something out, because a name is repeated or something is not UTF-8, it also returns all in their order.
func ShowProperties(stored []*pulsarpb.KeyValue) (properties map[string]string, headers []Header) {
	properties = make(map[string]string, len(stored))
	encoded := encodedNames(stored)
	exact := encoded == nil
	for _, pair := range stored {
		key, value := pair.GetKey(), pair.GetValue()
		if decoded, err := base64.StdEncoding.DecodeString(value); encoded[key] && err == nil {
			value = string(decoded)
		}
		var h Header
		h.Key, h.KeyEncoding = textOrBase64(key)
		h.Value, h.Encoding = textOrBase64(value)
		_, repeated := properties[h.Key]
		exact = exact && !repeated && h.KeyEncoding == "" && h.Encoding == ""
		properties[h.Key], _ = textOrBase64(pair.GetValue())
		if key != base64Property || encoded == nil {
			headers = append(headers, h)
		}
	}
	if exact {
		return properties, nil
	}
	return properties, headers
}

// encodedNames returns nil if there is no valid base64Property.
func encodedNames(stored []*pulsarpb.KeyValue) (encoded map[string]bool) {
	for _, pair := range stored {
		var names []string
		if pair.GetKey() != base64Property || json.Unmarshal([]byte(pair.GetValue()), &names) != nil {
			continue
		}
		encoded = map[string]bool{}
		for _, name := range names {
			encoded[name] = true
		}
	}
	return encoded
}

func textOrBase64(bytes string) (text, encoding string) {
	if utf8.ValidString(bytes) {
		return bytes, ""
	}
	return base64.StdEncoding.EncodeToString([]byte(bytes)), AsBase64
}
