package pulsar

import "geminga/pkg/schemas/schemacodec"

// avroDecoder says how the client reads a value of another schema than its own.
func (c *conn) avroDecoder() schemacodec.Decoder {
	switch {
	case c.isGoClient():
		return schemacodec.ByFieldNames
	case c.isJavaClient():
		return schemacodec.Lenient
	}
	return schemacodec.FallsBack
}
