package terminal

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"geminga/pkg/testkit/bubble"
)

func TestEveryWayOfWritingEscapesOnATerminalOnly(t *testing.T) {
	const text = "a\x1b[2J\r\b\x00\x7f\u009b\u202e\u2066ü"
	for name, write := range map[string]func(*Stream){
		"Write":  func(s *Stream) { fmt.Fprint(s, text+"\x9b") },
		"Line":   func(s *Stream) { s.Line("%s", text+"\nforged") },
		"Table":  func(s *Stream) { s.Table([]string{"NAME"}, [][]string{{text + "\nforged"}}) },
		"Fields": func(s *Stream) { s.Fields("Name", text+"\nforged") },
	} {
		var screen, pipe strings.Builder
		write(New(&screen, true))
		write(New(&pipe, false))
		got := screen.String()
		if !strings.Contains(got, `a\x1b[2J\r\b\x00\x7f\u009b\u202e\u2066ü`) || !utf8.ValidString(got) ||
			strings.Contains(got, "\nforged") {
			t.Errorf("%s shows %q", name, got)
		}
		if !strings.Contains(pipe.String(), text) {
			t.Errorf("%s pipes %q", name, pipe.String())
		}
	}
	var screen strings.Builder
	var back string
	New(&screen, true).JSONLine(text)
	err := json.Unmarshal([]byte(screen.String()), &back)
	if err != nil || back != text || Escape(screen.String(), "\n") != screen.String() {
		t.Errorf("JSON shows %q: %v", screen.String(), err)
	}
}

func TestColumnsCountCells(t *testing.T) {
	var b strings.Builder
	New(&b, false).Table([]string{"NAME", ">N", "WHY"}, [][]string{{"日本語", "10", ""}, {"e\u0301", "2", "x y"}})
	if want := "NAME     N  WHY\n日本語  10  -\ne\u0301        2  x y\n"; b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestProgressShowsLongWorkAndLeavesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			terminal bool
			takes    time.Duration
			want     string
		}{{true, 600 * time.Millisecond, `a\n (0s)` + eraseLine}, {true, 400 * time.Millisecond, ""}, {false, time.Hour, ""}} {
			var b strings.Builder
			stop := New(&b, c.terminal).Progress(func() string { return "a\n" })
			time.Sleep(c.takes)
			stop()
			if b.String() != c.want {
				t.Errorf("%+v shows %q", c, b.String())
			}
		}
	})
}
