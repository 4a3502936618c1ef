// Package balance decides which broker should own which bundle. It is pure: no clock, metadata or network.
//
//	Summarize, Notable   what a broker reports of its bundles
//	Planner              which bundles move or split, from the reports of all brokers
//	Weights              how likely each broker is to get a bundle that nobody owns
//	Successors           who gets the bundles of a broker that leaves
//	SplitFor             where a bundle is divided
//
// Two measures are evened out, in proportion to the brokers' cores: first traffic, then open topics as far as that leaves
// the traffic even. CPU and memory only limit what a broker gets, because they do not move with a bundle as traffic does.
// The preferred racks of a namespace come before both (racks.go).
package balance
