// Package bookied is the commands and the settings of that program. Its server joins a bookie with gossip and the HTTP port. Run takes
// the network and the disk from a Host, so package simulation runs the same code as production.
package bookied
