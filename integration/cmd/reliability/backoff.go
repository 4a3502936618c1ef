//go:build linux

package main

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar/backoff"
	plog "github.com/apache/pulsar-client-go/pulsar/log"
)

func (l *load) backoff(slept *atomic.Int64) func() backoff.Policy {
	return func() backoff.Policy { return countedBackoff{backoff.NewDefaultBackoff(), !l.defaults, slept} }
}

type countedBackoff struct {
	backoff.Policy
	capped bool
	slept  *atomic.Int64
}

func (b countedBackoff) Next() time.Duration {
	d := b.Policy.Next()
	if b.capped {
		d = min(d, 300*time.Millisecond)
	}
	b.slept.Add(int64(d))
	return d
}

// lookupBackoff counts the pauses between the attempts of a lookup, which the client tells only to its log.
type lookupBackoff struct {
	plog.Logger
	slept *atomic.Int64
}

func (l lookupBackoff) SubLogger(fields plog.Fields) plog.Logger {
	return lookupBackoff{l.Logger.SubLogger(fields), l.slept}
}

func (l lookupBackoff) Debugf(format string, args ...any) {
	if strings.HasPrefix(format, "Retrying request in") {
		l.slept.Add(int64(args[0].(time.Duration)))
	}
}
