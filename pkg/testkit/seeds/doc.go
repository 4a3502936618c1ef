// Package seeds gives random tests their seeds, and the flags that choose them. By default a test has a few, and a
// campaign gives it thousands. A failure names its seed, which this runs alone:
//
//	go test -run TestRandom -properties.first 96 -properties.seeds 1
//
// With -short, random tests and sweeps make about a tenth of their runs. That is for the race detector, which makes them ten
// times slower, and needs each path once instead of each order of events.
package seeds
