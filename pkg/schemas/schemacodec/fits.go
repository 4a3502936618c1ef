package schemacodec

import "encoding/json"

// Fits reports that a payload is a whole value of the schema. For Avro and JSON it allocates nothing.
func (c *Codec) Fits(payload []byte) bool {
	switch f := c.format.(type) {
	case *avroFormat:
		return f.fits(payload)
	case jsonFormat:
		return json.Valid(payload)
	case *nativeFormat:
		m, err := f.unmarshal(payload)
		return err == nil && len(m.GetUnknown()) == 0
	}
	_, err := c.Decode(Message{Value: payload})
	return err == nil
}

func (f *avroFormat) fits(payload []byte) bool {
	s := newSkipper(payload)
	s.skip(f.root, 0)
	return s.err == nil && len(s.rest) == 0
}

// avroSkipper counts its steps, because any number of values can take no bytes.
type avroSkipper struct {
	avroReader
	steps int
}

// maxSkipDepth is beyond what the decoders of clients follow.
const maxSkipDepth = 10_000

func newSkipper(payload []byte) avroSkipper {
	return avroSkipper{avroReader{rest: payload}, 4096 + 64*len(payload)}
}

// step reports whether one more value may be read.
func (s *avroSkipper) step(depth int) bool {
	s.steps--
	if s.steps < 0 || depth > maxSkipDepth {
		s.fail(errTooDeep)
	}
	return s.err == nil
}

// skipKey comes before each item of an array or a map.
func (s *avroSkipper) skipKey(t *avroType) {
	if t.Type == "map" {
		s.take(s.long())
	}
}

func (s *avroSkipper) skip(t *avroType, depth int) {
	if !s.step(depth) {
		return
	}
	switch t.Type {
	case "record", "error":
		for i := 0; i < len(t.parts) && s.err == nil; i++ {
			s.skip(t.parts[i], depth+1)
		}
	case "array", "map":
		s.skipBlocks(t, depth)
	case "union":
		if i, ok := s.choice(len(t.parts)); ok {
			s.skip(t.parts[i], depth)
		}
	case "int", "long":
		s.long()
	case "string", "bytes":
		s.take(s.long())
	case "enum":
		s.choice(len(t.labels))
	default:
		s.take(t.fixedSize())
	}
}

func (s *avroSkipper) skipBlocks(t *avroType, depth int) {
	for n := s.blockLength(); n > 0; n = s.blockLength() {
		for ; n > 0 && s.err == nil; n-- {
			s.skipKey(t)
			s.skip(t.parts[0], depth+1)
		}
	}
}

func (t *avroType) fixedSize() int64 {
	switch t.Type {
	case "null":
		return 0
	case "boolean":
		return 1
	case "float":
		return 4
	case "double":
		return 8
	}
	return int64(t.Size)
}

func (c *Codec) avro() (f *avroFormat) {
	if c != nil {
		f, _ = c.format.(*avroFormat)
	}
	return f
}
