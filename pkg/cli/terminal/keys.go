package terminal

import (
	"io"
	"os"

	"golang.org/x/term"
)

// CtrlC comes as a key, not as a signal, while OnKey listens.
const CtrlC = 3

// OnKey calls pressed for each key, from another goroutine, if the input is a terminal. restore makes the terminal read lines
// again.
func OnKey(in io.Reader, pressed func(key byte)) (restore func()) {
	f, ok := in.(*os.File)
	if !ok {
		return func() {}
	}
	before, err := term.MakeRaw(int(f.Fd()))
	if err != nil {
		return func() {}
	}
	go func() { // nothing can interrupt the read, so this may end only with the process
		for key := make([]byte, 1); ; pressed(key[0]) {
			if _, err := io.ReadFull(f, key); err != nil {
				return
			}
		}
	}()
	return func() { _ = term.Restore(int(f.Fd()), before) }
}
