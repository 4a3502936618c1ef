package schemacodec

import (
	"errors"
	"slices"
	"unicode/utf8"
)

// avroReading is a Reading.
type avroReading struct {
	root    *avroPair
	reader  *avroType
	decoder Decoder
}

func newAvroReading(writer, reader *avroFormat, d Decoder) Reading {
	if reader == nil || d == ByFieldNames {
		return nil
	}
	p := pairTypes(writer, reader)
	if d == FallsBack && !p.anyRefused || d == Lenient && !p.anyMisread {
		return nil
	}
	return &avroReading{p.root, reader.root, d}
}

func (r *avroReading) Check(payload []byte) error {
	walk := pairWalker{newSkipper(payload), r.decoder}
	fault := walk.firstFault(r.root, 0)
	if fault == nil || r.decoder == Lenient {
		return fault
	}
	fallback := newSkipper(payload)
	fallback.skip(r.reader, 0)
	if fallback.err != nil && !fallback.tolerable {
		return nil
	}
	if both := newSkipper(payload); both.readAlike(r.root.writer, r.reader, true, 0) {
		return nil
	}
	return fault
}

var errNoText = errors.New("bytes that are not UTF-8 would be read as a string")

// pairWalker reads a value, and looks at the pair of each part that it has.
type pairWalker struct {
	avroSkipper
	decoder Decoder
}

func (s *pairWalker) firstFault(p *avroPair, depth int) error {
	switch w := p.writer; {
	case !s.step(depth):
	case s.decoder == FallsBack && p.refused != nil:
		return p.refused
	case s.decoder == Lenient && p.misread != nil:
		return p.misread
	case p.asText:
		if !utf8.Valid(s.take(s.long())) {
			return errNoText
		}
	case p.symbols != nil:
		if i, ok := s.choice(len(p.symbols)); ok && s.decoder == FallsBack {
			return p.symbols[i]
		}
	case p.parts == nil:
		s.skip(w, depth)
	default:
		return s.faultInParts(p, depth)
	}
	return nil
}

func (s *pairWalker) faultInParts(p *avroPair, depth int) (fault error) {
	switch w := p.writer; w.Type {
	case "union":
		if i, ok := s.choice(len(p.parts)); ok {
			return s.faultInPart(p, int(i), depth)
		}
	case "array", "map":
		for n := s.blockLength(); n > 0 && fault == nil; n = s.blockLength() {
			for ; n > 0 && fault == nil && s.err == nil; n-- {
				s.skipKey(w)
				fault = s.faultInPart(p, 0, depth)
			}
		}
	default:
		for i := 0; i < len(p.parts) && fault == nil; i++ {
			fault = s.faultInPart(p, i, depth)
		}
	}
	return fault
}

func (s *pairWalker) faultInPart(p *avroPair, i, depth int) error {
	if p.parts[i] == nil {
		s.skip(p.writer.parts[i], depth+1)
		return nil
	}
	return s.firstFault(p.parts[i], depth+1)
}

// readAlike reports that a value means the same under two types, without any resolution. last says that the reader reads nothing after
// the value, and so may leave its end unread.
func (s *avroSkipper) readAlike(w, r *avroType, last bool, depth int) bool {
	switch {
	case !s.step(depth):
		return false
	case w.isRecord() && r.isRecord():
		return s.fieldsReadAlike(w, r, last, depth)
	case !haveOneEncoding(w, r):
		return false
	case w.Type == "union":
		i, ok := s.choice(min(len(w.parts), len(r.parts)))
		return ok && !isOtherBranch(w.parts[i], r.parts[i], w, r) && s.readAlike(w.parts[i], r.parts[i], last, depth+1)
	case w.Type == "enum":
		i, ok := s.choice(min(len(w.Symbols), len(r.Symbols)))
		return ok && w.Symbols[i] == r.Symbols[i]
	case len(w.parts) == 1:
		return s.itemsReadAlike(w, r, depth)
	}
	s.skip(w, depth)
	return s.err == nil && w.Size == r.Size && compareUnits(w, r) == nil
}

func haveOneEncoding(w, r *avroType) bool {
	isWhole := func(t *avroType) bool { return t.Type == "int" || t.Type == "long" }
	return w.Type == r.Type || isWhole(w) && isWhole(r) || w.isText() && r.isText()
}

// isOtherBranch tells a record that was renamed from one that has taken another's place in a union.
func isOtherBranch(w, r, writerUnion, readerUnion *avroType) bool {
	return !r.reads(w) && (slices.ContainsFunc(writerUnion.parts, r.reads) ||
		slices.ContainsFunc(readerUnion.parts, func(b *avroType) bool { return b.reads(w) }))
}

func (s *avroSkipper) fieldsReadAlike(w, r *avroType, last bool, depth int) bool {
	if len(r.Fields) > len(w.Fields) || len(r.Fields) < len(w.Fields) && !last {
		return false
	}
	for i, field := range r.Fields {
		sameName := field.Name == w.Fields[i].Name || slices.Contains(field.Aliases, w.Fields[i].Name)
		if !sameName || !s.readAlike(w.parts[i], r.parts[i], last && i == len(r.Fields)-1, depth+1) {
			return false
		}
	}
	return true
}

func (s *avroSkipper) itemsReadAlike(w, r *avroType, depth int) bool {
	for n := s.blockLength(); n > 0; n = s.blockLength() {
		for ; n > 0; n-- {
			s.skipKey(w)
			if !s.readAlike(w.parts[0], r.parts[0], false, depth+1) {
				return false
			}
		}
	}
	return s.err == nil
}
