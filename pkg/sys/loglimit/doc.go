// Package loglimit keeps misbehaving clients from filling the log, without letting one fault hide another. It promises that
// a cause is logged at most once in an Interval, that other causes are logged beside it up to a bound, and that the next line
// counts those that were left out. A Limit has a fixed size, whatever clients send, and any goroutine may use it.
package loglimit
