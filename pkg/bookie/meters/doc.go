// Package meters holds the OpenTelemetry instruments that the parts of a bookie count into, from any goroutine. None is per ledger
// or per peer, so the number of series is bounded. The counters of faults are exported from the start, with 0.
package meters
