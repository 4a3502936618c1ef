//go:build unix

package objectstore

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

// Opening a FIFO hangs until it has a writer, and reading it hangs until that writes.
func directoryWithFIFO(t *testing.T) (d *directory, path string) {
	d = &directory{root: t.TempDir()}
	path = filepath.Join(d.root, "fifo")
	must(t, syscall.Mkfifo(path, 0o600))
	return d, path
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func (c *fsCalls) allStuck() (all []*fsCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for call := range c.stuck {
		all = append(all, call)
	}
	return all
}

func TestADirectoryThatHangsHoldsFewThreadsAndRecovers(t *testing.T) {
	d, path := directoryWithFIFO(t)
	for len(d.calls.allStuck()) < maxStuck {
		if _, err := d.Get(soon(t), "fifo", 0, 0); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
	}
	for _, call := range everyCall {
		wantError(t, call(t.Context(), d), "the file system hangs: 64 earlier calls")
	}
	stuck := d.calls.allStuck()
	writer, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	defer writer.Close()
	for _, call := range stuck {
		<-call.done
	}
	if _, err := writer.WriteString("x"); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("a file that was opened too late is still open: %v", err)
	}
	must(t, everyCall["put"](t.Context(), d))
}

func TestAReadThatHangsLeavesTheCallersBufferAlone(t *testing.T) {
	d, path := directoryWithFIFO(t)
	writer, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	body, err := d.Get(ctx, "fifo", 0, 0)
	must(t, err)
	defer body.Close()
	file := body.(*fileBody).from
	body.(*fileBody).from = readerFunc(func(p []byte) (int, error) {
		cancel()
		return file.Read(p)
	})
	buffer := []byte("mine")
	if _, err := body.Read(buffer); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	stuck := d.calls.allStuck()[0]
	_, err = writer.WriteString("late")
	must(t, err)
	<-stuck.done
	if _, err := body.Read(buffer); string(buffer) != "mine" || !errors.Is(err, context.Canceled) {
		t.Errorf("the buffer has %q, and the next read gives %v", buffer, err)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

func TestACloseThatHangsIsGivenUp(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	body := &fileBody{ctx: soon(t), calls: &fsCalls{}, file: closerFunc(func() error {
		<-release
		return nil
	})}
	if err := body.Close(); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestAWriteThatWasGivenUpLeavesNothing(t *testing.T) {
	d := &directory{root: t.TempDir()}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	returned := lend([]byte("reused by the caller"))
	returned.end()
	for ctx, content := range map[context.Context]io.Reader{ended: strings.NewReader("late"), t.Context(): returned} {
		err := d.write(ctx, filepath.Join(d.root, "a"), content, make([]byte, 8))
		if left, _ := os.ReadDir(d.root); err == nil || len(left) > 0 {
			t.Errorf("the write gives %v, and leaves %v", err, left)
		}
	}
	for name, call := range everyCall {
		if err := call(ended, d); !errors.Is(err, context.Canceled) {
			t.Errorf("%s with an ended context gives %v", name, err)
		}
	}
}

func TestAStuckDeleteCannotUndoALaterPut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := &directory{root: t.TempDir()}
		path := filepath.Join(d.root, "a")
		slow := &fsCall{changes: path, do: func() error {
			time.Sleep(time.Hour)
			return d.remove(path)
		}}
		wantError(t, d.calls.run(soon(t), slow), "has not answered")
		must(t, d.Put(soon(t), "other", nil))
		wantError(t, d.Put(soon(t), "a", nil), "deadline exceeded")
		must(t, d.Put(t.Context(), "a", []byte("new")))
		<-slow.done
		if data, err := ReadAll(t.Context(), d, "a"); string(data) != "new" {
			t.Errorf("%q, %v", data, err)
		}
	})
}
