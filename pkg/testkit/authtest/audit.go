package authtest

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
)

// AuditRecord is a line of the audit trail.
type AuditRecord struct {
	Protocol, Role, Remote, Action, Resource, Old, New, Outcome, Reason string
	Line                                                                string `json:"-"`
}

// String says who has done what, with which values.
func (r AuditRecord) String() string {
	return strings.TrimSpace(strings.Join([]string{r.Role, r.Outcome, r.Action, r.Resource, r.Old, r.New}, " "))
}

// AuditLog keeps the audit records of a logger. It is safe for concurrent use.
type AuditLog struct {
	mu      sync.Mutex
	records []AuditRecord
}

// Logger returns one that writes to the log. Its level lets only errors pass, which must not hide a record.
func (l *AuditLog) Logger() *slog.Logger {
	return slog.New(slog.NewJSONHandler(l, &slog.HandlerOptions{Level: slog.LevelError}))
}

// Write implements io.Writer.
func (l *AuditLog) Write(line []byte) (int, error) {
	if !bytes.Contains(line, []byte(`"msg":"Audit"`)) {
		return len(line), nil
	}
	r := AuditRecord{Line: string(line)}
	err := json.Unmarshal(line, &r)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = append(l.records, r)
	return len(line), err
}

// Take returns the records since the last call.
func (l *AuditLog) Take() []AuditRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	records := l.records
	l.records = nil
	return records
}
