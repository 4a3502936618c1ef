package admin

import (
	"bytes"
	"fmt"
	"io"

	"geminga/pkg/sys/textfile"
)

// textBody is the body of a request as UTF-8 without a byte order mark, however the file was saved that curl sends. It reads
// nothing before a handler does, so nothing of a caller who is refused.
type textBody struct {
	io.ReadCloser
	text   []byte
	unread *bytes.Reader // nil: nothing has been read
	err    error
}

func (b *textBody) Read(p []byte) (int, error) {
	if _, err := b.all(); err != nil {
		return 0, err
	}
	return b.unread.Read(p)
}

// all returns the whole text, however much of it has been read.
func (b *textBody) all() ([]byte, error) {
	if b.unread == nil {
		b.text, b.err = readText(b.ReadCloser)
		b.unread = bytes.NewReader(b.text)
	}
	return b.text, b.err
}

func readText(body io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBadBody, err)
	}
	return textfile.ToUTF8(raw, nil)
}
