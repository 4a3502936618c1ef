package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// ErrBadBody says that a Body could not be read.
var ErrBadBody = errors.New("the body is too long or did not come")

// Body is the body of a request as UTF-8 without a byte order mark, however the file was saved that curl sends. It reads nothing
// before a handler does, so nothing of a caller who is refused.
type Body struct {
	io.ReadCloser
	text   []byte
	unread *bytes.Reader // nil: nothing has been read
	err    error
}

func (b *Body) Read(p []byte) (int, error) {
	if _, err := b.All(); err != nil {
		return 0, err
	}
	return b.unread.Read(p)
}

// All returns the whole text, however much of it has been read.
func (b *Body) All() ([]byte, error) {
	if b.unread == nil {
		b.text, b.err = readBody(b.ReadCloser)
		b.unread = bytes.NewReader(b.text)
	}
	return b.text, b.err
}

func readBody(body io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadBody, err)
	}
	return ToUTF8(raw, nil)
}
