package pulsar

import (
	"strings"

	"geminga/pkg/messaging/schemacodec"
)

// avroDecoder says how the client reads a value of another schema than its own.
func (c *conn) avroDecoder() schemacodec.Decoder {
	switch {
	case c.isGoClient():
		return schemacodec.ByFieldNames
	case strings.HasPrefix(c.clientVersion, "Pulsar-Java"):
		return schemacodec.Lenient
	}
	return schemacodec.FallsBack
}
