package textfile

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/transform"
)

// wideForm decodes UTF-16 or UTF-32. Unlike the decoders of x/text, it fails at what is no character.
type wideForm struct {
	transform.NopResetter
	unitSize int
	order    binary.ByteOrder
}

func markedForm(head []byte) (wideForm, bool) {
	for _, unitSize := range []int{4, 2} { // the mark of UTF-32LE begins with that of UTF-16LE
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			if form := (wideForm{unitSize: unitSize, order: order}); len(head) >= unitSize && form.unit(head) == '\uFEFF' {
				return form, true
			}
		}
	}
	return wideForm{}, false
}

// HeadSize is how much of a text's beginning decides its encoding.
const HeadSize = 4096

// guessedForm recognizes UTF-16 and UTF-32 without a mark. Their spaces, line ends and Latin letters have zero bytes, which other
// text never has.
func guessedForm(head []byte) (best wideForm, likely bool) {
	head = head[:min(len(head), HeadSize)]
	most := 0
	for _, unitSize := range []int{2, 4} {
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			form := wideForm{unitSize: unitSize, order: order}
			if signs := form.signsIn(head); signs > most {
				best, most = form, signs
			}
		}
	}
	return best, most > 0
}

// signsIn counts the white space, and the Latin characters that follow another or are the whole text. It returns 0 if head has a
// control character in this form, as binary data mostly does.
func (f wideForm) signsIn(head []byte) (signs int) {
	afterLatin := len(head) == f.unitSize
	for ; len(head) >= f.unitSize; head = head[f.unitSize:] {
		r := f.unit(head)
		switch {
		case strings.ContainsRune(" \t\r\n", r):
			signs += 2
		case r < 0, r > unicode.MaxRune, unicode.IsControl(r) && !strings.ContainsRune("\f\x1b", r):
			return 0
		case r <= unicode.MaxLatin1 && afterLatin:
			signs++
		}
		afterLatin = r <= unicode.MaxLatin1
	}
	return signs
}

func (f wideForm) unit(b []byte) rune {
	if f.unitSize == 2 {
		return rune(f.order.Uint16(b))
	}
	return rune(f.order.Uint32(b))
}

// next returns the size 0 if b ends within the character.
func (f wideForm) next(b []byte) (r rune, size int) {
	if len(b) < f.unitSize {
		return 0, 0
	}
	r = f.unit(b)
	if f.unitSize == 4 || !utf16.IsSurrogate(r) {
		return r, f.unitSize
	}
	if len(b) < 4 {
		return 0, 0
	}
	if paired := utf16.DecodeRune(r, f.unit(b[2:])); paired != utf8.RuneError {
		return paired, 4
	}
	return r, 2
}

func (f wideForm) Transform(dst, src []byte, atEOF bool) (written, read int, _ error) {
	for read < len(src) {
		r, size := f.next(src[read:])
		if size == 0 && atEOF && string(src[read:]) == "\n" { // a tool for bytes has appended it
			r, size = '\n', 1
		}
		switch {
		case size == 0 && !atEOF:
			return written, read, transform.ErrShortSrc
		case size == 0 || !utf8.ValidRune(r):
			return written, read, fmt.Errorf("%w UTF-%d: a character is cut short or damaged", ErrEncoding, 8*f.unitSize)
		case len(dst)-written < utf8.RuneLen(r):
			return written, read, transform.ErrShortDst
		}
		written += utf8.EncodeRune(dst[written:], r)
		read += size
	}
	return written, read, nil
}
