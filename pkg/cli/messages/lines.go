package messages

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/sys/textfile"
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

// interruptible ends a read when ctx ends, also while the input is silent.
func interruptible(ctx context.Context, in io.Reader) *bufio.Reader {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })
	go func() { // nothing can interrupt a read of standard input, so this may end only with the process
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return bufio.NewReaderSize(r, 64<<10)
}

// fromRawLines returns the bytes between line feeds.
func fromRawLines(in *bufio.Reader) source { return (&lineReader{in: in, ends: "\n"}).next }

// fromTextLines reads text as people save it: with a byte order mark, in UTF-16, and with the line ends of any system.
func fromTextLines(in *bufio.Reader, charset encoding.Encoding) source {
	var lines *lineReader
	return func() ([]byte, error) {
		if lines == nil {
			lines = &lineReader{in: asUTF8(in, charset), ends: "\r\n"}
		}
		line, err := lines.next()
		return bytes.TrimPrefix(line, []byte("\uFEFF")), err
	}
}

// asUTF8 decides by what has arrived when the first line is complete, so that it never waits for a second one.
func asUTF8(in *bufio.Reader, charset encoding.Encoding) *bufio.Reader {
	var head []byte
	for len(head) < textfile.HeadSize && !bytes.ContainsAny(head, "\r\n") {
		if _, err := in.Peek(len(head) + 1); err != nil { // the pipe returns it again
			break
		}
		head, _ = in.Peek(in.Buffered())
	}
	decoder := textfile.Decoder(head, charset)
	if decoder == nil {
		return in
	}
	return bufio.NewReaderSize(transform.NewReader(in, decoder), in.Size())
}

// lineReader splits its input at each of the bytes in ends. A line feed after a carriage return belongs to that.
type lineReader struct {
	in      *bufio.Reader
	ends    string
	afterCR bool
}

// next returns no part of a line that an error has cut short.
func (r *lineReader) next() (line []byte, _ error) {
	for {
		if _, err := r.in.Peek(1); errors.Is(err, io.EOF) && len(line) > 0 {
			return line, nil
		} else if err != nil {
			return nil, err
		}
		part, _ := r.in.Peek(r.in.Buffered())
		if r.afterCR && part[0] == '\n' {
			part = part[1:]
			_, _ = r.in.Discard(1)
		}
		end := bytes.IndexAny(part, r.ends)
		r.afterCR = end >= 0 && part[end] == '\r'
		if end >= 0 {
			part = part[:end]
		}
		if len(line)+len(part) > maxMessage {
			return nil, session.Invalidf("it is longer than %s", units.Size(maxMessage))
		}
		line = append(line, part...)
		if end >= 0 {
			_, _ = r.in.Discard(end + 1)
			return line, nil
		}
		_, _ = r.in.Discard(len(part))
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
