// Package seeds gives random tests their seeds, and the flags that choose them. By default a test has a few, and a
// campaign gives it thousands. A failure names its seed, which this runs alone:
//
//	go test -run TestRandom -properties.first 96 -properties.seeds 1
package seeds
