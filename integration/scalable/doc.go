// Package scalable tests scalable topics on a cluster whose brokers are killed. The campaign does so with Pulsar's V5 client for
// Java, and measures the pause of a split beside Pulsar's.
package scalable
