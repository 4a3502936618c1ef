// Package simulation has no code but its test.
package simulation
