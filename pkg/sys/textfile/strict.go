package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding is wrapped by the errors about bytes that are no characters.
var ErrEncoding = errors.New("the text is not valid")

// Charset returns the encoding of a name such as windows-1252, cp1250, latin1 or Shift_JIS.
func Charset(name string) (encoding.Encoding, error) {
	if charset, _ := ianaindex.IANA.Encoding(name); charset != nil {
		return charset, nil
	}
	if charset, _ := htmlindex.Get(name); charset != nil && charset != encoding.Replacement {
		return charset, nil
	}
	return nil, fmt.Errorf("the encoding %.60q is not known", name)
}

// Decoder returns what turns a text that begins with head into UTF-8, or nil if its bytes are to stay as they are. A byte order
// mark counts first, then charset unless it is nil, and then the signs of UTF-16. The mark is decoded like any other character.
func Decoder(head []byte, charset encoding.Encoding) transform.Transformer {
	if form, marked := markedForm(head); marked {
		return form
	}
	switch {
	case bytes.HasPrefix(head, []byte(byteOrderMark)), charset == unicode.UTF8:
		return nil
	case charset != nil:
		return transform.Chain(charset.NewDecoder(), unreplaced{})
	}
	if form, likely := guessedForm(head); likely {
		return form
	}
	return nil
}

// unreplaced fails at the character that the decoders of charsets put for bytes that they do not know.
type unreplaced struct{ transform.NopResetter }

func (unreplaced) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	at := bytes.Index(src, []byte(string(utf8.RuneError)))
	if at < 0 {
		return encoding.UTF8Validator.Transform(dst, src, atEOF)
	}
	if written, read, err = encoding.UTF8Validator.Transform(dst, src[:at], true); err == nil {
		err = fmt.Errorf("%w in the encoding that was given", ErrEncoding)
	}
	return written, read, err
}

// ToUTF8 returns a whole text as valid UTF-8 without a byte order mark. charset is that of Decoder.
func ToUTF8(text []byte, charset encoding.Encoding) (_ []byte, err error) {
	if decoder := Decoder(text, charset); decoder != nil {
		if text, _, err = transform.Bytes(decoder, text); err != nil {
			return nil, err
		}
	}
	return bytes.TrimPrefix(text, []byte(byteOrderMark)), CheckUTF8(text)
}

// CheckUTF8 names the first byte that is not UTF-8, with the text before it.
func CheckUTF8(text []byte) error {
	if utf8.Valid(text) {
		return nil
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	const shownBytes = 20
	before := bytes.ToValidUTF8(text[max(0, at-shownBytes):at], nil)
	err := fmt.Errorf("%w UTF-8: it has the byte 0x%02X after %q", ErrEncoding, text[at], before)
	if line := 1 + bytes.Count(Clean(text[:at]), []byte("\n")); line > 1 {
		return fmt.Errorf("%w, in line %d", err, line)
	}
	return err
}
