package objectstore

import (
	"bytes"
	"errors"
	"sync"
)

var errLoanEnded = errors.New("the write was given up")

// loan lends the data of a Put to a goroutine that may outlive the call. After end, nothing reads the data any more.
type loan struct {
	mu   sync.Mutex
	data *bytes.Reader // nil after end
}

func lend(data []byte) *loan { return &loan{data: bytes.NewReader(data)} }

func (l *loan) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.data == nil {
		return 0, errLoanEnded
	}
	return l.data.Read(p)
}

// Seek lets the client of S3 repeat a request.
func (l *loan) Seek(offset int64, whence int) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.data == nil {
		return 0, errLoanEnded
	}
	return l.data.Seek(offset, whence)
}

func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.data = nil
}
