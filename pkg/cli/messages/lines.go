package messages

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
)

// maxMessage bounds what is read for one message. The broker's limit is lower, unless it was raised a lot.
const maxMessage = 64 << 20

// source returns the text of the next message, which the caller may keep, or io.EOF.
type source func() ([]byte, error)

func fromList(texts ...[]byte) source {
	return func() (text []byte, _ error) {
		if len(texts) == 0 {
			return nil, io.EOF
		}
		text, texts = texts[0], texts[1:]
		return text, nil
	}
}

// fromLines reads until ctx ends, also while the input is silent. Unless raw is set, it reads text as people save it:
// with a byte order mark, as UTF-16, or with CRLF.
func fromLines(ctx context.Context, in io.Reader, raw bool) source {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })
	go func() { // nothing can interrupt a read of standard input, so this may end only with the process
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	lines, first := bufio.NewReaderSize(r, 64<<10), true
	return func() ([]byte, error) {
		if first && !raw {
			lines, first = asUTF8(lines), false
		}
		line, err := readLine(lines)
		if !raw {
			line = bytes.TrimSuffix(bytes.TrimPrefix(line, []byte("\uFEFF")), []byte("\r"))
		}
		return line, err
	}
}

// asUTF8 looks at a second byte only if the first may begin the mark of UTF-16, so that it never waits for more than a line.
func asUTF8(r *bufio.Reader) *bufio.Reader {
	if head, _ := r.Peek(1); len(head) == 0 || head[0] < 0xFE {
		return r
	}
	if head, _ := r.Peek(2); string(head) != "\xFF\xFE" && string(head) != "\xFE\xFF" {
		return r
	}
	return bufio.NewReaderSize(transform.NewReader(r, unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder()), r.Size())
}

// readLine returns no part of a line that an error has cut short.
func readLine(r *bufio.Reader) (line []byte, _ error) {
	for {
		part, err := r.ReadSlice('\n')
		if len(line)+len(part) > maxMessage {
			return nil, session.Invalidf("it is longer than %s", units.Size(maxMessage))
		}
		switch line = append(line, part...); {
		case err == nil:
			return line[:len(line)-1], nil
		case errors.Is(err, io.EOF) && len(line) > 0:
			return line, nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
	}
}

// barOf shows how much of the input has been read, if that is a file.
func barOf(in io.Reader) string {
	f, ok := in.(*os.File)
	if !ok {
		return ""
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	at, _ := f.Seek(0, io.SeekCurrent)
	return terminal.Bar(at, info.Size()) + " "
}
