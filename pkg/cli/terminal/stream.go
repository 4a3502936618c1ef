package terminal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"
)

// Stream is standard output or standard error. It is safe for concurrent use.
type Stream struct {
	w        io.Writer
	terminal bool
	size     func() (columns, rows int)

	mu struct {
		sync.Mutex
		err    error // of the first write that failed
		status bool  // a line of progress is shown
	}
}

// Open finds out whether a file is a terminal.
func Open(f *os.File) *Stream {
	s := New(f, IsTerminal(f))
	s.size = func() (int, int) {
		if columns, rows, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 && rows > 0 {
			return columns, rows
		}
		return defaultSize()
	}
	return s
}

// New takes any writer for a terminal, or for a pipe.
func New(w io.Writer, terminal bool) *Stream {
	return &Stream{w: w, terminal: terminal, size: defaultSize}
}

func defaultSize() (columns, rows int) { return 120, 40 }

// IsTerminal reports whether a person types into the file, or reads from it.
func IsTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// IsTerminal reports whether a person reads the stream.
func (s *Stream) IsTerminal() bool { return s.terminal }

// Err returns the error of the first write that failed. Nothing is written after it.
func (s *Stream) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.err
}

// Write escapes what a terminal would act on, except line feeds and tabs. A character must not be split between two calls.
func (s *Stream) Write(p []byte) (int, error) {
	text := p
	if s.terminal {
		text = []byte(Escape(string(p), "\n\t"))
	}
	if err := s.write(text, false); err != nil {
		return 0, err
	}
	return len(p), nil
}

const eraseLine = "\r\x1b[K"

func (s *Stream) write(text []byte, status bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.status {
		text = append([]byte(eraseLine), text...)
	}
	s.mu.status = status
	if s.mu.err == nil && len(text) > 0 {
		_, s.mu.err = s.w.Write(text)
	}
	return s.mu.err
}

// Line prints one line. On a terminal no argument can begin another.
func (s *Stream) Line(format string, args ...any) {
	_ = s.write([]byte(s.Inline(fmt.Sprintf(format, args...))+"\n"), false)
}

// Inline returns text as it may stand within a line of this stream.
func (s *Stream) Inline(text string) string {
	if s.terminal {
		return Escape(text, "")
	}
	return text
}

// JSON prints a value with indentation.
func (s *Stream) JSON(value any) error { return s.writeJSON(value, "  ") }

// JSONLine prints a value on one line.
func (s *Stream) JSONLine(value any) error { return s.writeJSON(value, "") }

func (s *Stream) writeJSON(value any, indent string) error {
	var b bytes.Buffer
	if err := s.AppendJSON(&b, value, indent); err != nil {
		return err
	}
	return s.write(b.Bytes(), false)
}

// AppendJSON adds a value and a line feed to what will be written to this stream.
func (s *Stream) AppendJSON(b *bytes.Buffer, value any, indent string) error {
	start, e := b.Len(), json.NewEncoder(b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(value); err != nil || !s.terminal {
		return err
	}
	text := escapeJSON(string(b.Bytes()[start:]))
	b.Truncate(start)
	b.WriteString(text)
	return nil
}

// Screen takes over a terminal until leave is called. Each call of draw replaces what it shows.
func (s *Stream) Screen() (draw func(paint func(page *Stream, rows int)), leave func()) {
	_ = s.write([]byte("\x1b[?1049h\x1b[?25l"), false)
	draw = func(paint func(*Stream, int)) {
		var page strings.Builder
		columns, rows := s.size()
		paint(New(&page, true), rows)
		lines := strings.Split(strings.TrimSuffix(page.String(), "\n"), "\n")
		lines = lines[:min(len(lines), rows)]
		for i := range lines {
			lines[i] = clip(lines[i], columns-1) + "\x1b[K"
		}
		_ = s.write([]byte("\x1b[H"+strings.Join(lines, "\r\n")+"\x1b[J"), false)
	}
	return draw, func() { _ = s.write([]byte("\x1b[?25h\x1b[?1049l"), false) }
}

// IsFile reports whether the stream goes to a regular file.
func (s *Stream) IsFile() bool {
	f, ok := s.w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}
