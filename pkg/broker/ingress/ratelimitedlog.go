package ingress

import (
	"log/slog"
	"time"

	"geminga/pkg/sys/eventloop"
)

// WarningKind classifies problems with clients. Each kind has its own limit in the log.
type WarningKind uint8

// The kinds of problems.
const (
	KindForeign WarningKind = iota
	KindTooLarge
	KindBadFrame
	KindBadCommand
	KindBadPayload
	KindChecksum
	KindOutOfOrder
	KindHandshake
	KindKeepAlive
	kindSlowReader
	KindRefused
	KindNotAdmitted
	KindAuthentication
	KindExpired
	KindDenied
	KindNotForwarded
	kinds
)

// rateLimitedLog keeps misbehaving clients from filling the log.
type rateLimitedLog struct {
	log    *slog.Logger
	limits [kinds]eventloop.LogLimit
}

// warn logs a line unless one with the same cause was logged shortly before. Any goroutine.
func (l *rateLimitedLog) warn(k WarningKind, now time.Time, text string, args ...any) {
	l.limits[k].Warn(l.log, now, text, args...)
}
